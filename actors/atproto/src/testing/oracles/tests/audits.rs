//! Histories of audits.

use crate::testing::oracles::audits::{Audits, AuditsWithSkips};
use component::oracle;
use component::trial::check;

fn after_a_sighting(story: &str) {
    let start = "
        directory directory.key did=anna key=k1 server=https://pds-0.test seq=1
        mesh mesh.seen number=1 did=anna rev=r1 commit=11
    ";
    check(oracle::<AuditsWithSkips>(), &format!("{start}{story}"));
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
fn an_oracle_that_hears_of_no_skips_excuses_none() {
    let story = "
        mesh mesh.seen number=1 did=anna rev=r1 commit=11
        audit audit.verdict commit=11 verdict=unverifiable after_us=5
        relay relay.hidden did=anna commit=11
        finish      <- M3";
    check(oracle::<Audits>(), story);
}
