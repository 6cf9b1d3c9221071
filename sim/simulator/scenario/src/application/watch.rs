//! Watches a healed application until it is done, and then for hours: a queue may deliver a job again long after a crash.

use super::extra_steps::ExtraSteps;
use super::landings::Landings;
use super::overdue::{self, Overdue, Ruling};
use super::rounds::Rounds;
use super::watch_plan::{AWAKE, GLANCE, Next, Outlook, WatchPlan};
use crate::application_checks::final_checks::Standing;
use crate::application_checks::storage;
use crate::engine::route::WatchMode;
use crate::engine::schedule::{Milestone, Remaining, WatchState};
use crate::engine::{Engine, Phase, SLICE};
use crate::file::application::{LONGEST_JOB, SETTLE};
use crate::finding::{Finding, FindingKind};
use crate::judge::tested::Watched;
use crate::programs::node_logs::node_of;
use crate::units::show_roughly;
use contract::{Duration, NodeId, Time};

const OMITTED_STEPS: &str = "`finally` fails after one more step, also without faults, so no step has followed the faults: \
    let it pass for any number of steps, or set `limits.extra_steps = false`";

/// A server that polls would end a slice at each tick, for hours.
const LONG_SLICE: Duration = Duration::from_secs(5);
/// The time of one more run is granted for this many system calls, because the hours of waiting are not the program's idea.
const CALLS_A_RUN: u64 = 100_000;

/// The state of the watch.
#[derive(Clone)]
pub(super) struct Watch {
    plan: WatchPlan,
    waits_for: Wait,
    /// Whether the latest look has found nothing left to do.
    is_done: bool,
    /// When a look first found something to do after an earlier one had not.
    reopened_at: Time,
    /// The latest look at which the latest step was overdue.
    overdue_at: Option<Time>,
    /// The wait for a step that does not succeed, or for a server that does not come back.
    overdue: Overdue,
    /// Whether the latest step that is done was so in time.
    is_prompt: bool,
    /// Whether a run without faults has shown that the jobs take less than one waking time.
    has_quick_jobs: bool,
    /// How many of the route's changes of mode have been made.
    changes: usize,
    /// The time that the system has run before its latest leap.
    awake: Duration,
    /// Where the first leap has ended.
    first_landing: Option<Time>,
    /// How many steps it has asked for, and how many nodes take each.
    steps: (u64, u64),
    /// The calls that the run had made when it was last granted more real time.
    granted_calls: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    Look(Time),
    Rest(Time),
    Round,
    Step,
    /// The next slice is empty, and ends with the first leap, unless the route has a change of mode.
    FirstLeap(Time, Time),
    /// The next slice is empty, and ends with the decision.
    Decision(Milestone),
    Nothing,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Planned,
    /// A list has shown a violation.
    Wrong,
}

impl Watch {
    pub fn new(run: &Engine, steps: &ExtraSteps) -> Watch {
        let (scenario, now) = (&run.scenario, run.world.now());
        let length = scenario.options.limits.watch.unwrap_or(scenario.kind.usual_watch());
        let wall = run.world.clocks(NodeId(0)).map_or(0, |clocks| clocks.wall.0 - clocks.wall_ahead);
        let date = Duration::from_nanos(wall.cast_unsigned().saturating_sub(now.0));
        let landings = Landings::new(run.seed, date, now, length, run.judge.final_checks.ticks());
        let (takers, calls) = (steps.takers(run) as u64, run.judge.logs.system_calls());
        let mut plan = WatchPlan::new(now, length, scenario.limits.liveness, takers > 0, landings, calls);
        plan.longest_gap = run.judge.final_checks.expiry().map(|time| time / 2);
        if scenario.options.limits.watch.is_none() && !length.is_zero() {
            plan.longest_job = LONGEST_JOB;
        }
        Watch {
            plan,
            overdue: Overdue::default(),
            waits_for: Wait::Look(now + settle(run)),
            is_done: false,
            reopened_at: now,
            overdue_at: None,
            is_prompt: false,
            has_quick_jobs: false,
            changes: 0,
            awake: Duration::ZERO,
            first_landing: None,
            steps: (0, takers),
            granted_calls: calls,
        }
    }

