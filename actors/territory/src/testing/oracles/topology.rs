//! Compares what an observer says of the whole graph with the fold of the logs.
//!
//! - **O1** If the graph has not changed for as long as the observer's picture may be old, the picture is exact. A host that was replaced
//!   may not know that yet, so nothing is compared for a while after a territory has got another one.
//! - **O2** If the graph has been in several parts for ten seconds, and the observer knows it, an edge is proposed. In the end, the
//!   graph is in one part, unless the observer has tried every vertex and the policy allows no edge.

use crate::fact::Fact;
use crate::testing::oracles::decay::splitmix64;
use crate::testing::oracles::fold::Logs;
use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Duration, Observed, ProcessId, Time};
use std::collections::{BTreeMap, BTreeSet};

/// How long a graph may be in several parts before an edge is proposed.
const LASTS: Duration = Duration::from_secs(10);

/// How long a host may not notice that it was replaced.
const UNNOTICED: Duration = Duration::from_secs(45);
/// An observer that was silent for longer has been away, and may have forgotten everything.
const AWAY: Duration = Duration::from_secs(3);

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Topology {
    logs: Logs,
    /// The last entry of each log, and the host that has it with the last entry that it has applied. Others may read the log earlier.
    lasts: BTreeMap<u32, u64>,
    hosts: BTreeMap<u32, (ProcessId, u64)>,
    /// When a host has applied an entry last.
    changed: Time,
    /// When a territory has got another host.
    replaced: Option<Time>,
    /// Since when the observer could know that the graph is in several parts, and nothing was proposed.
    apart: Option<Time>,
    /// The observer, and when it was heard last.
    observer: Option<ProcessId>,
    heard: Time,
    /// The target of each proposed edge, until it is asked for a synapse.
    targets: BTreeMap<u64, u32>,
    /// The vertices that have refused a proposed edge under the current policy.
    full: BTreeSet<u32>,
    surveyed: usize,
    /// The number of surveys during which the graph did not change.
    compared: usize,
}

impl Topology {
    /// How many parts the graph has, and the weight of the edges that lead from one territory to another.
    fn truth(&self) -> (u64, u64) {
        let edges = || self.logs.lines.values().flat_map(|line| line.edges.iter());
        let subgraph = |vertex: u32| (splitmix64(vertex.into()) % self.logs.lines.len() as u64) as u32;
        let owner = |vertex| self.logs.lines.get(&subgraph(vertex)).and_then(|line| line.owner);
        let crossing =
            edges().filter(|((from, to), _)| owner(*from) != owner(*to)).map(|(_, weight)| u64::from(*weight));
        (components(edges().map(|(ends, _)| *ends)), crossing.sum())
    }

    /// Whether no edge can grow, because every vertex has as many synapses as the policy allows.
    fn is_saturated(&self) -> bool {
        let mut edges = self.logs.lines.values().flat_map(|line| line.edges.keys());
        edges.all(|(from, to)| self.full.contains(from) && self.full.contains(to))
    }

    /// The graph has not changed since the observer has looked.
    fn compare(&mut self, components: u64, crossing: u64, now: Time) -> Result<(), Violation> {
        self.compared += 1;
        let truth = self.truth();
        if truth != (components, crossing) {
            let facts = format!(
                "{components} parts and a weight of {crossing} between territories, and not {} and {}",
                truth.0, truth.1
            );
            return Err(Self::broken("O1", "an observer has a wrong picture of the graph", facts));
        }
        if components > 1 && now.since(*self.apart.get_or_insert(now)) > LASTS {
            let facts = format!("it is in {components} parts");
            return Err(Self::broken("O2", "a graph stays in several parts, and nobody proposes an edge", facts));
        }
        Ok(())
    }
}

/// Counts connected components by depth-first search; the observer uses union-find.
fn components(edges: impl Iterator<Item = (u32, u32)>) -> u64 {
    let mut unvisited = BTreeMap::<u32, Vec<u32>>::new();
    for (from, to) in edges {
        unvisited.entry(from).or_default().push(to);
        unvisited.entry(to).or_default().push(from);
    }
    let mut count = 0;
    while let Some((_, mut stack)) = unvisited.pop_first() {
        count += 1;
        while let Some(vertex) = stack.pop() {
            stack.extend(unvisited.remove(&vertex).unwrap_or_default());
        }
    }
    count
}

impl Oracle for Topology {
    type Fact = Fact;
    const NAME: &'static str = "topology";
    const ABOUT: &'static str =
        "an observer's picture of the graph is right (O1), and a graph in several parts is mended (O2)";
    const INVARIANTS: &'static [&'static str] = &["O1", "O2", Violation::MARKS];

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Surveyed { .. })
    }

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        // The oracle `territories` says what is wrong with the logs themselves.
        _ = self.logs.observe(&fact, seen);
        if let Some((territory, lsn)) = fact.entry() {
            let last = self.lasts.entry(territory).or_default();
            *last = lsn.max(*last);
            let host = self.hosts.entry(territory).or_insert((seen.process, 0));
            if host.0 == seen.process {
                host.1 = lsn;
                self.changed = seen.at;
            }
        }
        match fact {
            Fact::Opened { territory, epoch, .. } => {
                self.hosts.insert(territory, (seen.process, 0));
                self.replaced = if epoch > 1 { Some(seen.at) } else { self.replaced };
            }
            Fact::Proposed { growth, to, .. } => {
                self.apart = None;
                self.targets.insert(growth, to);
            }
            // A policy allows at least one synapse, so a subgraph without any has no reason to refuse.
            Fact::Step { growth, step, held, synapses, .. } if step == "reserve" => {
                self.full.extend(self.targets.remove(&growth).filter(|_| !held && synapses > 0));
            }
            Fact::Ordained { .. } => self.full.clear(),
            Fact::Surveyed { components, crossing, age_ms, growing } => {
                let was_away = seen.at.since(std::mem::replace(&mut self.heard, seen.at)) > AWAY;
                // Between two comparisons, the graph may have been in one part. An observer that only claims so breaks O1.
                if was_away || growing > 0 || components < 2 {
                    self.apart = None;
                }
                self.surveyed += 1;
                self.observer = Some(seen.process);
                let is_settled = self.replaced.is_none_or(|at| seen.at.since(at) > UNNOTICED)
                    && self.lasts.iter().all(|(territory, last)| self.hosts[territory].1 == *last);
                if is_settled && seen.at.since(self.changed).as_millis() > u128::from(age_ms) {
                    return self.compare(components, crossing, seen.at);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn ended(&mut self, process: ProcessId) {
        if self.observer == Some(process) {
            self.apart = None;
        }
    }

    fn waits_for(&self) -> Option<String> {
        let parts = if self.observer.is_some() && !self.is_saturated() { self.truth().0 } else { 1 };
        (parts > 1).then(|| format!("the graph is in {parts} parts"))
    }

    fn promises(&self) -> Option<Promises> {
        Some(
            Promises::new(self.surveyed, "surveyed", self.compared, "compared with the graph")
                .with_advice("leave the graph and its hosts unchanged for a while"),
        )
    }
}
