//! Histories of audits.

use crate::testing::oracles::audits::Audits;
use component::oracle;
use component::trial::check;

fn after_a_sighting(story: &str) {
    let start = "
        directory directory.key did=anna key=k1 server=https://pds-0.test seq=1
        mesh mesh.seen number=1 did=anna rev=r1 commit=11
    ";
    check(oracle::<Audits>(), &format!("{start}{story}"));
}

#[test]
fn only_what_was_hidden_is_called_that() {
    after_a_sighting(
        "
        relay relay.hidden did=anna commit=11
        audit audit.verdict commit=11 verdict=hidden after_us=5",
    );
    after_a_sighting(
        "
        relay relay.sent seq=1 did=anna rev=r1 commit=11
        audit audit.verdict commit=11 verdict=hidden after_us=5      <- M3",
    );
    after_a_sighting(
        "
        # It may only be late, or gone from its server.
        audit audit.verdict commit=11 verdict=hidden after_us=5      <- M3",
    );
    after_a_sighting(
        "
        relay intake.refused by=relay server=https://pds-0.test did=anna rev=r1 commit=11 why=server
        audit audit.verdict commit=11 verdict=hidden after_us=5      <- M3",
    );
    after_a_sighting("audit audit.verdict commit=11 verdict=policy after_us=5      <- M3");
}

#[test]
fn a_verdict_stays_true_when_the_relay_stops_hiding() {
    let (hidden, sent) = ("relay relay.hidden did=anna commit=11", "relay relay.sent seq=1 did=anna rev=r1 commit=11");
    let verdict = |word: &str| format!("audit audit.verdict commit=11 verdict={word} after_us=5");
    after_a_sighting(&format!("{hidden}\n{}\n{sent}\nfinish", verdict("hidden")));
    after_a_sighting(&format!("{hidden}\n{sent}\n{}\nfinish   <- M3", verdict("unverifiable")));
}

#[test]
fn a_purge_excuses_only_the_verdict_unverifiable() {
    let purged = "
        relay relay.hidden did=anna commit=11
        pds intake.refused by=server server=https://pds-0.test did=anna rev=r1 commit=11 why=deleted
        audit audit.verdict commit=11 after_us=5 verdict=";
    after_a_sighting(&format!("{purged}unverifiable\nfinish"));
    after_a_sighting(&format!("{purged}throttled   <- M3"));
}

#[test]
fn a_hidden_commit_may_be_called_throttled_only_if_it_was_that_too() {
    let story = |why: &str, verdict: &str| {
        format!(
            "relay relay.barred did=anna commit=11 why={why}
            relay relay.hidden did=anna commit=11
            audit audit.verdict commit=11 verdict={verdict} after_us=5
            finish"
        )
    };
    after_a_sighting(&story("throttled", "throttled"));
    after_a_sighting(&(story("takendown", "throttled") + "   <- M3"));
    after_a_sighting(&(story("throttled", "unverifiable") + "   <- M3"));
}

#[test]
fn what_was_hidden_is_found() {
    after_a_sighting(
        "
        relay relay.hidden did=anna commit=11
        audit audit.verdict commit=11 verdict=unverifiable after_us=5
        finish      <- M3",
    );
    after_a_sighting(
        "
        relay relay.hidden did=anna commit=11
        directory directory.key did=anna key=k2 server=https://pds-0.test seq=2
        audit audit.excuse commit=11 why=identity server=s seq=5 gap=0
        audit audit.verdict commit=11 verdict=unverifiable after_us=5
        finish",
    );
}

