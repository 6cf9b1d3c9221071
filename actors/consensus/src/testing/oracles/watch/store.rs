//! The store's history of changes, as reported by its replicas.

use super::{Watcher, broken};
use component::oracle::Violation;
use contract::Observed;
use std::collections::BTreeMap;
use std::fmt;

/// All changes, including compacted ones.
#[derive(Clone, Debug, Default)]
pub(super) struct Store {
    /// By revision and key: the event that first reported the change.
    changes: BTreeMap<u64, BTreeMap<String, u64>>,
    /// Changes below this revision may be gone.
    pub(super) compacted: u64,
    /// The event that reported that compaction.
    pub(super) compaction_event: u64,
}

/// A change that a watcher lacks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Missing<'s> {
    revision: u64,
    key: &'s str,
    pub(super) event: u64,
}

impl Store {
    /// The newest revision; 0 for none.
    pub(super) fn head(&self) -> u64 {
        self.changes.last_key_value().map_or(0, |(revision, _)| *revision)
    }

    pub(super) fn change(&mut self, revision: u64, key: &str, seen: &Observed) -> Result<(), Violation> {
        let head = self.head();
        let keys = self.changes.entry(revision).or_default();
        if keys.contains_key(key) {
            return Ok(());
        }
        keys.insert(key.to_owned(), seen.event);
        if revision >= head {
            return Ok(());
        }
        let newest = self.changes.get(&head).and_then(|keys| keys.values().next()).copied().unwrap_or_default();
        let by = component::oracle::name_of(seen.process);
        let facts = format!("{by} changed {key} at revision {revision} after the store had come to {head}");
        Err(broken("change of the past", facts).seen_in(&[newest]))
    }

    pub(super) fn compact(&mut self, revision: u64, event: u64) {
        if revision > self.compacted {
            self.compacted = revision;
            self.compaction_event = event;
        }
    }

    /// The event that first reported this change.
    pub(super) fn event_of(&self, revision: u64, key: &str) -> Option<u64> {
        self.changes.get(&revision)?.get(key).copied()
    }

    /// The first change before `until` that the watcher asked for and lacks.
    pub(super) fn first_missing(&self, watcher: &Watcher, until: u64) -> Option<Missing<'_>> {
        let Watcher { prefix, at, keys, .. } = watcher;
        let all = self.changes.range(*at..until.max(*at));
        let mut all = all
            .flat_map(|(&revision, changed)| changed.iter().map(move |(key, &event)| Missing { revision, key, event }));
        all.find(|it| it.key.starts_with(prefix) && (it.revision > *at || !keys.contains(it.key)))
    }
}

impl fmt::Display for Missing<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "revision {} of {}", self.revision, self.key)
    }
}
