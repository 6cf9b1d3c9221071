//! Causal consistency (CC) of registers: no client sees an effect without its causes.
//!
//! Checked from the clients' histories: `read` and `write`, in the format of [`crate::linearizability`].
//! The causes of an operation are what its client had completed before, the write whose value it read,
//! and their causes. If values are unique for each key, causal consistency is the absence of three
//! patterns (Bouajjani, Enea, Guerraoui, Hamza, "On verifying causal consistency", POPL 2017, section 5):
//!
//! - a read of a value that nobody wrote, or whose write failed (ThinAirRead);
//! - a read of no value although a write of the key is among its causes (WriteCOInitRead);
//! - a read of a write that was overwritten by another write of the key among the read's causes (WriteCORead).
//!
//! The fourth pattern, a cycle of causes, would need a read that returns before the write was invoked, which the first
//! one covers. Causal consistency is weaker than linearizability: reads may be stale, as long as each client sees all
//! causes of what it sees. A write whose outcome is unknown becomes a cause only when somebody reads it. A client that
//! restarts has no causes. Reads of a value that was written twice, and keys with a `cas`, are *undecided*.
//!
//! Checking a fact takes time linear in the number of clients that wrote its key.

mod clock;

use crate::linearizability::register::{Action, Request, nothing};
use crate::readback::Overwrites;
use clock::{Clock, Lanes};
use component::facts::{Facts, read};
use component::history::{History, Operations};
use component::oracle::{DynOracle, Promises, Violation};
use contract::history::Outcome;
use contract::{Observed, ProcessId, Value};
use std::collections::BTreeMap;

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Causal {
    keys: BTreeMap<Value, Key>,
    writes: Vec<Write>,
    clients: BTreeMap<ProcessId, Client>,
    lanes: Lanes,
    operations: Operations<Option<Asked>>,
    judged: u64,
    undecided: u64,
    acknowledged: Overwrites,
}

#[derive(Clone, Debug, Default)]
struct Key {
    /// The write of each value; `None` if it was written several times.
    by_value: BTreeMap<Value, Option<usize>>,
    /// The writes of each lane, by their number there.
    by_lane: BTreeMap<u32, BTreeMap<u64, usize>>,
    swapped: bool,
}

/// A write of a history.
#[derive(Clone, Debug)]
struct Write {
    value: Value,
    lane: u32,
    number: u64,
    causes: Clock,
    event: u64,
    failed: bool,
    /// The event of the first read of it.
    seen: Option<u64>,
}

/// What a client has seen and done in its current incarnation.
#[derive(Clone, Debug, Default)]
struct Client {
    known: Clock,
    incarnation: u32,
}

/// An open operation on a register.
#[derive(Clone, Debug)]
enum Asked {
    Read { key: Value, causes: Clock, incarnation: u32 },
    Write { key: Value, write: usize, incarnation: u32 },
    Swap { key: Value },
}