#[test]
fn a_commit_with_a_skipped_number_is_unverifiable_only_until_it_is_hidden() {
    let sent = |server: u32, seq: u64| {
        format!(
            "relay intake.numbers_skipped server=https://pds-0.test first=5 last=9
            pds server.sent server={server} seq={seq} did=anna rev=r1 commit=11 key=k1"
        )
    };
    let hidden = "relay relay.hidden did=anna commit=11";
    let verdict = "audit audit.verdict commit=11 verdict=unverifiable after_us=5";
    after_a_sighting(&format!("{}\n{verdict}\n{hidden}\nfinish", sent(0, 5)));
    after_a_sighting(&format!("{}\n{hidden}\n{verdict}\nfinish   <- M3", sent(0, 5)));
    after_a_sighting(&format!("{}\n{verdict}\n{hidden}\nfinish   <- M3", sent(0, 10)));
    after_a_sighting(&format!("{}\n{verdict}\n{hidden}\nfinish   <- M3", sent(1, 5)));
}

#[test]
fn a_hidden_commit_is_unverifiable_if_it_has_expired_when_the_restarted_relay_reads_it_again() {
    for (restart, last, outcome) in [("relay system.exit", 5, ""), ("relay system.exit", 4, "<- M3"), ("", 5, "<- M3")]
    {
        after_a_sighting(&format!(
            "pds server.sent server=0 seq=5 did=anna rev=r1 commit=11 key=k1
            relay relay.hidden did=anna commit=11
            {restart}
            relay intake.numbers_skipped server=https://pds-0.test first=3 last={last}
            audit audit.verdict commit=11 verdict=unverifiable after_us=5
            finish {outcome}"
        ));
    }
}

#[test]
fn a_commit_that_has_expired_unread_is_unverifiable_although_its_sync_is_hidden() {
    for (expired, skipped, outcome) in [(5, 5, ""), (4, 5, "<- M3"), (5, 4, "<- M3")] {
        after_a_sighting(&format!(
            "pds server.sent server=0 seq=5 did=anna rev=r1 commit=11 key=k1
            pds server.left_window server=0 seq={expired}
            relay intake.numbers_skipped server=https://pds-0.test first=1 last={skipped}
            relay relay.hidden did=anna commit=11
            audit audit.excuse commit=11 why=unknown server=https://pds-0.test seq=5 gap=0
            audit audit.verdict commit=11 verdict=unverifiable after_us=5
            finish {outcome}"
        ));
    }
}

#[test]
fn a_refused_commit_is_unverifiable_although_its_sync_is_hidden() {
    for (refusal, outcome) in
        [("by=relay why=future", ""), ("by=relay why=known", "<- M3"), ("by=mesh why=future", "<- M3")]
    {
        after_a_sighting(&format!(
            "relay intake.refused {refusal} server=https://pds-0.test did=anna rev=r1 commit=11
            relay relay.hidden did=anna commit=11
            audit audit.excuse commit=11 why=unknown server=https://pds-0.test seq=5 gap=0
            audit audit.verdict commit=11 verdict=unverifiable after_us=5
            finish {outcome}"
        ));
    }
}

#[test]
fn only_a_commit_that_the_relay_has_missed_needs_no_verdict() {
    let open = "1 commits have no verdict";
    for (expired, skipped, late, pending) in
        [(5, 5, 11, "nothing"), (4, 5, 11, open), (5, 4, 11, open), (5, 5, 12, open)]
    {
        after_a_sighting(&format!(
            "pds server.sent server=0 seq=5 did=anna rev=r1 commit=11 key=k1
            pds server.left_window server=0 seq={expired}
            relay intake.numbers_skipped server=https://pds-0.test first=1 last={skipped}
            audit audit.late commit={late}
            pending {pending}"
        ));
    }
}

/// After `story`, the relay hides event 5 of its server, and the audit gives an excuse.
fn excuse(story: &str, base: u64, why: &str, outcome: &str) {
    after_a_sighting(&format!(
        "pds server.sent server=0 seq=4 did=anna rev=r0 commit=10 key=k1
        pds server.sent server=0 seq=5 did=anna rev=r1 commit=11 key=k1
        relay relay.sent seq=1 did=anna rev=r0 commit=10
        {story}
        relay relay.hidden did=anna commit=11
        audit audit.base server=https://pds-0.test seq={base} gap=1 position=1
        audit audit.excuse commit=11 why={why} server=https://pds-0.test seq=5 gap=1
        audit audit.verdict commit=11 verdict=unverifiable after_us=5
        finish {outcome}"
    ));
}

