//! Decides when a watch looks at the system, takes a step, and lets the clocks leap. All seeds follow this one plan.
//!
//! An idle server polls, so an hour in the ordinary way may cost more than the rest of its run. A leap is free, but the
//! system must then be awake for a while: timers fire only once after it, and libraries count their ticks. Costs are in
//! system calls, which are the same on every machine.

use super::landings::{HOUR, LEAD, Landings, Occasion, Wishes};
use crate::engine::route::WatchMode;
use contract::{Duration, Time};
use kernel::PendingTimer;

const fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

/// How long the system runs after the last leap, and after each one if it has work left. BullMQ needs two ticks of
/// 30 s to take a job back, and Celery ten ticks of 10 s.
pub(crate) const AWAKE: Duration = minutes(2);
/// How long it runs after the moment of another landing.
pub(super) const GLANCE: Duration = Duration::from_secs(30);
/// How long it runs after each full hour, so that a scheduler that looks at the clock every minute sees that hour.
const AT_THE_HOUR: Duration = Duration::from_secs(65);
/// A job may go on for this long after it has taken effect, and a leap would make it overdue.
const REST: Duration = Duration::from_secs(5);
/// The first leap is short enough to be waited out instead. The second step comes at that time too.
pub(crate) const TRIAL_LEAP: Duration = minutes(5);
/// A longer `limits.liveness` passes in leaps too.
const PATIENT_MAX: Duration = minutes(10);
/// A shorter watch has only one step.
const SHORT_WATCH: Duration = minutes(1);
/// The ordinary wait always gets this much, which shows what the system costs.
const SAMPLE: u64 = 500;
/// It goes on if the whole watch costs no more than this, or its first hour half of it. That is under a processor second.
const CHEAP: u64 = 20_000;
/// A watch may always spend this much on further landings.
const BUDGET_MIN: u64 = 15_000;
/// Before it leaps after a step, a careful watch spends this much, or half of what the run has cost if that is more.
const PATIENCE: u64 = 20_000;
/// It spends this much if jobs are missing and none has been quick, or if it can then do without any further leap.
const LONG_PATIENCE: u64 = 200_000;
/// The most that a thorough watch spends on its last hour, in which any hourly task can still do the work that is left.
const LAST_HOUR_MAX: u64 = 1_500_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Run until then, and check the system.
    Look(Time),
    /// Run until then, and ask again.
    Rest(Time),
    /// Take a step, and check the system once it has settled.
    Step,
    /// Leap to the first time, and check the system at the second.
    Leap(Time, Time),
    End,
}

/// What the latest look has shown.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Outlook {
    /// Whether nothing is left to do.
    pub is_done: bool,
    /// When the system last made progress, or began to fail its checks.
    pub changed: Time,
    /// Whether some job has taken less than one waking time.
    pub has_quick_jobs: bool,
}

/// What a watch knows when it decides.
#[derive(Clone, Debug)]
pub(super) struct WatchPlan {
    pub mode: WatchMode,
    pub began: Time,
    length: Duration,
    /// How long each step has to take effect.
    pub longest_job: Duration,
    /// While work is left, no more than this may pass between two looks, so that no id comes and goes unseen.
    pub longest_gap: Option<Duration>,
    looked_at: Time,
    liveness: Duration,
    has_steps: bool,
    pub landings: Landings,
    /// The cost of the run before the watch.
    calls_before: u64,
    /// The start of the watch, or the end of the latest leap.
    pub awake_since: Time,
    /// For how long it stays awake from then on, if it has work left.
    awake_for: Duration,
    pub leaps: u32,
    /// The latest step.
    pub step: Option<Stepped>,
    next_look: Time,
    /// The start of the current wait and the calls before it, if it shows what the idle system costs.
    waiting: Option<(Time, u64)>,
    /// The time and the calls of all such waits.
    idle: (Duration, u64),
}

/// When a step was taken, and how many calls and leaps had come before it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stepped {
    pub at: Time,
    calls: u64,
    pub leaps: u32,
}

impl WatchPlan {
    pub fn new(
        now: Time,
        length: Duration,
        liveness: Duration,
        has_steps: bool,
        landings: Landings,
        calls: u64,
    ) -> Self {
        WatchPlan {
            mode: WatchMode::Usual,
            began: now,
            length,
            longest_job: length,
            longest_gap: None,
            looked_at: now,
            liveness: liveness.min(PATIENT_MAX),
            has_steps,
            landings,
            calls_before: calls,
            awake_since: now,
            awake_for: AWAKE,
            leaps: 0,
            step: None,
            next_look: now,
            waiting: None,
            idle: Default::default(),
        }
    }

    /// Whether a second run costs less than the wait for jobs that may still be running.
    pub fn is_control_cheaper(&self) -> bool {
        self.calls_before < LONG_PATIENCE / 2
    }

    /// When the latest work was sent.
    pub fn work_since(&self) -> Time {
        self.step.map_or(self.began, |step| step.at)
    }

    /// When the watch is complete.
    pub fn end(&self, is_done: bool) -> Time {
        if is_done { self.began + self.length } else { self.work_since() + self.longest_job }
    }

