//! Version skew: a node whose processes run their other build, for a while or for good.

use crate::event::Message;
use crate::fault::{FaultKind, FaultVariant};
use crate::process::{OtherBuild, PlannedStop};
use crate::world::World;
use contract::cell::Blueprint;
use contract::report::PacketKind;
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
            if self.stays(slot) {
                self.nodes[target].skewed_by = Some(slot);
            }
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
        if self.nodes[target].skewed_by.is_some_and(|by| self.stays(by)) {
            return;
        }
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

    fn stays(&self, slot: usize) -> bool {
        self.slots[slot].fault().is_some_and(|fault| fault.variant == Some(FaultVariant::Stays))
    }

    /// The slots of the upgrades that have begun, and will not be rolled back.
    pub(crate) fn lasting_upgrades(&self) -> impl Iterator<Item = usize> {
        self.nodes.iter().filter_map(|node| node.skewed_by).filter(|slot| self.stays(*slot))
    }

    /// Takes each such upgrade to the rest of its targets in `core`. Two builds need not work together for ever.
    pub(crate) fn complete_upgrades(&mut self, core: &[NodeId]) {
        let slots = Arc::clone(&self.slots);
        for slot in Vec::from_iter(self.lasting_upgrades()) {
            for &target in slots[slot].targets.iter().filter(|target| core.contains(target)) {
                if !self.nodes[target].skewed_by.is_some_and(|by| self.stays(by)) {
                    self.change_builds(slot, target);
                }
            }
        }
    }

    /// Notes the build of a start. One in the other build is the effect of a fault that has found no process to restart.
    pub(super) fn note_build_at_boot(&mut self, process: ProcessId) {
        self.lifecycles[process].is_other_build = self.runs_other(process);
        let skewed_by = self.nodes[self.topology.node_of(process)].skewed_by;
        if let Some(slot) = skewed_by.filter(|slot| self.runs_other(process) && self.faults.counts()[*slot].fired == 0)
        {
            self.faults.fired(slot);
        }
    }

    fn restart_changed(&mut self, slot: usize, target: NodeId, reason: &'static str) {
        let grace = contract::time::nanos(self.grace_of(target));
        for &process in Arc::clone(self.topology.on(target)).iter() {
            let is_changed = self.processes[process].is_up() && self.plan.other_builds.contains_key(&process);
            if is_changed && !self.ask_to_stop(process, slot, PlannedStop { reason, grace, down_for: None }) {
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
        if let Some(progress @ OtherBuild::Listening) = self.other_build_of(to) {
            *progress = OtherBuild::Tried;
        }
        if self.runs_other(from) == self.runs_other(to) {
            return;
        }
        let upgraded = if self.runs_other(from) { from } else { to };
        if let Some(slot) = self.nodes[self.topology.node_of(upgraded)].skewed_by {
            self.faults.fired(slot);
        }
    }

    /// Notes how far a message that is about to be delivered shows the other build at work.
    #[cold]
    pub(crate) fn follow_other_builds(&mut self, message: &Message) {
        let Message { from, to, sent, .. } = *message;
        if from == to || !(self.lifecycles[from].is_other_build || self.lifecycles[to].is_other_build) {
            return;
        }
        // A machine opens and closes connections without its program.
        let receiver = &self.processes[to].blueprint;
        let has_contents = matches!(receiver.packet_kind(&*message.payload), Some(PacketKind::Stream { .. }))
            || receiver.tcp_segment(&*message.payload).is_none();
        if let Some(progress) = self.other_build_of(to) {
            *progress = (*progress).max(if has_contents { OtherBuild::Listening } else { OtherBuild::Tried });
        }
        // The first build's messages may still be in flight.
        let is_from_this_start = self.processes[from].is_up() && sent >= self.processes[from].started;
        if let Some(progress @ OtherBuild::Listening) = self.other_build_of(from)
            && has_contents
            && is_from_this_start
        {
            *progress = OtherBuild::Serving;
        }
    }

    /// Notes that a process has halted or exited with an error.
    pub(crate) fn follow_failure(&mut self, process: ProcessId) {
        if let Some(progress @ (OtherBuild::Untried | OtherBuild::Listening)) = self.other_build_of(process) {
            *progress = OtherBuild::Tried;
        }
    }

    /// `None` unless the process has started in its other build.
    fn other_build_of(&mut self, process: ProcessId) -> Option<&mut OtherBuild> {
        let node = self.topology.node_of(process);
        self.lifecycles[process].is_other_build.then(|| &mut self.nodes[node].other_build)
    }

    /// The nodes whose other build has been sent a message or has failed, each with whether it has ever answered.
    pub fn tried_other_builds(&self) -> impl Iterator<Item = (NodeId, bool)> {
        let all = self.node_ids().map(|node| (node, self.nodes[node].other_build));
        all.filter(|(_, it)| *it != OtherBuild::Untried).map(|(node, it)| (node, it == OtherBuild::Serving))
    }
}