impl Causal {
    /// The name in scenario files.
    pub const NAME: &'static str = "causal";
    /// The invariants that it may report.
    pub const INVARIANTS: &'static [&'static str] = &["CC", Violation::MARKS];

    fn client(&mut self, seen: &Observed) -> &mut Client {
        let client = self.clients.entry(seen.process).or_default();
        if client.incarnation != seen.incarnation {
            *client = Client { known: Clock::default(), incarnation: seen.incarnation };
        }
        client
    }

    fn invoked(&mut self, op: u64, action: &str, input: &Value, seen: &Observed) -> Result<(), Violation> {
        let request = Request::of(action, input).map_err(|why| Violation::invalid_fact(Self::NAME, seen, why))?;
        let Some(Request { key, action }) = request else { return self.operations.invoke(Self::NAME, op, None, seen) };
        let causes = self.client(seen).known.clone();
        let incarnation = seen.incarnation;
        let entry = self.keys.entry(key.clone()).or_default();
        let asked = match action {
            Action::Read => Asked::Read { key, causes, incarnation },
            Action::Cas { .. } => {
                entry.swapped = true;
                Asked::Swap { key }
            }
            Action::Write(value) => {
                let write = self.writes.len();
                let (lane, number) = self.lanes.take(seen.process);
                entry.by_value.entry(value.clone()).and_modify(|known| *known = None).or_insert(Some(write));
                entry.by_lane.entry(lane).or_default().insert(number, write);
                let event = seen.event;
                self.writes.push(Write { value, lane, number, causes, event, failed: false, seen: None });
                Asked::Write { key, write, incarnation }
            }
        };
        self.operations.invoke(Self::NAME, op, Some(asked), seen)
    }

    fn completed(&mut self, op: u64, outcome: Outcome, output: &Value, seen: &Observed) -> Result<(), Violation> {
        let operation = self.operations.complete(Self::NAME, op, seen)?;
        match (operation.note, outcome) {
            (Some(Asked::Read { key, causes, incarnation }), Outcome::Ok) => {
                self.acknowledged.read(&key, *output != nothing(), seen.at);
                self.was_read(&key, &causes, incarnation, output, operation.event, seen)
            }
            (Some(Asked::Write { key, write, incarnation }), Outcome::Ok) => {
                self.acknowledged.acknowledge(&key, seen.at);
                let Write { lane, number, .. } = self.writes[write];
                self.lanes.give_back(seen.process, lane);
                let client = self.client(seen);
                if client.incarnation == incarnation {
                    client.known.reach(lane, number);
                }
                Ok(())
            }
            (Some(Asked::Write { key, write, .. }), Outcome::Failed) => self.failed(&key, write, seen),
            (Some(Asked::Swap { key }), _) => {
                self.keys.entry(key).or_default().swapped = true;
                self.undecided += 1;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn failed(&mut self, key: &Value, write: usize, seen: &Observed) -> Result<(), Violation> {
        let failed = &mut self.writes[write];
        failed.failed = true;
        self.lanes.give_back(seen.process, failed.lane);
        if let Some(lane) = self.keys.get_mut(key).and_then(|key| key.by_lane.get_mut(&failed.lane)) {
            lane.remove(&failed.number);
        }
        match failed.seen {
            Some(read) => Err(thin_air(key, failed, read, seen)),
            None => Ok(()),
        }
    }

    fn was_read(
        &mut self,
        name: &Value,
        causes: &Clock,
        incarnation: u32,
        value: &Value,
        invoked: u64,
        seen: &Observed,
    ) -> Result<(), Violation> {
        let Some(key) = self.keys.get(name) else { unreachable!("the invocation entered the key") };
        let by = key.by_value.get(value).copied();
        if key.swapped || by == Some(None) {
            self.undecided += 1;
            return Ok(());
        }
        self.judged += 1;
        let newest = key.by_lane.iter().filter_map(|(lane, writes)| {
            writes.range(..=causes.of(*lane)).next_back().map(|(_, write)| &self.writes[*write])
        });
        let Some(Some(write)) = by else {
            let overwritten = newest.min_by_key(|write| write.event);
            return match overwritten {
                None if *value == nothing() => Ok(()),
                Some(cause) if *value == nothing() => {
                    Err(broken("read of no value although a write is among its causes")
                        .because(format!("a read of {name} returned no value, and {} is among its causes", cause.value))
                        .about("value", cause.value.clone())
                        .seen_in(&[cause.event, invoked, seen.event]))
                }
                _ => Err(broken("read of a value that nobody wrote")
                    .because(format!("a read of {name} returned {value}, which nobody wrote"))
                    .about("value", value.clone())
                    .seen_in(&[invoked, seen.event])),
            };
        };
        let read = &self.writes[write];
        if read.failed {
            return Err(thin_air(name, read, seen.event, seen));
        }
        let after = |later: &&Write| {
            later.causes.of(read.lane) >= read.number || (later.lane == read.lane && later.number > read.number)
        };
        if let Some(later) = newest.into_iter().find(after) {
            return Err(broken("read of a value that its causes had overwritten")
                .because(format!(
                    "a read of {name} returned {value} at {}, and among its causes is the write of {}, which comes after",
                    seen.at, later.value
                ))
                .about("value", later.value.clone()).seen_in(&[read.event, later.event, invoked, seen.event]));
        }
        let lane = read.lane;
        let number = read.number;
        let mut learned = read.causes.clone();
        learned.reach(lane, number);
        self.writes[write].seen.get_or_insert(seen.event);
        let client = self.client(seen);
        if client.incarnation == incarnation {
            client.known.join(&learned);
        }
        Ok(())
    }
}

fn thin_air(key: &Value, write: &Write, read: u64, seen: &Observed) -> Violation {
    broken("read of a write that failed")
        .because(format!("a read of {key} returned {}, whose write failed", write.value))
        .about("value", write.value.clone())
        .seen_in(&[write.event, read, seen.event])
}

fn broken(shape: &str) -> Violation {
    Violation::new(Causal::NAME, "CC", shape)
}

impl DynOracle for Causal {
    fn name(&self) -> &'static str {
        Self::NAME
    }

    fn observe(&mut self, seen: &Observed) -> Result<(), Violation> {
        if seen.mark.kind == "system.exit" {
            self.operations.abandon(seen.process);
            self.clients.remove(&seen.process);
            self.lanes.abandon(seen.process);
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

    fn judged(&self) -> u64 {
        self.judged
    }

    fn undecided(&self) -> u64 {
        self.undecided
    }

    fn clone_box(&self) -> Box<dyn DynOracle> {
        Box::new(self.clone())
    }

    fn promises(&self) -> Option<Promises> {
        Some(self.acknowledged.promises())
    }
}
