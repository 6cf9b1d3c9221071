//! The ledger oracle (G1, G2, G3): what it must reject and accept.

use crate::testing::oracles::ledger::Ledger;
use component::oracle;
use component::trial::{Step, Teller, check, check_generated, find, set};
use contract::{Fact, Observed, Value};

#[test]
fn what_was_acknowledged_is_read_again() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.acked ledger=l first=1 digests=[10 11]
        other ledger.reading ledger=l
        edge ledger.acked ledger=l first=3 digests=[12]
        # Acknowledged while it was reading.
        other ledger.read ledger=l from=1 digests=[10 11]
        other ledger.reading ledger=l
        other ledger.read ledger=l from=2 digests=[11 12]
        pending nothing
        edge ledger.cut ledger=l last=3
        finish",
    );
}

#[test]
fn a_page_need_not_reach_the_end() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.acked ledger=l first=1 digests=[10 11 12]
        other ledger.reading ledger=l
        other ledger.read ledger=l from=1 digests=[10] more=true
        other ledger.reading ledger=l
        other ledger.read ledger=l from=2 digests=[11]   <- G1",
    );
}

#[test]
fn what_was_never_acknowledged_may_go_or_stay() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.cut ledger=l last=0
        other ledger.reading ledger=l
        other ledger.read ledger=l from=1 digests=[]
        other ledger.reading ledger=l
        other ledger.read ledger=l from=1 digests=[10 11]
        finish",
    );
}

#[test]
fn an_acknowledged_event_is_gone() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.acked ledger=l first=1 digests=[10]
        other ledger.reading ledger=l
        other ledger.read ledger=l from=1 digests=[]   <- G1",
    );
}

#[test]
fn an_event_that_was_read_is_gone() {
    check(
        oracle::<Ledger>(),
        "
        other ledger.reading ledger=l
        other ledger.read ledger=l from=1 digests=[10]
        other ledger.reading ledger=l
        other ledger.read ledger=l from=1 digests=[]   <- G1",
    );
}

#[test]
fn an_event_changed() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.acked ledger=l first=1 digests=[10]
        other ledger.reading ledger=l
        other ledger.read ledger=l from=1 digests=[11]   <- G1",
    );
}

#[test]
fn two_writers_give_one_number() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.acked ledger=l first=1 digests=[10 11]
        other ledger.acked ledger=l first=2 digests=[20]   <- G2",
    );
}

#[test]
fn a_repair_cuts_off_an_acknowledged_event() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.acked ledger=l first=1 digests=[10 11]
        edge#2 ledger.cut ledger=l last=1   <- G3",
    );
}

#[test]
fn damage_is_reported() {
    check(oracle::<Ledger>(), "edge ledger.damaged ledger=l at=17   <- G1");
}

/// The writer's own facts are consistent in each of these; only what clients were told is wrong.
#[test]
fn clients_are_told_other_numbers_or_events_than_were_written() {
    const APPENDED: &str = "
        edge ledger.acked ledger=l first=1 digests=[10 11 12]
        client ledger.promised ledger=l first=1 digests=[70 71]";
    check(oracle::<Ledger>(), &format!("{APPENDED}\nclient2 ledger.promised ledger=l first=2 digests=[72]   <- G2"));
    let promised = format!(
        "{APPENDED}
        client2 ledger.promised ledger=l first=3 digests=[72]
        client ledger.shown ledger=l since=1000000 from=1 digests=[70 71]
        client ledger.shown ledger=l since=9000000 from=2 digests=[71 72]"
    );
    check(oracle::<Ledger>(), &promised);
    for (shown, why) in [
        ("from=2 digests=[72]", "an event is skipped"),
        ("from=1 digests=[70 71]", "the last one is missing"),
        ("from=3 digests=[]", "it is not there"),
    ] {
        println!("{why}");
        check(oracle::<Ledger>(), &format!("{promised}\nclient ledger.shown ledger=l since=9000000 {shown}   <- G1"));
    }
    check(
        oracle::<Ledger>(),
        &format!("{promised}\nclient ledger.shown ledger=l since=9000000 from=1 digests=[70] more=true"),
    );
}

