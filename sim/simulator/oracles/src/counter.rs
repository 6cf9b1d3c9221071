//! Counters: each read lies between the lowest and the highest sum that the additions allow.
//!
//! | action | input | output |
//! |---|---|---|
//! | `add` | `[key amount]` | not checked |
//! | `sum` | the key | the counter's value; `[]` counts as 0 |
//!
//! A counter begins at 0. Facts have no negative numbers, so write those as text, such as `"-3"`.
//!
//! A read includes each addition that was acknowledged before it began, and none that failed or began after it. It may
//! include any of the others. Only the resulting bounds are checked (`LOW`, `HIGH`), for each read by itself.

use crate::keyed::pair;
use crate::readback::Additions;
use component::Oracle;
use component::history::{History, Operations};
use component::oracle::{Promises, Violation};
use contract::history::Outcome;
use contract::{Observed, ProcessId, Value};
use std::collections::BTreeMap;

/// The oracle `counter`; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Counter {
    keys: BTreeMap<Value, Tally>,
    operations: Operations<Option<(Value, Request)>>,
}

#[derive(Clone, Debug)]
enum Request {
    Add { amount: i128, earlier_reads: usize },
    Sum { acked: Totals, additions: usize },
}

#[derive(Clone, Debug, Default)]
struct Tally {
    acked: Totals,
    /// The additions that have begun and have not failed.
    attempted: Totals,
    /// Reads are kept because an addition that fails later narrows their bounds.
    reads: Vec<Read>,
    additions: Additions,
}

/// The sums of the positive and of the negative amounts.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    positive: i128,
    negative: i128,
}

#[derive(Clone, Debug)]
struct Read {
    value: i128,
    /// What was acknowledged when the read began.
    acked: Totals,
    /// What was attempted when the read returned.
    attempted: Totals,
    events: [u64; 2],
}

impl Counter {
    fn invoke(&mut self, action: &str, input: Value) -> Result<Option<(Value, Request)>, &'static str> {
        Ok(match action {
            "add" => {
                let parsed = pair(&input).and_then(|(key, amount)| Some((key, integer(amount)?)));
                let (key, amount) = parsed.ok_or("the input of an add is a key and an integer")?;
                let tally = self.keys.entry(key.clone()).or_default();
                *tally.attempted.side_of(amount) += amount;
                Some((key.clone(), Request::Add { amount, earlier_reads: tally.reads.len() }))
            }
            "sum" => {
                let acked = self.keys.get(&input).map_or_default(|tally| tally.acked);
                let additions = self.keys.get(&input).map_or(0, |tally| tally.additions.count());
                Some((input, Request::Sum { acked, additions }))
            }
            _ => None,
        })
    }

    fn complete(&mut self, id: u64, outcome: Outcome, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let operation = self.operations.complete(Self::NAME, id, seen)?;
        let Some((key, request)) = operation.note else { return Ok(()) };
        let tally = self.keys.entry(key.clone()).or_default();
        match (request, outcome) {
            (Request::Add { amount, .. }, Outcome::Ok) if amount != 0 => {
                *tally.acked.side_of(amount) += amount;
                tally.additions.acknowledge(seen.at);
            }
            (Request::Add { amount, earlier_reads }, Outcome::Failed) => {
                *tally.attempted.side_of(amount) -= amount;
                for read in &mut tally.reads[earlier_reads..] {
                    *read.attempted.side_of(amount) -= amount;
                    read.check(&key)?;
                }
            }
            (Request::Sum { acked, additions }, Outcome::Ok) => {
                let value = if *output == Value::List(Vec::new()) { Some(0) } else { integer(output) };
                let value = value.ok_or_else(|| Self::invalid_fact(seen, "the output of a sum is an integer"))?;
                let read = Read { value, acked, attempted: tally.attempted, events: [operation.event, seen.event] };
                tally.additions.read(additions, seen.at);
                read.check(&key)?;
                tally.reads.push(read);
            }
            _ => {}
        }
        Ok(())
    }
}

impl Totals {
    fn side_of(&mut self, amount: i128) -> &mut i128 {
        if amount < 0 { &mut self.negative } else { &mut self.positive }
    }
}

impl Read {
    fn check(&self, key: &Value) -> Result<(), Violation> {
        let low = self.acked.positive + self.attempted.negative;
        let high = self.attempted.positive + self.acked.negative;
        if (low..=high).contains(&self.value) {
            return Ok(());
        }
        let (invariant, shape) =
            if self.value < low { ("LOW", "counter too low") } else { ("HIGH", "counter too high") };
        let facts = format!("counter {key} was read as {}, and its additions allow {low} to {high}", self.value);
        // Lost additions can only explain a value that some of the attempted ones reach.
        let loss = (self.attempted.negative..=self.attempted.positive).contains(&self.value);
        Err(Violation {
            loss,
            ..Counter::broken(invariant, shape, facts).about("key", key.clone()).seen_in(&self.events)
        })
    }
}

fn integer(value: &Value) -> Option<i128> {
    match value {
        Value::Text(text) => text.parse::<i64>().ok().map(i128::from),
        _ => value.integer(),
    }
}

impl Oracle for Counter {
    type Fact = History;
    const NAME: &'static str = "counter";
    const ABOUT: &'static str = "a counter includes every acknowledged addition, and none twice; only if named";
    const INVARIANTS: &'static [&'static str] = &["LOW", "HIGH", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: History, seen: &Observed) -> Result<(), Violation> {
        match fact {
            History::Invoke { id, action, input } => {
                let request = self.invoke(&action, input).map_err(|why| Self::invalid_fact(seen, why))?;
                self.operations.invoke(Self::NAME, id, request, seen)
            }
            History::Complete { id, outcome, output } => self.complete(id, outcome, &output, seen),
            History::Done {} => Ok(()),
        }
    }

    fn counts(&self, fact: &History) -> bool {
        let History::Complete { id, outcome: Outcome::Ok, .. } = fact else { return false };
        self.operations.get(*id).is_some_and(|open| matches!(open.note, Some((_, Request::Sum { .. }))))
    }

    fn ended(&mut self, process: ProcessId) {
        self.operations.abandon(process);
    }

    fn promises(&self) -> Option<Promises> {
        let each = self.keys.values().flat_map(|tally| tally.additions.promises());
        let advice = "report each acknowledged `add` as `ok`, and end with a `sum` of every key";
        Some(Promises::of(each, "added", "read back").expecting_all().with_advice(advice))
    }
}
