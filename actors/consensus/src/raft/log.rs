//! The log in memory: a snapshot, the kept entries, and the configuration at each index.

use super::tail::{Tail, fitting};
use super::types::{Configuration, Entry, Payload, Position, Snapshot};
use std::collections::BTreeMap;
use std::ops::Deref;

/// A log whose beginning may be replaced by a snapshot.
#[derive(Clone, Debug)]
pub(super) struct Log {
    /// Covers everything before the kept entries, and may overlap with them.
    pub(super) snapshot: Snapshot,
    kept: Tail,
    /// The configurations in kept entries, by index; before the first of them, the snapshot's applies.
    configurations: BTreeMap<u64, Configuration>,
}

impl Deref for Log {
    type Target = Tail;
    fn deref(&self) -> &Tail {
        &self.kept
    }
}

impl Log {
    /// A log as it was read back. The entries follow `before`, which the snapshot covers.
    pub(super) fn new(snapshot: Snapshot, before: Position, entries: Vec<Entry>) -> Self {
        assert!(before.index <= snapshot.meta.at.index, "what is not kept is in the snapshot");
        let mut log = Log { snapshot, kept: Tail::behind(before), configurations: BTreeMap::new() };
        for entry in entries {
            log.push(entry);
        }
        assert!(log.last().index >= log.snapshot.meta.at.index, "a snapshot does not end behind its log");
        log
    }

    /// Kept entries from `from` on: at most `count`, with at most `bytes` of commands, but at least one.
    pub(super) fn slice(&self, from: u64, count: usize, bytes: usize) -> Vec<Entry> {
        assert!(from >= self.first(), "what is asked for is kept");
        fitting(self.from(from).take(count), bytes)
    }

    /// Appends the next entry.
    pub(super) fn push(&mut self, entry: Entry) {
        assert!(entry.at.term >= self.last().term, "terms never fall along a log");
        if let Payload::Configure(configuration) = &entry.payload {
            self.configurations.insert(entry.at.index, configuration.clone());
        }
        self.kept.push(entry);
    }

    /// Drops the entry at `index` and all after it.
    pub(super) fn truncate(&mut self, index: u64) {
        assert!(index > self.snapshot.meta.at.index, "what a snapshot covers is committed");
        let Some(previous) = self.position(index - 1) else { unreachable!("what a snapshot covers is before it") };
        self.kept.replace_after(previous, &[]);
        self.configurations.retain(|at, _| *at < index);
    }

    /// Takes a newer snapshot of this log and drops entries that are more than `keep` before its end.
    pub(super) fn compact(&mut self, snapshot: Snapshot, keep: u64) {
        let at = snapshot.meta.at;
        assert!(self.holds(at), "a snapshot stands for a prefix of the log");
        self.kept.trim((at.index + 1).saturating_sub(keep));
        self.configurations = self.configurations.split_off(&(at.index + 1));
        self.snapshot = snapshot;
    }

    /// Replaces the whole log with `snapshot`.
    pub(super) fn restore(&mut self, snapshot: &Snapshot) {
        assert!(snapshot.meta.at.index > self.snapshot.meta.at.index, "a snapshot is replaced by a newer one");
        *self = Log::new(snapshot.clone(), snapshot.meta.at, Vec::new());
    }

    /// The latest configuration, committed or not.
    pub(super) fn configuration(&self) -> &Configuration {
        self.configurations.values().next_back().unwrap_or(&self.snapshot.meta.configuration)
    }

    /// The index of the entry with the latest configuration, or the snapshot's end if no later entry has one.
    pub(super) fn configuration_index(&self) -> u64 {
        self.configurations.keys().next_back().copied().unwrap_or(self.snapshot.meta.at.index)
    }

    /// The configuration that applies again if the entry with the latest one is lost.
    pub(super) fn configuration_before(&self) -> &Configuration {
        let before = self.configurations.values().rev().nth(1);
        before.unwrap_or(&self.snapshot.meta.configuration)
    }

    /// The configuration as of `index`, which must not be before the snapshot's end.
    pub(super) fn configuration_at(&self, index: u64) -> &Configuration {
        assert!(index >= self.snapshot.meta.at.index, "older configurations are forgotten");
        let newest = self.configurations.range(..=index).next_back();
        newest.map_or(&self.snapshot.meta.configuration, |(_, configuration)| configuration)
    }

    /// The last position at which this log may agree with one that contains `other`. Terms never fall along a log, so
    /// entries of later terms cannot. `None` if no kept entry qualifies.
    pub(super) fn last_possible_match(&self, other: Position) -> Option<Position> {
        let mut found = self.position(other.index.min(self.last().index))?;
        while found.term > other.term {
            found = self.position(found.index.checked_sub(1)?)?;
        }
        Some(found)
    }
}
