//! Timeouts that grow while requests keep timing out.
//!
//! A reply that arrives after its deadline is dropped. A client that then starts over with the same deadline never
//! finishes work that takes slightly longer, however healthy the server is.

use crate::requests::{Question, Reply};
use contract::calls::Retry;
use contract::{Duration, Time};

/// Timeouts return to their configured length after this long without one. A reply does not reset them: in a sequence
/// of a quick request and a slow one, the slow one would always get the short timeout.
const RESET_AFTER: Duration = Duration::from_secs(30);
/// Enough for any limit, and too few to overflow.
const DOUBLINGS_MAX: u32 = 31;

/// Doubles a client's timeout whenever it expires, up to a limit. It is reset after 30 seconds without a timeout, not
/// counting the time that one request may take.
///
/// By default the limit is 5 seconds, the default of the knob `deadline`.
#[derive(Clone, Copy, Debug)]
pub struct Backoff {
    limit: Duration,
    doublings: u32,
    last_timeout: Time,
}

impl Default for Backoff {
    fn default() -> Self {
        Backoff::up_to(Duration::from_secs(5))
    }
}

impl Backoff {
    /// Timeouts grow up to `limit`. Those that are configured to be longer stay as they are.
    pub const fn up_to(limit: Duration) -> Self {
        Backoff { limit, doublings: 0, last_timeout: Time::ZERO }
    }

    /// Records a timeout.
    pub fn timed_out(&mut self, now: Time) {
        self.doublings = DOUBLINGS_MAX.min(self.doublings_at(now) + 1);
        self.last_timeout = now;
    }

    /// Records a timeout if the request ended without a reply.
    pub fn observe<Q: Question>(&mut self, ended: &Reply<Q>, now: Time) {
        if ended.answer.is_none() {
            self.timed_out(now);
        }
    }

    /// The timeout for a request that starts now.
    pub fn timeout(&self, configured: Duration, now: Time) -> Duration {
        configured.saturating_mul(1 << self.doublings_at(now)).min(self.limit).max(configured)
    }

    /// The policy for a request that starts now: `configured`, with its deadline extended.
    pub fn retry(&self, configured: Retry, now: Time) -> Retry {
        Retry { deadline: configured.deadline.map(|deadline| self.timeout(deadline, now)), ..configured }
    }

    fn doublings_at(&self, now: Time) -> u32 {
        if now.since(self.last_timeout) > RESET_AFTER.saturating_add(self.limit) { 0 } else { self.doublings }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Duration = Duration::from_millis(100);

    fn after(timeouts: u32) -> Backoff {
        let mut backoff = Backoff::default();
        for _ in 0..timeouts {
            backoff.timed_out(Time::ZERO);
        }
        backoff
    }

    #[test]
    fn a_timeout_doubles_up_to_the_limit() {
        let millis = [0, 1, 5, 6, 100].map(|timeouts| after(timeouts).timeout(SHORT, Time::ZERO).as_millis());
        assert_eq!(millis, [100, 200, 3_200, 5_000, 5_000]);
    }

    #[test]
    fn a_longer_deadline_or_none_is_kept() {
        for deadline in [Some(Duration::from_secs(60)), Some(Duration::MAX), None] {
            let retry = Retry { first: SHORT, longest: SHORT, deadline };
            assert_eq!(after(3).retry(retry, Time::ZERO), retry);
        }
    }

    #[test]
    fn it_starts_over_after_a_period_without_timeouts() {
        let (mut backoff, at) = (after(3), |seconds| Time::ZERO + Duration::from_secs(seconds));
        assert_eq!([35, 36].map(|seconds| backoff.timeout(SHORT, at(seconds))), [8 * SHORT, SHORT]);
        backoff.timed_out(at(36));
        assert_eq!(backoff.timeout(SHORT, at(36)), 2 * SHORT);
    }
}
