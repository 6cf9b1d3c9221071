//! Makes sure that a failure late in the watch is the application's, and no effect of the watch itself.
//!
//! A leap of the clocks wakes watchdogs, and makes a job overdue that is still running. So a failure after one counts only
//! if a thorough watch from before the leap fails too.

use super::control::{Control, control_run};
use crate::application::watch_plan::AWAKE;
use crate::engine::route::{WatchChange, WatchMode};
use crate::engine::{End, Engine};
use contract::Duration;
use oracles::Violation;

/// A leap also brings periodic tasks forward, so without it the same failure may come this much later.
const MARGIN: Duration = Duration::from_secs(300);

/// A run that is over.
pub(super) struct Attempt {
    pub run: Engine,
    /// The same run just before its clocks first leapt, if they did.
    pub before_leap: Option<Engine>,
}

/// Returns the first run, unless it has failed after a leap and a more careful watch ends differently.
pub(super) fn confirm(mut first: Attempt, control: &Control<'_>, run_out: &dyn Fn(Engine) -> Attempt) -> Engine {
    let violation = first.run.judge.violation();
    // A search needs to know only that the failure which it started from is still there.
    if !first.run.explains && violation.is_some() && violation.map(Violation::signature) == first.run.known_failure {
        return first.run;
    }
    // Only the whole watch can show a loss, or that a check never passes. Any other failure may come from a job that
    // a leap has cut short.
    let is_loss = violation.is_some_and(|it| it.loss || first.run.judge.final_checks.has_always_failed());
    let mode = if is_loss { WatchMode::Thorough } else { WatchMode::NoLeapDuringJobs };
    let Some(mut again) = first.repeated(mode, control).map(run_out) else { return first.run };
    // Watchdogs have short timeouts, so a system that has survived one leap does not mind them.
    if again.run.schedule.watch().is_some_and(|watch| watch.leaps == 1) {
        let mode = WatchMode::NoLeapUntil(again.run.world().now() + MARGIN);
        if let Some(awake) = again.repeated(mode, control) {
            again = run_out(awake);
        }
    }
    if ends_alike(&first.run, &again.run) { first.run } else { again.run }
}

impl Attempt {
    /// If this run has failed after a leap: the run before that leap, about to go on in another mode.
    fn repeated(&mut self, mode: WatchMode, control: &Control<'_>) -> Option<Engine> {
        let has_failed = matches!(self.run.end(), Some(End::Violated | End::NotConverged | End::Panicked(_)));
        let mut again = self.before_leap.take().filter(|_| has_failed)?;
        let may_have_long_jobs = mode.is_thorough() && !self.run.judge.final_checks.has_passed_within(AWAKE);
        let has_quick_jobs = may_have_long_jobs
            && again.schedule.watch()?.is_control_cheaper
            && !self.run.world().decisions().is_empty()
            && has_finished_quickly(&control_run(control.of(&self.run)));
        again.alarm = self.run.later_alarm();
        again.route.watch_changes.push(WatchChange { mode, has_quick_jobs });
        again.announce("the watch is repeated without its leaps");
        Some(again)
    }
}

fn has_finished_quickly(run: &Engine) -> bool {
    let checks = &run.judge.final_checks;
    run.schedule.watch().is_some_and(|watch| checks.news_at <= watch.began + AWAKE) && checks.has_passed_within(AWAKE)
}

fn ends_alike(one: &Engine, other: &Engine) -> bool {
    let end = |run: &Engine| (run.end().map(std::mem::discriminant), run.judge.violation().map(Violation::signature));
    end(one) == end(other)
}
