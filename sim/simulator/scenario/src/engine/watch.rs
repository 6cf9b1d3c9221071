//! Watches a healed application until it is done, and then for hours: a queue may deliver a job again long after a crash.

use super::watch_plan::{AWAKE, Care, Next, Outlook, WatchPlan};
use super::{End, Engine, Phase, SLICE};
use crate::file::application::{SETTLE, WATCH};
use crate::judge::final_checks::Standing;
use crate::judge::tested::{WATCHING_SEEDS, Watched};
use crate::units::show_roughly;
use contract::{Duration, Time};

/// The state of the watch.
#[derive(Clone)]
pub(super) struct Watch {
    pub plan: WatchPlan,
    waits_for: Wait,
    /// Whether the latest look has found nothing left to do.
    is_done: bool,
    /// When a look first found something to do after an earlier one had not.
    reopened_at: Time,
    /// Whether a run without faults has shown that the jobs take less than one waking time.
    pub has_quick_jobs: bool,
    /// The run just before its first leap.
    pub before_leap: Option<Box<Engine>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    Look(Time),
    Rest(Time),
    Round,
    Nothing,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Planned,
    Skipped,
    /// A list has shown a violation.
    Wrong,
}

impl Engine {
    /// Ends a slice of the liveness phase. Returns whether the watch goes on, or has ended the run.
    pub(super) fn keeps_watching(&mut self) -> bool {
        if self.watch.is_none() && self.is_worth_watching() {
            self.watch = Some(Box::new(self.new_watch()));
            self.alarm = self.later_alarm();
        }
        let Some(mut watch) = self.watch.take_if(|watch| watch.waits_for != Wait::Nothing) else { return false };
        let now = self.world.now();
        match watch.waits_for {
            Wait::Look(at) if at <= now => {
                watch.waits_for = Wait::Round;
                self.begin_round();
            }
            Wait::Rest(until) if until <= now => self.follow_plan(&mut watch),
            _ => {}
        }
        if watch.waits_for == Wait::Round {
            self.follow_round(&mut watch);
        }
        let waits_for = watch.waits_for;
        self.watch = Some(watch);
        if !self.is_over() {
            self.wait_in_watch(waits_for);
        }
        waits_for != Wait::Nothing || self.is_over()
    }

    /// Whether the clients are done, and a command or a server could still report something.
    fn is_worth_watching(&self) -> bool {
        let may_report = || self.scenario.is_application() || self.judge.has_reporting_server();
        self.storm.is_some() && self.check.is_none() && self.judge.are_clients_done() && may_report()
    }

    fn new_watch(&self) -> Watch {
        let (now, limits) = (self.world.now(), &self.scenario.options.limits);
        // A stored run must show its failure, and a control run must be comparable.
        let is_full = self.seed.is_multiple_of(WATCHING_SEEDS) || self.scenario.stores_a_run() || self.start.is_none();
        let care = if is_full { Care::Full } else { Care::Frugal };
        // The last script of a test template runs once, and may leave the system in any state.
        let usual = if self.scenario.has_test_template() { Duration::ZERO } else { WATCH };
        let (length, calls) = (limits.watch.unwrap_or(usual), self.judge.logs.system_calls());
        Watch {
            plan: WatchPlan::new(care, now, length, self.scenario.limits.liveness, calls),
            waits_for: Wait::Look(now + limits.settle.unwrap_or(SETTLE)),
            is_done: false,
            reopened_at: now,
            has_quick_jobs: false,
            before_leap: None,
        }
    }

    /// Sets the end of the next slice, which passes over idle time.
    fn wait_in_watch(&mut self, waits_for: Wait) {
        let soon = self.world.now() + SLICE;
        let (Wait::Look(until) | Wait::Rest(until)) = waits_for else {
            self.phase = Phase::Calm(if waits_for == Wait::Round { soon } else { self.world.now() });
            return;
        };
        self.phase = Phase::Calm(until.max(soon));
        self.slice = Some(self.world.next_event_at().map_or(until, |next| next.min(until)).max(soon));
    }

