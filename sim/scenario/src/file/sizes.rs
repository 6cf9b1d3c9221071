//! Numbers of nodes and of requests that a file gives as ranges, from which each seed draws.
//!
//! A parsed scenario has the largest numbers. [`Scenario::sized`] makes the scenario of one seed from it.

use super::{Group, Scenario};
use crate::draw::{Draws, below};
use crate::units::Bounds;
use contract::NodeId;
use rand_chacha::ChaCha8Rng;
use std::borrow::Cow;

impl Scenario {
    /// The scenario with the numbers of nodes and requests that this seed draws. Node IDs in a run refer to it. It has no
    /// ranges left, so sizing it again changes nothing.
    #[doc(hidden)]
    pub fn sized(&self, seed: u64) -> Cow<'_, Scenario> {
        let requests = self.requests();
        if requests.least == requests.most && self.groups.iter().all(|group| group.counts().least == group.count as u64)
        {
            return Cow::Borrowed(self);
        }
        let draws = Draws { seed };
        let mut sized = self.clone();
        if requests.least < requests.most {
            sized.set_requests(Bounds::exactly(logarithmic(&mut draws.stream("requests"), requests)));
        }
        for (group, damage) in sized.groups.iter_mut().zip(&mut sized.budget.damage) {
            let Bounds { least, most } = group.counts();
            let count = least + below(&mut draws.stream(&format!("nodes/{}", group.role.name)), most - least + 1);
            group.set_counts(Bounds::exactly(count));
            // The budget was written for the most nodes. With fewer, a core of intact ones must remain.
            if count < most {
                *damage = spare_nodes(group).min(*damage);
            }
        }
        sized.renumber_nodes(self);
        sized.disarm_without_budget();
        Cow::Owned(sized)
    }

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
    fn disarm_without_budget(&mut self) {
        let mut allowed = Vec::new();
        for ((_, nodes), damage) in self.members().zip(&self.budget.damage) {
            if *damage > 0 || self.budget.unsurvivable {
                allowed.extend(nodes);
            }
        }
        for fault in &mut self.faults {
            if fault.kind.damages() && !fault.targets.iter().any(|target| allowed.contains(target)) {
                fault.targets.clear();
            }
        }
    }

    /// Renumbers the nodes of the faults after groups have lost their last nodes. Every fault keeps its slot.
    fn renumber_nodes(&mut self, before: &Scenario) {
        let mut new_ids = Vec::new();
        for ((_, kept), old) in self.members().zip(&before.groups) {
            new_ids.extend((0..old.count).map(|index| kept.get(index).copied()));
        }
        let renumber = |nodes: &[NodeId]| nodes.iter().filter_map(|node| new_ids[node.0 as usize]).collect();
        for fault in &mut self.faults {
            fault.targets = renumber(&fault.targets);
            fault.peers = renumber(&fault.peers);
            // As in the parser, a target whose only peer is itself has no link.
            let is_action = fault.procedure().is_some();
            fault.targets.retain(|target| is_action || fault.peers != [*target]);
        }
    }
}

/// A number within the bounds, with all octaves equally likely. The last one counts only as far as it reaches: unlike
/// [`between`](crate::draw::between), this does not favour the most, which is the costliest run.
fn logarithmic(rng: &mut ChaCha8Rng, Bounds { least, most }: Bounds) -> u64 {
    let octaves = u64::from((most / least).ilog2()) + 1;
    loop {
        let floor = least << below(rng, octaves);
        let width = if octaves == 1 { most - least + 1 } else { floor };
        let drawn = floor + below(rng, width);
        if drawn <= most {
            return drawn;
        }
    }
}

/// How many nodes of a group may stay broken.
pub(crate) fn spare_nodes(group: &Group) -> usize {
    group.count - group.role.core.of(group.count)
}
