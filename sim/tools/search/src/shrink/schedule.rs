//! Divides `--time` between the search and the runs that check and describe its result.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a search ends when its time is up")]

use super::Original;
use super::failure::STALL_FACTOR;
use crate::Effort;
use crate::run_limit::RunLimit;
use contract::time::Duration;
use scenario::{Exit, Scenario};
use std::time::Instant;

/// The runs after the search get at most this part of the time.
const RESERVE_PARTS: u32 = 3;

/// The run limit with the deadline of each phase.
pub(super) struct Schedule {
    pub search: RunLimit,
    pub checks: RunLimit,
}

impl Schedule {
    /// Makes the first run, and returns its result and its time.
    pub fn time<T>(first_run: impl FnOnce() -> T) -> (T, Duration) {
        let began = Instant::now();
        (first_run(), began.elapsed())
    }

    /// Starts the time that is left.
    pub fn start(limit: &RunLimit, time: Option<Duration>, scenario: &Scenario, original: &Original) -> Schedule {
        let Original { verdict, run_time, .. } = original;
        let runs = Effort::of(scenario).shrinking.final_runs[usize::from(verdict.has_lost_power())];
        let needed =
            run_time.saturating_mul(runs + if verdict.exit() == Exit::NotConverged { STALL_FACTOR } else { 0 });
        let until = |time: Option<Duration>| limit.until(time.and_then(|time| Instant::now().checked_add(time)));
        Schedule { search: until(time.map(|time| time - needed.min(time / RESERVE_PARTS))), checks: until(time) }
    }
}
