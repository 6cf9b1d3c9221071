//! Liveness checks: a run may heal only a core, which must converge while the rest stays broken.

use super::{Engine, Observer};
use crate::draw::liveness::Check;
use contract::NodeId;
use std::collections::BTreeSet;

impl Engine {
    /// Turns into the run of this check if the route says so, and returns whether it did. Otherwise the observer may
    /// make a copy that does.
    pub(super) fn reach_check(&mut self, check: &Check, observer: &mut dyn Observer) -> bool {
        // The operator would wait forever for the broken nodes, and the core may depend on a node with an empty disk.
        if self.world.operator().is_some_and(|operator| operator.is_busy()) || self.world.is_bootstrapping() {
            return false;
        }
        let core = self.scenario.leave_out(&check.core, &self.world.stricken(), self.world.damaged());
        let check = Check { at: self.world.now(), core };
        let is_followed = self.route.check() == Some(&check);
        if is_followed {
            self.become_check(check);
        } else {
            observer.reach_check(self, check);
        }
        is_followed
    }

    /// Heals the check's core, and leaves the rest broken for good.
    pub(crate) fn become_check(&mut self, check: Check) {
        self.checks.clear();
        self.forks.clear();
        self.slice = None;
        self.route.check = Some(check.clone());
        self.check = Some(check);
        self.heal();
    }

    /// The nodes that are healed at the end: the core in a liveness check, otherwise all.
    pub fn core(&self) -> BTreeSet<NodeId> {
        self.check.as_ref().map_or_else(|| self.scenario.all_nodes(), |check| check.core.clone())
    }

    /// Which core was healed, and when; `None` if this is not a liveness check.
    pub(super) fn setting(&self) -> Option<String> {
        let Check { at, core } = self.check.as_ref()?;
        let outside: BTreeSet<NodeId> = self.scenario.all_nodes().difference(core).copied().collect();
        let healed = self.scenario.names_of(core);
        let rest = match outside.is_empty() {
            true => String::new(),
            false => format!("; {} stays broken for good", self.scenario.names_of(&outside)),
        };
        Some(format!("judged on a copy of the run that was healed at {at}: {healed}{rest}"))
    }
}
