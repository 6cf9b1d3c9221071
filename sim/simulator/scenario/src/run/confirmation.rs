//! Makes sure that a failure late in the watch is the application's, and no effect of the watch itself.
//!
//! A leap of the clocks wakes watchdogs, makes a job overdue that is still running, and passes over the task that would
//! have done it. So a failure after one counts only if a more careful watch from before the leap fails too.

use super::control::{Control, control_run};
use crate::application::watch_plan::{AWAKE, TRIAL_LEAP};
use crate::engine::route::{WatchChange, WatchMode};
use crate::engine::schedule::WatchState;
use crate::engine::{End, Engine};
use crate::finding::Finding;
use oracles::Violation;

const UNCONFIRMED: &str = "this is not confirmed yet: a more careful watch may end differently";

impl Engine {
    /// If this run has ended with a violation that another watch must confirm: a copy of it that says so.
    pub fn unconfirmed(&self) -> Option<Engine> {
        let has_leapt = self.schedule.watch().is_some_and(|watch| watch.leaps > 0);
        let mut copy = (has_leapt && self.end() == Some(&End::Violated)).then(|| self.clone())?;
        copy.findings.push(Finding::detail(UNCONFIRMED));
        Some(copy)
    }
}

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
    if let Some(WatchState { leaps, suspect_landing: Some(landing), .. }) = again.run.schedule.watch() {
        // A leap also brings periodic tasks forward, so without it the same failure may come later.
        let until = (if leaps == 1 { again.run.world().now() } else { landing }) + TRIAL_LEAP;
        if let Some(awake) = again.repeated(WatchMode::NoLeapUntil(until), control).map(run_out) {
            // Work that is also left without the leap was not lost by it.
            let is_cleared = (is_loss || leaps > 1) && awake.run.judge.risk.doubt != again.run.judge.risk.doubt;
            again = if is_cleared { again } else { awake };
        }
    }
    if ends_alike(&first.run, &again.run) { first.run } else { again.run }
}

impl Attempt {
    /// If this run has failed after a leap: the run before that leap, about to go on in another mode.
    fn repeated(&mut self, mode: WatchMode, control: &Control<'_>) -> Option<Engine> {
        let has_failed = matches!(self.run.end(), Some(End::Violated | End::NotConverged | End::Panicked(_)));
        let mut again = self.before_leap.take().filter(|_| has_failed)?;
        let may_have_long_jobs =
            !matches!(mode, WatchMode::NoLeapUntil(_)) && !self.run.judge.final_checks.has_passed_within(AWAKE);
        let has_quick_jobs = may_have_long_jobs
            && again.schedule.watch()?.is_control_cheaper
            && !self.run.world().decisions().is_empty()
            && has_finished_quickly(&control_run(control.of(&self.run)));
        again.alarm = self.run.later_alarm();
        // Its hour may cost more than a whole run.
        again.alarm = again.later_alarm();
        again.route.watch_changes.push(WatchChange { mode, has_quick_jobs });
        again.announce("the watch is repeated without its leaps");
        Some(again)
    }
}

fn has_finished_quickly(run: &Engine) -> bool {
    let checks = &run.judge.final_checks;
    checks.has_passed_within(AWAKE)
        && checks.lateness(AWAKE).jobs == 0
        && checks.missing().is_empty()
        && checks.early_failures().next().is_none()
}

fn ends_alike(one: &Engine, other: &Engine) -> bool {
    let end = |run: &Engine| (run.end().map(std::mem::discriminant), run.judge.violation().map(Violation::signature));
    end(one) == end(other)
}
