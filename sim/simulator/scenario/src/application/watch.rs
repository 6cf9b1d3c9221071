//! Watches a healed application until it is done, and then for hours: a queue may deliver a job again long after a crash.

use super::rounds::Rounds;
use super::watch_plan::{AWAKE, Next, Outlook, WatchPlan};
use crate::application_checks::final_checks::Standing;
use crate::engine::route::WatchMode;
use crate::engine::schedule::{Milestone, Remaining, WatchState};
use crate::engine::{End, Engine, Phase, SLICE};
use crate::file::application::SETTLE;
use crate::finding::{Finding, FindingKind};
use crate::judge::tested::{WATCHING_SEEDS, Watched};
use crate::units::{counted, show_roughly};
use contract::{Duration, Time};

/// The state of the watch.
#[derive(Clone)]
pub(super) struct Watch {
    plan: WatchPlan,
    waits_for: Wait,
    /// Whether the latest look has found nothing left to do.
    is_done: bool,
    /// When a look first found something to do after an earlier one had not.
    reopened_at: Time,
    /// Whether a run without faults has shown that the jobs take less than one waking time.
    has_quick_jobs: bool,
    /// How many of the route's changes of mode have been made.
    changes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    Look(Time),
    Rest(Time),
    Round,
    /// The next slice is empty, and ends with the first leap to this time, unless the route has a change of mode.
    FirstLeap(Time),
    /// The next slice is empty, and ends with the decision on a relapse.
    Relapse,
    Nothing,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Planned,
    Skipped,
    /// A list has shown a violation.
    Wrong,
}

impl Watch {
    pub fn new(run: &Engine) -> Watch {
        let (scenario, now) = (&run.scenario, run.world.now());
        // A stored run must show its failure, and a control run must be comparable.
        let is_full = run.seed.is_multiple_of(WATCHING_SEEDS)
            || scenario.stores_a_run()
            || run.route.is_control
            || !run.judge.final_checks.are_open();
        let mode = if is_full { WatchMode::Full } else { WatchMode::SkipIfIdle };
        let limits = &scenario.options.limits;
        let (length, calls) = (limits.watch.unwrap_or(scenario.kind.usual_watch()), run.judge.logs.system_calls());
        Watch {
            plan: WatchPlan::new(mode, now, length, scenario.limits.liveness, calls),
            waits_for: Wait::Look(now + limits.settle.unwrap_or(SETTLE)),
            is_done: false,
            reopened_at: now,
            has_quick_jobs: false,
            changes: 0,
        }
    }

    pub fn state(&self) -> WatchState {
        let next = match self.waits_for {
            Wait::FirstLeap(_) => Some(Milestone::FirstLeap),
            Wait::Relapse => Some(Milestone::Relapse),
            _ => None,
        };
        let WatchPlan { began, leaps, .. } = self.plan;
        WatchState { began, leaps, is_control_cheaper: self.plan.is_control_cheaper(), next }
    }

    /// Ends a slice of the liveness phase.
    pub fn go_on(&mut self, run: &mut Engine, rounds: &mut Rounds) -> Remaining {
        let now = run.world.now();
        match self.waits_for {
            Wait::Look(at) if at <= now => {
                self.waits_for = Wait::Round;
                rounds.begin(run);
            }
            Wait::Rest(until) if until <= now => self.follow_plan(run),
            Wait::FirstLeap(landing) => self.leap_or_change_mode(run, landing),
            Wait::Relapse => self.decide(run),
            _ => {}
        }
        if self.waits_for == Wait::Round {
            self.follow_round(run, rounds);
        }
        if run.is_over() {
            return Remaining::Busy;
        }
        self.set_next_slice(run);
        if self.waits_for == Wait::Nothing { Remaining::None } else { Remaining::Busy }
    }

    /// A slice passes over idle time.
    fn set_next_slice(&self, run: &mut Engine) {
        let soon = run.world.now() + SLICE;
        let (Wait::Look(until) | Wait::Rest(until)) = self.waits_for else {
            run.phase = Phase::Calm(if self.waits_for == Wait::Round { soon } else { run.world.now() });
            return;
        };
        run.phase = Phase::Calm(until.max(soon));
        run.slice = Some(run.world.next_event_at().map_or(until, |next| next.min(until)).max(soon));
    }

    fn follow_round(&mut self, run: &mut Engine, rounds: &mut Rounds) {
        let (now, liveness) = (run.world.now(), run.scenario.limits.liveness);
        let is_in_loop = run.world.restart_loops().iter().any(|(it, _)| !run.judge.excused.contains(it));
        let is_unanswered = rounds.began().is_some_and(|at| now >= at + liveness + run.judge.final_checks.timeout);
        if is_unanswered || (is_in_loop && now >= self.plan.awake_since + liveness) {
            return run.give_up(FindingKind::Stall, is_in_loop.then(|| "a server has not come back".to_owned()));
        }
        let Some(standing) = rounds.finish(run) else { return };
        let has_converged = run.judge.converged() || !run.judge.has_clients();
        let is_done = standing == Standing::Complete && has_converged && !run.world.is_any_server_failing();
        if self.is_done && !is_done && self.reopened_at <= self.plan.awake_since {
            self.reopened_at = now;
        }
        self.is_done = is_done;
        if standing == Standing::Wrong { self.end(run, Ending::Wrong) } else { self.follow_plan(run) }
    }

