//! The values of the switches whose defaults depend on other keys.

use crate::file::value::Preemptions;
use crate::file::{NodeGroup, Scenario};
use contract::NodeId;
use contract::machine::Conditions;

impl Scenario {
    /// The keys of `[swarm]` that concern programs, and the guarantees of `[disk]`, without a seed.
    pub fn conditions(&self) -> Conditions {
        let swarm = &self.options.swarm;
        let mut conditions = self.usual_conditions();
        let listed = swarm.preempt.map_or(conditions.preemptions, |Preemptions(bits)| bits);
        conditions.preemptions = if swarm.threads == Some(false) { 0 } else { listed };
        conditions.has_quirks = swarm.quirks.unwrap_or(conditions.has_quirks);
        conditions.overlaps_disk_calls = swarm.overlap.unwrap_or(conditions.overlaps_disk_calls);
        conditions.has_rests = swarm.rests.unwrap_or(conditions.has_rests);
        conditions.omits_values = swarm.omit.unwrap_or(conditions.omits_values);
        conditions.disk.syncs_new_names = self.options.disk.sync_new_names == Some(true);
        conditions.disk.has_atomic_sectors = self.options.disk.atomic_sectors == Some(true);
        conditions
    }

    /// Sets those keys of `[swarm]` for programs that differ from their defaults, and removes the others.
    pub fn set_conditions(&mut self, conditions: Conditions) {
        let usual = self.usual_conditions();
        let swarm = &mut self.options.swarm;
        swarm.preempt = Some(conditions.preemptions).filter(|it| *it != usual.preemptions).map(Preemptions);
        swarm.quirks = Some(conditions.has_quirks).filter(|it| *it != usual.has_quirks);
        swarm.overlap = Some(conditions.overlaps_disk_calls).filter(|it| *it != usual.overlaps_disk_calls);
        swarm.rests = Some(conditions.has_rests).filter(|it| *it != usual.has_rests);
        swarm.omit = Some(conditions.omits_values).filter(|it| *it != usual.omits_values);
    }

    /// Replaces a list of preemptions, which suits only the seed that it was shrunk for.
    pub fn widen_preemptions(&mut self, preemptions: u32) {
        if let Some(Preemptions(listed @ 1..)) = &mut self.options.swarm.preempt {
            *listed = preemptions;
        }
    }

    /// `swarm.tempo`. It follows `swarm.faults` by default, so that a shrunk file of any release keeps its run.
    pub fn draws_tempo(&self) -> bool {
        self.options.swarm.tempo.unwrap_or(self.swarm.faults)
    }

    /// `swarm.limits`. It follows `swarm.knobs` by default, for the same reason.
    pub fn draws_limits(&self) -> bool {
        self.options.swarm.limits.unwrap_or(self.swarm.knobs)
    }

    /// `swarm.steps`. It follows `swarm.faults` by default, for the same reason.
    pub fn reseeds_steps(&self) -> bool {
        self.options.swarm.steps.unwrap_or(self.swarm.faults)
    }

    /// `swarm.children`. It follows `swarm.faults` by default, for the same reason.
    pub(crate) fn kills_children(&self) -> bool {
        self.options.swarm.children.unwrap_or(self.swarm.faults) && self.kind.has_steps()
    }

    /// The nodes that take the extra steps: the first one of each role with a `step`.
    pub fn extra_step_takers(&self) -> Vec<NodeId> {
        let has_step = |group: &NodeGroup| group.executable().is_some_and(|it| it.application.step.is_some());
        let is_on = self.options.limits.extra_steps != Some(false);
        self.nodes_where(|group, index| is_on && index == 0 && has_step(group) && !group.is_command())
    }

    /// The defaults of the conditions, which are all off in a shrunk file of any release.
    fn usual_conditions(&self) -> Conditions {
        let mut conditions = Conditions::default();
        if self.swarm.faults || self.swarm.knobs {
            conditions.preemptions = u32::MAX;
            conditions.has_quirks = true;
            conditions.overlaps_disk_calls = true;
            let varies_steps = self.kind.has_executables();
            (conditions.has_rests, conditions.omits_values) = (varies_steps, varies_steps);
        }
        conditions
    }
}
