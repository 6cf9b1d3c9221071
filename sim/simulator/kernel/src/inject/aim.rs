//! Aims the faults of an application at its work. Each restart is costly, so a run can afford only a few.

use super::Occurrence;
use crate::fault::{Family, Fault};
use crate::work::Ration;
use crate::world::World;
use contract::NodeId;

impl World {
    /// Lets nearly all crashes wait until their victim is at work, and most storage faults hit a node that writes.
    pub fn aim_faults(&mut self) {
        self.work.aims_faults = true;
    }

    /// From now on, allows one more crash of each node, and one more occurrence of each other fault. Such a crash waits
    /// for an effect of its victim, however long that takes.
    ///
    /// Crashes by the clock would keep a worker that polls once a minute from ever getting to its jobs.
    pub fn ration_faults(&mut self) {
        self.work.spent_rations = Some(Default::default());
    }

    /// Whether a fault is rationed. One that occurs only once has its own time.
    pub(super) fn is_rationed(&self, slot: usize) -> bool {
        self.work.spent_rations.is_some() && self.slots[slot].limit > 1
    }

    /// Uses up a ration for an occurrence, and may move that to another node. Returns whether there was one.
    pub(super) fn take_ration(&mut self, fault: &Fault, occurrence: &mut Occurrence) -> bool {
        let Some(spent) = self.work.spent_rations.as_ref().filter(|_| self.is_rationed(occurrence.slot)) else {
            return true;
        };
        let ration = if fault.kind.is_crash() {
            let is_free = |node: NodeId| {
                let is_awaited =
                    self.topology.on(node).iter().any(|it| !self.lifecycles[*it].pending_crashes.is_empty());
                !is_awaited && !spent.contains(&Ration::Crash(node))
            };
            occurrence.target = self.or_next(occurrence.target, &self.slots[occurrence.slot].targets, is_free);
            if !is_free(occurrence.target) {
                return false;
            }
            Ration::Crash(occurrence.target)
        } else {
            Ration::Other(occurrence.slot)
        };
        self.work.spent_rations.get_or_insert_default().insert(ration)
    }

    /// The changes that a disk needs to be this fault's victim. Most servers of an application store nothing, so three of
    /// four storage faults go to those that store most.
    pub(super) fn changes_of_a_writer(&self, fault: &Fault, occurrence: &Occurrence) -> u64 {
        if !self.work.aims_faults || fault.kind.family() != Family::Storage || occurrence.lasts.is_multiple_of(4) {
            return 0;
        }
        let changes = self.slots[occurrence.slot].targets.iter().map(|node| self.disk_of(*node).changes());
        changes.max().unwrap_or(0) / 2
    }
}
