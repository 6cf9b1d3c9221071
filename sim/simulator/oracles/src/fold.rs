//! Fold (R1): a machine's state is the fold of its log, on every replica and from every starting point.
//!
//! The log determines the state, so digests of one machine at the same LSN must be equal: across
//! replicas, across incarnations, and between a full replay and a snapshot with the rest of the log.
//! Replicas need not report every digest, but may report only those of committed entries. An incarnation
//! never goes back to a lower LSN unless it loads a state, because a state machine cannot undo entries.
//!
//! After Schneider, "Implementing Fault-Tolerant Services Using the State Machine Approach" (1990), and the
//! storage checker of TigerBeetle's simulator. Checking a fact takes time logarithmic in the number of facts.

use component::Oracle;
use component::oracle::{Promises, Violation, name_of};
use contract::{Observed, ProcessId, Value};
use std::collections::BTreeMap;

component::facts! {
    /// The facts that a replica of a machine reports.
    pub enum Fact {
        /// It loaded a state, from a snapshot or from another replica.
        Loaded { machine: String, lsn: u64, digest: Value } = "fold.loaded",
        /// Its state after the entry at `lsn` has this digest.
        Applied { machine: String, lsn: u64, digest: Value } = "fold.applied",
    }
}

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Fold {
    states: BTreeMap<(String, u64), State>,
    /// The last report of each replica.
    replicas: BTreeMap<(String, ProcessId), Position>,
}

#[derive(Clone, Copy, Debug)]
struct Position {
    lsn: u64,
    event: u64,
}

/// The first report of a state.
#[derive(Clone, Debug)]
struct State {
    digest: Value,
    by: ProcessId,
    incarnation: u32,
    event: u64,
    /// Whether the state was reported again.
    is_compared: bool,
}

impl Oracle for Fold {
    type Fact = Fact;
    const NAME: &'static str = "fold";
    const ABOUT: &'static str = "a machine's state is the fold of its log, for every replica and incarnation";
    const INVARIANTS: &'static [&'static str] = &["R1", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let loaded = matches!(fact, Fact::Loaded { .. });
        let (Fact::Loaded { machine, lsn, digest } | Fact::Applied { machine, lsn, digest }) = fact;
        let before = self.replicas.insert((machine.clone(), seen.process), Position { lsn, event: seen.event });
        if let Some(Position { lsn: before, event }) = before
            && before > lsn
            && !loaded
        {
            let facts = format!(
                "{} had applied LSN {before} to {machine} and stated LSN {lsn} at {} without loading a state",
                name_of(seen.process),
                seen.at
            );
            return Err(Self::broken("R1", "state went back", facts).about("lsn", before).seen_in(&[event]));
        }
        let new = State {
            digest: digest.clone(),
            by: seen.process,
            incarnation: seen.incarnation,
            event: seen.event,
            is_compared: false,
        };
        let first =
            self.states.entry((machine.clone(), lsn)).and_modify(|first| first.is_compared = true).or_insert(new);
        if first.digest == digest {
            return Ok(());
        }
        let shape = match (loaded, first.by == seen.process) {
            (true, _) => "loaded state is not the fold of the log",
            (false, true) => "replay gives another state",
            (false, false) => "replicas have different states",
        };
        let facts = format!(
            "{machine} at LSN {lsn} is {} to {} (incarnation {}) and {digest} to {} (incarnation {})",
            first.digest,
            name_of(first.by),
            first.incarnation,
            name_of(seen.process),
            seen.incarnation
        );
        Err(Self::broken("R1", shape, facts).about("lsn", lsn).seen_in(&[first.event]))
    }

    fn ended(&mut self, process: ProcessId) {
        self.replicas.retain(|(_, replica), _| *replica != process);
    }

    fn promises(&self) -> Option<Promises> {
        let compared = self.states.values().filter(|state| state.is_compared).count();
        let promises = Promises::new(self.states.len(), "reported", compared, "compared");
        Some(promises.with_advice("let replicas or restarts report the same `machine` at the same `lsn`"))
    }
}