    pub fn state(&self) -> WatchState {
        let next = match self.waits_for {
            Wait::FirstLeap(..) => Some(Milestone::FirstLeap),
            Wait::Decision(milestone) => Some(milestone),
            _ => None,
        };
        let WatchPlan { leaps, step, .. } = self.plan;
        // Watchdogs have short timeouts, so a system that has worked after one leap does not mind them.
        let is_suspect = leaps == 1 || (!self.is_done && step.is_some_and(|step| step.leaps == 1));
        let suspect_landing = self.first_landing.filter(|_| is_suspect);
        WatchState { leaps, suspect_landing, is_control_cheaper: self.plan.is_control_cheaper(), next }
    }

    /// Ends a slice of the liveness phase.
    pub fn go_on(&mut self, run: &mut Engine, rounds: &mut Rounds, steps: &mut ExtraSteps) -> Remaining {
        let (now, taken) = (run.world.now(), self.steps.0);
        match self.waits_for {
            Wait::Look(at) if at <= now => {
                self.plan.end_wait(now, run.judge.logs.system_calls());
                self.waits_for = Wait::Round;
                rounds.begin(run);
            }
            Wait::Rest(until) if until <= now => {
                self.plan.end_wait(now, run.judge.logs.system_calls());
                self.follow_plan(run);
            }
            Wait::Step => self.follow_step(run),
            Wait::FirstLeap(landing, look) => self.leap_or_change_mode(run, landing, look),
            Wait::Decision(_) => self.decide(run),
            _ => {}
        }
        if self.waits_for == Wait::Round {
            self.follow_round(run, rounds);
        }
        if run.is_over() {
            return Remaining::Busy;
        } else if self.steps.0 > taken {
            steps.request_one(run);
        }
        self.set_next_slice(run);
        if self.waits_for == Wait::Nothing { Remaining::None } else { Remaining::Busy }
    }

    /// A slice passes over idle time.
    fn set_next_slice(&self, run: &mut Engine) {
        let soon = run.world.now() + SLICE;
        let (Wait::Look(until) | Wait::Rest(until)) = self.waits_for else {
            run.phase =
                Phase::Calm(if matches!(self.waits_for, Wait::Round | Wait::Step) { soon } else { run.world.now() });
            return;
        };
        run.phase = Phase::Calm(until.max(soon));
        run.pass_idle_time(until);
        if self.plan.mode == WatchMode::Thorough && !self.is_done {
            run.slice = run.slice.max(Some(until.min(run.world.now() + LONG_SLICE)));
        }
    }

    fn follow_step(&mut self, run: &mut Engine) {
        let (now, since) = (run.world.now(), self.plan.work_since());
        let timeout = run.scenario.applications().map(|it| it.timeout).max().unwrap_or_default();
        if run.judge.are_clients_done() {
            self.overdue.end(run);
            self.waits_for = Wait::Look(now + settle(run));
        } else if now >= since + run.scenario.limits.liveness + timeout
            && self.overdue.rule(run, since) == Ruling::Stalled
        {
            self.is_done = false;
            run.give_up(FindingKind::Stall, Some("a step after the faults does not succeed".to_owned()));
            let time = show_roughly(since.since(self.plan.began));
            run.findings.push(Finding::detail(format!(
                "that step was sent {time} after the faults; if no more than `limits.requests` can succeed, set \
                 `limits.extra_steps = false`"
            )));
        }
    }

    fn follow_round(&mut self, run: &mut Engine, rounds: &mut Rounds) {
        let (now, liveness) = (run.world.now(), run.scenario.limits.liveness);
        let is_in_loop = run.world.restart_loops().iter().any(|(it, _)| !run.judge.excused.contains(it));
        let is_unanswered = rounds.began().is_some_and(|at| now >= at + liveness + run.judge.final_checks.timeout);
        if is_unanswered || (is_in_loop && now >= self.plan.awake_since + liveness) {
            if !is_in_loop || self.overdue.rule(run, self.plan.awake_since) == Ruling::Stalled {
                run.give_up(FindingKind::Stall, is_in_loop.then(|| "a server has not come back".to_owned()));
            }
            return;
        }
        self.overdue.end(run);
        let Some(standing) = rounds.finish(run) else { return };
        let waited = now.since(self.plan.work_since());
        if waited >= liveness && now >= self.plan.awake_since + liveness.min(GLANCE) {
            run.judge.final_checks.note_overdue_round(waited);
        }
        let has_converged = run.judge.converged() || !run.judge.has_clients();
        let is_done = standing == Standing::Complete && has_converged && !run.world.is_any_server_failing();
        if self.is_done && !is_done && self.reopened_at <= self.plan.awake_since.max(self.plan.work_since()) {
            self.reopened_at = now;
        }
        if let Some(cause) = self.follow_lateness(run, is_done) {
            return run.give_up(FindingKind::Stall, Some(cause));
        }
        self.is_done = is_done;
        self.plan.note_look(now, is_done);
        if standing == Standing::Wrong { self.end(run, Ending::Wrong) } else { self.follow_plan(run) }
    }

