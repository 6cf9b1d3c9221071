//! The kept part of a log, as members and their append processes hold it in memory.

use super::types::{Entry, Payload, Position};
use std::collections::VecDeque;

/// Entries in order, without a gap, and the position before them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tail {
    base: Position,
    entries: VecDeque<Entry>,
}

impl Tail {
    /// An empty log that continues after `base`.
    pub fn behind(base: Position) -> Self {
        Tail { base, entries: VecDeque::new() }
    }

    /// The position before the first kept entry.
    pub fn base(&self) -> Position {
        self.base
    }

    /// The index of the first kept entry; one past the last if there is none.
    pub fn first(&self) -> u64 {
        self.base.index.saturating_add(1)
    }

    /// The position of the last entry; the base if there is none.
    pub fn last(&self) -> Position {
        self.entries.back().map_or(self.base, |entry| entry.at)
    }

    /// The kept entries from an index on.
    pub fn from(&self, index: u64) -> impl Iterator<Item = &Entry> {
        let skipped = usize::try_from(index.saturating_sub(self.first())).unwrap_or(usize::MAX);
        self.entries.range(skipped.min(self.entries.len())..)
    }

    /// The position at an index; `None` if it is no longer known, or not yet.
    pub fn position(&self, index: u64) -> Option<Position> {
        if index == self.base.index {
            return Some(self.base);
        }
        let nth = usize::try_from(index.checked_sub(self.first())?).ok()?;
        self.entries.get(nth).map(|entry| entry.at)
    }

    /// The term of the entry at an index, if that is known.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        self.position(index).map(|at| at.term)
    }

    /// Whether the log has exactly this entry.
    pub fn holds(&self, at: Position) -> bool {
        self.position(at.index) == Some(at)
    }

    /// The last known position whose term is below `term`.
    pub(super) fn last_before_term(&self, term: u64) -> Option<Position> {
        let earlier = self.entries.partition_point(|entry| entry.at.term < term);
        self.position(self.base.index + earlier as u64).filter(|at| at.term < term)
    }

    /// Appends the next entry.
    pub fn push(&mut self, entry: Entry) {
        assert!(entry.at.index == self.last().index + 1, "indices are dense");
        self.entries.push_back(entry);
    }

    /// Replaces everything after `previous` with `entries`.
    pub fn replace_after(&mut self, previous: Position, entries: &[Entry]) {
        assert!(self.holds(previous), "a log is continued where it is known");
        self.entries.truncate((previous.index - self.base.index) as usize);
        self.entries.extend(entries.iter().cloned());
    }

    /// Drops the entries below `index`.
    pub fn trim(&mut self, index: u64) {
        while let Some(first) = self.entries.pop_front_if(|first| first.at.index < index) {
            self.base = first.at;
        }
    }
}

/// As many of the entries as fit into about `bytes` bytes, but at least one.
pub fn fitting<'e>(entries: impl Iterator<Item = &'e Entry>, bytes: usize) -> Vec<Entry> {
    let mut batch = Vec::new();
    let mut size = 0;
    for entry in entries {
        size += entry.weight();
        if size > bytes && !batch.is_empty() {
            break;
        }
        batch.push(entry.clone());
    }
    batch
}

impl Entry {
    /// Its approximate size on the wire, in bytes.
    pub(crate) fn weight(&self) -> usize {
        const ENVELOPE: usize = 16;
        const MEMBER: usize = 16;
        ENVELOPE
            + match &self.payload {
                Payload::Noop => 0,
                Payload::Command(command) => command.len(),
                Payload::Configure(configuration) => configuration.all().count() * MEMBER,
            }
    }
}
