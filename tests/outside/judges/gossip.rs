//! Once the nodes have stopped changing their keys, each knows those of all others.

use std::collections::{BTreeMap, BTreeSet};
use stormproof::actor::{ProcessId, facts};
use stormproof::oracle::{Observed, Oracle, Violation};

facts! {
    pub enum Fact {
        /// The node changes its keys no more, and this is their digest.
        Settled { node: u64, digest: u64 } = "gossip.settled",
        /// What the reporting process now has of a node's keys; 0 if it takes that node for dead.
        Sees { node: u64, digest: u64 } = "gossip.sees",
    }
}

#[derive(Clone, Default)]
pub struct Gossip {
    settled: BTreeMap<u64, u64>,
    /// For each process, the digest that it has of each node.
    views: BTreeMap<ProcessId, BTreeMap<u64, u64>>,
    done: BTreeSet<ProcessId>,
}

impl Oracle for Gossip {
    type Fact = Fact;
    const NAME: &'static str = "gossip";
    const ABOUT: &'static str = "in the end every node has the keys of every other";
    const INVARIANTS: &'static [&'static str] = &[Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let view = self.views.entry(seen.process).or_default();
        match fact {
            Fact::Sees { node, digest } => drop(view.insert(node, digest)),
            Fact::Settled { node, digest } => {
                self.settled.insert(node, digest);
                self.done.insert(seen.process);
            }
        }
        Ok(())
    }

    fn ended(&mut self, process: ProcessId) {
        self.views.entry(process).and_modify(BTreeMap::clear);
        self.done.remove(&process);
    }

    fn waits_for(&self) -> Option<String> {
        if self.done.is_empty() || self.done.len() < self.views.len() {
            return Some("a node still changes its keys".to_owned());
        }
        let is_stale = |node, digest| self.views.values().any(|view| view.get(node) != Some(digest));
        let (node, _) = self.settled.iter().find(|(node, digest)| is_stale(*node, *digest))?;
        if self.views.values().any(|view| view.get(node).is_none_or(|digest| *digest == 0)) {
            return Some(format!("a node does not know that node {node} is alive"));
        }
        Some(format!("a node has other keys of node {node} than that node itself"))
    }
}

#[test]
fn bad_histories_are_rejected() {
    stormproof::oracle::check(
        stormproof::oracle::oracle::<Gossip>(),
        "a gossip.sees node=0 digest=7
         b gossip.sees node=0 digest=6
         a gossip.settled node=0 digest=7
         pending still changes
         b gossip.settled node=1 digest=8
         b gossip.sees node=1 digest=8
         a gossip.sees node=1 digest=8
         pending other keys of node 0
         b gossip.sees node=0 digest=0
         pending node 0 is alive
         b gossip.sees node=0 digest=7
         pending nothing",
    );
}
