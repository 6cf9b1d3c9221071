//! Counts a thread's accesses to shared memory, up to the one before which it pauses.
//!
//! The shared mappings are hidden, so each access faults. It then passes in a single step, while they are visible.

use super::context::NOT_ALLOWED;
use super::space::Space;
use super::stepping::{Event, TimeSlice};
use crate::linux::pauses::PlannedPause;

/// The count of one slice.
pub(super) struct Accesses {
    pause: PlannedPause,
    is_hidden: bool,
}

impl Accesses {
    pub fn count(pause: PlannedPause, space: &mut Space) -> Accesses {
        space.hide_shared(true);
        Accesses { pause, is_hidden: true }
    }

    /// Returns `None` if the event is part of the count, and the slice goes on.
    pub fn filter(&mut self, event: Event, space: &mut Space, slice: &mut TimeSlice) -> Option<Event> {
        match event {
            Event::Fault(cause)
                if self.is_hidden
                    && (cause.signal, cause.code) == (libc::SIGSEGV, NOT_ALLOWED)
                    && space.is_shared(cause.address) =>
            {
                let Some(left) = self.pause.accesses.checked_sub(1) else { return Some(Event::Pause(self.pause)) };
                self.pause.accesses = left;
                slice.step_once();
            }
            Event::Preempted => slice.resume(),
            event => return Some(event),
        }
        self.is_hidden = !self.is_hidden;
        space.hide_shared(self.is_hidden);
        None
    }

    pub fn finish(self, space: &mut Space) {
        if self.is_hidden {
            space.hide_shared(false);
        }
    }
}
