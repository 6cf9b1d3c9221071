//! Gives healed executables more time while they start or make progress. Neither is a stall.

use super::{Engine, Phase};
use crate::programs::contacts::Cause;
use contract::Time;

/// An application's first start may take this many times `limits.liveness`.
const FIRST_START: u32 = 6;
/// A client with more successes than this for each request is taken to be endless.
const SUCCESSES_A_REQUEST: u64 = 8;

impl Engine {
    /// Moves a deadline that has come, if there is a reason. Returns whether it did.
    pub(super) fn extend_deadline(&mut self) -> bool {
        let (activity, now) = (&self.judge.activity, self.world.now());
        let Some(healed) = self.healed_at().filter(|_| self.storm.is_some() && !self.world.is_idle()) else {
            return false;
        };
        let is_endless = activity.successes > self.scenario.limits.requests.saturating_mul(SUCCESSES_A_REQUEST);
        let Some(progress) = self.judge.slowest_client() else { return false };
        if is_endless {
            self.judge.is_cut_short = progress > healed && now.since(progress) < self.scenario.limits.liveness / 2;
            return false;
        }
        // A script of a test template shows no progress until it ends.
        let script = self.scenario.applications().find(|it| it.test_template.is_some()).map(|it| it.timeout);
        let usual = progress.max(healed) + self.scenario.limits.liveness + script.unwrap_or_default();
        let deadline = match activity.first_success {
            _ if !self.scenario.has_step_command() => usual,
            // A restart takes as long as the first start did.
            Some(first) => usual.max(healed + first.since(Time::ZERO) + self.scenario.limits.liveness),
            None if self.world.decisions().is_empty() => self.start_deadline(Time::ZERO),
            None => self.start_deadline(healed),
        };
        if deadline > now {
            self.phase = Phase::Calm(deadline);
        }
        deadline > now
    }

    /// Until when an application that starts at this time may take to serve. No time helps one that is set up wrongly.
    pub(super) fn start_deadline(&self, start: Time) -> Time {
        let misses = self.judge.logs.misses();
        let loops = self.world.restart_loops();
        let is_looping = |process| loops.iter().any(|(it, _)| *it == process);
        // A server may fail until the one that it needs has started.
        let awaits_start = misses.iter().any(|miss| matches!(miss.cause, Cause::Silent) && !is_looping(miss.to));
        let is_misdirected = misses.iter().any(|miss| matches!(miss.cause, Cause::Loopback(_) | Cause::OwnMachine(_)));
        if !awaits_start && (is_misdirected || !loops.is_empty()) {
            return start;
        }
        start + self.scenario.limits.liveness.saturating_mul(FIRST_START)
    }
}
