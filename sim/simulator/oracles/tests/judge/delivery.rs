//! What the oracles for queues must reject and accept.

use crate::kind;
use component::trial::{check, each_case, observed, verdict};

#[test]
fn only_a_duplicate_a_phantom_and_a_loss_are_rejected() {
    let start = "a delivery.sent message=1
        a delivery.sent message=2
        a delivery.acked message=1
        b delivery.received consumer=b message=1
        b delivery.draining consumer=b
        a delivery.acked message=2";
    for end in [
        "b delivery.drained consumer=b\nc delivery.received consumer=c message=1",
        "b delivery.received consumer=b message=1 <- E1",
        "b delivery.received consumer=b message=3 <- E2",
        "b delivery.draining consumer=b\nb delivery.drained consumer=b <- E3",
    ] {
        check(kind("delivery"), &format!("{start}\n{end}"));
    }
}

#[test]
fn a_redelivery_is_neither_a_loss_nor_out_of_order() {
    let start = "a delivery.sent message=1 key=k
        a delivery.acked message=1
        a delivery.sent message=2 key=k
        b delivery.received consumer=b message=1
        b delivery.received consumer=b message=2
        b delivery.received consumer=b message=1
        c delivery.received consumer=c message=2";
    for (oracle, end) in [
        (kind("at_least_once"), "c delivery.draining consumer=c\nc delivery.drained consumer=c <- E3"),
        (kind("at_least_once"), "c delivery.received consumer=c message=3 <- E2"),
        (kind("delivery_order"), "c delivery.received consumer=c message=1 <- E4"),
        (kind("delivery_order"), "a delivery.sent message=2 key=l <- MARKS"),
        (kind("delivery_order"), "a delivery.acked message=3 <- MARKS"),
    ] {
        check(oracle, &format!("{start}\n{end}"));
    }
}

#[test]
fn each_guarantee_agrees_with_its_definition_over_all_pairs_of_messages() {
    let mut rejected = [0; 3];
    each_case(1_000, 24, |steps, _| {
        let mut events = Vec::new();
        for &(what, message, _) in steps {
            let is_sent = events.contains(&("sent", message % 4));
            let event = ["sent", "acked", "acked", "received", "received"][usize::from(what % 5)];
            events.push((if is_sent { event } else { "sent" }, message % 4));
        }
        events.insert(events.len() / 2, ("draining", 0));
        events.push(("drained", 0));
        let first = |event| events.iter().position(|other| *other == event);
        let before = |one, other| first(one).is_some() && first(one) < first(other);
        let lost = (0..4).any(|m| before(("acked", m), ("draining", 0)) && first(("received", m)).is_none());
        let repeated = (0..4).any(|m| events.iter().filter(|event| **event == ("received", m)).count() > 1);
        let overtakes = |a, b| before(("acked", a), ("sent", b)) && before(("received", b), ("received", a));
        let reordered = (0..3).any(|a| (0..3).any(|b| overtakes(a, b)));
        let line = |(event, m): &(&str, u8)| format!("a delivery.{event} consumer=c message={m} key={}\n", m / 3);
        let story: String = events.iter().map(line).collect();
        let facts = observed(&story);
        let expected = [("delivery", lost || repeated), ("at_least_once", lost), ("delivery_order", reordered)];
        for ((oracle, is_bad), count) in expected.into_iter().zip(&mut rejected) {
            assert_eq!(verdict(kind(oracle), &facts).0.is_some(), is_bad, "{oracle}\n{story}");
            *count += usize::from(is_bad);
        }
    });
    assert!(rejected.iter().all(|count| (20..900).contains(count)), "{rejected:?}");
}

#[test]
fn a_violation_and_a_wait_name_their_message() {
    let start = "a delivery.sent message=1\na delivery.sent message=2\nb delivery.received consumer=b message=2";
    let (twice, _) =
        verdict(kind("delivery"), &observed(&format!("{start}\nb delivery.received consumer=b message=2")));
    assert_eq!(twice.unwrap().subject.as_deref(), Some(&("message", contract::Value::Number(2))));

    let mut panel = oracles::Panel::new(&[kind("at_least_once")]);
    panel.observe_all(&observed(&format!("{start}\na delivery.acked message=1"))).unwrap();
    assert_eq!(panel.awaited(), None);
    oracles::announce_healing(&mut panel, contract::Time::ZERO).unwrap();
    assert_eq!(panel.awaited(), Some(("message", contract::Value::Number(1))));
}

