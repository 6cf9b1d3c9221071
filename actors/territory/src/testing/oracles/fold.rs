//! Folds the logs of all territories once more, in the simplest way.

use super::decay::{Decay, splitmix64};
use crate::event::{Change, Edit, Weight};
use crate::fact::Fact;
use contract::{Observed, Value};
use std::collections::BTreeMap;

/// The fold of the log entries that hosts have marked.
#[derive(Clone, Debug, Default)]
pub struct Logs {
    /// The last entry of each territory's log that some host has stated, and the last outage in it.
    lasts: BTreeMap<u32, (u64, u64)>,
    /// The subgraphs.
    pub lines: BTreeMap<u32, Line>,
}

/// An invariant that the logs themselves break, what is wrong, and where.
pub type Fault = (&'static str, &'static str, String);

/// A subgraph through all its territories.
#[derive(Clone, Debug, Default)]
pub struct Line {
    /// The territory that has it now.
    pub owner: Option<u32>,
    /// The last migration.
    moved: u64,
    /// The weights, by the ends.
    pub edges: BTreeMap<(u32, u32), u32>,
    /// How often it has changed.
    pub version: u64,
    window: u64,
    /// The changes that were made, and the versions that they made.
    pub done: BTreeMap<u64, u64>,
    digest: u64,
    /// The digests of all versions.
    pub versions: BTreeMap<u64, u64>,
    /// The digests of the edges from each vertex, by the version that changed them.
    vertices: BTreeMap<u32, BTreeMap<u64, u64>>,
    /// Version, digest, and the invariant that a difference breaks, by territory and entry.
    pub states: BTreeMap<(u32, u64), (u64, u64, &'static str)>,
}

impl Line {
    /// The digest of the edges from a vertex in some version.
    pub fn vertex(&self, vertex: u32, version: u64) -> u64 {
        let digests = self.vertices.get(&vertex);
        digests.and_then(|digests| digests.range(..=version).next_back()).map_or(0, |(_, digest)| *digest)
    }

    /// Changes an edge in the next version.
    fn set(&mut self, (from, to): (u32, u32), weight: u32) {
        let hash = splitmix64((u64::from(from) << 32) + u64::from(to));
        let digest = |weight: u32| if weight == 0 { 0 } else { splitmix64(hash ^ u64::from(weight)) };
        let ends = (from, to);
        let before = if weight == 0 { self.edges.remove(&ends) } else { self.edges.insert(ends, weight) }.unwrap_or(0);
        let change = digest(weight).wrapping_sub(digest(before));
        self.digest = self.digest.wrapping_add(change);
        let known = self.vertex(from, self.version + 1);
        self.vertices.entry(from).or_default().insert(self.version + 1, known.wrapping_add(change));
    }

    fn change(&mut self, at: (u32, u64), Change { id, since, edits, .. }: Change) {
        if self.done.contains_key(&id) || since.saturating_add(self.window) < self.version {
            return;
        }
        for Edit { from, to, weight } in edits {
            let before = self.edges.get(&(from, to)).copied().unwrap_or(0);
            let after = match weight {
                Weight::Add(more) => before.saturating_add(more),
                Weight::Set(weight) => weight,
            };
            self.set((from, to), after);
        }
        self.version += 1;
        self.done.insert(id, self.version);
        self.note(at, "R1");
    }

    fn note(&mut self, at: (u32, u64), invariant: &'static str) {
        self.states.insert(at, (self.version, self.digest, invariant));
        self.versions.insert(self.version, self.digest);
    }
}

/// The rule of a manager whose `decay_time` is one minute.
const MINUTE: Decay = Decay { epoch: 0, lasted_ms: 0, is_stochastic: true, decay_ms: None, keeps_edges: true };

impl Logs {
    /// Takes in an entry of a log. Ignores everything else.
    ///
    /// # Errors
    /// If no log can say that.
    pub fn observe(&mut self, fact: &Fact, seen: &Observed) -> Result<(), Fault> {
        let has = |flag| matches!(seen.mark.get(flag), Some(Value::Flag(true)));
        let decay_ms = seen.mark.number("decay_ms");
        // Hosts still replay the rule of version 3, but write it only without decay.
        if matches!(fact, Fact::Recovered { .. }) && !has("keeps_edges") && decay_ms.is_some_and(|ms| ms < u64::MAX) {
            return Err(("R2", "an outage can remove edges", format!("{fact:?}")));
        }
        let rule = Decay { is_stochastic: has("stochastic"), decay_ms, keeps_edges: has("keeps_edges"), ..MINUTE };
        self.fold(fact, rule)
    }

