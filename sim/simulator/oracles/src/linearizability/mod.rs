//! Linearizability (C1) of registers by key: every operation appears to take effect at one instant
//! between its invocation and its return (Herlihy and Wing, "Linearizability", TOPLAS 1990).
//!
//! Checked from the clients' histories alone:
//!
//! | action | input | output |
//! |---|---|---|
//! | `read` | the key | the value; `[]` if there is none |
//! | `write` | `[key value]` | not checked |
//! | `cas` | `[key expected new]` | whether it swapped |
//!
//! It skips operations with any other action, which makes the result [inconclusive](crate::skipped).
//!
//! Keys and values can be any [`Value`]. `[]` means "no value": every key begins with it, writing it deletes
//! the key, and a `cas` that expects it creates the key. A failed operation never takes effect. One whose
//! outcome is unknown, or that never returns, takes effect at any time after its invocation, or never.
//!
//! [`Linearizability`] searches for an order, key by key, because a history is linearizable if and only
//! if that of each key is (Herlihy and Wing's locality; Horn and Kroening, "Faster linearizability
//! checking via P-compositionality", FORTE 2015). The problem is NP-complete, so the search for each
//! return has a limit. A key that reaches it is left to a second search at the end of the run, which can look ahead.
//! Until then, or if that search reaches its limit too, the key is *undecided*: neither accepted nor rejected,
//! and [`DynOracle::undecided`] counts each of its returns. [`LinearizationPoints`] gets the order from the
//! system and checks it in linear time. The two are independent, and the tests compare their verdicts.

mod backtrack;
pub(crate) mod register;
mod search;
mod timeline;
mod witness;

pub use witness::LinearizationPoints;

use crate::readback::Overwrites;
use component::facts::{Facts, read};
use component::history::{History, Operations};
use component::oracle::{DynOracle, Promises, Violation};
use contract::history::Outcome;
use contract::{Observed, Value};
use register::{Action, Request, nothing};
use std::collections::BTreeMap;
use timeline::{Operation, Progress, Return, Timeline};

/// The oracle that searches for an order; see the module documentation.
#[derive(Clone, Debug)]
pub struct Linearizability {
    keys: BTreeMap<Value, Timeline>,
    operations: Operations<Option<Asked>>,
    /// The next operation's number, which is never used again.
    serial: u64,
    steps_max: u64,
    judged: u64,
    writes: Overwrites,
}

/// An open operation on a register.
#[derive(Clone, Debug)]
struct Asked {
    key: Value,
    serial: u64,
    swaps: bool,
    reads: bool,
}

