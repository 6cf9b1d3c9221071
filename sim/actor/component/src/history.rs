//! The history of client operations, and which of them are open.

use crate::oracle::Violation;
use contract::history::Outcome;
use contract::{Observed, ProcessId, Time, Value};
use std::collections::BTreeMap;

crate::facts! {
    /// The facts that clients emit. Oracles that also read other facts repeat these lines in their own enum.
    pub enum History {
        /// An operation begins.
        Invoke { id: u64, action: String, input: Value } = "history.invoke",
        /// An operation ends, as far as its client knows.
        Complete { id: u64, outcome: Outcome, output: Value } = "history.complete",
        /// The client is done.
        Done {} = "workload.done",
    }
}

/// An open operation, with a note by the oracle.
#[derive(Clone, Debug)]
pub struct Operation<N> {
    /// The client.
    pub client: ProcessId,
    /// When it was invoked.
    pub since: Time,
    /// The event of the invocation.
    pub event: u64,
    /// The oracle's note.
    pub note: N,
}

/// The open operations of all clients, by id. Each oracle keeps its own, so that it can be used alone.
#[derive(Clone, Debug)]
pub struct Operations<N>(BTreeMap<u64, Operation<N>>);

impl<N> Default for Operations<N> {
    fn default() -> Self {
        Operations(BTreeMap::new())
    }
}

impl<N> Operations<N> {
    /// Records the start of an operation. Returns a violation by `oracle` if its id is in use.
    pub fn invoke(&mut self, oracle: &'static str, id: u64, note: N, seen: &Observed) -> Result<(), Violation> {
        let operation = Operation { client: seen.process, since: seen.at, event: seen.event, note };
        match self.0.insert(id, operation) {
            None => Ok(()),
            Some(_) => Err(Violation::invalid_fact(oracle, seen, "an operation with this id is still open")),
        }
    }

    /// Records the end of an operation. Returns a violation by `oracle` if it was never invoked, has ended before, or
    /// belongs to another client.
    pub fn complete(&mut self, oracle: &'static str, id: u64, seen: &Observed) -> Result<Operation<N>, Violation> {
        match self.0.remove(&id) {
            Some(operation) if operation.client == seen.process => Ok(operation),
            Some(_) => Err(Violation::invalid_fact(oracle, seen, "another client invoked this operation")),
            None => Err(Violation::invalid_fact(oracle, seen, "no operation with this id is open")),
        }
    }

    /// Drops the open operations of a client that ended. Their outcome stays unknown, and nothing waits for them.
    pub fn abandon(&mut self, client: ProcessId) {
        self.0.retain(|_, operation| operation.client != client);
    }

    /// The open operation of that id.
    pub fn get(&self, id: u64) -> Option<&Operation<N>> {
        self.0.get(&id)
    }

    /// The open operations, by id.
    pub fn open(&self) -> impl Iterator<Item = (u64, &Operation<N>)> {
        self.0.iter().map(|(&id, operation)| (id, operation))
    }
}
