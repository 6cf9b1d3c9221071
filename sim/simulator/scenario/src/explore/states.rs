//! Tracks the states that runs reach: short sequences of facts, within one process and across processes.
//!
//! A state is the hash of three consecutive facts of a process with its role, or of a fact and the latest fact of any
//! other process, with both roles. The values in facts are left out: a counter would make every state new.

use contract::Observed;
use contract::plan::Plan;
use std::collections::BTreeSet;
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The most states that are remembered, to bound memory.
const STATES_MAX: usize = 1 << 20;

/// The states that runs have reached.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    states: BTreeSet<u64>,
}

impl Seen {
    /// Adds a state; returns whether it is new.
    pub fn add(&mut self, state: u64) -> bool {
        self.states.len() < STATES_MAX && self.states.insert(state)
    }

    /// Whether a run has reached this state.
    pub fn has(&self, state: u64) -> bool {
        self.states.contains(&state)
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.states.len()
    }
}

/// Turns the facts of one run into states.
#[derive(Clone, Debug)]
pub struct Watch {
    /// For each process the hash of its role and name.
    roles: Arc<[u64]>,
    /// For each process its last two facts.
    last: Vec<[u64; 2]>,
    /// The latest fact of the run, and the latest fact of another process than that one's.
    latest: [Latest; 2],
}

#[derive(Clone, Copy, Debug)]
struct Latest {
    process: usize,
    fact: u64,
}

const NO_FACT: Latest = Latest { process: usize::MAX, fact: 0 };

impl Watch {
    /// For a run of that plan, from its start.
    pub fn new(plan: &Plan) -> Watch {
        let role = |process: &contract::plan::ProcessPlan| {
            let name = process.name.rsplit('/').next().unwrap_or_default();
            xxh3_64_with_seed(name.as_bytes(), xxh3_64(plan.nodes[process.node.0 as usize].role.as_bytes()))
        };
        let roles: Arc<[u64]> = plan.processes.iter().map(role).collect();
        Watch { last: vec![[0; 2]; roles.len()], roles, latest: [NO_FACT; 2] }
    }

    /// The states that this fact completes.
    pub fn states(&mut self, seen: &Observed) -> [u64; 2] {
        let process = seen.process.0 as usize;
        let fact = xxh3_64_with_seed(seen.mark.kind.as_bytes(), self.roles[process]);
        let [before, last] = self.last[process];
        self.last[process] = [last, fact];
        let elsewhere = self.latest.into_iter().find(|latest| latest.process != process).unwrap_or(NO_FACT).fact;
        if self.latest[0].process != process {
            self.latest[1] = self.latest[0];
        }
        self.latest[0] = Latest { process, fact };
        [hash(&[before, last, fact]), hash(&[elsewhere, fact])]
    }
}

fn hash(parts: &[u64]) -> u64 {
    parts.iter().fold(0, |hash, part| xxh3_64_with_seed(&part.to_le_bytes(), hash))
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::{Fact, ProcessId, Time};

    fn watch() -> Watch {
        Watch { roles: Arc::new([1, 1, 2]), last: vec![[0; 2]; 3], latest: [NO_FACT; 2] }
    }

    fn said(watch: &mut Watch, process: u32, kind: &'static str) -> [u64; 2] {
        let fact = Fact::new(kind).with("number", u64::from(process));
        watch.states(&Observed { at: Time(0), process: ProcessId(process), incarnation: 1, event: 0, mark: fact })
    }

    #[test]
    fn a_state_depends_on_roles_and_order_and_not_on_which_node_it_was() {
        let run = |facts: &[(u32, &'static str)]| {
            let mut watch = watch();
            let states = facts.iter().map(|(process, kind)| said(&mut watch, *process, kind));
            states.last().unwrap_or_default()
        };
        let base = run(&[(0, "a"), (0, "b"), (0, "c")]);
        assert_eq!(base, run(&[(1, "a"), (1, "b"), (1, "c")]), "nodes of one role are alike");
        assert_ne!(base[0], run(&[(2, "a"), (2, "b"), (2, "c")])[0], "another role");
        assert_ne!(base[0], run(&[(0, "b"), (0, "a"), (0, "c")])[0], "another order");
        assert_eq!(base[0], run(&[(0, "a"), (2, "x"), (0, "b"), (0, "c")])[0], "one process by itself");
        let across = run(&[(2, "x"), (0, "b"), (0, "c")])[1];
        assert_eq!(across, run(&[(2, "x"), (0, "c")])[1], "the last fact of another process");
        assert_ne!(across, run(&[(2, "y"), (0, "c")])[1]);
    }

    #[test]
    fn a_state_is_new_once() {
        let mut seen = Seen::default();
        assert!(seen.add(7) && !seen.add(7) && seen.has(7) && !seen.has(8));
        assert_eq!(seen.count(), 1);
    }
}
