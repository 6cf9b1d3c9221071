//! Lets nodes wait with their first start until those that they depend on are healthy.
//!
//! Later starts wait for nothing, as under Docker's restart policies. Healing ends all waits.

use crate::event::Event;
use crate::servers::StartOrder;
use crate::world::World;
use contract::NodeId;
use contract::program::HEALTHY;
use std::collections::BTreeMap;

impl World {
    /// Lets each node of `needs` wait for those of its list that are `awaited`. Call it before the first event.
    pub fn order_starts(&mut self, awaited: &[NodeId], needs: BTreeMap<NodeId, Vec<NodeId>>) {
        let awaited = awaited.iter().copied().filter(|node| !self.nodes[*node].absent).collect();
        self.servers.get_or_insert_default().start_order = StartOrder { needs, awaited };
    }

    /// The nodes that have yet to be healthy, or to end their work.
    pub fn awaited_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.servers.iter().flat_map(|servers| servers.start_order.awaited.iter().copied())
    }

    /// Whether a node has yet to start, because it depends on one of those.
    pub fn waits_for_others(&self, node: NodeId) -> bool {
        let Some(StartOrder { needs, awaited }) = self.servers.as_ref().map(|it| &it.start_order) else { return false };
        needs.get(&node).is_some_and(|needed| needed.iter().any(|it| awaited.contains(it)))
    }

    /// Looks at the kind of a fact that `node` makes at the time `at`.
    pub(crate) fn follow_start(&mut self, node: NodeId, kind: &str, at: u64) {
        let Some(order) = self.servers.as_mut().map(|it| &mut it.start_order) else { return };
        if !matches!(kind, HEALTHY | "workload.done") || !order.awaited.remove(&node) {
            return;
        }
        let dependents = order.needs.iter().filter(|(_, needed)| needed.contains(&node));
        for dependent in Vec::from_iter(dependents.map(|(it, _)| *it)) {
            for &process in self.topology.on(dependent).iter() {
                self.queue.push(at, Event::Boot { process, after: 0 });
            }
        }
    }
}
