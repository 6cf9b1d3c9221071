//! Divides `--time` between the search and the runs that check and describe its result.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a search ends when its time is up")]

use super::Original;
use super::failure::STALL_FACTOR;
use crate::run_limit::RunLimit;
use contract::time::Duration;
use scenario::{Exit, Scenario};
use std::time::Instant;

/// The runs that choose `expect.reached` and label the disk's weaknesses cost about this many original runs.
const RUNS_AFTER_SEARCH: u32 = 8;
/// An application demands no facts. It needs this many runs for its file, and as many again for its disk.
const RUNS_OF_APPLICATION: u32 = 2;
/// They get at most this part of the time.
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
        let of_application = RUNS_OF_APPLICATION * (1 + u32::from(verdict.has_lost_power()));
        let runs = if scenario.kind.is_application() { of_application } else { RUNS_AFTER_SEARCH };
        let needed =
            run_time.saturating_mul(runs + if verdict.exit() == Exit::NotConverged { STALL_FACTOR } else { 0 });
        let until = |time: Option<Duration>| limit.until(time.and_then(|time| Instant::now().checked_add(time)));
        Schedule { search: until(time.map(|time| time - needed.min(time / RESERVE_PARTS))), checks: until(time) }
    }
}
