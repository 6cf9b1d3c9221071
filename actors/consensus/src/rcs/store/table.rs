//! The keys, with all their versions since the compaction, newest last.

use super::FIRST_REVISION;
use crate::rcs::message::{Change, Keys, Row};
use contract::Blob;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// The state of a key from one revision on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// The revision.
    pub modified: u64,
    /// Its state since then; `None` if it was deleted.
    pub state: Option<State>,
}

/// The state of a key that exists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The value.
    pub value: Blob,
    /// The revision that created it.
    pub created: u64,
    /// How often it was written since, from 1.
    pub version: u64,
    /// Its lease; 0 for none.
    pub lease: u64,
}

/// Names one version.
#[derive(Clone, Debug)]
pub struct Place {
    /// Its key.
    pub key: Blob,
    /// Its revision.
    pub modified: u64,
}

/// All keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    keys: BTreeMap<Blob, Vec<Version>>,
    /// The same versions in revision order, except those that are older than the compaction.
    changed: BTreeSet<(u64, Blob)>,
}

impl Table {
    /// The key as of `revision`.
    pub fn row(&self, key: &Blob, revision: u64) -> Option<Row> {
        row(key, self.keys.get(key)?, revision)
    }

    /// The keys that existed at `revision`, in order.
    pub fn rows(&self, keys: &Keys, revision: u64) -> impl Iterator<Item = Row> + '_ {
        self.keys.range(keys.span()).filter_map(move |(key, versions)| row(key, versions, revision))
    }

    /// The number of keys that existed at `revision`.
    pub fn count(&self, keys: &Keys, revision: u64) -> u64 {
        let existed = |versions: &[Version]| current(versions, revision).is_some_and(|version| version.state.is_some());
        self.keys.range(keys.span()).filter(|(_, versions)| existed(versions)).count() as u64
    }

    /// The revision that last wrote or deleted the key; 0 if there is none, or it was deleted before `compacted`.
    pub fn stamp(&self, key: &Blob, compacted: u64) -> u64 {
        let last = self.keys.get(key).and_then(|versions| versions.last());
        last.filter(|last| last.state.is_some() || last.modified >= compacted).map_or(0, |last| last.modified)
    }

    /// Writes a key and returns the lease that it had.
    pub fn put(&mut self, key: Blob, value: Blob, lease: u64, revision: u64) -> u64 {
        let versions = self.keys.entry(key.clone()).or_default();
        let before = versions.last().and_then(|version| version.state.as_ref());
        let (created, version, had) = before.map_or((revision, 1, 0), |it| (it.created, it.version + 1, it.lease));
        versions.push(Version { modified: revision, state: Some(State { value, created, version, lease }) });
        let new = self.changed.insert((revision, key));
        assert!(new, "a key changes once in a revision");
        had
    }

    /// Deletes an existing key and returns the lease that it had.
    pub fn delete(&mut self, key: &Blob, revision: u64) -> u64 {
        let versions = self.keys.get_mut(key);
        let Some((versions, had)) = versions.and_then(|versions| {
            let lease = versions.last()?.state.as_ref()?.lease;
            Some((versions, lease))
        }) else {
            unreachable!("only what is there is deleted")
        };
        versions.push(Version { modified: revision, state: None });
        let new = self.changed.insert((revision, key.clone()));
        assert!(new, "a key changes once in a revision");
        had
    }

    /// Every change from revision `from` on, ordered by revision, then by key.
    pub fn changes(&self, from: u64) -> impl Iterator<Item = (u64, Change)> + '_ {
        let start = Bound::Included((from, Blob::from(Vec::new())));
        self.changed.range((start, Bound::Unbounded)).map(|(revision, key)| {
            let change = match self.row(key, *revision) {
                Some(row) => Change::Put(row),
                None => Change::Deleted { key: key.clone(), revision: *revision },
            };
            (*revision, change)
        })
    }

    /// Forgets the state of keys before `revision`. The changes in `revision` itself can still be watched.
    ///
    /// Only keys that have changed since the previous compaction can have something to forget.
    pub fn compact(&mut self, revision: u64) {
        let Table { keys, changed } = self;
        let mut trim = |key: &Blob| {
            let Some(versions) = keys.get_mut(key) else { return };
            forget(versions, revision);
            if versions.is_empty() {
                keys.remove(key);
            }
        };
        while changed.first().is_some_and(|(changed, _)| *changed < revision) {
            changed.pop_first().iter().for_each(|(_, key)| trim(key));
        }
        changed.iter().take_while(|(changed, _)| *changed == revision).for_each(|(_, key)| trim(key));
    }

    /// The versions after `last` that are not newer than `revision`, ordered by key, then by revision.
    pub fn versions(&self, last: Place, revision: u64) -> impl Iterator<Item = (&Blob, &Version)> {
        self.keys.range(last.key.clone()..).flat_map(move |(key, versions)| {
            let up_to = |revision| versions.partition_point(|version| version.modified <= revision);
            let first = if *key == last.key { up_to(last.modified) } else { 0 };
            versions[first..up_to(revision)].iter().map(move |version| (key, version))
        })
    }

    /// The existing keys that have a lease.
    pub fn leased(&self) -> impl Iterator<Item = (&Blob, u64)> {
        let newest =
            |versions: &[Version]| versions.last().and_then(|version| version.state.as_ref()).map(|it| it.lease);
        self.keys
            .iter()
            .filter_map(move |(key, versions)| newest(versions).filter(|lease| *lease > 0).map(|lease| (key, lease)))
    }

    /// Adds the next version from [`Table::versions`] of a table that was compacted at `compacted`.
    ///
    /// # Errors
    /// If no valid table has this version here.
    pub fn restore(&mut self, key: Blob, version: Version, compacted: u64) -> Result<(), &'static str> {
        if key.is_empty() {
            return Err("an empty key");
        }
        if self.keys.last_key_value().is_some_and(|(last, _)| *last > key) {
            return Err("keys out of order");
        }
        let versions = self.keys.entry(key.clone()).or_default();
        if !may_follow(versions.last(), &version, compacted) {
            return Err("a version that cannot follow the one before it");
        }
        if version.modified >= compacted {
            self.changed.insert((version.modified, key));
        }
        versions.push(version);
        Ok(())
    }
}