    /// Whether the system has slept during the last hour, so that an hourly task may have had no chance.
    pub fn has_slept_lately(&self, now: Time) -> bool {
        self.leaps > 0 && now < self.awake_since + HOUR && self.awake_since > self.work_since()
    }

    /// Learns that the time of a look or a rest has come.
    pub fn end_wait(&mut self, now: Time, calls: u64) {
        if let Some((since, before)) = self.waiting.take() {
            self.idle = (self.idle.0 + now.since(since), self.idle.1 + calls.saturating_sub(before));
        }
    }

    /// Learns the result of a look. They get rarer as time passes.
    pub fn note_look(&mut self, now: Time, is_done: bool) {
        self.looked_at = now;
        let gap = self.longest_gap.map_or(Duration::MAX, |gap| gap.max(REST));
        self.next_look = match is_done {
            true => self.began + TRIAL_LEAP.max(now.since(self.began) * 3),
            false => now + AWAKE.max(now.since(self.work_since()) / 2).min(gap),
        };
    }

    /// Decides after a look or a rest.
    pub fn next(
        &mut self,
        now: Time,
        calls: u64,
        outlook: Outlook,
        timers: impl FnOnce() -> Vec<PendingTimer>,
    ) -> Next {
        let Outlook { is_done, changed, has_quick_jobs } = outlook;
        let end = match self.mode {
            WatchMode::NoLeapUntil(until) if is_done => self.end(is_done).min(until),
            WatchMode::NoLeapUntil(until) => self.end(is_done).min(until.max(self.work_since() + TRIAL_LEAP)),
            _ => self.end(is_done),
        };
        let awake_until = (self.awake_since + self.awake_for).max(self.work_since() + AWAKE);
        let patient_until = (changed + self.liveness).max(awake_until.min(end));
        if !is_done && now < patient_until {
            return Next::Look(patient_until.min(now + REST.max(now.since(changed))));
        } else if is_done && self.is_step_due(now, end) {
            self.step = Some(Stepped { at: now, calls, leaps: self.leaps });
            return Next::Step;
        } else if now >= end {
            return Next::End;
        }
        let may_be_running = !is_done && !has_quick_jobs;
        let last = end - self.last_waking_time(now, end, is_done);
        if now + AWAKE > last || self.is_waiting_cheap(now, end) || self.is_patient(now, end, calls, outlook) {
            self.waiting = Some((now, calls));
            let (look, rest) = (self.next_look.min(end), now + REST.max(self.idle.0 / 2));
            if look <= rest { Next::Look(look) } else { Next::Rest(rest) }
        } else if self.mode == WatchMode::NoLeapDuringJobs && may_be_running {
            Next::End
        } else if self.longest_gap.is_some() && !is_done && self.looked_at < now {
            Next::Look(now)
        } else {
            self.leap(now, last, calls, is_done, timers)
        }
    }

    /// Steps come after healing, a while later, after the first leap, and at the end. One that is sent while work is left
    /// could wake a worker that would have slept for ever.
    fn is_step_due(&self, now: Time, end: Time) -> bool {
        let Some(step) = self.step else { return self.has_steps };
        let has_passed = |time: Time| step.at < time && time <= now;
        has_passed(self.began + TRIAL_LEAP)
            || (step.leaps == 0 && self.leaps > 0)
            || (has_passed(end) && self.length >= SHORT_WATCH)
    }

    /// What the idle system costs in this time.
    fn cost_of(&self, time: Duration) -> u64 {
        let cost = u128::from(self.idle.1) * time.as_millis() / self.idle.0.as_millis().max(1);
        u64::try_from(cost).unwrap_or(u64::MAX)
    }

    fn is_waiting_cheap(&self, now: Time, end: Time) -> bool {
        let fits =
            |until: Time, most: u64| now < until && self.idle.1.saturating_add(self.cost_of(until.since(now))) <= most;
        self.idle.1 < SAMPLE || fits(end, CHEAP) || (self.leaps == 0 && fits(self.began + HOUR, CHEAP / 2))
    }

    /// Whether a watch that is repeated goes on waiting, although that is not cheap.
    fn is_patient(&self, now: Time, end: Time, calls: u64, Outlook { is_done, has_quick_jobs, .. }: Outlook) -> bool {
        let spent = calls.saturating_sub(self.step.map_or(self.calls_before, |step| step.calls));
        let patience = (if is_done || has_quick_jobs { PATIENCE } else { LONG_PATIENCE }).max(self.calls_before / 2);
        let may_have_jobs = self.awake_since <= self.work_since() && spent < patience;
        match self.mode {
            WatchMode::Usual => false,
            WatchMode::Thorough => !is_done && (may_have_jobs || self.cost_of(end.since(now)) <= LONG_PATIENCE),
            WatchMode::NoLeapDuringJobs => may_have_jobs,
            WatchMode::NoLeapUntil(_) => true,
        }
    }

    fn last_waking_time(&self, now: Time, end: Time, is_done: bool) -> Duration {
        let long = (HOUR + AWAKE).min(end.since(now));
        let is_long = self.mode == WatchMode::Thorough && !is_done && self.cost_of(long) <= LAST_HOUR_MAX;
        if is_long { long } else { AWAKE.min(long) }
    }

