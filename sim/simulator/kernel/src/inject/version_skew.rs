//! Version skew: a node whose processes run their other build for a while.

use crate::fault::FaultKind;
use crate::process::{GRACE, PlannedStop};
use crate::world::World;
use contract::cell::Blueprint;
use contract::{NodeId, ProcessId};
use std::sync::Arc;

impl World {
    /// Restarts the processes of a node in their other build, on the existing files. Those that
    /// are down will start in it. Does nothing if no process of the node has another build.
    pub(crate) fn change_builds(&mut self, slot: usize, target: NodeId) {
        let has_others = self.topology.on(target).iter().any(|it| self.plan.other_builds.contains_key(it));
        if !has_others {
            return;
        }
        if self.nodes[target].skewed_by.is_some() {
            // The node already runs what this occurrence asks for, and `roll_back` will wait for both.
            self.faults.fired(slot);
            return;
        }
        self.nodes[target].skewed_by = Some(slot);
        // Two builds share only the wire format, and a message may arrive long after its sender's
        // build has ended. So from now on every message travels as bytes.
        self.codec_mask = 0;
        self.restart_changed(slot, target, "upgrade");
    }

    /// Restarts the processes of a node in their first build if `slot` switched them; `None` matches any slot.
    pub(crate) fn roll_back(&mut self, slot: Option<usize>, target: NodeId) {
        let node = &mut self.nodes[target];
        let Some(by) = node.skewed_by.take_if(|by| slot.is_none_or(|slot| *by == slot)) else { return };
        let still_skews = |other: &usize| {
            self.slots[*other].injects(FaultKind::VersionSkew) && self.faults.victims(*other).contains(&target)
        };
        match (0..self.slots.len()).find(still_skews) {
            Some(other) if slot.is_some() => self.nodes[target].skewed_by = Some(other),
            _ => self.restart_changed(by, target, "rollback"),
        }
    }

    /// Counts a start in the other build as the effect of a fault that has found no process to restart.
    pub(super) fn count_first_skew(&mut self, process: ProcessId) {
        let skewed_by = self.nodes[self.topology.node_of(process)].skewed_by;
        if let Some(slot) = skewed_by.filter(|slot| self.runs_other(process) && self.faults.counts()[*slot].fired == 0)
        {
            self.faults.fired(slot);
        }
    }

    fn restart_changed(&mut self, slot: usize, target: NodeId, reason: &'static str) {
        for &process in Arc::clone(self.topology.on(target)).iter() {
            let is_changed = self.processes[process].is_up() && self.plan.other_builds.contains_key(&process);
            if is_changed && !self.ask_to_stop(process, slot, PlannedStop { reason, grace: GRACE, down_for: None }) {
                self.faults.fired(slot);
                let wait = self.restart_wait(process);
                self.end(process, reason, wait);
            }
        }
    }

    /// The build that a process starts in now.
    pub(crate) fn build_of(&self, process: ProcessId) -> &Arc<dyn Blueprint> {
        let first = &self.processes[process].blueprint;
        if self.runs_other(process) { &self.plan.other_builds[&process] } else { first }
    }

    fn runs_other(&self, process: ProcessId) -> bool {
        let node = self.topology.node_of(process);
        self.nodes[node].skewed_by.is_some() && self.plan.other_builds.contains_key(&process)
    }

    /// Counts a refused message as an effect of the fault if its two ends run different builds.
    #[cold]
    pub(crate) fn refused(&mut self, from: ProcessId, to: ProcessId) {
        if self.runs_other(from) == self.runs_other(to) {
            return;
        }
        let upgraded = if self.runs_other(from) { from } else { to };
        if let Some(slot) = self.nodes[self.topology.node_of(upgraded)].skewed_by {
            self.faults.fired(slot);
        }
    }
}
