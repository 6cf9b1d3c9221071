//! Containers with a volume in common share one disk, and so one machine's faults of storage and power.
//!
//! A handler runs at once, and a crash may undo its later changes. So no other user runs before those have happened.

use crate::disk::FileSystem;
use crate::servers::SharedDisk;
use crate::world::World;
use contract::{NodeId, ProcessId};
use std::collections::BTreeMap;

impl World {
    /// Gives these nodes the disk of the first. The `idle` ones only keep files there, and no fault of it reaches the
    /// `spared` ones. Call it before the first event.
    pub fn share_disk(&mut self, nodes: &[NodeId], idle: &[NodeId], spared: &[NodeId]) {
        let Some(&owner) = nodes.first() else { return };
        for &process in nodes.iter().flat_map(|node| self.topology.on(*node).iter()) {
            self.processes[process].disk_node = owner;
        }
        let users = Vec::from_iter(nodes.iter().copied().filter(|node| !idle.contains(node)));
        let is_spared = users.iter().any(|node| spared.contains(node));
        let disk = SharedDisk { users, is_spared, locks: BTreeMap::new() };
        self.servers.get_or_insert_default().disks.insert(owner, disk);
    }

    /// The node that holds the disk of this one.
    pub fn disk_node(&self, node: NodeId) -> NodeId {
        self.topology.on(node).first().map_or(node, |process| self.processes[*process].disk_node)
    }

    pub(crate) fn disk_of(&self, node: NodeId) -> &FileSystem {
        &self.nodes[self.disk_node(node)].disk
    }

    pub(crate) fn disk_of_mut(&mut self, node: NodeId) -> &mut FileSystem {
        let owner = self.disk_node(node);
        &mut self.nodes[owner].disk
    }

    fn shared_disk(&self, node: NodeId) -> Option<&SharedDisk> {
        self.servers.as_ref()?.disks.get(&self.disk_node(node))
    }

    pub(crate) fn shares_disk(&self, node: NodeId) -> bool {
        self.shared_disk(node).is_some()
    }

    /// Whether a node's disk must keep all that was written, because a spared node uses it too.
    pub(crate) fn has_spared_disk(&self, node: NodeId) -> bool {
        self.shared_disk(node).is_some_and(|disk| disk.is_spared)
    }

    /// The nodes that a fault of this one's disk or power reaches, beginning with itself.
    pub(crate) fn on_same_machine(&self, node: NodeId) -> Vec<NodeId> {
        let users = self.shared_disk(node).filter(|disk| !disk.is_spared).into_iter().flat_map(|disk| &disk.users);
        std::iter::once(node).chain(users.copied().filter(|user| *user != node)).collect()
    }

    pub(crate) fn hold_disk(&mut self, holder: NodeId) {
        let until = self.disk_of(holder).last_stamp();
        for user in self.shared_disk(holder).map_or_default(|disk| disk.users.clone()) {
            for &process in self.topology.on(user).iter().filter(|_| user != holder) {
                let busy_until = &mut self.processes[process].busy_until;
                *busy_until = until.max(*busy_until);
            }
        }
    }

    pub(crate) fn publish_locks(&mut self, process: ProcessId, locks: &[u64]) {
        let state = &self.processes[process];
        if let Some(disk) = self.servers.as_mut().and_then(|it| it.disks.get_mut(&state.disk_node)) {
            disk.locks.insert(process, (state.incarnation, locks.to_vec()));
        }
    }

    pub(crate) fn locks_of_others(&self, asker: ProcessId) -> Vec<u64> {
        let all = self.shared_disk(self.topology.node_of(asker)).into_iter().flat_map(|disk| &disk.locks);
        let held = all.filter(|(process, (incarnation, _))| {
            let state = &self.processes[**process];
            **process != asker && state.is_up() && state.incarnation == *incarnation
        });
        held.flat_map(|(_, (_, locks))| locks).copied().collect()
    }
}
