//! Compares the search, the witness check and brute force on small arbitrary histories.
//!
//! Brute force tries every order of every possible subset of a history's operations. If one explains the
//! history, its points are added, and the search and the witness check must both accept. If none does, the
//! search must reject the history, and the witness check must reject it with whichever order is reported.

use crate::kind;
use crate::linearizability::{apply, complete, generate, invoke};
use crate::linearizability_crowds::POSTPONING;
use component::trial::{Teller, each_case, set, told, verdict};
use contract::history::Outcome;
use contract::{Observed, Value};

/// One operation of a small history, with the positions of its invocation and its return.
#[derive(Clone, Debug)]
struct Operation {
    id: u64,
    action: &'static str,
    facts: Vec<Value>,
    from: usize,
    until: usize,
    outcome: Outcome,
    output: Value,
}

/// Anything that clients could report about one register. Results are arbitrary, so about half have no valid order.
fn claim(choices: &[(u8, u8, u8)]) -> (Vec<Operation>, Vec<(usize, bool)>) {
    let mut operations: Vec<Operation> = Vec::new();
    let mut events: Vec<(usize, bool)> = Vec::new();
    let mut open: Vec<usize> = Vec::new();
    for &(what, a, b) in choices {
        if operations.len() < 6 && (open.is_empty() || what % 2 == 0) {
            let value = |number: u8| if number == 0 { Value::List(vec![]) } else { Value::from(u64::from(number)) };
            let (action, facts) = match a % 5 {
                0 | 1 => ("read", vec![Value::from("k")]),
                2 | 3 => ("write", vec![Value::from("k"), value(b % 3)]),
                _ => ("cas", vec![Value::from("k"), value(b % 3), value(b / 3 % 3)]),
            };
            let outcome = match b / 9 % 8 {
                0 => Outcome::Unknown,
                1 => Outcome::Failed,
                _ => Outcome::Ok,
            };
            let output = match action {
                "read" => value(a / 5 % 3),
                "write" => Value::from(true),
                _ => Value::from(a / 5 % 2 == 0),
            };
            let (id, from) = (operations.len() as u64, events.len());
            open.push(operations.len());
            events.push((operations.len(), false));
            operations.push(Operation { id, action, facts, from, until: usize::MAX, outcome, output });
        } else if !open.is_empty() {
            let which = open.remove(usize::from(a) % open.len());
            if operations[which].outcome != Outcome::Unknown {
                operations[which].until = events.len();
            }
            events.push((which, true));
        }
    }
    for operation in &mut operations {
        if operation.until == usize::MAX {
            operation.outcome = Outcome::Unknown;
        }
    }
    (operations, events)
}

/// Visits all orders that respect real time and contain every operation that must have happened.
fn orders(operations: &[Operation], so_far: &mut Vec<usize>, found: &mut dyn FnMut(&[usize]) -> bool) -> bool {
    let owed = |at: &usize| operations[*at].outcome == Outcome::Ok && !so_far.contains(at);
    let first_return = (0..operations.len()).filter(owed).map(|at| operations[at].until).min();
    if first_return.is_none() && found(so_far) {
        return true;
    }
    for at in 0..operations.len() {
        let operation = &operations[at];
        let in_time = first_return.is_none_or(|first| operation.from < first);
        if so_far.contains(&at) || operation.outcome == Outcome::Failed || !in_time {
            continue;
        }
        so_far.push(at);
        if orders(operations, so_far, found) {
            return true;
        }
        so_far.pop();
    }
    false
}

/// Runs a register through the order. Returns the version of each operation, and whether all results fit.
fn run(operations: &[Operation], order: &[usize]) -> (Vec<u64>, bool) {
    let (mut state, mut version, mut fits) = (Value::List(vec![]), 0, true);
    let mut versions = Vec::new();
    for &at in order {
        let Operation { action, facts, outcome, output, .. } = &operations[at];
        let result = match *action {
            "read" => state.clone(),
            "write" => Value::from(true),
            _ => Value::from(state == facts[1]),
        };
        if result == Value::from(true) {
            version += 1;
            state = facts[facts.len() - 1].clone();
        }
        fits &= *outcome != Outcome::Ok || result == *output;
        versions.push(version);
    }
    (versions, fits)
}