impl Linearizability {
    /// The name in scenario files.
    pub const NAME: &'static str = "linearizability";
    /// The invariants that it may report.
    pub const INVARIANTS: &'static [&'static str] = &["C1", Violation::MARKS];
    /// How many configurations the search visits for the return of one operation before it postpones the key.
    pub const STEPS_MAX: u64 = 50_000;

    /// An oracle with the usual limit.
    pub fn new() -> Self {
        Self::with_limit(Self::STEPS_MAX)
    }

    /// An oracle that postpones a key to the end when one return takes more than `steps_max` configurations.
    pub fn with_limit(steps_max: u64) -> Self {
        Linearizability {
            keys: BTreeMap::new(),
            operations: Operations::default(),
            serial: 0,
            steps_max,
            judged: 0,
            writes: Overwrites::default(),
        }
    }

    fn invoked(&mut self, op: u64, action: &str, input: &Value, seen: &Observed) -> Result<(), Violation> {
        let Some(request) = Request::of(action, input).map_err(|why| Violation::invalid_fact(Self::NAME, seen, why))?
        else {
            return self.operations.invoke(Self::NAME, op, None, seen);
        };
        let swaps = matches!(request.action, Action::Cas { .. });
        let reads = !matches!(request.action, Action::Write(_));
        let asked = Asked { key: request.key.clone(), serial: self.serial, swaps, reads };
        self.serial += 1;
        self.keys.entry(asked.key.clone()).or_default().invoke(asked.serial, request, seen);
        self.operations.invoke(Self::NAME, op, Some(asked), seen)
    }

    fn completed(&mut self, op: u64, outcome: Outcome, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let operation = self.operations.complete(Self::NAME, op, seen)?;
        let Some(Asked { key, serial, swaps, reads }) = operation.note else { return Ok(()) };
        let Some(timeline) = self.keys.get_mut(&key) else { unreachable!("its invocation entered the key") };
        match outcome {
            Outcome::Ok if swaps && !matches!(output, Value::Flag(_)) => {
                return Err(Violation::invalid_fact(Self::NAME, seen, "the output of a cas is a flag"));
            }
            Outcome::Ok => {
                timeline.complete(serial, output, seen);
                if reads {
                    self.writes.read(&key, !swaps && *output != nothing(), seen.at);
                }
                if !reads || (swaps && *output == Value::Flag(true)) {
                    self.writes.acknowledge(&key, seen.at);
                }
            }
            Outcome::Failed | Outcome::Unknown => timeline.give_up(serial, outcome),
        }
        self.advance(&key).map_err(|violation| violation.seen_in(&[seen.event]))
    }

    fn abandon(&mut self, seen: &Observed) -> Result<(), Violation> {
        let of_client = self.operations.open().filter(|(_, operation)| operation.client == seen.process);
        let open: Vec<Asked> = of_client.filter_map(|(_, operation)| operation.note.clone()).collect();
        self.operations.abandon(seen.process);
        for Asked { key, serial, .. } in open {
            let Some(timeline) = self.keys.get_mut(&key) else { unreachable!("its invocation entered the key") };
            timeline.give_up(serial, Outcome::Unknown);
            self.advance(&key).map_err(|violation| violation.seen_in(&[seen.event]))?;
        }
        Ok(())
    }

    /// Continues the search as far as results are known.
    fn advance(&mut self, key: &Value) -> Result<(), Violation> {
        let Some(timeline) = self.keys.get_mut(key) else { return Ok(()) };
        let progress = timeline.advance(self.steps_max);
        self.record(progress)
    }

    fn record(&mut self, progress: Progress) -> Result<(), Violation> {
        self.judged += progress.explained;
        match progress.impossible {
            None => Ok(()),
            Some((operation, before)) => Err(unexplained(&operation, before)),
        }
    }
}

fn unexplained(operation: &Operation, before: Option<String>) -> Violation {
    let before = before.map_or_default(|values| format!(" (just before that return the key could hold {values})"));
    let Operation { request, since, invoked, returned, .. } = operation;
    let Some(Return { at, event, output }) = returned else { unreachable!("only a return can be impossible") };
    Violation::new(Linearizability::NAME, "C1", format!("no order explains a {}", request.action.word()))
        .because(format!(
            "{request}, from {since} to {at}, returned {output}, and no order of the operations on that key \
             explains it{before}"
        ))
        .about("key", request.key.clone())
        .seen_in(&[*invoked, *event])
}

impl Default for Linearizability {
    fn default() -> Self {
        Self::new()
    }
}

impl DynOracle for Linearizability {
    fn name(&self) -> &'static str {
        Self::NAME
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        if seen.mark.kind == "system.exit" {
            return self.abandon(seen);
        }
        match read(Self::NAME, seen)? {
            Some(History::Invoke { id, action, input }) => self.invoked(id, &action, &input, seen),
            Some(History::Complete { id, outcome, output }) => self.completed(id, outcome, &output, seen),
            _ => Ok(()),
        }
    }

    fn reads_kind(&self, kind: &str) -> bool {
        History::may_have_kind(kind) || kind == "system.exit"
    }

    fn finish(&mut self) -> Result<(), Violation> {
        let keys: Vec<Value> = self.keys.keys().cloned().collect();
        for key in keys {
            self.keys.entry(key.clone()).or_default().close();
            self.advance(&key)?;
            let progress = self.keys.entry(key).or_default().decide_rest();
            self.record(progress)?;
        }
        Ok(())
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn undecided(&self) -> u64 {
        self.keys.values().map(Timeline::undecided).sum()
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }

    fn promises(&self) -> Option<Promises> {
        Some(self.writes.promises())
    }
}
