//! Advances a run event by event, for the debugger and for explanations.

use super::{End, Engine, Phase};
use crate::draw::liveness::Check;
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
        if next > Time::ZERO && self.perform_next_stop(Time(next.0 - 1)) {
            return self.switch_to_followed_copy();
        }
        // The next event may turn out to be a cancelled timer, and the one after it must not overtake a fork or a check.
        let stop = self.next_stop().filter(|stop| *stop <= limit);
        if let Some(firings) = &mut self.firings {
            firings.before_step(&mut self.world);
        }
        (self.around_steps)(Some(self.world.events() + 1));
        let ran = self.run_handlers(|world| world.step_until(stop.unwrap_or(limit)));
        (self.around_steps)(None);
        if let Some(Some(progress)) = self.check_facts(ran) {
            if !self.perform_next_stop(limit) {
                self.end_slice(progress);
            }
            self.switch_to_followed_copy();
        }
    }

    /// The true virtual time of the next step; `None` once the run is over.
    pub fn next_at(&mut self) -> Option<Time> {
        let limit = self.slice_end()?;
        Some(self.world.next_event_at().map_or(limit, |next| next.min(limit)))
    }

    /// Makes single steps lead into the copy for `check`, which otherwise runs within the very last step.
    pub fn heading_for(self, check: Option<Check>) -> Engine {
        Engine { follows: check, ..self }
    }

    /// Steps until `events` events are handled, and changes over to the copy for `check` when that is made. Drops the others.
    pub fn follow(&mut self, check: Option<&Check>, events: u64) {
        self.follows = check.cloned();
        while self.world.events() < events && !self.is_over() {
            self.step();
            self.copies.clear();
        }
    }

    fn switch_to_followed_copy(&mut self) {
        if let Some(copy) = self.copies.pop_if(|copy| copy.check == self.follows) {
            *self = copy;
        }
    }
}
