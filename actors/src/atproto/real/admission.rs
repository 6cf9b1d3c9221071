//! Decides which HTTP requests may start: no duplicates, a bounded number, and none to a host that has said to wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// A longer `Retry-After` is cut to this.
const WAIT_MAX: Duration = Duration::from_secs(3_600);
/// Hosts whose `Retry-After` is remembered.
const HOSTS_MAX: usize = 10_000;

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The ids of running requests, by pool. A full pool does not affect the others.
#[derive(Clone, Default)]
pub(crate) struct Pools(Arc<Mutex<BTreeMap<String, BTreeSet<u64>>>>);

/// A place in a pool, until it is dropped.
pub(crate) struct Place {
    pools: Pools,
    pool: String,
    id: u64,
}

impl Pools {
    /// `None` if the request is already running, or `size` others are. Its sender will repeat it.
    pub(crate) fn enter(&self, pool: &str, size: usize, id: u64) -> Option<Place> {
        let mut pools = lock(&self.0);
        let running = pools.entry(pool.to_owned()).or_default();
        (running.len() < size && running.insert(id)).then(|| Place { pools: self.clone(), pool: pool.to_owned(), id })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut pools = lock(&self.pools.0);
        if pools.get_mut(&self.pool).is_some_and(|running| running.remove(&self.id) && running.is_empty()) {
            pools.remove(&self.pool);
        }
    }
}

/// Until when each host wants no requests.
#[derive(Clone, Default)]
pub(crate) struct Waits(Arc<Mutex<BTreeMap<String, Instant>>>);

impl Waits {
    pub(crate) fn left(&self, host: &str, now: Instant) -> Option<Duration> {
        lock(&self.0).get(host).filter(|until| **until > now).map(|until| *until - now)
    }

    pub(crate) fn extend(&self, host: &str, wait: Duration, now: Instant) {
        let mut hosts = lock(&self.0);
        hosts.retain(|_, until| *until > now);
        if hosts.len() >= HOSTS_MAX {
            hosts.pop_last();
        }
        let until = hosts.entry(host.to_owned()).or_insert(now);
        *until = (*until).max(now + wait.min(WAIT_MAX));
    }
}

/// Microseconds since 1970.
pub(crate) fn wall() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_micros() as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pool_refuses_duplicates_and_fills_alone() {
        let pools = Pools::default();
        let first = pools.enter("a", 2, 1).unwrap();
        assert!(pools.enter("a", 2, 1).is_none());
        let _second = pools.enter("a", 2, 2).unwrap();
        assert!(pools.enter("a", 2, 3).is_none() && pools.enter("b", 2, 3).is_some());
        drop(first);
        assert!(pools.enter("a", 2, 1).is_some());
    }

    #[test]
    fn a_host_is_left_alone_for_as_long_as_it_says() {
        let (waits, now) = (Waits::default(), Instant::now());
        waits.extend("a", Duration::MAX, now);
        waits.extend("a", Duration::ZERO, now);
        assert_eq!([waits.left("a", now), waits.left("b", now)], [Some(WAIT_MAX), None]);
        assert_eq!(waits.left("a", now + WAIT_MAX), None);
    }
}
