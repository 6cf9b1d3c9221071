//! The processor time of the child processes in which a thread runs executables. Only `--run-limit` depends on it.

use contract::time::{Duration, nanos};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The total of one thread, which other threads can read.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct ChildTime(Arc<AtomicU64>);

impl ChildTime {
    /// The total of the calling thread.
    pub fn of_this_thread() -> ChildTime {
        thread_local!(static TOTAL: ChildTime = ChildTime::default());
        // A child may be dropped while its thread ends, when nothing reads the total any more.
        TOTAL.try_with(Clone::clone).unwrap_or_default()
    }

    /// Adds time that a child has used.
    pub fn add(&self, time: Duration) {
        self.0.fetch_add(nanos(time), Relaxed);
    }

    /// The time so far.
    pub fn get(&self) -> Duration {
        Duration::from_nanos(self.0.load(Relaxed))
    }
}
