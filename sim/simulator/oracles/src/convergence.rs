//! Convergence: what clients of a healed system still wait for.
//!
//! It reports violations only for malformed histories. Liveness fails only when time runs out, and the runner
//! has the clock: if anything is pending at the end of the liveness budget, it reports "not converged".

use component::Oracle;
use component::facts::{Facts, Unreadable};
use component::history::{History, Operations};
use component::oracle::{Promises, Violation, client_name_of};
use contract::{Fact, Observed, ProcessId, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The fact of a client that is awaited although it may report no operation.
pub const BEGAN: &str = "workload.began";
/// A message names at most this many operations or clients.
const NAMED_MAX: usize = 3;

/// What a client reports.
pub enum Progress {
    /// It has begun, and may report no operation: see [`BEGAN`].
    Began,
    /// An operation, or that it is done.
    History(History),
}

impl Facts for Progress {
    fn into_fact(self) -> Fact {
        match self {
            Progress::Began => Fact::new(BEGAN),
            Progress::History(fact) => fact.into_fact(),
        }
    }

    fn read(fact: &Fact) -> Option<Result<Self, Unreadable>> {
        let history = History::read(fact).map(|read| read.map(Progress::History));
        history.or_else(|| (fact.kind == BEGAN).then_some(Ok(Progress::Began)))
    }

    fn may_have_kind(kind: &str) -> bool {
        History::may_have_kind(kind) || kind == BEGAN
    }
}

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
    /// Waits for a first client to begin, so that no run ends before it starts.
    fn describe_waits(&self, most: usize) -> Option<String> {
        if self.clients.is_empty() {
            return Some("waiting for the first client to begin".to_owned());
        }
        let waits = Vec::from_iter(self.waiting_operations().into_iter().chain(self.waiting_clients()).take(most));
        (!waits.is_empty()).then(|| format!("waiting: {}", waits.join("; ")))
    }

    fn waiting_operations(&self) -> Vec<String> {
        let waiting = || self.operations.open().filter(|(_, operation)| !self.excused.contains(&operation.client));
        let mut named = Vec::from_iter(waiting().take(NAMED_MAX).map(|(op, operation)| {
            let ((action, input), client) = (&operation.note, client_name_of(operation.client));
            format!("client {client} for operation {op}, {action} {input}, since {}", operation.since)
        }));
        if let Some(last) = named.last_mut() {
            *last += &more(waiting().count());
        }
        named
    }

    fn waiting_clients(&self) -> Option<String> {
        let waits = |client: &ProcessId, done: &bool| !done && !self.excused.contains(client);
        let waiting = || self.clients.iter().filter(|(client, done)| waits(client, done));
        let count = waiting().count();
        if count == 0 {
            return None;
        }
        let named: Vec<String> = waiting().take(NAMED_MAX).map(|(client, _)| client_name_of(*client)).collect();
        Some(format!("client {}{} to be done", named.join(", "), more(count)))
    }
}

fn more(count: usize) -> String {
    if count > NAMED_MAX { format!(" and {} more", count - NAMED_MAX) } else { String::new() }
}

impl Oracle for Convergence {
    type Fact = Progress;
    const NAME: &'static str = "convergence";
    const ABOUT: &'static str = "once healed, every client operation completes and every client is done";
    // The runner reports `LIVE` on behalf of this oracle when the time is up.
    const INVARIANTS: &'static [&'static str] = &["LIVE", Violation::MARKS];

    fn see(&mut self, fact: Progress, seen: &Observed) -> Result<(), Violation> {
        let Progress::History(fact) = fact else {
            self.clients.insert(seen.process, false);
            return Ok(());
        };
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

    fn counts(&self, fact: &Progress) -> bool {
        matches!(fact, Progress::History(History::Complete { .. } | History::Done {}))
    }

    /// Its open operations no longer count, and its next incarnation has to finish by itself.
    fn ended(&mut self, process: ProcessId) {
        self.operations.abandon(process);
        self.clients.entry(process).and_modify(|done| *done = false);
    }

    fn waits_for(&self) -> Option<String> {
        self.describe_waits(usize::MAX)
    }

    fn first_wait(&self) -> Option<String> {
        self.describe_waits(1)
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