    /// `last` is where the last leap ends.
    fn leap(
        &mut self,
        now: Time,
        last: Time,
        calls: u64,
        is_done: bool,
        timers: impl FnOnce() -> Vec<PendingTimer>,
    ) -> Next {
        if self.leaps == 0 && now + TRIAL_LEAP < last {
            return Next::Leap(now + TRIAL_LEAP, now + TRIAL_LEAP + GLANCE);
        }
        let needed = calls.saturating_sub(self.calls_before).saturating_add(self.cost_of(LEAD + GLANCE + AWAKE));
        let can_afford = self.mode != WatchMode::Usual || needed <= BUDGET_MIN.max(self.calls_before / 8);
        let timers = can_afford.then(timers);
        let work_since = (!is_done).then(|| self.work_since());
        let every_hour = !is_done && self.mode == WatchMode::Thorough && self.cost_of(HOUR) <= LAST_HOUR_MAX;
        let landing =
            self.landings.take(now, last - GLANCE, Wishes { timers: timers.as_deref(), work_since, every_hour });
        self.awake_for = if let Some((_, Occasion::Hour)) = landing { LEAD + AT_THE_HOUR } else { AWAKE };
        match landing {
            Some((moment, Occasion::Tick)) => Next::Leap(moment - LEAD, moment + GLANCE.max(self.liveness)),
            Some((moment, Occasion::Hour)) => Next::Leap(moment - LEAD, moment + AT_THE_HOUR),
            Some((moment, Occasion::Other)) => Next::Leap(moment - LEAD, moment + GLANCE),
            None => Next::Leap(last, last + AWAKE),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use contract::ProcessId;

    /// The minutes at which a watch takes its steps, and the spans of minutes for which it wakes the system after a leap.
    /// The system makes `rate` calls a second, and has a timer for the minute 100.
    fn follow(mode: WatchMode, rate: u64, is_done: bool) -> (Vec<u64>, Vec<(u64, u64)>) {
        let landings = Landings::new(0, Duration::ZERO, Time::ZERO, minutes(720), Vec::new());
        let mut plan = WatchPlan::new(Time::ZERO, minutes(720), Duration::from_secs(30), true, landings, 0);
        plan.mode = mode;
        let (mut now, mut calls, mut steps, mut spans) = (Time::ZERO, 0, Vec::new(), Vec::new());
        let minute = |time: Time| (time.since(Time::ZERO) + LEAD).as_secs() / 60;
        let timers = || vec![PendingTimer { owner: (ProcessId(0), 1), due: Time::ZERO + minutes(100) }];
        plan.note_look(now, is_done);
        loop {
            let next = plan.next(now, calls, Outlook { is_done, ..Outlook::default() }, timers);
            let (from, to) = match next {
                Next::Look(to) | Next::Rest(to) => (now, to),
                Next::Step => {
                    steps.push(minute(now));
                    (now, now + REST)
                }
                Next::Leap(landing, look) => {
                    (plan.awake_since, plan.leaps) = (landing, plan.leaps + 1);
                    spans.push((minute(landing), 0));
                    (landing, look)
                }
                Next::End => return (steps, spans),
            };
            (now, calls) = (to, calls + rate * to.since(from).as_secs());
            spans.last_mut().into_iter().for_each(|span| span.1 = minute(now));
            plan.end_wait(now, calls);
            if !matches!(next, Next::Rest(_)) {
                plan.note_look(now, is_done);
            }
        }
    }

    #[test]
    fn an_idle_system_never_leaps_and_an_expensive_one_keeps_its_steps_and_one_mark() {
        assert_eq!(follow(WatchMode::Usual, 0, true), (vec![0, 5, 720], vec![]));
        let (steps, spans) = follow(WatchMode::Usual, 1_000, true);
        assert_eq!((steps, spans.len(), spans[1].0 % 60, spans[2]), (vec![0, 5, 720], 3, 30, (718, 720)));
    }

    #[test]
    fn a_leap_ends_at_a_timer_if_the_watch_can_afford_that() {
        let has_landing = |rate| follow(WatchMode::Usual, rate, true).1.iter().any(|span| span.0 == 100);
        assert_eq!([has_landing(10), has_landing(1_000)], [true, false]);
    }

    #[test]
    fn work_that_is_left_gets_no_step_and_in_a_thorough_watch_an_unbroken_hour() {
        let last = |mode, rate| {
            let (steps, spans) = follow(mode, rate, false);
            assert_eq!(steps.len(), 0);
            spans.last().copied()
        };
        assert_eq!(last(WatchMode::Usual, 100), Some((718, 720)));
        assert_eq!(last(WatchMode::Thorough, 100), Some((658, 720)));
        assert_eq!(last(WatchMode::Thorough, 1_000), Some((718, 720)));
        assert_eq!(last(WatchMode::Thorough, 4), None);
        assert_eq!(last(WatchMode::NoLeapDuringJobs, 1_000), None);
    }
}
