//! Keeps the record of [outages](crate::outages), and ends the faults in force or lets them run out.

use crate::event::Event;
use crate::outages::{Effect, LONG};
use crate::queue::Revision;
use crate::span::FOREVER;
use crate::world::World;
use contract::machine::Notice;
use contract::time::nanos;
use contract::{Duration, ProcessId, Time};
use std::ops::Range;

impl World {
    /// Notes that the current occurrence of a slot takes effect now.
    pub(crate) fn note_effect(&mut self, slot: usize, lasts: u64) {
        let is_outage = self.slots[slot].fault().is_some_and(|fault| fault.kind.is_outage());
        let outages = &mut self.work.outages;
        outages.until = outages.until.max(self.now + lasts);
        let earlier = outages.latest.insert(slot, Effect { time: self.now..self.now + lasts, is_outage });
        outages.longest = outages.longest.max(earlier.map_or(0, |it| it.outage()));
    }

    /// Notes that all effects end now.
    pub(crate) fn cut_effects(&mut self) {
        let outages = &mut self.work.outages;
        for (&slot, Effect { time, .. }) in outages.latest.iter_mut().filter(|(_, it)| it.time.end > self.now) {
            time.end = self.now;
            if self.slots[slot].is_long() {
                outages.shortened.insert((slot as u32, self.faults.occurrence(slot).into()), time.end - time.start);
            }
        }
        outages.until = outages.until.min(self.now);
        outages.outside_errors.clear();
        for stop in self.lifecycles.iter_mut().filter_map(|it| it.stop.as_mut()) {
            stop.down_for = None;
        }
        for process in 0..self.processes.len() as u32 {
            self.notify(ProcessId(process), Notice::Relieved);
        }
    }

    /// From when to when the latest occurrence of a slot that has taken effect does so.
    pub fn effect_of(&self, slot: usize) -> Option<Range<Time>> {
        self.work.outages.latest.get(&slot).map(|it| Time(it.time.start)..Time(it.time.end))
    }

    /// The longest time for which a fault has stopped a node, cut it off or taken its disk away.
    pub fn longest_outage(&self) -> Duration {
        let outages = &self.work.outages;
        Duration::from_nanos(outages.latest.values().map(Effect::outage).fold(outages.longest, u64::max))
    }

    /// The nanoseconds until the end of the outages that are at least as long as a long fault.
    pub(crate) fn long_outage_left(&self) -> u64 {
        let long = self.work.outages.latest.values().filter(|it| it.outage() >= nanos(LONG.least));
        long.map(|it| it.time.end).fold(self.work.outages.slow_retries_until, u64::max).saturating_sub(self.now)
    }

    /// Lets failed steps and failed servers wait ever longer until then, which makes a long wait cheap.
    pub fn slow_retries_until(&mut self, until: Time) {
        self.work.outages.slow_retries_until = until.0;
    }

    /// Until when at least some fault is in force; `None` if none is.
    pub fn faults_end(&self) -> Option<Time> {
        // The downtime of a planned stop counts from the exit.
        let is_stopping = self.lifecycles.iter().any(|it| it.stop.is_some_and(|stop| stop.down_for.is_some()));
        let until = self.work.outages.until;
        (until > self.now || is_stopping).then_some(Time(until.max(self.now + 1)))
    }

    /// Lets no occurrence begin before this time. Those in force go on.
    pub fn keep_quiet_until(&mut self, until: Time) {
        self.work.outages.quiet_until = self.work.outages.quiet_until.max(until.0.min(FOREVER));
    }

    /// Whether occurrences are kept from beginning.
    pub fn is_quiet(&self) -> bool {
        self.now < self.work.outages.quiet_until
    }

    /// Carries out the pending crashes, and begins no further occurrence.
    pub fn wind_faults_down(&mut self) {
        self.run_all_pending_crashes();
        self.work.outages.outside_errors.retain(|_, failure| failure.until.is_some());
        self.keep_quiet_until(Time::MAX);
    }

    /// Grants a program's request for a time without faults.
    #[cold]
    pub(crate) fn begin_quiet_time(&mut self, lasts: u64) {
        if self.faults.is_active() {
            self.keep_quiet_until(Time(self.now.saturating_add(lasts)));
            self.relieve_all();
        }
    }

    /// Drops the scheduled ends of the occurrences, each of which would end a later occurrence of its slot.
    pub(crate) fn forget_ends(&mut self) {
        self.queue.revise(|_, event| if let Event::EndOccurrence(_) = event { Revision::Drop } else { Revision::Keep });
    }

    /// Whether a program waits for the end of the faults.
    pub fn is_healing_awaited(&self) -> bool {
        (0..self.processes.len() as u32).any(|process| self.wants(ProcessId(process), Notice::Healed))
    }
}
