//! Metrics of a running process: whether it has booted, how many messages wait for it, and how long its disk
//! takes to sync.

use contract::Duration;
#[cfg(feature = "cluster")]
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

/// The upper bounds of the buckets of [`Syncs`], in microseconds. One more bucket takes what is slower.
const BOUNDS_US: [u64; 12] = [50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 100_000, 500_000, 2_000_000];

/// The current state of one process. Written by the process, read by anyone.
#[derive(Debug, Default)]
pub struct Vitals {
    booted: AtomicBool,
    waiting: AtomicUsize,
    buckets: [AtomicU64; BOUNDS_US.len() + 1],
    total_us: AtomicU64,
}

/// How long the syncs of a process took.
#[derive(Clone, Debug, PartialEq)]
pub struct Syncs {
    /// The upper bound of each bucket in seconds, and how many syncs are in it; infinity for the last one.
    pub buckets: Vec<(f64, u64)>,
    /// The time of all syncs together, in seconds.
    pub total: f64,
}

impl Vitals {
    /// Whether the process has started, recovery included, and has not ended.
    pub fn is_running(&self) -> bool {
        self.booted.load(Ordering::Relaxed)
    }

    /// Messages that wait to be handled.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    /// How long syncs took since the process started.
    pub fn syncs(&self) -> Syncs {
        let bounds = BOUNDS_US.iter().map(|&bound| bound as f64 / 1e6).chain([f64::INFINITY]);
        let counts = self.buckets.iter().map(|count| count.load(Ordering::Relaxed));
        Syncs { buckets: bounds.zip(counts).collect(), total: self.total_us.load(Ordering::Relaxed) as f64 / 1e6 }
    }

    #[cfg(feature = "cluster")]
    pub(crate) fn set_running(&self, running: bool) {
        self.booted.store(running, Ordering::Relaxed);
    }

    pub(crate) fn synced(&self, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = BOUNDS_US.iter().position(|&bound| micros <= bound).unwrap_or(BOUNDS_US.len());
        self.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.total_us.fetch_add(micros, Ordering::Relaxed);
    }
}

/// Counts a message as waiting until it is dropped.
#[cfg(feature = "cluster")]
#[derive(Debug)]
pub(crate) struct Waiting(Arc<Vitals>);

#[cfg(feature = "cluster")]
impl Waiting {
    pub(crate) fn for_process(vitals: &Arc<Vitals>) -> Waiting {
        vitals.waiting.fetch_add(1, Ordering::Relaxed);
        Waiting(Arc::clone(vitals))
    }
}

#[cfg(feature = "cluster")]
impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_sync_is_in_the_first_bucket_that_is_long_enough() {
        let vitals = Vitals::default();
        for micros in [0, 50, 51, 3_000_000] {
            vitals.synced(Duration::from_micros(micros));
        }
        let Syncs { buckets, total } = vitals.syncs();
        assert_eq!(buckets[..2], [(0.000_05, 2), (0.000_1, 1)]);
        assert_eq!(buckets.last().map(|(_, count)| *count), Some(1));
        assert_eq!(buckets.iter().map(|(_, count)| count).sum::<u64>(), 4);
        assert!((total - 3.000_101).abs() < 1e-9);
    }
}
