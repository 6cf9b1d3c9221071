//! Gives a scenario fewer nodes, where its file has a range.
//!
//! A parsed scenario has the largest numbers. [`Scenario::sized`] makes the scenario of one seed from it.

use crate::file::{NodeGroup, Scenario};
use crate::units::Bounds;

impl Scenario {
    /// The scenario with the least numbers of nodes.
    pub(super) fn smallest(&self) -> Scenario {
        let mut smallest = self.clone();
        for group in &mut smallest.groups {
            group.set_counts(Bounds::exactly(group.counts().least));
        }
        smallest.renumber_nodes(self);
        smallest
    }

    /// Takes the targets from faults that may damage none of them any more, since no file may have such a fault.
    pub(crate) fn disarm_without_budget(&mut self) {
        let mut allowed = Vec::new();
        for ((_, nodes), damage) in self.members().zip(&self.budget.damage) {
            if *damage > 0 || self.budget.unsurvivable {
                allowed.extend(nodes);
            }
        }
        for fault in &mut self.faults {
            if fault.is(kernel::FaultKind::damages) && !fault.targets.iter().any(|target| allowed.contains(target)) {
                fault.targets.clear();
            }
        }
    }

    /// Renumbers the nodes of the faults after groups have lost their last nodes. Every fault keeps its slot.
    pub(crate) fn renumber_nodes(&mut self, before: &Scenario) {
        let mut new_ids = Vec::new();
        for ((_, kept), old) in self.members().zip(&before.groups) {
            new_ids.extend((0..old.count).map(|index| kept.get(index).copied()));
        }
        for fault in &mut self.faults {
            fault.renumber(|node| new_ids[node.0 as usize]);
        }
    }
}

/// How many nodes of a group may stay broken.
pub(crate) fn spare_nodes(group: &NodeGroup) -> usize {
    group.count - group.role.core.of(group.count)
}