#[test]
fn ledgers_have_nothing_to_do_with_each_other() {
    check(
        oracle::<Ledger>(),
        "
        edge ledger.acked ledger=l first=1 digests=[10]
        edge ledger.acked ledger=m first=1 digests=[20]
        other ledger.cut ledger=n last=0
        finish",
    );
}

#[test]
fn invalid_facts_are_reported() {
    for story in [
        "edge ledger.acked ledger=l first=1   <- MARKS",
        "edge ledger.acked ledger=l digests=[1]   <- MARKS",
        "edge ledger.read ledger=l from=1 digests=[]   <- MARKS",
        "edge ledger.cut last=1   <- MARKS",
        "client ledger.shown ledger=l from=1 digests=[]   <- MARKS",
    ] {
        check(oracle::<Ledger>(), story);
    }
}

fn digest(number: u64) -> u64 {
    number * 7 + 3
}

fn ledger(kind: &'static str) -> Fact {
    Fact::new(kind).with("ledger", "l")
}

/// Two writers take turns, a third process reads a part or up to the end, and repairs cut what follows the end.
fn generate(steps: &[Step]) -> Vec<Observed> {
    let mut teller = Teller::default();
    let mut last = 0u64;
    for &(what, a, b) in steps {
        match what % 4 {
            0 | 1 => {
                let digests: Vec<u64> = (last + 1..=last + 1 + u64::from(a % 3)).map(digest).collect();
                let fact = ledger("ledger.acked").with("first", last + 1).with("digests", digests.clone());
                teller.tell(1 + u32::from(b % 2), fact);
                last += digests.len() as u64;
            }
            2 => {
                let from = 1 + u64::from(a) % (last + 1);
                let until = if b % 3 == 0 { from + (last + 1 - from) / 2 } else { last + 1 };
                let digests: Vec<u64> = (from..until).map(digest).collect();
                let fact = ledger("ledger.read").with("from", from).with("digests", digests);
                teller.tell(3, ledger("ledger.reading"));
                teller.tell(3, fact.with("more", until <= last));
            }
            _ => teller.tell(2, ledger("ledger.cut").with("last", last)),
        }
    }
    teller.facts
}

fn numbers(fact: &Fact) -> Vec<u64> {
    fact.numbers("digests")
}

fn an_event_is_missing_at_the_end(facts: &mut Vec<Observed>, pick: usize) -> bool {
    let whole = |_: usize, fact: &Fact| !numbers(fact).is_empty() && fact.flag("more") == Some(false);
    let Some(at) = find(facts, "ledger.read", pick, whole) else { return false };
    let mut digests = numbers(&facts[at].mark);
    digests.pop();
    set(&mut facts[at], "digests", digests);
    true
}

fn an_event_is_another(facts: &mut Vec<Observed>, pick: usize) -> bool {
    let Some(at) = find(facts, "ledger.read", pick, |_, fact| !numbers(fact).is_empty()) else { return false };
    let mut digests = numbers(&facts[at].mark);
    digests[0] += 1;
    set(&mut facts[at], "digests", digests);
    true
}

fn a_number_is_given_twice(facts: &mut Vec<Observed>, pick: usize) -> bool {
    let later = |_: usize, fact: &Fact| fact.number("first").is_some_and(|first| first > 1);
    let Some(at) = find(facts, "ledger.acked", pick, later) else { return false };
    let first = facts[at].mark.number("first").expect("it was looked at");
    set(&mut facts[at], "first", first - 1);
    true
}

fn a_cut_goes_too_far(facts: &mut Vec<Observed>, pick: usize) -> bool {
    let any = |_: usize, fact: &Fact| fact.number("last").is_some_and(|last| last > 0);
    let Some(at) = find(facts, "ledger.cut", pick, any) else { return false };
    let last = facts[at].mark.number("last").expect("it was looked at");
    set(&mut facts[at], "last", Value::Number(last - 1));
    true
}

#[test]
fn generated_histories() {
    check_generated(
        oracle::<Ledger>(),
        60,
        generate,
        &[
            ("the last event is not found", "G1", an_event_is_missing_at_the_end),
            ("an event is another one", "G1", an_event_is_another),
            ("a number is given twice", "G2", a_number_is_given_twice),
            ("a cut goes too far", "G3", a_cut_goes_too_far),
        ],
    );
}
