//! Decides which facts and dropped messages a node warns of, and how often.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The least time between two log lines about the same back-pressure, which may affect every request.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

/// Limits how often each kind of fact is logged.
#[derive(Default)]
pub(crate) struct Throttle {
    logged: BTreeMap<String, Instant>,
}

impl Throttle {
    pub(crate) fn admits(&mut self, kind: &str, now: Instant) -> bool {
        let due = self.logged.get(kind).is_none_or(|last| now.duration_since(*last) >= REPEAT_AFTER);
        if due {
            self.logged.insert(kind.to_owned(), now);
        }
        due
    }
}

/// The network's counters of dropped messages, and their causes. A message that is too large has a fact of its own.
const DROPS: [(&str, &str); 2] = [
    ("dropped_mailbox", "the mailbox of a process is full, or the process has ended"),
    ("dropped_queue", "the queue to a slow or unreachable peer is full"),
];

/// Messages that were dropped since the last report.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Dropped {
    pub(crate) count: u64,
    pub(crate) cause: &'static str,
}

/// Turns the network's counters into reports at intervals.
#[derive(Default)]
pub(crate) struct Drops {
    reported: [u64; DROPS.len()],
    throttle: Throttle,
}

impl Drops {
    pub(crate) fn due(&mut self, counters: &[(&str, u64)], now: Instant) -> Vec<Dropped> {
        let due = DROPS.iter().zip(&mut self.reported).filter_map(|(&(kind, cause), reported)| {
            let &(_, total) = counters.iter().find(|(name, _)| *name == kind)?;
            let is_due = total > *reported && self.throttle.admits(kind, now);
            is_due.then(|| Dropped { count: total - std::mem::replace(reported, total), cause })
        });
        due.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::stats::{Count, Stats};

    #[test]
    fn every_dropped_message_is_reported_once() {
        let (mut drops, stats, start) = (Drops::default(), Stats::default(), Instant::now());
        let mut due = |seconds| -> Vec<u64> {
            drops.due(&stats.snapshot(), start + Duration::from_secs(seconds)).iter().map(|it| it.count).collect()
        };
        stats.add(Count::DroppedQueue, 2);
        assert_eq!(due(0), [2]);
        stats.add(Count::DroppedQueue, 3);
        stats.add(Count::DroppedMailbox, 7);
        assert_eq!([due(1), due(10), due(30)], [vec![7], vec![3], vec![]]);
    }

    #[test]
    fn each_kind_is_logged_at_once_and_then_at_intervals() {
        let (mut throttle, start) = (Throttle::default(), Instant::now());
        let admitted = [("a", 0), ("a", 9), ("b", 9), ("a", 10), ("a", 11)]
            .map(|(kind, seconds)| throttle.admits(kind, start + Duration::from_secs(seconds)));
        assert_eq!(admitted, [true, false, true, true, false]);
    }
}