/// The newest version at or before `revision`.
fn current(versions: &[Version], revision: u64) -> Option<&Version> {
    versions.get(versions.partition_point(|version| version.modified <= revision).checked_sub(1)?)
}

/// The key as of `revision`, if it existed then.
fn row(key: &Blob, versions: &[Version], revision: u64) -> Option<Row> {
    let Version { modified, state } = current(versions, revision)?;
    let State { value, created, version, lease } = state.clone()?;
    Some(Row { key: key.clone(), value, created, modified: *modified, version, lease })
}

/// Keeps the version that was current at `revision`, and everything since.
fn forget(versions: &mut Vec<Version>, revision: u64) {
    let older = versions.partition_point(|version| version.modified < revision);
    // The last older version was still current at `revision`, unless the key was changed in that revision or did not
    // exist.
    let last_stays = older > 0
        && versions[older - 1].state.is_some()
        && versions.get(older).is_none_or(|next| next.modified > revision);
    versions.drain(..older - usize::from(last_stays));
}

/// Whether `next` can be the version after `last` in a table that was compacted at `compacted`.
fn may_follow(last: Option<&Version>, next: &Version, compacted: u64) -> bool {
    let in_order = last.is_none_or(|last| last.modified < next.modified && next.modified > compacted);
    let was = last.and_then(|last| last.state.as_ref());
    let continues = match (&next.state, last, was) {
        (None, None, _) => next.modified == compacted,
        (None, Some(_), was) => was.is_some(),
        (Some(new), _, Some(was)) => new.created == was.created && was.version.checked_add(1) == Some(new.version),
        (Some(new), Some(_), None) => begins(new, next.modified),
        (Some(new), None, _) if next.modified > compacted => begins(new, next.modified),
        (Some(new), None, _) => begins(new, next.modified) || (new.created < next.modified && new.version > 1),
    };
    in_order && continues && next.state.as_ref().is_none_or(|new| possible(new, next.modified))
}

/// A key is created by the first change at the earliest, and written at most once per revision.
fn possible(state: &State, modified: u64) -> bool {
    state.created > FIRST_REVISION && state.version - 1 <= modified - state.created
}

/// Whether the key was created in `revision`.
fn begins(state: &State, revision: u64) -> bool {
    state.created == revision && state.version == 1
}
