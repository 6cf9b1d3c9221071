//! Linearizability of one key that many clients use at once.

use crate::kind;
use crate::linearizability::{complete, invoke};
use component::trial::{Random, Teller, each_case, find, set, told, verdict};
use contract::history::Outcome;
use contract::{Observed, Value};
use oracles::linearizability::Linearizability;
use oracles::{OracleKind, Panel};

/// The oracle with every key left to the search at the end.
pub const POSTPONING: OracleKind = OracleKind {
    name: Linearizability::NAME,
    about: "",
    invariants: Linearizability::INVARIANTS,
    make: || Box::new(Linearizability::with_limit(0)),
};

/// With this many values to draw from, none is written twice.
const UNIQUE: usize = 1 << 40;
const PLAIN: &[&str] = &["read", "write"];
const WITH_CAS: &[&str] = &["read", "write", "cas"];

/// A history of a correct register whose clients always have an operation open. One operation in 30 times out.
fn crowd(
    clients: usize,
    operations: u64,
    values: usize,
    actions: &[&'static str],
    random: &mut Random,
) -> Vec<Observed> {
    let mut teller = Teller::default();
    let mut state = Value::List(Vec::new());
    let mut open = Vec::new();
    let mut ids = 0..operations;
    loop {
        for id in ids.by_ref().take(clients - open.len()) {
            let (action, new) = (actions[random.below(actions.len())], Value::from(random.below(values)));
            let input = match action {
                "read" => Value::from("k"),
                "write" => Value::List(vec!["k".into(), new.clone()]),
                _ => Value::List(vec!["k".into(), state.clone(), new.clone()]),
            };
            teller.tell(1, invoke(id, action, input));
            open.push((id, action, state.clone(), new, None));
        }
        if open.is_empty() {
            return teller.facts;
        }
        let (id, action, expected, new, output) = open.swap_remove(random.below(open.len()));
        if random.below(60) == 0 {
            teller.tell(1, complete(id, Outcome::Unknown, false));
        } else if let Some(output) = output {
            teller.tell(1, complete(id, Outcome::Ok, output));
        } else {
            let output = if action == "read" { state.clone() } else { (action == "write" || state == expected).into() };
            if output == Value::Flag(true) {
                state = new.clone();
            }
            open.push((id, action, expected, new, Some(output)));
        }
    }
}

/// Gives one read the result of another one nearby, which may or may not be possible.
fn confuse_reads(facts: &mut [Observed], random: &mut Random) {
    let mut read_in = |range: std::ops::Range<usize>| {
        find(facts, "history.complete", random.below(1_000), |at, fact| {
            range.contains(&at) && fact.number("output").is_some()
        })
    };
    let Some(to) = read_in(0..usize::MAX) else { return };
    let from = read_in(to.saturating_sub(150)..to + 10).expect("the read itself is in range");
    let value = facts[from].mark.number("output").expect("the read returned a number");
    set(&mut facts[to], "output", value);
}

/// Whether the history is linearizable, or `None` if the oracle gave up.
fn decide(facts: &[Observed]) -> Option<bool> {
    let mut panel = Panel::new(&[POSTPONING]);
    let result = panel.observe_all(facts).and_then(|()| panel.finish());
    panel.undecided().is_empty().then_some(result.is_ok())
}

#[test]
fn a_key_with_32_clients_is_decided() {
    let mut rejected = 0;
    for (values, actions) in [(UNIQUE, PLAIN), (UNIQUE, WITH_CAS), (5, PLAIN), (5, WITH_CAS)] {
        each_case(5, 1, |_, random| {
            let mut facts = crowd(32, 300, values, actions, random);
            assert_eq!(decide(&facts), Some(true), "{values} values, {actions:?}");
            confuse_reads(&mut facts, random);
            rejected += usize::from(!decide(&facts).expect("a damaged history is decided too"));
        });
    }
    assert!(rejected >= 3, "{rejected}");
}

#[test]
fn both_searches_blame_the_same_operation() {
    let mut rejected = 0;
    each_case(600, 30, |steps, random| {
        let (values, actions) = ([2, 5, UNIQUE][random.below(3)], [PLAIN, WITH_CAS][random.below(2)]);
        let mut facts = crowd(2 + random.below(4), steps.len() as u64, values, actions, random);
        confuse_reads(&mut facts, random);
        let [first, second] = [kind("linearizability"), POSTPONING].map(|oracle| {
            let (violation, judged) = verdict(oracle, &facts);
            (violation.map(|violation| violation.events[0]), judged)
        });
        assert_eq!(first, second, "{}", told(&facts));
        rejected += usize::from(first.0.is_some());
    });
    assert!(rejected > 50, "{rejected}");
}