    fn follow_round(&mut self, watch: &mut Watch) {
        let (now, liveness) = (self.world.now(), self.scenario.limits.liveness);
        let is_in_loop = self.world.restart_loops().iter().any(|(it, _)| !self.judge.excused.contains(it));
        let is_unanswered = self.round.is_some_and(|it| now >= it.began + liveness + self.judge.final_checks.timeout);
        if is_unanswered || (is_in_loop && now >= watch.plan.awake_since + liveness) {
            self.judge.stall = is_in_loop.then(|| "a server has not come back".to_owned());
            self.phase = self.give_up();
            return;
        }
        let Some(standing) = self.finish_round() else { return };
        let has_converged = self.judge.converged() || !self.judge.has_clients();
        let is_done = standing == Standing::Complete && has_converged && !self.world.is_any_server_failing();
        if watch.is_done && !is_done && watch.reopened_at <= watch.plan.awake_since {
            watch.reopened_at = now;
        }
        watch.is_done = is_done;
        if standing == Standing::Wrong { self.end_watch(watch, Ending::Wrong) } else { self.follow_plan(watch) }
    }

    fn follow_plan(&mut self, watch: &mut Watch) {
        let now = self.world.now();
        let changed = watch.reopened_at.max(self.judge.final_checks.news_at).max(self.judge.activity.latest);
        let checks = &self.judge.final_checks;
        let has_quick_jobs = watch.has_quick_jobs || checks.has_passed_within(AWAKE) || !checks.are_open();
        let outlook = Outlook { is_done: watch.is_done, changed, has_quick_jobs };
        match watch.plan.next(now, self.judge.logs.system_calls(), outlook) {
            Next::Look(at) => watch.waits_for = Wait::Look(at),
            Next::Rest(until) => watch.waits_for = Wait::Rest(until),
            Next::Leap(landing) => self.leap(watch, landing),
            Next::Skip => self.end_watch(watch, Ending::Skipped),
            Next::End => self.end_watch(watch, Ending::Planned),
        }
    }

    fn leap(&mut self, watch: &mut Watch, landing: Time) {
        if watch.plan.leaps == 0 {
            let unleapt = Engine { watch: Some(Box::new(watch.clone())), ..self.clone() };
            watch.before_leap = Some(Box::new(unleapt));
        }
        self.world.leap(landing.since(self.world.now()));
        (watch.plan.awake_since, watch.plan.leaps) = (landing, watch.plan.leaps + 1);
        watch.waits_for = Wait::Look(landing + AWAKE);
    }

    /// Hands the last round to the oracles.
    fn end_watch(&mut self, watch: &mut Watch, ending: Ending) {
        let now = self.world.now();
        watch.waits_for = Wait::Nothing;
        let time = now.since(watch.plan.began);
        *(if ending == Ending::Skipped { &mut self.judge.risk.glanced } else { &mut self.judge.risk.watched }) =
            Watched::once(time);
        self.judge.watched_for = Some(time);
        if matches!(watch.plan.care, Care::Awake(_) | Care::Wary)
            && !watch.is_done
            && ending != Ending::Wrong
            && now < watch.plan.end
        {
            return self.end_undecided(time);
        }
        if self.judge.final_checks.are_open() {
            let forgives = self.judge.final_checks.has_relapsed() && self.forgives_relapses();
            self.facts.extend(self.judge.final_checks.decide(now, forgives));
            self.check_facts(Ok(()));
            // A failure that was stored without the role stays the same failure.
            if self.judge.violation().map(oracles::Violation::signature) != self.known_failure {
                self.judge.locate_loss();
            }
        }
    }

    /// Ends a run that has work left, and can neither leap nor afford to wait.
    fn end_undecided(&mut self, watched: Duration) {
        self.judge.risk.doubt = Some(format!(
            "work was left after {}, and the application fails if the clocks leap: set `limits.settle` to \
             the time in which it must be done, and the run waits for that long",
            show_roughly(watched)
        ));
        self.phase = Phase::Over(End::Converged);
    }
}