    /// A late job fails no run, since it may wait for a schedule. But if the step before was done in time, and this one
    /// only after a restart of a server, that server could no longer work. Returns a sentence that says so.
    fn follow_lateness(&mut self, run: &Engine, is_done: bool) -> Option<String> {
        let (now, sent) = (run.world.now(), self.plan.step?.at);
        if !is_done {
            self.overdue_at = (now >= sent + run.scenario.limits.liveness).then_some(now);
            return None;
        }
        let overdue_at = self.overdue_at.take();
        let was_prompt = std::mem::replace(&mut self.is_prompt, overdue_at.is_none());
        let overdue_at = overdue_at.filter(|_| was_prompt && !self.is_done)?;
        let (role, time) = (run.judge.custody.failed_since(overdue_at)?, show_roughly(overdue_at.since(sent)));
        Some(format!(
            "a step after the faults was not done after {time}, and only once {role} had failed and restarted"
        ))
    }

    fn follow_plan(&mut self, run: &mut Engine) {
        let checks = &run.judge.final_checks;
        let changed = self.reopened_at.max(checks.news_at).max(run.judge.activity.latest);
        let has_quick_jobs = self.has_quick_jobs || checks.has_passed_within(AWAKE) || !checks.are_open();
        let outlook = Outlook { is_done: self.is_done, changed, has_quick_jobs };
        let (now, calls) = (run.world.now(), run.judge.logs.system_calls());
        if calls >= self.granted_calls + CALLS_A_RUN {
            (self.granted_calls, run.alarm) = (calls, run.later_alarm());
        }
        match self.plan.next(now, calls, outlook, || run.world.pending_timers()) {
            Next::Look(at) => self.waits_for = Wait::Look(at),
            Next::Rest(until) => self.waits_for = Wait::Rest(until),
            Next::Step => (self.waits_for, self.steps.0) = (Wait::Step, self.steps.0 + 1),
            Next::Leap(landing, look) if self.plan.leaps == 0 => self.waits_for = Wait::FirstLeap(landing, look),
            Next::Leap(landing, look) => self.leap(run, landing, look),
            Next::End => self.end(run, Ending::Planned),
        }
    }

    fn leap_or_change_mode(&mut self, run: &mut Engine, landing: Time, look: Time) {
        let Some(&change) = run.route.watch_changes.get(self.changes) else { return self.leap(run, landing, look) };
        self.changes += 1;
        self.plan.mode = change.mode;
        self.has_quick_jobs |= change.has_quick_jobs;
        self.follow_plan(run);
    }

    fn leap(&mut self, run: &mut Engine, landing: Time, look: Time) {
        self.end_waking_time(run);
        run.judge.final_checks.note_leap(landing);
        run.world.leap(landing.since(run.world.now()));
        (self.plan.awake_since, self.plan.leaps) = (landing, self.plan.leaps + 1);
        self.first_landing.get_or_insert(landing);
        self.waits_for = Wait::Look(look);
    }

    fn end_waking_time(&mut self, run: &mut Engine) {
        let (since, now) = (self.plan.awake_since, run.world.now());
        self.awake += now.since(since);
        run.judge.final_checks.note_waking_time(self.plan.landings.date_at(since)..self.plan.landings.date_at(now));
    }

    fn end(&mut self, run: &mut Engine, ending: Ending) {
        self.end_waking_time(run);
        let now = run.world.now();
        let time = now.since(self.plan.began);
        run.judge.risk.watched = Watched::once(time, self.awake, self.steps.0 * self.steps.1);
        let is_left = !self.is_done && ending != Ending::Wrong;
        run.watched_for = Some(if is_left { now.since(self.plan.work_since()) } else { time });
        if let Some(doubt) = is_left.then(|| self.doubt_about_work(run)).flatten() {
            self.waits_for = Wait::Nothing;
            overdue::end_in_doubt(run, doubt);
        } else if run.judge.final_checks.are_open() && run.judge.final_checks.has_relapsed() {
            self.waits_for = Wait::Decision(Milestone::Relapse);
        } else if is_left && !run.judge.final_checks.missing().is_empty() && run.judge.final_checks.has_whole_lists() {
            self.waits_for = Wait::Decision(self.absence(run));
        } else {
            self.decide(run);
        }
    }