/// The history, with an `apply` for each operation of `order`, as early as its invocation and the order allow.
fn tell(operations: &[Operation], events: &[(usize, bool)], order: &[usize], versions: &[u64]) -> Vec<Observed> {
    let mut teller = Teller::default();
    let mut points = order.iter().zip(versions).peekable();
    for (position, &(which, ended)) in events.iter().enumerate() {
        let Operation { id, action, facts, outcome, output, .. } = &operations[which];
        let process = 10 + which as u32;
        if ended {
            let (outcome, output) = (*outcome, output.clone());
            teller.tell(process, complete(*id, outcome, output));
        } else {
            let input = if *action == "read" { facts[0].clone() } else { Value::List(facts.clone()) };
            teller.tell(process, invoke(*id, action, input));
        }
        while let Some((at, version)) = points.next_if(|(at, _)| operations[**at].from <= position) {
            teller.tell(1, apply(operations[*at].id, &Value::from("k"), *version));
        }
    }
    teller.facts
}

#[test]
fn search_and_witness_agree_with_brute_force_on_ten_thousand_small_histories() {
    let (mut linearizable, mut not_linearizable, mut witnesses) = (0, 0, 0);
    each_case(10_000, 14, |choices, _| {
        let (operations, events) = claim(choices);
        let plain = tell(&operations, &events, &[], &[]);
        let searched = verdict(kind("linearizability"), &plain).0;
        let postponed = verdict(POSTPONING, &plain).0;
        assert_eq!(postponed.is_none(), searched.is_none(), "{postponed:?}\n{}", told(&plain));
        let mut witness = None;
        orders(&operations, &mut Vec::new(), &mut |order| {
            let (versions, fits) = run(&operations, order);
            if fits {
                witness = Some(tell(&operations, &events, order, &versions));
            } else if witnesses % 7 == 0 {
                let facts = tell(&operations, &events, order, &versions);
                let rejected = verdict(kind("linearization_points"), &facts).0.is_some() || order.is_empty();
                assert!(rejected, "an order that does not fit was accepted\n{}", told(&facts));
            }
            witnesses += 1;
            fits
        });
        assert_eq!(searched.is_none(), witness.is_some(), "search: {searched:?}\n{}", told(&plain));
        let Some(facts) = witness else { return not_linearizable += 1 };
        linearizable += 1;
        let checked = verdict(kind("linearization_points"), &facts).0;
        assert!(checked.is_none(), "{checked:?}\n{}", told(&facts));
        assert!(verdict(kind("linearizability"), &facts).0.is_none());
    });
    assert!(
        linearizable > 2_000 && not_linearizable > 2_000,
        "{linearizable} have an order and {not_linearizable} have none"
    );
}

#[test]
fn what_the_witness_check_accepts_the_search_accepts() {
    let (mut accepted, mut rejected) = (0, 0);
    each_case(2_000, 100, |steps, random| {
        let mut facts = generate(steps);
        if random.below(2) == 0 {
            let at = random.below(facts.len());
            if facts[at].mark.text("outcome") == Some("ok") {
                set(&mut facts[at], "output", random.below(4));
            }
        }
        let witness = verdict(kind("linearization_points"), &facts).0;
        let search = verdict(kind("linearizability"), &facts).0;
        if witness.is_none() {
            accepted += 1;
            assert!(search.is_none(), "{search:?}\n{}", told(&facts));
        } else if search.is_some() {
            rejected += 1;
        }
    });
    assert!(accepted > 500 && rejected > 50, "{accepted} accepted, {rejected} rejected");
}
