//! Runs `stormproof crash-points` on the real components. Edge custody, workspaces and the snapshot store recover from
//! every crash; with a planted defect they do not.

// Builds without planted defects cannot read the negative scenarios.
#![cfg(feature = "planted")]

use crate::program::{root, run, scratch};

/// A release build takes half a minute for the whole scenario, so this test runs only its first few requests.
#[test]
fn edge_custody_recovers_from_a_crash_at_every_boundary_and_from_a_second_one() {
    let whole = std::fs::read_to_string(root().join("scenarios/fast/edge_custody.toml")).unwrap();
    let text = whole.replace("requests = \"20..200\"", "requests = 8");
    assert_ne!(text, whole);
    let folder = scratch("custody");
    let file = folder.path().join("custody.toml");
    std::fs::write(&file, text).unwrap();
    check_certified(file.to_str().unwrap(), &["edge/buffer", "primary/ledger"]);
}

#[track_caller]
fn check_certified(scenario: &str, processes: &[&str]) {
    let text = run(&["crash-points", scenario, "--second", "300"], &[0]);
    for expected in ["CERTIFIED", "sampled 300 of "].iter().chain(processes) {
        assert!(text.contains(expected), "{expected} is missing:\n{text}");
    }
}

#[test]
fn a_workspace_recovers_from_a_crash_at_every_boundary_and_from_a_second_one_in_the_takeover() {
    check_certified("scenarios/fast/workspace_takeover.toml", &["workspace/program-2"]);
}

#[test]
fn a_ledger_recovers_from_a_crash_at_every_boundary_and_from_a_second_one_in_the_repair() {
    check_certified("scenarios/fast/workspace_append.toml", &["workspace/program-2"]);
}

#[test]
fn a_snapshot_store_recovers_from_a_crash_at_every_boundary_of_a_commit_and_from_a_second_one() {
    check_certified("scenarios/fast/dss_commit.toml", &["dss_host/host"]);
}

#[test]
fn a_replicated_log_recovers_from_a_crash_at_every_boundary_of_appends_and_takeovers() {
    check_certified("scenarios/fast/rls_takeover.toml", &["bookie/bookie", "rls/log-0"]);
}

#[track_caller]
fn check_fails(scenario: &str, invariant: &str, place: &str) {
    let text = run(&["crash-points", scenario], &[1]);
    let named = text.lines().find(|line| line.contains("edge-0/buffer") && line.contains(" just "));
    let named = named.unwrap_or_else(|| panic!("no boundary is named:\n{text}"));
    assert!(text.contains(&format!("by custody, invariant {invariant}")), "{text}");
    assert!(named.contains(place), "another boundary than expected:\n{text}");
}

#[test]
fn a_staging_file_unlinked_too_early_is_named() {
    check_fails("scenarios/negative/p01_teardown_unlink.toml", "E1", "unlink staging");
}

#[test]
fn a_record_that_lives_in_memory_only_is_named() {
    check_fails("scenarios/negative/p02_ghost_window.toml", "E1", "send edge.ingest/1.answer");
}

#[test]
fn a_staging_file_that_is_written_over_is_named() {
    check_fails("scenarios/negative/p04_staging_clobber.toml", "E3", "is killed just after name");
}
