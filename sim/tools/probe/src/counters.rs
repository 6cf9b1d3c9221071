//! Counts how often each probe runs. Each thread has its own counters, so that threads do not compete for cache lines.

use crate::HOST;
use std::cell::Cell;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicUsize};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::task::Poll;

/// The environment variable with the number of probes. A program that has it counts from its first line on.
pub const COUNT: &str = "STORMPROOF_PROBE_COUNT";

static PROBES: LazyLock<AtomicUsize> =
    LazyLock::new(|| AtomicUsize::new(std::env::var_os(COUNT).and_then(|it| it.to_str()?.parse().ok()).unwrap_or(0)));
/// The counters of all threads, also of those that have ended.
static ALL: Mutex<Vec<&'static [AtomicU32]>> = Mutex::new(Vec::new());

thread_local! {
    static OWN: Cell<&'static [AtomicU32]> = const { Cell::new(&[]) };
}

/// Begins to count this many probes, without [`COUNT`].
pub fn start(probes: usize) {
    PROBES.store(probes, Relaxed);
}

/// Counts a probe.
// Inlining it at tens of thousands of places would slow the build down more than it speeds the runs up.
#[inline(never)]
pub fn hit(probe: usize) {
    if let Some(counter) = OWN.get().get(probe).or_else(|| of_this_thread().get(probe)) {
        counter.store(counter.load(Relaxed).saturating_add(1), Relaxed);
    }
}

/// Counts a probe if `?` will return early for this value.
#[inline]
pub fn tried<T: Tried>(value: T, probe: usize) -> T {
    if value.exits() {
        hit(probe);
    }
    value
}

/// A type that `?` applies to.
pub trait Tried {
    /// Whether `?` returns early.
    fn exits(&self) -> bool;
}

impl<T, E> Tried for Result<T, E> {
    fn exits(&self) -> bool {
        self.is_err()
    }
}

impl<T> Tried for Option<T> {
    fn exits(&self) -> bool {
        self.is_none()
    }
}

impl<B, C> Tried for ControlFlow<B, C> {
    fn exits(&self) -> bool {
        self.is_break()
    }
}

impl<T, E> Tried for Poll<Result<T, E>> {
    fn exits(&self) -> bool {
        matches!(self, Poll::Ready(Err(_)))
    }
}

impl<T, E> Tried for Poll<Option<Result<T, E>>> {
    fn exits(&self) -> bool {
        matches!(self, Poll::Ready(Some(Err(_))))
    }
}

/// The counts of all threads together.
pub fn totals() -> Vec<u64> {
    let all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
    let total = |probe: usize| all.iter().filter_map(|it| it.get(probe)).map(|it| u64::from(it.load(Relaxed))).sum();
    (0..PROBES.load(Relaxed)).map(total).collect()
}

/// The counts of the calling thread, which begin at zero again. [`totals`] no longer includes them.
pub fn take() -> Vec<u64> {
    of_this_thread().iter().map(|counter| u64::from(counter.swap(0, Relaxed))).collect()
}

#[cold]
pub(crate) fn of_this_thread() -> &'static [AtomicU32] {
    if let Some(host) = HOST.get() {
        OWN.set(host.counters);
        return host.counters;
    }
    let probes = PROBES.load(Relaxed);
    if OWN.get().len() < probes {
        OWN.set((0..probes).map(|_| AtomicU32::new(0)).collect::<Vec<_>>().leak());
        ALL.lock().unwrap_or_else(PoisonError::into_inner).push(OWN.get());
    }
    OWN.get()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_totals_include_threads_that_have_ended() {
        hit(0);
        start(3);
        std::thread::scope(|scope| _ = scope.spawn(|| [1, 1, 2, 99].map(hit)));
        assert_eq!((tried(Some(7), 0), tried(None::<u8>, 2)), (Some(7), None));
        assert_eq!(totals(), [0, 2, 2]);
        assert_eq!([take(), take(), totals()], [[0, 0, 1], [0, 0, 0], [0, 2, 1]]);
    }
}
