//! Finds an upgrade test whose other build never serves. Rollbacks and other nodes can hide that from every single run.

use super::Caveat;
use contract::fact::Name;
use kernel::World;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// For each role whose other build was tried, whether that has ever answered a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OtherBuilds(BTreeMap<Name, bool>);

impl OtherBuilds {
    pub fn follow(&mut self, world: &World) {
        if world.plan().other_builds.is_empty() {
            return;
        }
        for (node, has_served) in world.tried_other_builds() {
            *self.0.entry(world.plan().nodes[node.0 as usize].role.into()).or_default() |= has_served;
        }
    }

    pub fn add(&mut self, run: &OtherBuilds) {
        for (role, has_served) in &run.0 {
            *self.0.entry(role.clone()).or_default() |= has_served;
        }
    }

    pub fn findings(&self) -> Vec<Caveat> {
        let gap = |(role, _)| {
            Caveat::Gap(format!(
                "the other build of {role} never answered a message, so no upgrade was tested: \
                 check that it starts on the first build's data, or run more seeds"
            ))
        };
        self.0.iter().filter(|(_, has_served)| !**has_served).map(gap).collect()
    }
}
