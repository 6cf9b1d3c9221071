//! The order in which the roles of a scenario start.

use crate::file::{NodeGroup, Scenario};
use contract::NodeId;
use contract::plan::RoleKind;
use std::collections::{BTreeMap, BTreeSet};

impl NodeGroup {
    pub(crate) fn is_once(&self) -> bool {
        self.executable().is_some_and(|it| it.start.is_once)
    }

    pub(crate) fn depends_on(&self) -> &[String] {
        self.executable().map_or(&[], |it| &it.start.depends_on)
    }

    fn starts_after(&self) -> &[String] {
        self.executable().map_or(&[], |it| &it.start.starts_after)
    }

    /// The roles that start before it, whatever it awaits of them.
    pub(crate) fn dependencies(&self) -> impl Iterator<Item = &String> {
        self.depends_on().iter().chain(self.starts_after())
    }
}

impl Scenario {
    /// Whether its servers start in order, and for the first time in the set-up.
    pub(crate) fn has_ordered_start(&self) -> bool {
        self.ordering_key().is_some()
    }

    /// A key because of which they do.
    pub(super) fn ordering_key(&self) -> Option<&'static str> {
        self.groups.iter().filter_map(NodeGroup::executable).find_map(|it| {
            let keys = [
                ("image", it.container.is_some() && it.kind == RoleKind::System),
                ("depends_on", !it.start.depends_on.is_empty()),
                ("starts_after", !it.start.starts_after.is_empty()),
                ("health", it.start.health.is_some()),
                ("once", it.start.is_once),
            ];
            keys.into_iter().find_map(|(key, is_set)| is_set.then_some(key))
        })
    }

    /// The indices of the groups of these roles, and of all that they depend on.
    pub(crate) fn with_dependencies<'s>(&'s self, roles: impl IntoIterator<Item = &'s String>) -> BTreeSet<usize> {
        self.reached_from(roles, |group| group.dependencies().collect())
    }

    fn reached_from<'s>(
        &'s self,
        roles: impl IntoIterator<Item = &'s String>,
        next: impl Fn(&'s NodeGroup) -> Vec<&'s String>,
    ) -> BTreeSet<usize> {
        let (mut found, mut open) = (BTreeSet::new(), Vec::from_iter(roles));
        while let Some(role) = open.pop() {
            let index = self.groups.iter().position(|group| group.role.name == role);
            open.extend(index.filter(|it| found.insert(*it)).into_iter().flat_map(|it| next(&self.groups[it])));
        }
        found
    }

    /// The nodes that must have been started before each node that has `starts_after`.
    pub(crate) fn start_follows(&self) -> BTreeMap<NodeId, Vec<NodeId>> {
        let followers = self.members().filter(|(group, _)| !group.starts_after().is_empty());
        let lists = followers.flat_map(|(group, nodes)| {
            let earlier = self.nodes_of_groups(&self.with_dependencies(group.dependencies()));
            nodes.into_iter().map(move |node| (node, earlier.clone()))
        });
        lists.collect()
    }

    /// The nodes of the groups with these indices.
    pub(crate) fn nodes_of_groups(&self, indices: &BTreeSet<usize>) -> Vec<NodeId> {
        self.nodes_where(|group, _| indices.iter().any(|it| self.groups[*it].role.name == group.role.name))
    }

    /// The nodes for which each node waits with its first start. Clients wait for all servers.
    pub(crate) fn start_needs(&self) -> BTreeMap<NodeId, Vec<NodeId>> {
        let mut needs = BTreeMap::new();
        for group in &self.groups {
            let needed = match group.role.kind {
                RoleKind::Workload if !group.is_once() => self.nodes_where(|it, _| it.is_executable_server()),
                _ => {
                    self.nodes_of_groups(&self.reached_from(group.depends_on(), |it| it.depends_on().iter().collect()))
                }
            };
            let nodes = self.nodes_where(|it, _| it.role.name == group.role.name);
            needs.extend(nodes.into_iter().map(|node| (node, needed.clone())));
        }
        needs
    }
}
