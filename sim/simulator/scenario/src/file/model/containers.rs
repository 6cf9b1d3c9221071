//! Tells a world which of its nodes are containers, and which of those share a disk.

use crate::file::{NodeGroup, Scenario};
use contract::NodeId;
use contract::plan::RoleKind;
use contract::program::Container;
use kernel::World;
use std::collections::BTreeSet;

impl NodeGroup {
    fn container(&self) -> Option<&Container> {
        self.executable()?.container.as_ref()
    }

    /// Whether it has done its work if it exits with 0 in its first start. Its restart policy must say so.
    pub(crate) fn may_finish(&self) -> bool {
        let is_stated = self.program_options().is_some_and(|it| it.restart.is_some());
        is_stated && self.container().is_some() && self.executable().is_some_and(|it| !it.start.always_restarts)
    }
}

impl Scenario {
    /// The `finished` ones do not run again. In a set-up, no policy keeps a server from starting at last.
    pub(crate) fn place_containers(&self, world: &mut World, finished: &[NodeId], is_set_up: bool) {
        for (group, nodes) in self.members() {
            let Some((container, executable)) = group.container().zip(group.executable()) else { continue };
            for node in nodes {
                world.add_container(node, container.stop_grace, executable.start.restarts_max.filter(|_| !is_set_up));
            }
        }
        for node in finished {
            world.finish_container(*node);
        }
        let idle = [&self.nodes_where(|group, _| group.is_once() && !is_set_up), finished].concat();
        let spared = self.nodes_where(|group, _| group.is_spared || group.role.kind == RoleKind::Workload);
        for disk in BTreeSet::from_iter(self.groups.iter().filter_map(|group| group.container()?.shared_disk)) {
            let nodes = self.nodes_where(|group, _| group.container().is_some_and(|it| it.shared_disk == Some(disk)));
            world.share_disk(&nodes, &idle, &spared);
        }
    }
}
