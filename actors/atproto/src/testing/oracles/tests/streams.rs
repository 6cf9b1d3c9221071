//! Histories of streams.

use crate::testing::oracles::first_contact::SinceFirstContact;
use crate::testing::oracles::streams::Streams;
use component::oracle;
use component::trial::check;

/// An account on server 0, and its first commits.
const START: &str = "
    directory directory.key did=anna key=k1 server=https://pds-0.test seq=1
    pds0 server.sent server=0 seq=3 did=anna rev=r1 commit=11 key=k1
    pds0 server.sent server=0 seq=4 did=anna rev=r2 commit=12 key=k1
";

fn after_start(story: &str) {
    for oracle in [oracle::<Streams>(), oracle::<SinceFirstContact>()] {
        check(oracle, &format!("{START}{story}"));
    }
}

#[test]
fn each_commit_reaches_the_mesh_once() {
    after_start(
        "
        # Stated again after a restart.
        pds0 server.sent server=0 seq=4 did=anna rev=r2 commit=12 key=k1
        mesh mesh.seen number=1 did=anna rev=r1 commit=11
        mesh mesh.seen number=1 did=anna rev=r1 commit=11
        mesh mesh.seen number=2 did=anna rev=r1 commit=11      <- M2",
    );
    after_start(
        "mesh intake.refused by=mesh by=mesh server=https://pds-0.test did=anna rev=r2 commit=12 why=known      <- M1",
    );
}

#[test]
fn an_account_that_has_moved_is_known_from_its_new_server() {
    after_start(
        "
        directory directory.key did=anna key=k1 server=https://pds-1.test seq=2
        mesh mesh.seen number=1 did=anna rev=r2 commit=12
        mesh intake.refused by=mesh server=https://pds-0.test did=anna rev=r1 commit=11 why=known
        pending nothing",
    );
}

#[test]
fn the_mesh_owes_every_commit_but_those_that_expired_before_it_asked() {
    let missing = "1 commits have not reached the mesh";
    for (report, expired, pending) in [
        ("mesh intake.joined_late by=mesh", 3, "nothing"),
        ("mesh intake.joined_late by=mesh", 2, missing),
        ("relay intake.joined_late by=relay", 3, missing),
        ("mesh intake.events_lost by=mesh why=OutdatedCursor", 3, "nothing"),
        ("mesh intake.events_lost by=mesh why=OutdatedCursor", 2, missing),
        ("mesh intake.events_lost by=mesh why=FutureCursor", 3, missing),
        ("relay intake.events_lost by=relay why=OutdatedCursor", 3, missing),
    ] {
        let history = format!(
            "{START}
            pds0 server.left_window server=0 seq={expired}
            {report} server=https://pds-0.test
            mesh mesh.seen number=1 did=anna rev=r2 commit=12
            pending {pending}"
        );
        check(oracle::<SinceFirstContact>(), &history);
    }
}

#[test]
fn the_numbers_of_another_server_do_not_date_a_denied_status() {
    let denied = |seq| format!("pds1 server.status_denied server=https://pds-1.test did=anna seq={seq}");
    let refused = "mesh intake.refused by=mesh server=https://pds-1.test did=anna rev=r1 commit=11 why=inactive";
    check(oracle::<SinceFirstContact>(), &format!("{START}{}\n{refused}", denied(1)));
    check(oracle::<SinceFirstContact>(), &format!("{}\n{START}{refused}   <- K2", denied(9)));
}

#[test]
fn a_commit_may_be_refused_as_inactive_only_if_its_server_has_since_denied_the_status() {
    let refused = "mesh intake.refused by=mesh server=https://pds-0.test did=anna rev=r1 commit=11 why=";
    for (denied, outcome) in [
        ("server=https://pds-0.test did=anna seq=3", "inactive\npending 1 commits have not reached the mesh"),
        ("server=https://pds-0.test did=anna seq=3", "signature   <- K2"),
        ("server=https://pds-0.test did=anna seq=2", "inactive   <- K2"),
        ("server=https://pds-0.test did=bert seq=3", "inactive   <- K2"),
        ("server=https://pds-1.test did=anna seq=3", "inactive   <- K2"),
    ] {
        let history = format!("{START}pds0 server.status_denied {denied}\n{refused}{outcome}");
        check(oracle::<SinceFirstContact>(), &history);
    }
}

#[test]
fn numbers_and_revisions_only_grow() {
    after_start("pds0 server.sent server=0 seq=4 did=anna rev=r3 commit=13 key=k1      <- M4");
    after_start("pds0 server.sent server=0 seq=5 did=anna rev=r1 commit=13 key=k1      <- M4");
    after_start(
        "
        relay relay.sent seq=1 did=anna rev=r2 commit=12
        relay relay.sent seq=2 did=anna rev=r1 commit=11      <- M4",
    );
}

#[test]
fn a_refused_commit_may_pass_once_the_account_has_written_it() {
    after_start(
        "
        pds0 server.forged server=0 seq=5 did=anna commit=13
        pds0 server.sent server=0 seq=7 did=anna rev=r3 commit=13 key=k1
        relay intake.refused by=relay server=https://pds-0.test did=anna rev=r3 commit=13 why=inactive
        relay relay.sent seq=1 did=anna rev=r3 commit=13
        pds0 server.forged server=0 seq=8 did=anna commit=12
        mesh mesh.seen number=1 did=anna rev=r2 commit=12      <- K1",
    );
}

#[test]
fn the_key_decides() {
    after_start(
        "
        pds0 server.forged server=0 seq=5 did=anna commit=66
        mesh intake.refused by=mesh server=https://pds-0.test did=anna rev=r3 commit=66 why=signature
        mesh mesh.seen number=1 did=anna rev=r3 commit=66      <- K1",
    );
    after_start(
        "relay intake.refused by=relay server=https://pds-0.test did=anna rev=r1 commit=11 why=signature      <- K2",
    );
    after_start(
        "
        # Nobody can know any more that the first commits were right.
        directory directory.key did=anna key=k2 server=https://pds-0.test seq=2
        mesh intake.refused by=mesh server=https://pds-0.test did=anna rev=r1 commit=11 why=signature
        pds0 server.sent server=0 seq=6 did=anna rev=r3 commit=13 key=k2
        mesh intake.refused by=mesh server=https://pds-0.test did=anna rev=r3 commit=13 why=signature      <- K2",
    );
    after_start(
        "
        # The account has been on server 1 in between, which has named its last commit.
        directory directory.key did=anna key=k1 server=https://pds-1.test seq=2
        directory directory.key did=anna key=k1 server=https://pds-0.test seq=3
        mesh intake.refused by=mesh server=https://pds-1.test did=anna rev=r2 commit=12 why=server
        mesh intake.refused by=mesh server=https://pds-0.test did=anna rev=r1 commit=11 why=known
        # The directory has been restarted.
        directory#2 directory.key did=anna key=k1 server=https://pds-0.test seq=1
        directory#2 directory.key did=anna key=k1 server=https://pds-1.test seq=2
        directory#2 directory.key did=anna key=k1 server=https://pds-0.test seq=3
        pds0 server.sent server=0 seq=9 did=anna rev=r3 commit=13 key=k1
        mesh intake.refused by=mesh server=https://pds-0.test did=anna rev=r3 commit=13 why=server      <- K2",
    );
}
