//! Decides when a watch looks at the system, when it lets the clocks leap, and how far.
//!
//! An idle server polls, so an hour in the ordinary way costs more than the rest of its run. A leap is free, but the
//! system must then be awake for a while: timers fire only once after it, and libraries count their ticks. Costs are in
//! system calls, which are the same on every machine.

use crate::engine::route::WatchMode;
use contract::{Duration, Time};

const fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

/// How long the system runs after each leap, and before the first one if it has work left. BullMQ needs two ticks of
/// 30 s to take a job back, and Celery ten ticks of 10 s.
pub(crate) const AWAKE: Duration = minutes(2);
/// A job may go on for this long after it has taken effect, and a leap would make it overdue.
const REST: Duration = Duration::from_secs(5);
/// Leaps end at these times of the watch. The usual leases have just expired then, and longer ones have not.
const LANDINGS: [Duration; 4] = [minutes(5), minutes(15), minutes(60), minutes(240)];
/// A system that costs too much for all landings stops at this one in some runs, so that two long timers can follow
/// each other.
const MAIN_LANDING: Duration = minutes(60);
/// The first leap of a thorough watch is short enough to be waited out instead.
const TRIAL_LEAP: Duration = minutes(5);
/// A watch may always spend this much on further landings.
const BUDGET_MIN: u64 = 5_000;
/// One waking time that costs less is never left out. That is about a processor second.
const CHEAP: u64 = 30_000;
/// Before its first leap, a thorough watch spends this much, or half of what the run has cost if that is more.
const PATIENCE: u64 = 20_000;
/// It spends this much if jobs are missing and none has been quick, because they may still be running.
const LONG_PATIENCE: u64 = 200_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Run until then, and check the system.
    Look(Time),
    /// Run until then, and ask again.
    Rest(Time),
    /// Leap to this time, and check the system once it has been awake.
    Leap(Time),
    /// End the watch without its hours.
    Skip,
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
    pub end: Time,
    pub liveness: Duration,
    /// The cost of the run before the watch.
    pub calls_before: u64,
    /// The start of the watch, or the end of the latest leap.
    pub awake_since: Time,
    pub leaps: u32,
    /// The start of the current rest, and the calls before it.
    resting: Option<(Time, u64)>,
    /// What one waking time costs, once a rest has shown that.
    awake_cost: u64,
}

impl WatchPlan {
    pub fn new(mode: WatchMode, now: Time, length: Duration, liveness: Duration, calls: u64) -> WatchPlan {
        let (began, end) = (now, now + length);
        let (leaps, resting, awake_cost) = (0, None, 0);
        WatchPlan { mode, began, end, liveness, calls_before: calls, awake_since: now, leaps, resting, awake_cost }
    }

    /// Whether a second run costs less than the wait for jobs that may still be running.
    pub fn is_control_cheaper(&self) -> bool {
        self.calls_before < LONG_PATIENCE / 2
    }

    /// Decides after a look or a rest.
    pub fn next(&mut self, now: Time, calls: u64, Outlook { is_done, changed, has_quick_jobs }: Outlook) -> Next {
        let patient_until = (changed + self.liveness).max((self.awake_since + AWAKE).min(self.end));
        if !is_done && now < patient_until {
            return Next::Look(patient_until.min(now + REST.max(now.since(changed))));
        } else if now >= self.end {
            return Next::End;
        }
        let spent = calls.saturating_sub(self.calls_before);
        let later = self.end.min(now + AWAKE.max(now.since(self.began) / 2));
        let may_be_running = !is_done && !has_quick_jobs;
        let patience = (if may_be_running { LONG_PATIENCE } else { PATIENCE }).max(self.calls_before / 2);
        match self.mode {
            WatchMode::NoLeapUntil(until) if now < until => Next::Look(later.min(until)),
            WatchMode::NoLeapUntil(_) => Next::End,
            mode if mode.is_thorough() && self.leaps == 0 && spent < patience => Next::Look(later),
            WatchMode::NoLeapDuringJobs if may_be_running => Next::End,
            _ if now + 2 * AWAKE > self.end => Next::Look(self.end),
            _ => self.rest_or_leap(now, calls, is_done),
        }
    }