    /// Like [`Logs::observe`], for runs in which the manager's `decay_time` is one minute.
    ///
    /// # Errors
    /// If no log can say that.
    pub fn see(&mut self, fact: &Fact) -> Result<(), Fault> {
        self.fold(fact, MINUTE)
    }

    /// The last known entry of each territory's log.
    pub(super) fn ends(&self) -> BTreeMap<u32, u64> {
        self.lasts.iter().map(|(territory, (lsn, _))| (*territory, *lsn)).collect()
    }

    fn fold(&mut self, fact: &Fact, rule: Decay) -> Result<(), Fault> {
        let Some((territory, lsn)) = fact.entry() else { return Ok(()) };
        if !self.is_next(territory, lsn)? {
            return Ok(());
        }
        let at = (territory, lsn);
        match *fact {
            Fact::Founded { subgraph, window, .. } if !self.lines.contains_key(&subgraph) => {
                let mut line = Line { owner: Some(territory), window: u64::from(window), ..Line::default() };
                line.note(at, "R1");
                self.lines.insert(subgraph, line);
            }
            Fact::Changed { subgraph, id, since, ref edits, .. } => {
                let line = self.lines.get_mut(&subgraph).filter(|line| line.owner == Some(territory));
                if let Some(line) = line {
                    line.change(at, Change { id, since, edits: edits.clone(), step: None });
                }
            }
            Fact::Recovered { epoch, lasted, .. } => {
                self.recover(at, Decay { epoch, lasted_ms: lasted, ..rule });
            }
            Fact::Left { subgraph, epoch, .. } => {
                let line = self.lines.get_mut(&subgraph).filter(|line| line.owner == Some(territory));
                if let Some(line) = line.filter(|line| line.moved < epoch) {
                    line.owner = None;
                    line.moved = epoch;
                }
            }
            Fact::Joined { subgraph, epoch, .. } => self.join(at, subgraph, epoch)?,
            _ => {}
        }
        Ok(())
    }

    /// Whether this is the next entry of a log, and not one that was stated before.
    fn is_next(&mut self, territory: u32, lsn: u64) -> Result<bool, Fault> {
        let (last, _) = self.lasts.entry(territory).or_default();
        if lsn > *last + 1 {
            let facts = format!("territory {territory}: entry {lsn} comes after {last}");
            return Err(("R1", "a host skips an entry", facts));
        }
        Ok(std::mem::replace(last, lsn.max(*last)) < lsn)
    }

    /// Lets the weights of a territory decay, once for each outage.
    fn recover(&mut self, at: (u32, u64), decay: Decay) {
        let known = self.lasts.entry(at.0).or_default();
        if known.1 >= decay.epoch {
            return;
        }
        known.1 = decay.epoch;
        for line in self.lines.values_mut().filter(|line| line.owner == Some(at.0)) {
            for (ends, weight) in line.edges.clone() {
                line.set(ends, decay.weight(ends, weight));
            }
            line.version += 1;
            line.note(at, "R2");
        }
    }

    /// Takes a subgraph over, which must have left another territory.
    fn join(&mut self, at: (u32, u64), subgraph: u32, epoch: u64) -> Result<(), Fault> {
        let Some(line) = self.lines.get_mut(&subgraph) else { return Ok(()) };
        match line.owner {
            None if line.moved == epoch => {
                line.owner = Some(at.0);
                line.note(at, "T3");
            }
            Some(owner) if owner != at.0 && line.moved < epoch => {
                let facts = format!("subgraph {subgraph} joins territory {}, and is still in {owner}", at.0);
                return Err(("T2", "a subgraph has two territories", facts));
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Logs;
    use crate::event::{Edit, Weight};
    use crate::fact::Fact;
    use crate::graph::Edge;

    #[test]
    fn each_version_of_a_vertex_is_remembered() {
        let mut logs = Logs::default();
        logs.see(&Fact::Founded { territory: 0, lsn: 1, subgraph: 7, window: 9 }).unwrap();
        for (lsn, from, weight) in [(2, 1, 5), (3, 2, 5), (4, 1, 0), (5, 1, 6)] {
            let edits = vec![Edit { from, to: 3, weight: Weight::Set(weight) }];
            logs.see(&Fact::Changed { territory: 0, lsn, subgraph: 7, id: lsn, since: 0, edits }).unwrap();
        }
        let digests: Vec<u64> = (0..6).map(|version| logs.lines[&7].vertex(1, version)).collect();
        let [five, six] = [5, 6].map(|weight| Edge { from: 1, to: 3, weight }.digest());
        assert_eq!(digests, [0, five, five, 0, six, six]);
    }
}