    /// A watch that has leapt carelessly is repeated, and leaves it to that one to ask whether the jobs are due.
    fn absence(&self, run: &Engine) -> Milestone {
        let (checks, is_repeated) =
            (&run.judge.final_checks, self.plan.mode == WatchMode::Usual && self.plan.leaps > 0);
        let is_due = is_repeated || run.scenario.options.limits.watch.is_some() || checks.is_any_overtaken();
        Milestone::Absence { is_gone: is_any_gone(run), is_due }
    }

    /// Why the work that is left may yet be done, if the watch could not give it its time.
    fn doubt_about_work(&self, run: &Engine) -> Option<String> {
        let now = run.world.now();
        let remedy = "set `limits.settle` to the time in which it must be done, and the run waits for that long";
        if now < self.plan.end(false) {
            let time = show_roughly(now.since(self.plan.began));
            return Some(format!("work was left after {time}, and the application fails if the clocks leap: {remedy}"));
        }
        let has_cut_corners = self.plan.mode == WatchMode::Thorough && self.plan.has_slept_lately(now);
        let missing = Some(run.judge.final_checks.missing()).filter(|ids| has_cut_corners && !ids.is_empty())?;
        let (time, awake) = (show_roughly(now.since(self.plan.work_since())), show_roughly(self.awake));
        (!is_any_gone(run)).then(|| {
            let id = missing[0];
            format!("step {id} is not done after {time}, with {awake} awake, and a node may still store it: {remedy}")
        })
    }

    /// Hands the last round to the oracles.
    fn decide(&mut self, run: &mut Engine) {
        let accepts_relapse = self.waits_for == Wait::Decision(Milestone::Relapse) && run.route.relapses_without_faults;
        self.waits_for = Wait::Nothing;
        if let Some(doubt) = doubt_about_absence(run) {
            return overdue::end_in_doubt(run, doubt);
        }
        // A further step is only taken once the checks pass again.
        let checks = &mut run.judge.final_checks;
        checks.minds_extra_steps = accepts_relapse && self.steps.0 == 1 && checks.relapse().is_some();
        if let WatchMode::NoLeapUntil(_) = self.plan.mode {
            let time = show_roughly(run.world.now().since(self.plan.began));
            let warning = format!("the watch ended after {time}, because the application fails if the clocks leap");
            run.findings.push(Finding::new(FindingKind::Warning, warning));
        }
        if run.judge.final_checks.are_open() {
            let facts = run.judge.final_checks.decide(run.world.now(), accepts_relapse);
            let omission = run.route.omits_extra_steps.then(|| OMITTED_STEPS.to_owned());
            run.add_facts(facts);
            if run.judge.violation().is_none() {
                run.judge.risk.doubt = run.judge.risk.doubt.take().or(omission).or(run.judge.final_checks.doubt());
            }
            run.judge.explain_violation(run.route.cure, run.known_failure.as_deref());
        }
    }
}

fn is_any_gone(run: &Engine) -> bool {
    let checks = &run.judge.final_checks;
    storage::is_any_gone(&checks.missing(), &checks.listed(), &run.world, &run.judge.logs)
}

/// Why the further runs do not show that the missing jobs are the application's fault.
fn doubt_about_absence(run: &Engine) -> Option<String> {
    if run.route.misses_jobs_without_faults {
        let (id, time) = (run.judge.final_checks.missing()[0], show_roughly(LONGEST_JOB));
        return Some(format!(
            "step {id} is not done after {time}, but jobs also wait that long without faults: set `limits.watch` to the \
             time in which they must be done"
        ));
    }
    let has_exited =
        |role: &&str| run.judge.logs.clean_exits().any(|(it, _)| node_of(run.world.plan(), it).role == *role);
    overdue::doubt_about_restart(run, run.route.cure.filter(has_exited)?)
}

/// The wait before a look at new work.
fn settle(run: &Engine) -> Duration {
    run.scenario.options.limits.settle.unwrap_or(SETTLE)
}
