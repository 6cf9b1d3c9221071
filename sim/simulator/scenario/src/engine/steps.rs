//! Advances a run event by event, for the debugger and for explanations.

use super::{End, Engine, Phase};
use contract::Time;

impl Engine {
    /// Handles one event, or stops at the end of a slice, at a fork or at a liveness check. Stepping gives the same run
    /// as [`Engine::advance`], except that a broken invariant ends the run right at its event.
    pub fn step(&mut self) {
        let Some(limit) = self.slice_end() else { return };
        if self.slice.is_none() && self.is_out_of_real_time() {
            self.phase = Phase::Over(End::Late);
            return;
        }
        self.slice = Some(limit);
        let next = self.world.next_event_at().map_or(limit, |next| next.min(limit));
        // Events in the same nanosecond come before a fork or a check.
        if next > Time::ZERO && self.perform_next_stop(Time(next.0 - 1), &mut ()) {
            return;
        }
        // The next event may turn out to be a cancelled timer, and the one after it must not overtake a fork or a check.
        let stop = self.next_stop().filter(|stop| *stop <= limit);
        if let Some(firings) = &mut self.firings {
            firings.before_step(&mut self.world);
        }
        (self.around_steps)(Some(self.world.events() + 1));
        let ran = self.run_handlers(|world| world.step_until(stop.unwrap_or(limit)));
        (self.around_steps)(None);
        if let Some(Some(progress)) = self.check_facts(ran, &mut ())
            && !self.perform_next_stop(limit, &mut ())
        {
            self.end_slice(progress, &mut ());
        }
    }

    /// The true virtual time of the next step; `None` once the run is over.
    pub fn next_at(&mut self) -> Option<Time> {
        let limit = self.slice_end()?;
        Some(self.world.next_event_at().map_or(limit, |next| next.min(limit)))
    }

    /// Steps until `events` events are handled.
    pub fn step_to(&mut self, events: u64) {
        while self.world.events() < events && !self.is_over() {
            self.step();
        }
    }
}
