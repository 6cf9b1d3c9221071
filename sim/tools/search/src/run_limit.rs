//! Enforces `--run-limit`, for every command that has it.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a run that takes too long is given up")]

use crate::watchdog::{Guard, Watchdog};
use contract::time::Duration;
use kernel::UsedWeaknesses;
use scenario::engine::{Alarm, End, Ended, Engine};
use scenario::run::{Finished, conclude};
use scenario::{Registry, Scenario, Verdict};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Instant;

/// The system counts the processor time of a running thread with about this precision.
const TICK: Duration = Duration::from_millis(10);

/// The processor time that one run may take.
#[derive(Clone)]
pub struct RunLimit {
    limit: Duration,
    watchdog: Watchdog,
    was_exceeded: Arc<AtomicBool>,
    deadline: Option<Instant>,
    stop: Option<Arc<AtomicBool>>,
}

impl RunLimit {
    /// Zero allows any time.
    pub fn new(limit: Duration) -> RunLimit {
        RunLimit { limit, watchdog: Watchdog::start(limit), was_exceeded: Arc::default(), deadline: None, stop: None }
    }

    /// The same limit, which also gives up every run once `stop` is set.
    #[must_use]
    pub fn stopped_by(self, stop: &Arc<AtomicBool>) -> RunLimit {
        RunLimit { stop: Some(Arc::clone(stop)), ..self }
    }

    /// The same limit, which also gives up every run at this time.
    pub(crate) fn until(&self, deadline: Option<Instant>) -> RunLimit {
        RunLimit { was_exceeded: Arc::default(), deadline, ..self.clone() }
    }

    /// Whether that time has come, or the work was stopped.
    pub(crate) fn is_due(&self) -> bool {
        self.stop.as_ref().is_some_and(|stop| stop.load(Relaxed))
            || self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// An alarm that goes off then, however long a single run takes.
    pub(crate) fn due_alarm(&self) -> Alarm {
        let limit = self.clone();
        Arc::new(move |_| limit.is_due())
    }

    /// Calls `work` with the alarm for a run that starts now. If a handler never returns, the process names `what` and
    /// exits with code 3, once the time of `runs` runs is up.
    pub fn watch<T>(&self, scenario: &Scenario, runs: u32, what: &str, work: impl FnOnce(Option<Alarm>) -> T) -> T {
        let guard = (!self.limit.is_zero())
            .then(|| self.watchdog.watch(scenario, runs, format!("{what} of {}", scenario.path)));
        let own = guard.as_ref().map(|guard| alarm(self.limit, guard));
        if self.deadline.is_none() && self.stop.is_none() {
            return work(own);
        }
        let due = self.due_alarm();
        work(Some(Arc::new(move |runs| own.as_ref().is_some_and(|alarm| alarm(runs)) || due(runs))))
    }

    /// Takes a run to its end, or gives it up.
    pub(crate) fn run(&self, scenario: &Scenario, what: &str, mut engine: Engine) -> Ended {
        let ended = self.watch(scenario, 2, what, |alarm| {
            engine.alarm = alarm;
            conclude(engine).ended()
        });
        self.was_exceeded.fetch_or(ended.end == End::Late, Relaxed);
        ended
    }

    /// Like [`RunLimit::run`], for [`Scenario::control_run`]. `None` if the seed cannot be drawn.
    pub(crate) fn control_run(&self, scenario: &Scenario, registry: &Registry, seed: u64) -> Option<Finished> {
        let run = self.watch(scenario, 2, "a run without faults", |alarm| scenario.control_run(registry, seed, alarm));
        run.ok().inspect(|run| _ = self.was_exceeded.fetch_or(run.end == End::Late, Relaxed))
    }

    /// Whether [`RunLimit::run`] has given up any run.
    pub(crate) fn was_exceeded(&self) -> bool {
        self.was_exceeded.load(Relaxed)
    }

    /// Adds to a failure what it needs from its disk: see [`Scenario::diagnose_disk`]. Each rerun gets the whole limit.
    pub fn diagnose_disk(
        &self,
        scenario: &Scenario,
        registry: &Registry,
        run: &mut Verdict,
        used: Option<UsedWeaknesses>,
    ) {
        let what = format!("a rerun on a stronger disk of seed {}", run.seed);
        if !self.is_due() {
            scenario.diagnose_disk(registry, run, used, &|engine| self.run(scenario, &what, engine));
        }
    }
}

/// An alarm for a run that starts now on this thread. Waiting for a processor does not count, so that a busy machine
/// does not turn slow runs into failures.
pub(crate) fn alarm(limit: Duration, guard: &Guard<'_>) -> Alarm {
    let start = Instant::now();
    let thread = Arc::clone(&guard.thread);
    let worked = thread.processor_time();
    Arc::new(move |runs| {
        let limit = limit.saturating_mul(runs);
        thread.note_progress();
        let is_waiting =
            || thread.processor_time().zip(worked).is_some_and(|(now, then)| now.saturating_sub(then) + TICK <= limit);
        start.elapsed() > limit && !is_waiting()
    })
}