#[test]
fn a_gap_excuses_only_what_fell_into_it() {
    excuse("audit audit.gap", 5, "gap", "");
    excuse("audit audit.gap", 4, "gap", "<- M3");
    excuse("", 5, "gap", "<- M3");
    excuse("audit audit.gap\naudit audit.base server=https://pds-0.test seq=4 gap=1 position=1", 5, "gap", "<- M3");
}

#[test]
fn an_audit_cannot_widen_a_gap_by_asking_late() {
    let wanted = "audit audit.base_wanted server=https://pds-0.test";
    let arrived = "audit audit.verdict commit=10 verdict=arrived after_us=5";
    excuse(&format!("audit audit.gap\n{wanted}\n{arrived}"), 5, "gap", "");
    excuse(&format!("audit audit.gap\n{arrived}\n{wanted}"), 5, "gap", "<- M3");
}

#[test]
fn a_refusal_needs_a_changed_account_and_the_word_of_the_relay() {
    let changed = "directory directory.key did=anna key=k2 server=https://pds-0.test seq=2";
    let admitted = "relay relay.refusal_admitted server=https://pds-0.test seq=5";
    excuse(&format!("{changed}\n{admitted}"), 1, "refused", "");
    excuse(changed, 1, "refused", "<- M3");
    excuse(admitted, 1, "refused", "<- M3");
    excuse("", 1, "identity", "<- M3");
}

#[test]
fn a_finding_is_never_taken_back() {
    after_a_sighting(
        "relay relay.hidden did=anna commit=11
        audit audit.verdict commit=11 verdict=hidden after_us=5
        audit audit.gap
        audit audit.verdict commit=11 verdict=unverifiable after_us=5   <- M3",
    );
}

#[test]
fn a_relay_that_hides_only_commits_is_not_accused_of_more() {
    after_a_sighting("audit audit.account_verdict did=anna seq=3 verdict=hidden   <- M3");
}

#[test]
fn forgetting_excuses_only_what_came_before_the_next_base() {
    let forgets = |kept: u64| format!("audit audit.forgotten position=3 gap=0 kept={kept} limit=8");
    let base = |seq: u64, position: u64| {
        format!("audit audit.base server=https://pds-0.test seq={seq} gap=0 position={position}")
    };
    for (story, outcome) in [
        (vec![forgets(8), base(5, 11)], ""),
        (vec![base(4, 2), forgets(8)], ""),
        (vec![forgets(8), base(4, 11), base(5, 12)], "<- M3"),
        (vec![base(4, 3), forgets(8)], "<- M3"),
        (vec![forgets(7), base(5, 11)], "<- M3"),
        (vec!["audit system.lowered limit=UNMATCHED_MAX to=8".to_owned(), base(5, 11)], "<- M3"),
    ] {
        after_a_sighting(&format!(
            "{}
            relay relay.hidden did=anna commit=11
            audit audit.excuse commit=11 why=gap server=https://pds-0.test seq=5 gap=0
            audit audit.verdict commit=11 verdict=unverifiable after_us=5
            finish {outcome}",
            story.join("\n")
        ));
    }
}

#[test]
fn only_a_sighting_that_a_full_mesh_reports_as_lost_needs_no_verdict() {
    for (report, pending) in [
        ("mesh.sightings_lost first=1 last=1 capacity=1", "nothing"),
        ("mesh.sightings_lost first=1 last=1 capacity=2", "such as 11"),
        ("mesh.sightings_lost first=2 last=3 capacity=1", "such as 11"),
        ("system.lowered limit=UNAUDITED_MAX to=1", "such as 11"),
    ] {
        after_a_sighting(&format!(
            "mesh mesh.seen number=4 did=anna rev=r2 commit=12
            audit audit.verdict commit=12 verdict=unverifiable after_us=5
            mesh {report}
            pending {pending}"
        ));
    }
}
