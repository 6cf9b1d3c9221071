//! Histories of servers and an archive.

use crate::identity::syntax::Tid;
use crate::testing::oracles::repositories::Repositories;
use component::oracle;
use component::trial::check;

#[test]
fn an_account_without_a_mark_may_lack_records_but_shows_no_deleted_one() {
    let history = "client comparison.requested
        pds server.wrote did=anna rev=a before=0 tree=1 records=[a/1:5 a/2:6]
        archive archive.took seq=1 did=anna kind=commit records=[a/1:5] tree=1
        pds server.wrote did=anna rev=b before=1 tree=2 records=[a/1:0]
        archive archive.unmarked did=anna";
    let listed = "archive archive.unmarked did=anna rev=b";
    let streamed = "archive archive.took seq=2 did=anna kind=commit records=[] tree=2
        archive archive.unmarked did=anna";
    for end in [listed, streamed] {
        check(oracle::<Repositories>(), &format!("{history}\n{end} <- V5"));
    }
}

#[test]
fn the_archive_must_come_to_equal_the_repositories() {
    check(
        oracle::<Repositories>(),
        "
        client comparison.requested
        pds server.status did=anna moves=0 is_active=true
        pds server.wrote did=anna rev=a before=0 tree=1 records=[a/1:5 a/2:6]
        pending the archive lacks a/1
        archive archive.took seq=1 did=anna kind=commit records=[a/1:5 a/2:6] tree=1
        pending nothing
        pds server.wrote did=anna rev=b before=1 tree=2 records=[a/1:0]
        pending the archive still shows a/1
        archive archive.took seq=2 did=anna kind=sync records=[] tree=2
        pending the archive lacks a/2
        archive archive.took seq=3 did=anna kind=commit records=[a/2:6] tree=2
        pending nothing
        pds server.status did=anna moves=0 is_active=false
        pending the archive still shows a/2
        archive archive.took seq=4 did=anna kind=commit records=[] tree=9      <- V4",
    );
}

#[test]
fn only_a_revision_that_relays_must_refuse_may_be_missing() {
    for (minutes, is_active, pending) in
        [(4, true, "the archive lacks a/2"), (6, true, "nothing"), (6, false, "the archive still shows a/1")]
    {
        let [first, rev] = [1_000_000, minutes * 60_000_000].map(|microseconds| Tid::new(microseconds, 0).unwrap());
        let history = format!(
            "client comparison.requested
            client comparison.date microseconds=0
            pds server.wrote did=anna rev={first} before=0 tree=1 records=[a/1:5]
            archive archive.took seq=1 did=anna kind=commit records=[a/1:5] tree=1
            pds server.wrote did=anna rev={rev} before=1 tree=2 records=[a/2:6]
            pds server.status did=anna moves=0 is_active={is_active}
            pending {pending}"
        );
        check(oracle::<Repositories>(), &history);
    }
}

#[test]
fn a_run_without_records_tests_nothing_and_is_no_stall() {
    let mut repositories = (oracle::<Repositories>().make)();
    let history = "client comparison.requested
        pds server.status did=anna moves=0 is_active=true
        archive archive.took seq=1 did=anna kind=commit records=[] tree=0";
    check(oracle::<Repositories>(), &format!("{history}\npending nothing"));
    for seen in component::trial::observed(history) {
        repositories.observe(&seen).unwrap();
    }
    let report = component::oracle::Report::of(repositories.promises().unwrap());
    assert_eq!((report.made, report.tested, report.expects_some), (1, 0, true));
}

#[test]
fn an_old_account_counts_whole_once_it_has_written_or_was_relayed() {
    for wakes in ["pds server.wrote did=anna rev=b before=1 tree=2 records=[a/2:6]", "relay relay.sent did=anna"] {
        let history = format!(
            "client comparison.requested
            pds server.wrote did=anna rev=a before=0 tree=1 records=[a/1:5]
            pds server.old_account did=anna rev=a
            pds server.status did=anna moves=0 is_active=true
            pending nothing
            {wakes}
            pending the archive lacks a/1"
        );
        check(oracle::<Repositories>(), &history);
    }
}

#[test]
fn only_commits_that_expired_before_the_first_contact_belong_to_the_past() {
    for (expired, pending) in [(6, "the archive lacks a/1"), (7, "nothing")] {
        let history = format!(
            "client comparison.requested
            pds server.wrote did=anna rev=a before=0 tree=1 records=[a/1:5]
            pds server.sent server=0 seq=7 did=anna rev=a
            pds server.status did=anna moves=0 is_active=true
            pds server.expired server=0 seq={expired}
            pending the archive lacks a/1
            relay intake.joined_late server=https://pds-0.test
            pending {pending}"
        );
        check(oracle::<Repositories>(), &history);
    }
}
