//! Histories of audits.

use crate::judges::audits::Audits;
use component::judge;
use component::trial::check;

fn after_a_sighting(story: &str) {
    let start = "
        directory directory.key did=anna key=k1 server=https://pds-0.test seq=1
        mesh mesh.seen number=1 did=anna rev=r1 commit=11
    ";
    check(judge::<Audits>(), &format!("{start}{story}"));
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
        audit audit.verdict commit=11 verdict=hidden after_us=5
        # It was only late.
        relay relay.sent seq=1 did=anna rev=r1 commit=11      <- M3",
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
