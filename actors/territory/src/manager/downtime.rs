//! How long a territory has been without a host. It only adds durations, so no date enters it.
//!
//! Time is booked under the first epoch whose log entry can include it. A host reports the epoch of the last outage in its log,
//! which settles all time up to that epoch. So nothing counts twice if a host logs an outage and crashes before it says so.

use contract::Duration;
use std::collections::BTreeMap;

/// Milliseconds by epoch.
pub(super) type Booked = BTreeMap<u64, u64>;

#[derive(Clone, Debug, Default)]
pub(super) struct Downtime {
    booked: BTreeMap<u64, Duration>,
    /// The epoch that this manager has appointed, until it is up.
    starting: Option<u64>,
    /// The last epoch that this manager has seen up.
    last_up: Option<u64>,
}

impl Downtime {
    /// Continues the count of earlier terms.
    pub fn resume(booked: &Booked) -> Downtime {
        let booked = booked.iter().map(|(epoch, ms)| (*epoch, Duration::from_millis(*ms))).collect();
        Downtime { booked, ..Downtime::default() }
    }

    pub fn booked(&self) -> Booked {
        self.booked.iter().map(|(epoch, time)| (*epoch, millis(*time))).collect()
    }

    pub fn total(&self) -> Duration {
        self.booked.values().sum()
    }

    /// Time has passed while the post had this epoch.
    pub fn pass(&mut self, epoch: u64, time: Duration) {
        let first = if self.starting == Some(epoch) { epoch } else { epoch + 1 };
        *self.booked.entry(first).or_default() += time;
    }

    pub fn appoint(&mut self, epoch: u64) {
        // A host that never got up was told of no outage.
        if let Some(time) = self.starting.replace(epoch).and_then(|before| self.booked.remove(&before)) {
            self.pass(epoch, time);
        }
    }

    /// The host of this epoch is up, and its log has the outages up to `logged`.
    pub fn up(&mut self, epoch: u64, logged: u64) {
        let silence = self.booked.remove(&(epoch + 1)).unwrap_or_default();
        if self.last_up.replace(epoch) != Some(epoch) {
            *self.booked.entry(epoch).or_default() += silence;
        }
        self.starting = None;
        // The first host ends no outage. If it crashes before it reports, its time belongs to the next host's outage.
        let settled = if epoch == 1 { 1 } else { logged };
        self.booked.retain(|first, _| *first > settled);
    }

    /// The outage that the host of this epoch has ended, once it is up.
    pub fn outage(&self, epoch: u64) -> Option<Duration> {
        (self.last_up == Some(epoch)).then(|| self.booked.range(..=epoch).map(|(_, time)| time).sum())
    }
}

pub(super) fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::{Downtime, Duration};

    const SECOND: Duration = Duration::from_secs(1);

    /// Host 1 has been silent for 20 s, and host 2 has been loading for 3 s.
    fn loading() -> Downtime {
        let mut down = Downtime::default();
        down.pass(1, 100 * SECOND);
        down.up(1, 0);
        down.pass(1, 20 * SECOND);
        down.appoint(2);
        down.pass(2, 3 * SECOND);
        down
    }

    #[test]
    fn an_outage_lasts_from_the_last_report_of_one_host_to_the_first_of_the_next() {
        let mut down = loading();
        assert_eq!(down.outage(2), None);
        for _ in 0..2 {
            down.up(2, 0);
            down.pass(2, SECOND);
            assert_eq!(down.outage(2), Some(23 * SECOND));
        }
        down.up(2, 2);
        assert_eq!(down.total(), Duration::ZERO);
    }

    #[test]
    fn the_next_manager_continues_the_count() {
        let mut down = Downtime::resume(&loading().booked());
        down.pass(2, SECOND);
        down.up(2, 0);
        assert_eq!(down.outage(2), Some(24 * SECOND));
    }

    #[test]
    fn a_host_that_crashes_before_its_first_report_costs_the_same_in_one_term_or_two() {
        for epoch in 1..=3 {
            for has_new_term in [false, true] {
                let mut down = Downtime::default();
                down.appoint(epoch);
                down.pass(epoch, 6 * SECOND);
                if has_new_term {
                    down = Downtime::resume(&down.booked());
                }
                down.pass(epoch, 14 * SECOND);
                down.appoint(epoch + 1);
                down.up(epoch + 1, 0);
                assert_eq!(down.outage(epoch + 1), Some(20 * SECOND), "epoch {epoch}, new term: {has_new_term}");
                down.up(epoch + 1, epoch + 1);
                assert_eq!(down.total(), Duration::ZERO);
            }
        }
    }

    #[test]
    fn an_outage_is_carried_over_only_if_the_crashed_host_did_not_log_it() {
        for (logged, seconds) in [(0, 28), (2, 5)] {
            let mut down = loading();
            down.up(2, 0);
            down.pass(2, 5 * SECOND);
            down.appoint(3);
            down.appoint(4);
            down.up(4, logged);
            assert_eq!(down.outage(4), Some(seconds * SECOND));
        }
    }
}
