//! The store passes the conformance test, and every kind of wrong reply fails it.

use super::script::{Bindings, Mismatch, script};
use crate::planted::Planted;
use crate::rcs::message::{Answer, Ask, Change, Done, Range, Refusal, Row, StepDone};
use crate::rcs::{Command, Limits, Store};

/// Runs the whole script against the store, changing each reply with `mutate`. Returns the first failure.
fn examine(mutate: impl Fn(&mut Answer)) -> Result<(), String> {
    let mut store = Store::new(Limits::default(), Planted::default());
    let (mut index, mut bindings) = (0, Bindings::new(7));
    for step in script() {
        let mut tries = 0;
        loop {
            let mut answer = ask(&mut store, &mut index, step.ask(&mut bindings));
            mutate(&mut answer);
            match step.check(&mut bindings, &answer) {
                Ok(()) => break,
                Err(Mismatch::Wrong(expected)) => return Err(format!("{step:?}: expected {expected}, got {answer:?}")),
                Err(Mismatch::NotYet) => pass_time(&mut store, &mut index),
            }
            tries += 1;
            if tries > 3 {
                return Err(format!("{step:?}: waited in vain, got {answer:?}"));
            }
        }
    }
    Ok(())
}

fn ask(store: &mut Store, index: &mut u64, ask: Ask) -> Answer {
    match ask {
        Ask::Read(read) => store.read(&read),
        Ask::Watch(watch) => store.changes(&watch),
        Ask::Do { id, operation } => {
            *index += 1;
            store.apply(*index, &Command::Client { id, operation }).answer.unwrap()
        }
    }
}

/// Expires the leases with a short time to live.
fn pass_time(store: &mut Store, index: &mut u64) {
    let brief: Vec<(u64, u64)> =
        store.leases().filter(|(_, it)| it.ttl_ms < 10_000).map(|(lease, it)| (lease, it.renewals)).collect();
    for (lease, renewals) in brief {
        *index += 1;
        store.apply(*index, &Command::Expire { lease, renewals });
    }
}

/// Changes every range in a reply.
fn change_ranges(answer: &mut Answer, change: impl Fn(&mut Range)) {
    match answer {
        Answer::Range(range) => change(range),
        Answer::Done { done: Done::Transacted { steps, .. }, .. } => {
            for step in steps {
                if let StepDone::Range(range) = step {
                    change(range);
                }
            }
        }
        _ => {}
    }
}

fn change_rows(answer: &mut Answer, change: fn(&mut Row)) {
    change_ranges(answer, |range| {
        for row in &mut range.rows {
            change(row);
        }
    });
}

#[test]
fn the_store_passes() {
    assert_eq!(examine(|_| {}), Ok(()));
}

/// A way to falsify replies, and its name.
type Mutation = (&'static str, fn(&mut Answer));

const MUTATIONS: [Mutation; 20] = [
    ("comparisons turn out the other way", |answer| {
        if let Answer::Done { done: Done::Transacted { held, .. }, .. } = answer {
            *held = !*held;
        }
    }),
    ("creations are told one too high", |answer| change_rows(answer, |row| row.created += 1)),
    ("changes are told one too high", |answer| change_rows(answer, |row| row.modified += 1)),
    ("versions are told one too high", |answer| change_rows(answer, |row| row.version += 1)),
    ("values are empty", |answer| change_rows(answer, |row| row.value = [][..].into())),
    ("no key has a lease", |answer| change_rows(answer, |row| row.lease = 0)),
    ("nothing is ever read", |answer| change_ranges(answer, |range| range.rows.clear())),
    ("there is never more", |answer| change_ranges(answer, |range| range.more = false)),
    ("there is always more", |answer| change_ranges(answer, |range| range.more = true)),
    ("keys come in another order", |answer| change_ranges(answer, |range| range.rows.reverse())),
    ("a range shows another revision", |answer| change_ranges(answer, |range| range.revision += 1)),
    ("an operation's revision is one too low", |answer| {
        if let Answer::Done { revision, .. } = answer {
            *revision -= 1;
        }
    }),
    ("deletions are counted twice", |answer| {
        if let Answer::Done { done: Done::Transacted { steps, .. }, .. } = answer {
            for step in steps {
                if let StepDone::Deleted(count) = step {
                    *count *= 2;
                }
            }
        }
    }),
    ("the last change is kept back", |answer| {
        if let Answer::Changes { changes, .. } = answer {
            changes.pop();
        }
    }),
    ("changes come in another order", |answer| {
        if let Answer::Changes { changes, .. } = answer {
            changes.reverse();
        }
    }),
    ("a deletion is told as a write", |answer| {
        if let Answer::Changes { changes, .. } = answer {
            changes.retain(|change| matches!(change, Change::Put(_)));
        }
    }),
    ("an answer claims more than it tells", |answer| {
        if let Answer::Changes { until, .. } = answer {
            *until += 1_000;
        }
    }),
    ("what is gone is said to be in the future", |answer| {
        if let Answer::Refused(refusal @ Refusal::Compacted(_)) = answer {
            *refusal = Refusal::Future;
        }
    }),
    ("a refusal is said to be a success", |answer| {
        if let Answer::Refused(_) = answer {
            *answer = Answer::Done { revision: 1, done: Done::Transacted { held: true, steps: Vec::new() } };
        }
    }),
    ("leases are shorter than was asked for", |answer| {
        if let Answer::Done { done: Done::Granted { ttl_ms, .. }, .. } = answer {
            *ttl_ms /= 2;
        }
    }),
];

#[test]
fn every_wrong_reply_fails() {
    for (name, mutate) in MUTATIONS {
        let why = examine(mutate).expect_err(name);
        println!("{name}: {why}");
    }
}
