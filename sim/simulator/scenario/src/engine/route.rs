//! What a run must know about the other runs of its seed.
//!
//! An engine never starts another run. [`conclude`](crate::run::conclude) makes those, and records their results here.
//! A new engine that is given the same route repeats the run that decided the verdict, so every tool shows that run.

use crate::draw::liveness::Check;
use contract::Time;

/// The way from the start of a seed to the run that decides its verdict. The default is the seed's own run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Route {
    /// The liveness check that the run turns into.
    pub(crate) check: Option<Check>,
    /// Each of these takes the place of a first leap of the clocks, in this order.
    pub(crate) watch_changes: Vec<WatchChange>,
    /// Whether ids also vanish from a list, or a check also fails in the end, if there are no faults.
    pub(crate) relapses_without_faults: bool,
    /// The role whose restart lets the jobs take effect that are missing at the end.
    pub(crate) cure: Option<&'static str>,
    /// Whether jobs are also missing at the end if there are no faults, and nothing else shows that they are lost.
    pub(crate) misses_jobs_without_faults: bool,
    /// Whether the knob at a far end of its range also stalls a run without faults.
    pub(crate) stalls_without_faults: bool,
    /// Whether the run takes no extra steps, because a check fails after one even without faults.
    pub(crate) omits_extra_steps: bool,
}

impl Route {
    /// The route into the copy for a liveness check, or that of the seed's own run.
    pub fn to_check(check: Option<Check>) -> Route {
        Route { check, ..Route::default() }
    }

    /// Whether both have the same events until the clocks first leap.
    pub fn continues(&self, earlier: &Route) -> bool {
        (&self.check, self.omits_extra_steps) == (&earlier.check, earlier.omits_extra_steps)
    }

    /// The liveness check that the run turns into.
    pub fn check(&self) -> Option<&Check> {
        self.check.as_ref()
    }
}

/// A more careful way to go on with a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WatchChange {
    pub mode: WatchMode,
    /// Whether a run without faults has shown that the jobs take less time than the system is awake after a leap.
    pub has_quick_jobs: bool,
}

/// How readily a watch lets the clocks leap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WatchMode {
    /// Waits in the ordinary way only while that is cheap. Every first watch does so.
    Usual,
    /// Gives the work that is left all the time that it can afford, and an unbroken hour at the end.
    Thorough,
    /// Waits for longer after each step, and ends rather than leap while a long job may be running.
    NoLeapDuringJobs,
    /// Never leaps, and ends at this time.
    NoLeapUntil(Time),
}
