//! Convergence: what clients of a healed system still wait for.
//!
//! It reports violations only for malformed histories. Liveness fails only when time runs out, and the runner
//! has the clock: if anything is pending at the end of the liveness budget, it reports "not converged".

mod announced;

use component::Oracle;
use component::history::{History, Operations};
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId, Value};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) use announced::Announced;

/// The fact of a client that is awaited although it may report no operation.
pub const BEGAN: &str = "workload.began";
/// A message names at most this many operations or clients.
const NAMED_MAX: usize = 3;

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Convergence {
    /// Whether each client is done. A process becomes a client when it reports an operation, or that it is done.
    clients: BTreeMap<ProcessId, bool>,
    /// Processes that stay broken for good, so nothing waits for them.
    excused: BTreeSet<ProcessId>,
    operations: Operations<(String, Value)>,
    invoked: usize,
    completed: usize,
}

impl Convergence {
    fn waiting_operations(&self) -> Option<String> {
        let waiting = || self.operations.open().filter(|(_, operation)| !self.excused.contains(&operation.client));
        let count = waiting().count();
        if count == 0 {
            return None;
        }
        let named = waiting().take(NAMED_MAX).map(|(op, operation)| {
            let (action, input) = &operation.note;
            format!("client {} for operation {op}, {action} {input}, since {}", operation.client.0, operation.since)
        });
        Some(format!("{}{}", named.collect::<Vec<_>>().join("; "), more(count)))
    }

    fn waiting_clients(&self) -> Option<String> {
        let waits = |client: &ProcessId, done: &bool| !done && !self.excused.contains(client);
        let waiting = || self.clients.iter().filter(|(client, done)| waits(client, done));
        let count = waiting().count();
        if count == 0 {
            return None;
        }
        let named: Vec<String> = waiting().take(NAMED_MAX).map(|(client, _)| client.0.to_string()).collect();
        Some(format!("client {}{} to be done", named.join(", "), more(count)))
    }
}

fn more(count: usize) -> String {
    if count > NAMED_MAX { format!(" and {} more", count - NAMED_MAX) } else { String::new() }
}

impl Oracle for Convergence {
    type Fact = History;
    const NAME: &'static str = "convergence";
    const ABOUT: &'static str = "once healed, every client operation completes and every client is done";
    // The runner reports `LIVE` on behalf of this oracle when the time is up.
    const INVARIANTS: &'static [&'static str] = &["LIVE", Violation::MARKS];

    fn see(&mut self, fact: History, seen: &Observed) -> Result<(), Violation> {
        match fact {
            History::Invoke { id, action, input } => {
                self.clients.entry(seen.process).or_insert(false);
                self.invoked += 1;
                self.operations.invoke(Self::NAME, id, (action, input), seen)?;
            }
            History::Complete { id, .. } => {
                self.operations.complete(Self::NAME, id, seen)?;
                self.completed += 1;
            }
            History::Done {} => _ = self.clients.insert(seen.process, true),
        }
        Ok(())
    }

    fn counts(&self, fact: &History) -> bool {
        !matches!(fact, History::Invoke { .. })
    }

    /// Its open operations no longer count, and its next incarnation has to finish by itself.
    fn ended(&mut self, process: ProcessId) {
        self.operations.abandon(process);
        self.clients.entry(process).and_modify(|done| *done = false);
    }

    /// Waits for a first client to begin, so that no run ends before it starts.
    fn waits_for(&self) -> Option<String> {
        if self.clients.is_empty() {
            return Some("waiting for the first client to begin".to_owned());
        }
        let waits: Vec<String> = [self.waiting_operations(), self.waiting_clients()].into_iter().flatten().collect();
        (!waits.is_empty()).then(|| format!("waiting: {}", waits.join("; ")))
    }

    fn awaited(&self) -> Option<(&'static str, Value)> {
        let (id, _) = self.operations.open().find(|(_, operation)| !self.excused.contains(&operation.client))?;
        Some(("id", id.into()))
    }

    fn is_waiting(&self) -> bool {
        let counts = |client: &ProcessId| !self.excused.contains(client);
        self.clients.is_empty()
            || self.clients.iter().any(|(client, done)| !done && counts(client))
            || self.operations.open().any(|(_, operation)| counts(&operation.client))
    }

    fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    fn promises(&self) -> Option<Promises> {
        if self.invoked > 0 {
            return Some(Promises::new(self.invoked, "invoked", self.completed, "completed"));
        }
        let done = self.clients.values().filter(|done| **done).count();
        Some(Promises::new(self.clients.len(), "started", done, "finished"))
    }
}
