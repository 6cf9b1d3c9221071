//! Histories for the oracle `administration`.

use crate::testing::oracles::administration::Administration;
use component::{oracle, trial};

/// Checks a history that follows a snapshot of the first two events, an append and a save.
#[track_caller]
fn check(facts: &[&str]) {
    let start = ["taking snapshot=1", "done", "appending events=[7 8]", "done", "saving saved=5", "done"];
    let lines = Vec::from_iter(start.iter().chain(facts).map(|fact| format!("shell admin.{fact}")));
    trial::check(oracle::<Administration>(), &lines.join("\n"));
}

#[test]
fn a_restore_is_atomic_and_durable() {
    let restoring = "restoring snapshot=1";
    check(&[restoring, "found events=[1 2 7 8] saved=5 snapshots=[1]"]);
    check(&[restoring, "found events=[1 2] saved=0 snapshots=[1]"]);
    check(&[restoring, "found events=[1 2] saved=5 snapshots=[1] <- M1"]);
    check(&[restoring, "done", "found events=[1 2 7 8] saved=5 snapshots=[1] <- M1"]);
}

#[test]
fn a_salvage_loses_only_a_damaged_event_without_a_copy() {
    check(&["damaging index=2", "done", "found events=[1 2 0 8] saved=5 snapshots=[1]"]);
    check(&["damaging index=2", "done", "found events=[1 2 0 0] saved=5 snapshots=[1] <- M1"]);
    check(&["damaging index=0", "done", "found events=[0 2 7 8] saved=5 snapshots=[1] <- M1"]);
}

#[test]
fn a_snapshot_stays_whole_until_it_is_removed() {
    check(&["found events=[1 2 7 8] saved=5 snapshots=[] <- M2"]);
    check(&["removing snapshot=1", "found events=[1 2 7 8] saved=5 snapshots=[]"]);
    check(&["removing snapshot=1", "incomplete snapshot=1 <- M2"]);
    check(&["refused why=damaged <- M3"]);
}
