//! Lets nodes wait with their first start until those that they depend on are healthy.
//!
//! Later starts wait for nothing, as under Docker's restart policies. Healing ends all waits.

use crate::event::Event;
use crate::servers::StartOrder;
use crate::world::World;
use contract::program::HEALTHY;
use contract::time::nanos;
use contract::{Duration, NodeId};
use std::collections::BTreeMap;

/// A node that waits for the start of another looks this often, in nanoseconds.
const LOOK: u64 = 100_000_000;

impl World {
    /// Lets each node of `needs` wait for those of its list that are `awaited`. Call it before the first event.
    pub fn order_starts(&mut self, awaited: &[NodeId], needs: BTreeMap<NodeId, Vec<NodeId>>) {
        let awaited = awaited.iter().copied().filter(|node| !self.nodes[*node].absent).collect();
        let order = &mut self.servers.get_or_insert_default().start_order;
        (order.needs, order.awaited) = (needs, awaited);
    }

    /// Lets each node of `follows` wait until those of its list have run for `head_start`, or are starting late. Call it
    /// before the first event.
    pub fn follow_starts(&mut self, follows: BTreeMap<NodeId, Vec<NodeId>>, head_start: Duration) {
        let order = &mut self.servers.get_or_insert_default().start_order;
        (order.follows, order.head_start) = (follows, nanos(head_start));
    }

    /// Whether a node never starts before another.
    pub(crate) fn starts_after(&self, node: NodeId, other: NodeId) -> bool {
        let mut lists = self.servers.iter().flat_map(|it| it.start_order.follows.get(&node));
        lists.any(|earlier| earlier.contains(&other))
    }

    /// The earliest time for a node's first start, or for its next look at the nodes that it follows.
    pub(crate) fn first_start_time(&self, node: NodeId) -> u64 {
        let Some(order) = self.servers.as_ref().map(|it| &it.start_order) else { return 0 };
        let late_until = |node| self.container(node).map_or(0, |it| it.late_until);
        let turn = |earlier: &NodeId| match order.started.get(earlier) {
            _ if self.nodes[*earlier].absent || self.nodes[*earlier].held => 0,
            _ if late_until(*earlier) > 0 && !self.waits_for_others(*earlier) => 0,
            Some(at) => at + order.head_start,
            None => self.now + LOOK,
        };
        order.follows.get(&node).into_iter().flatten().map(turn).fold(late_until(node), u64::max)
    }

    /// The nodes that have yet to be healthy, or to end their work.
    pub fn awaited_nodes(&self) -> impl Iterator<Item = NodeId> {
        self.servers.iter().flat_map(|servers| servers.start_order.awaited.iter().copied())
    }

    /// Whether a node has yet to start, because it depends on one of those.
    pub fn waits_for_others(&self, node: NodeId) -> bool {
        let Some(StartOrder { needs, awaited, .. }) = self.servers.as_ref().map(|it| &it.start_order) else {
            return false;
        };
        needs.get(&node).is_some_and(|needed| needed.iter().any(|it| awaited.contains(it)))
    }

    /// Looks at the kind of a fact that `node` makes at the time `at`.
    pub(crate) fn follow_start(&mut self, node: NodeId, kind: &str, at: u64) {
        match (kind, &mut self.servers) {
            (HEALTHY | "workload.done", _) => self.stop_awaiting(node, at),
            ("system.boot", Some(servers)) => _ = servers.start_order.started.entry(node).or_insert(at),
            _ => {}
        }
    }

    /// Starts the nodes that have waited for this one.
    pub(crate) fn stop_awaiting(&mut self, node: NodeId, at: u64) {
        let Some(order) = self.servers.as_mut().map(|it| &mut it.start_order) else { return };
        if !order.awaited.remove(&node) {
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