    fn rest_or_leap(&mut self, now: Time, calls: u64, is_done: bool) -> Next {
        let Some((since, before)) = self.resting.take() else {
            self.resting = Some((now, calls));
            return Next::Rest(now + REST);
        };
        self.awake_cost = calls.saturating_sub(before) * AWAKE.as_secs() / now.since(since).as_secs().max(1);
        let is_expensive = self.awake_cost > CHEAP.max(self.calls_before / 4);
        if self.mode == WatchMode::SkipIfIdle && is_done && is_expensive && self.leaps == 0 {
            return Next::Skip;
        }
        Next::Leap(self.landing(now, calls.saturating_sub(self.calls_before)))
    }

    fn landing(&self, now: Time, spent: u64) -> Time {
        let last = self.end - AWAKE;
        if self.mode.is_thorough() && self.leaps == 0 {
            return last.min(now + TRIAL_LEAP);
        }
        let can_afford = spent + 2 * self.awake_cost <= BUDGET_MIN.max(self.calls_before / 4);
        let stops_at = |landing: &Duration| {
            can_afford || self.mode.is_thorough() || (self.mode == WatchMode::Full && *landing == MAIN_LANDING)
        };
        let mut landings = LANDINGS.into_iter().filter(stops_at).map(|landing| self.began + landing);
        landings.find(|landing| *landing >= now + AWAKE && *landing < last).unwrap_or(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The minutes at which the leaps of a watch end, in a system that makes this many calls a second.
    fn landings(mode: WatchMode, rate: u64, is_done: bool) -> Option<Vec<u64>> {
        let mut plan = WatchPlan::new(mode, Time::ZERO, minutes(720), Duration::from_secs(30), 0);
        let (mut now, mut calls, mut landings) = (Time::ZERO, 0, Vec::new());
        loop {
            let (from, to) = match plan.next(now, calls, Outlook { is_done, ..Outlook::default() }) {
                Next::Look(to) | Next::Rest(to) => (now, to),
                Next::Leap(landing) => {
                    (plan.awake_since, plan.leaps) = (landing, plan.leaps + 1);
                    landings.push(landing.since(Time::ZERO).as_secs() / 60);
                    (landing, landing + AWAKE)
                }
                Next::Skip => return None,
                Next::End => return Some(landings),
            };
            (now, calls) = (to, calls + rate * to.since(from).as_secs());
        }
    }

    #[test]
    fn an_expensive_system_gets_fewer_leaps_but_never_skips_them_with_work_left() {
        assert_eq!(landings(WatchMode::SkipIfIdle, 1, true), Some(vec![5, 15, 60, 240, 718]));
        assert_eq!(landings(WatchMode::SkipIfIdle, 100, true), Some(vec![718]));
        assert_eq!(landings(WatchMode::SkipIfIdle, 1_000, true), None);
        assert_eq!(landings(WatchMode::SkipIfIdle, 1_000, false), Some(vec![718]));
        assert_eq!(landings(WatchMode::Full, 1_000, true), Some(vec![60, 718]));
    }

    #[test]
    fn a_thorough_watch_leaps_only_when_waiting_is_too_expensive() {
        assert_eq!(landings(WatchMode::Thorough, 0, false), Some(vec![]));
        assert_eq!(landings(WatchMode::Thorough, 1_000, false), Some(vec![9, 15, 60, 240, 718]));
        assert_eq!(landings(WatchMode::NoLeapDuringJobs, 1_000, false), Some(vec![]));
        assert_eq!(landings(WatchMode::NoLeapDuringJobs, 1_000, true), Some(vec![7, 15, 60, 240, 718]));
    }
}
