//! The keys, with all their versions since the compaction, newest last.

use super::FIRST_REVISION;
use crate::rcs::limits::ITEM_BYTES;
use crate::rcs::message::{Change, Keys, Row};
use contract::Blob;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Bound;

/// After so many changes of other keys in a row, a search is faster than further steps.
const STEPS_MAX: usize = 16;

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
    changed: BTreeMap<(u64, Blob), Kind>,
    /// The change with which an unfinished compaction continues.
    uncompacted: Option<(u64, Blob)>,
    size: Size,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Put,
    Deletion,
}

/// The size of a table in bytes, with [`ITEM_BYTES`] for each version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Size {
    /// All versions.
    pub(super) all: usize,
    /// The existing keys.
    pub(super) keys: usize,
    /// Their values.
    pub(super) values: usize,
}

impl Size {
    /// Appends a version to those of its key, and counts it.
    fn push(&mut self, key: &Blob, versions: &mut Vec<Version>, version: Version) {
        if let Some(old) = versions.last().and_then(|last| last.state.as_ref()) {
            self.keys -= ITEM_BYTES + key.len();
            self.values -= old.value.len();
        }
        if let Some(new) = &version.state {
            self.keys += ITEM_BYTES + key.len();
            self.values += new.value.len();
        }
        self.all += version.bytes(key);
        versions.push(version);
    }
}

impl Version {
    fn bytes(&self, key: &Blob) -> usize {
        ITEM_BYTES + key.len() + self.state.as_ref().map_or(0, |state| state.value.len())
    }
}

impl Table {
    pub(super) fn size(&self) -> Size {
        self.size
    }

    /// At most `most` of the existing `keys`, from those after `last` on.
    pub fn existing(&self, keys: &Keys, last: Option<Blob>, most: usize) -> Vec<Blob> {
        let (start, end) = keys.span();
        let exists = |versions: &[Version]| versions.last().is_some_and(|version| version.state.is_some());
        let rest = self.keys.range((last.map_or(start, Bound::Excluded), end));
        rest.filter(|(_, versions)| exists(versions)).take(most).map(|(key, _)| key.clone()).collect()
    }

    /// Frees up to `most` keys of a table that is no longer read, and returns whether it is empty.
    pub fn discard(&mut self, most: usize) -> bool {
        (0..most).any(|_| self.changed.pop_first().is_none() && self.keys.pop_first().is_none())
    }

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
        let state = Some(State { value, created, version, lease });
        self.size.push(&key, versions, Version { modified: revision, state });
        let new = self.changed.insert((revision, key), Kind::Put).is_none();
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
        self.size.push(key, versions, Version { modified: revision, state: None });
        let new = self.changed.insert((revision, key.clone()), Kind::Deletion).is_none();
        assert!(new, "a key changes once in a revision");
        had
    }

    /// Every change of `keys` from revision `from` on, ordered by revision, then by key. Skips the other keys of a large
    /// revision without visiting them.
    pub fn changes(&self, keys: &Keys, from: u64) -> impl Iterator<Item = (u64, Change)> {
        self.changes_after(keys, from, None)
    }

    /// The same without the changes of revision `from` up to the key `last`.
    pub fn changes_after(&self, keys: &Keys, from: u64, last: Option<Blob>) -> impl Iterator<Item = (u64, Change)> {
        let [first, _] = keys.named();
        let seek = move |revision| self.changed.range((revision, first.clone())..);
        let mut rest = match last {
            Some(last) => self.changed.range((Bound::Excluded((from, last)), Bound::Unbounded)),
            None => seek(from),
        };
        std::iter::from_fn(move || {
            let mut steps = 0;
            loop {
                let (&(revision, ref key), kind) = rest.next()?;
                if keys.contains(key) {
                    let row = if *kind == Kind::Put { self.row(key, revision) } else { None };
                    let change = row.map_or_else(|| Change::Deleted { key: key.clone(), revision }, Change::Put);
                    return Some((revision, change));
                }
                steps += 1;
                if steps % STEPS_MAX == 0 {
                    rest = seek(revision + u64::from(key >= first));
                }
            }
        })
    }

    /// Forgets the state of up to `most` keys before `revision`, and returns whether none is left. The changes in
    /// `revision` itself can still be watched.
    ///
    /// Only keys that have changed since the previous compaction can have something to forget.
    pub fn compact(&mut self, revision: u64, mut most: usize) -> bool {
        let Table { keys, changed, uncompacted, size } = self;
        let mut trim = |key: &Blob| {
            let Some(versions) = keys.get_mut(key) else { return };
            for version in versions.drain(..outdated(versions, revision)) {
                size.all -= version.bytes(key);
            }
            if versions.is_empty() {
                keys.remove(key);
            }
        };
        while let Some(oldest) = changed.first_entry().filter(|oldest| oldest.key().0 < revision) {
            if most == 0 {
                return false;
            }
            most -= 1;
            trim(&oldest.key().1);
            oldest.remove();
        }
        let rest = changed.range((uncompacted.take().map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded));
        let mut rest = rest.map(|(place, _)| place).take_while(|(changed, _)| *changed == revision);
        for (_, key) in rest.by_ref().take(most) {
            trim(key);
        }
        *uncompacted = rest.next().cloned();
        uncompacted.is_none()
    }

    /// The versions after `last` that are not newer than `revision`, ordered by key, then by revision.
    pub fn versions(&self, last: Place, revision: u64) -> impl Iterator<Item = (&Blob, &Version)> {
        self.keys.range(last.key.clone()..).flat_map(move |(key, versions)| {
            let up_to = |revision| versions.partition_point(|version| version.modified <= revision);
            let first = if *key == last.key { up_to(last.modified) } else { 0 };
            versions[first..up_to(revision)].iter().map(move |version| (key, version))
        })
    }

    /// The last key and its lease, if it exists and has one.
    pub fn last_leased(&self) -> Option<(&Blob, u64)> {
        let (key, versions) = self.keys.last_key_value()?;
        let lease = versions.last()?.state.as_ref()?.lease;
        (lease > 0).then_some((key, lease))
    }

    /// Adds the next version from [`Table::versions`] of a table that was compacted at `compacted`.
    ///
    /// # Errors
    /// If no valid table has this version here.
    pub fn restore(&mut self, key: &Blob, version: Version, compacted: u64) -> Result<(), &'static str> {
        if key.is_empty() {
            return Err("an empty key");
        }
        if self.keys.last_key_value().is_some_and(|(last, _)| last > key) {
            return Err("keys out of order");
        }
        let versions = self.keys.entry(key.clone()).or_default();
        if !may_follow(versions.last(), &version, compacted) {
            return Err("a version that cannot follow the one before it");
        }
        if version.modified >= compacted {
            let kind = if version.state.is_some() { Kind::Put } else { Kind::Deletion };
            self.changed.insert((version.modified, key.clone()), kind);
        }
        self.size.push(key, versions, version);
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

/// The number of versions before the one that was current at `revision`.
fn outdated(versions: &[Version], revision: u64) -> usize {
    let older = versions.partition_point(|version| version.modified < revision);
    // The last older version was still current at `revision`, unless the key was changed in that revision or did not
    // exist.
    let last_stays = older > 0
        && versions[older - 1].state.is_some()
        && versions.get(older).is_none_or(|next| next.modified > revision);
    older - usize::from(last_stays)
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
