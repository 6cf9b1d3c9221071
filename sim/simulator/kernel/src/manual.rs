//! Manual control of a world, for drivers and debuggers: single steps, faults, repairs, another
//! seed. [`World::crash`] and [`World::power_loss`] are next to the faults that do the same.

use crate::draw::Draw;
use crate::fault::FaultSpec;
use crate::world::{Progress, World};
use contract::Time;
use std::sync::Arc;

impl World {
    /// Handles the next event if it is due by `limit`, and returns `None`. Otherwise advances the time to `limit` and
    /// returns the reason, as [`World::run_until`] does. Stepping to a limit gives the same run as running to it.
    pub fn step_until(&mut self, limit: Time) -> Option<Progress> {
        let before = self.trace.events();
        while self.trace.events() == before {
            let due = self.next_event_at().is_some_and(|time| time <= limit);
            if due && before >= self.settings.events_max {
                return Some(Progress::Exhausted);
            }
            if !due {
                self.now = self.now.max(limit.0);
                return Some(if self.queue.is_empty() { Progress::Idle } else { Progress::Reached });
            }
            self.dispatch();
        }
        None
    }

    /// The true time of the next event; `None` if no events are left.
    pub fn next_event_at(&mut self) -> Option<Time> {
        self.queue.next_time().map(Time)
    }

    /// Injects a fault on one of its targets once, now, in a slot of its own. Returns `false`, and does
    /// nothing, if the world was healed or there are no targets.
    pub fn inject(&mut self, spec: FaultSpec) -> bool {
        if !self.faults.is_active() || spec.targets.is_empty() {
            return false;
        }
        let slot = self.faults.add_slot();
        let mut once = FaultSpec { limit: 1, occurrences: None, ..spec };
        if let Some(fault) = once.fault_mut() {
            (fault.after, fault.operations, fault.at_points, fault.is_long) = (None, None, false, false);
        }
        Arc::make_mut(&mut self.slots).push(once);
        self.begin_occurrence(slot);
        true
    }

    /// Ends every active fault, resumes paused processes, repairs disks and clocks, and restarts
    /// stopped processes. Later faults occur as they would have; [`World::heal`] ends those too.
    pub fn relieve_all(&mut self) {
        for slot in 0..self.slots.len() {
            self.end_occurrence(slot);
        }
        self.forget_ends();
        self.cancel_pending_crashes();
        self.cancel_aimed_fault();
        for node in self.node_ids() {
            self.repair(node);
        }
        self.cut_effects();
    }

    /// Lets the times of messages and disk calls vary from now on, even if the settings or healing made them exact.
    pub fn loosen(&mut self) {
        let crate::Settings { network, disk, .. } = Arc::make_mut(&mut self.settings);
        for span in [&mut network.latency, &mut network.local, &mut disk.read, &mut disk.write, &mut disk.sync] {
            span.loosen();
        }
        self.net.retime(network);
    }

    /// Draws all further random choices from another seed: latencies, disk times, choice sites,
    /// the streams of processes and of later fault occurrences. Scheduled events keep their time.
    /// [`World::lasting`] is then right only for decisions made after this.
    pub fn reseed(&mut self, seed: u64) {
        self.draw = Draw::new(seed);
        let processes = (0..).zip(self.processes.iter());
        self.streams = processes.map(|(id, process)| self.draw.process_stream(id, process.incarnation)).collect();
    }
}