    fn follow_plan(&mut self, run: &mut Engine) {
        let checks = &run.judge.final_checks;
        let changed = self.reopened_at.max(checks.news_at).max(run.judge.activity.latest);
        let has_quick_jobs = self.has_quick_jobs || checks.has_passed_within(AWAKE) || !checks.are_open();
        let outlook = Outlook { is_done: self.is_done, changed, has_quick_jobs };
        match self.plan.next(run.world.now(), run.judge.logs.system_calls(), outlook) {
            Next::Look(at) => self.waits_for = Wait::Look(at),
            Next::Rest(until) => self.waits_for = Wait::Rest(until),
            Next::Leap(landing) if self.plan.leaps == 0 => self.waits_for = Wait::FirstLeap(landing),
            Next::Leap(landing) => self.leap(run, landing),
            Next::Skip => self.end(run, Ending::Skipped),
            Next::End => self.end(run, Ending::Planned),
        }
    }

    fn leap_or_change_mode(&mut self, run: &mut Engine, landing: Time) {
        let Some(&change) = run.route.watch_changes.get(self.changes) else { return self.leap(run, landing) };
        self.changes += 1;
        self.plan.mode = change.mode;
        self.has_quick_jobs |= change.has_quick_jobs;
        self.follow_plan(run);
    }

    fn leap(&mut self, run: &mut Engine, landing: Time) {
        run.world.leap(landing.since(run.world.now()));
        (self.plan.awake_since, self.plan.leaps) = (landing, self.plan.leaps + 1);
        self.waits_for = Wait::Look(landing + AWAKE);
    }

    fn end(&mut self, run: &mut Engine, ending: Ending) {
        let now = run.world.now();
        let time = now.since(self.plan.began);
        let risk = &mut run.judge.risk;
        *(if ending == Ending::Skipped { &mut risk.glanced } else { &mut risk.watched }) = Watched::once(time);
        run.watched_for = Some(time);
        let avoids_leaps = matches!(self.plan.mode, WatchMode::NoLeapUntil(_) | WatchMode::NoLeapDuringJobs);
        if avoids_leaps && !self.is_done && ending != Ending::Wrong && now < self.plan.end {
            self.waits_for = Wait::Nothing;
            end_undecided(run, time);
        } else if run.judge.final_checks.are_open() && run.judge.final_checks.has_relapsed() {
            self.waits_for = Wait::Relapse;
        } else {
            self.decide(run);
        }
    }

    /// Hands the last round to the oracles.
    fn decide(&mut self, run: &mut Engine) {
        let accepts_relapse = self.waits_for == Wait::Relapse && run.route.relapses_without_faults;
        self.waits_for = Wait::Nothing;
        if accepts_relapse {
            report_accepted_relapse(run);
        }
        if let WatchMode::NoLeapUntil(_) = self.plan.mode {
            let time = show_roughly(run.world.now().since(self.plan.began));
            let warning = format!("the watch ended after {time}, because the application fails if the clocks leap");
            run.findings.push(Finding::new(FindingKind::Warning, warning));
        }
        if run.judge.final_checks.are_open() {
            let facts = run.judge.final_checks.decide(run.world.now(), accepts_relapse);
            run.add_facts(facts);
            // A failure that was stored without the role stays the same failure.
            if run.judge.violation().map(oracles::Violation::signature) != run.known_failure {
                run.judge.locate_loss();
            }
        }
    }
}

/// Says what it means that ids also vanish, or a check also fails in the end, if there are no faults.
fn report_accepted_relapse(run: &mut Engine) {
    let checks = &run.judge.final_checks;
    if let Some(relapse) = checks.relapse() {
        let remedy = "unless that is a bug, set `limits.watch` to a time for which it must hold";
        run.judge.risk.doubt = Some(format!("{relapse}, also without faults: {remedy}"));
    } else {
        let ids = counted(checks.vanished(), "id");
        let warning = format!("{ids} left the list as time passed, as without faults, so they count as expired");
        run.findings.push(Finding::new(FindingKind::Warning, warning));
    }
}

/// Ends a run that has work left, and can neither leap nor afford to wait.
fn end_undecided(run: &mut Engine, watched: Duration) {
    run.judge.risk.doubt = Some(format!(
        "work was left after {}, and the application fails if the clocks leap: set `limits.settle` to \
         the time in which it must be done, and the run waits for that long",
        show_roughly(watched)
    ));
    run.phase = Phase::Over(End::Converged);
}
