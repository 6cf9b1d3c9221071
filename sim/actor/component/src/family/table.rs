//! A map whose clones share what neither has touched since, so that a copy of a world does not copy idle children.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The average number of entries in a shard at which the number of shards is doubled.
const SHARD_ENTRIES: usize = 64;

/// Keys are hashes: their low bits choose the shard.
#[derive(Clone)]
pub(super) struct Table<T> {
    shards: Vec<Arc<Shard<T>>>,
    len: usize,
}

/// Worlds move between threads, and actors need not be `Sync`. Only shared shards and readers take the lock.
struct Shard<T>(Mutex<BTreeMap<u64, T>>);

impl<T> Shard<T> {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: Clone> Clone for Shard<T> {
    fn clone(&self) -> Self {
        Shard(Mutex::new(self.lock().clone()))
    }
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Table { shards: vec![Arc::new(Shard(Mutex::default()))], len: 0 }
    }
}

impl<T: Clone> Table<T> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&mut self, key: u64) -> Option<&mut T> {
        self.shard(key).get_mut(&key)
    }

    /// Reads an entry without copying its shard. `read` must not use this table.
    pub(super) fn peek<R>(&self, key: u64, read: impl FnOnce(&T) -> R) -> Option<R> {
        self.shards[key as usize & (self.shards.len() - 1)].lock().get(&key).map(read)
    }

    /// The keys of the entries that are wanted.
    pub(super) fn keys(&self, is_wanted: impl Fn(&T) -> bool) -> Vec<u64> {
        let mut keys = Vec::new();
        for shard in &self.shards {
            keys.extend(shard.lock().iter().filter(|(_, value)| is_wanted(value)).map(|(key, _)| *key));
        }
        keys
    }

    pub(super) fn insert(&mut self, key: u64, value: T) {
        self.len += usize::from(self.shard(key).insert(key, value).is_none());
        let count = self.shards.len();
        if self.len > count * SHARD_ENTRIES {
            let split = |low: u64| self.shard(low).extract_if(.., |key, _| key & count as u64 != 0).collect();
            let upper: Vec<_> = (0..count as u64).map(split).map(|half| Arc::new(Shard(Mutex::new(half)))).collect();
            self.shards.extend(upper);
        }
    }

    pub(super) fn remove(&mut self, key: u64) -> Option<T> {
        self.shard(key).remove(&key).inspect(|_| self.len -= 1)
    }

    fn shard(&mut self, key: u64) -> &mut BTreeMap<u64, T> {
        let index = key as usize & (self.shards.len() - 1);
        Arc::make_mut(&mut self.shards[index]).0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}