/// What the oracle waits for after this history and the end of the faults, and then after `later`.
fn pending(before: &str, later: &str) -> Option<String> {
    let mut oracle = (kind("delivery").make)();
    for line in before.lines().chain(["sim system.healed"]).chain(later.lines()) {
        let (process, fact) = line.trim().split_once(' ').expect("a process and a fact");
        let mut seen = observed(&format!("x {fact}")).remove(0);
        seen.process = contract::ProcessId(process.as_bytes()[0].into());
        oracle.observe(&seen).expect("the history is valid");
    }
    oracle.pending()
}

const TWO_ACKED: &str = "a delivery.sent message=1
    a delivery.sent message=2
    a delivery.acked message=1
    a delivery.acked message=2
    b delivery.received consumer=b message=1";

#[test]
fn a_recovery_replaces_what_its_process_had_received() {
    for end in [
        "b delivery.recovered consumer=b messages=[1 2]\nb delivery.recovered consumer=b messages=[1 2]",
        "b delivery.recovered consumer=b messages=[]\nb delivery.received consumer=b message=1",
        "b delivery.recovered consumer=b messages=[1 2]\nb delivery.received consumer=b message=2 <- E1",
        "c delivery.recovered consumer=b messages=[]\nc delivery.received consumer=b message=1 <- E1",
        "b delivery.recovered consumer=b messages=[1 2 2] <- E1",
        "b delivery.recovered consumer=b messages=[3] <- E2",
    ] {
        check(kind("delivery"), &format!("{TWO_ACKED}\n{end}"));
    }
    check(kind("at_least_once"), &format!("{TWO_ACKED}\nb delivery.recovered consumer=b messages=[1 2 2]"));
    assert_eq!(pending(TWO_ACKED, "b delivery.recovered consumer=b messages=[1 2]"), None);
    let lost = "a consumer has lost an acknowledged message in a restart; message 1 is missing";
    assert_eq!(pending(TWO_ACKED, "b delivery.recovered consumer=b messages=[2]").unwrap(), lost);
    assert!(pending(TWO_ACKED, "b system.exit reason=crash").unwrap().contains("report `delivery.recovered`"));
}

#[test]
fn only_a_complete_list_from_after_the_faults_ends_a_run() {
    let read = |messages: &str| format!("a delivery.listing\na delivery.listed messages=[{messages}]");
    let early = format!("{TWO_ACKED}\n{}\na delivery.listing", read("1 2"));
    assert_eq!(pending(&early, "a delivery.listed messages=[1 2]").unwrap(), "the final read gets no reply");
    let lacks = "the final read lacks an acknowledged message; message 1 is missing";
    assert_eq!(pending(&early, &read("2")).unwrap(), lacks);
    assert_eq!(pending(&early, &format!("{}\n{}", read("2"), read("2 1"))), None);
    // A producer without a read of its own is covered by a list that has one of its messages.
    let other = "d delivery.sent message=3\nd delivery.acked message=3\nb delivery.received consumer=b message=3";
    let (both, later) = (format!("{early}\n{other}"), other.replace('3', "4"));
    assert_eq!(pending(&both, &format!("{later}\n{}", read("1 2"))), None);
    assert_eq!(pending(&both, &format!("{later}\n{}", read("1 2 4"))).unwrap(), lacks.replace('1', "3"));
    assert_eq!(pending(&both, &format!("{}\n{later}", read("1 2 3"))).unwrap(), lacks.replace('1', "4"));
    // Another reader answers only for its own messages.
    assert_eq!(pending(&early, &format!("{}\nc delivery.listing\nc delivery.listed messages=[]", read("1 2"))), None);
    for end in [read("1 1") + " <- E1", read("3") + " <- E2", "a delivery.listed messages=[] <- MARKS".to_owned()] {
        check(kind("delivery"), &format!("{TWO_ACKED}\n{end}"));
    }
}

#[test]
fn the_recovery_of_a_child_says_nothing_about_its_sibling() {
    let start = "a delivery.sent message=1
        b delivery.received consumer=b message=1 actor=one
        a delivery.acked message=1";
    for (child, expected) in [("two", " <- E1"), ("one", "")] {
        let recovery = format!("b delivery.recovered consumer=b messages=[] actor={child}");
        let again = "b delivery.received consumer=b message=1 actor=one";
        check(kind("delivery"), &format!("{start}\n{recovery}\n{again}{expected}"));
    }
}
