//! When the phases of a run end. That is all in which the engine treats the kinds of scenario differently.

use super::{Engine, SLICE};
use contract::Time;
use kernel::World;

/// Ends the phases of one run. The engine calls it after each slice.
pub(crate) trait Schedule: Send {
    /// Whether the faults end now. May also move their deadline.
    fn is_storm_over(&mut self, run: &mut Engine, is_time_up: bool) -> bool;

    /// Learns that the system has been healed.
    fn note_healing(&mut self) {}

    /// What the healed run does next. May also move its deadline, or end it.
    fn after_healing(&mut self, run: &mut Engine, is_time_up: bool) -> Remaining;

    /// How far the watch has got, once it has begun.
    fn watch(&self) -> Option<WatchState> {
        None
    }

    fn clone_box(&self) -> Box<dyn Schedule>;
}

impl Engine {
    /// Changes the world between two slices, in a way that may run handlers and so end the run.
    pub(crate) fn act_on_world(&mut self, body: impl FnOnce(&mut World)) {
        if let Err(unwound) = self.run_handlers(body) {
            self.end_unwound(*unwound);
        }
    }

    /// Lets the next slice reach the next event, but not beyond `until`.
    pub(crate) fn pass_idle_time(&mut self, until: Time) {
        let soon = self.world.now() + SLICE;
        self.slice = Some(self.world.next_event_at().map_or(until, |next| next.min(until)).max(soon));
    }
}

impl Clone for Box<dyn Schedule> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}

/// The time that a healed run has left.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remaining {
    /// The schedule is still at work, so the run goes on even if no oracle waits.
    Busy,
    /// The run ends as soon as no oracle waits.
    Some,
    /// The time is up.
    None,
    /// The time is up, although all clients were still making progress.
    TooLittle,
}

/// What the caller of an engine may know about its watch.
#[derive(Clone, Copy)]
pub(crate) struct WatchState {
    pub leaps: u32,
    /// The end of the first leap, if the system has not been seen to work since.
    pub suspect_landing: Option<Time>,
    /// Whether a second run costs less than the wait for jobs that may still be running.
    pub is_control_cheaper: bool,
    /// What the next slice will do, if the caller may have to act first.
    pub next: Option<Milestone>,
}

/// A point of the watch before which the engine returns to its caller.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Milestone {
    /// The clocks leap for the first time.
    FirstLeap,
    /// The last round is judged, and an id has vanished or a check has begun to fail.
    Relapse,
    /// The last round is judged, and an acknowledged id has never been listed. The run's messages, disks and lists
    /// may show already that it will not be.
    Absence { is_gone: bool, is_due: bool },
}

/// For actors and hosted functions, whose workloads are sized to fit the scenario's limits.
#[derive(Clone)]
pub(crate) struct FixedLimits;

impl Schedule for FixedLimits {
    fn is_storm_over(&mut self, run: &mut Engine, is_time_up: bool) -> bool {
        // An operator also works on an idle system, so a run with one uses all of its time.
        is_time_up || (run.world.operator().is_none() && run.judge.is_quiescent())
    }

    fn after_healing(&mut self, _: &mut Engine, is_time_up: bool) -> Remaining {
        if is_time_up { Remaining::None } else { Remaining::Some }
    }

    fn clone_box(&self) -> Box<dyn Schedule> {
        Box::new(FixedLimits)
    }
}
