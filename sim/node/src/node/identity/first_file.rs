//! Delays a node's first file until its disk is stamped and its running peers know that.
//!
//! Otherwise a node that crashed just after its first write could return without its volume, unnoticed.

use contract::admission::is_data;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;

/// Longer than peers may take to answer, and shorter than a process may take to stop.
const DELAY_MAX: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct FirstFile {
    requested: AtomicBool,
    /// Wakes the keeper.
    pub(super) request: Notify,
    allowed: Mutex<bool>,
    changed: Condvar,
}

impl FirstFile {
    pub(super) fn is_requested(&self) -> bool {
        self.requested.load(Ordering::Acquire)
    }

    pub(super) fn allow(&self) {
        *self.allowed.lock().unwrap_or_else(PoisonError::into_inner) = true;
        self.changed.notify_all();
    }

    pub(super) fn before_create(&self, path: &str) {
        let allowed = self.allowed.lock().unwrap_or_else(PoisonError::into_inner);
        if *allowed || !is_data(path) {
            return;
        }
        self.requested.store(true, Ordering::Release);
        self.request.notify_one();
        drop(self.changed.wait_timeout_while(allowed, DELAY_MAX, |allowed| !*allowed));
        self.allow();
    }
}
