//! The disk's contents in memory: the state, the snapshot and the log after it.

use super::message::{Founding, Held, Write};
use super::record::{Head, SnapshotFile};
use crate::raft::{Entry, Hard, Position, SnapshotMeta, Tail};
use contract::Blob;
use log::Name;

/// A snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The prefix of the log that it replaces.
    pub meta: SnapshotMeta,
    /// Its pages.
    pub pages: Vec<Blob>,
    /// Its file.
    pub name: Name,
}

/// Everything that a member can load.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kept {
    /// The disk's id.
    pub disk: u64,
    /// The cluster that it belongs to.
    pub founding: Option<Founding>,
    /// The member's term, vote and claim.
    pub hard: Hard,
    /// Entries below this index are no longer needed.
    pub keep_from: u64,
    /// The snapshot.
    pub snapshot: Option<Snapshot>,
    /// The log.
    pub log: Tail,
}

impl Kept {
    /// The contents of a new disk.
    pub fn fresh(disk: u64) -> Self {
        assert!(disk != 0, "a disk's id is not zero");
        Kept { disk, founding: None, hard: Hard::default(), keep_from: 0, snapshot: None, log: Tail::default() }
    }

    /// The last position that the snapshot covers; the position before the first entry if there is none.
    pub fn covered(&self) -> Position {
        self.snapshot.as_ref().map_or_default(|snapshot| snapshot.meta.at)
    }

    /// The snapshot's pages; empty if there is no snapshot.
    pub(super) fn pages(&self) -> &[Blob] {
        self.snapshot.as_ref().map_or(&[], |snapshot| &snapshot.pages)
    }

    /// The head for a log file.
    pub fn head(&self) -> Head {
        let file =
            |it: &Snapshot| SnapshotFile { meta: it.meta.clone(), file: it.name.number, pages: it.pages.len() as u64 };
        Head { disk: self.disk, founding: self.founding.clone(), snapshot: self.snapshot.as_ref().map(file) }
    }

    /// The summary for a member.
    pub fn held(&self) -> Held {
        let pages = |snapshot: &Snapshot| (snapshot.meta.clone(), snapshot.pages.len() as u32);
        Held {
            disk: self.disk,
            founding: self.founding.clone(),
            hard: self.hard,
            snapshot: self.snapshot.as_ref().map(pages),
            first: self.log.first(),
            last: self.log.last().index,
        }
    }

    /// Takes a snapshot, and drops the log if it does not contain the snapshot's last entry.
    pub fn install(&mut self, snapshot: Snapshot) {
        if !self.log.holds(snapshot.meta.at) {
            self.log = Tail::behind(snapshot.meta.at);
        }
        self.snapshot = Some(snapshot);
    }

    /// Checks a write. Returns the position before its first new entry, and the entries that the snapshot does
    /// not cover. If the write also has a snapshot, that must be installed first.
    ///
    /// # Errors
    /// If it cannot be added, with the reason.
    pub fn fit<'w>(&self, write: &'w Write) -> Result<(Position, &'w [Entry]), &'static str> {
        let entries = &write.entries;
        if !self.may_forget(write.keep_from) {
            return Err("what no snapshot covers is not forgotten");
        }
        if entries.windows(2).any(|two| two[0].at.index.checked_add(1) != Some(two[1].at.index)) {
            return Err("the entries have a gap");
        }
        let covered = entries.iter().take_while(|entry| entry.at.index <= self.log.base().index).count();
        let Some(first) = entries.get(covered) else { return Ok((self.log.last(), &[])) };
        let Some(previous) = self.log.position(first.at.index - 1) else {
            return Err("the entries do not follow from what is kept");
        };
        let at = self.covered();
        if previous.index < at.index && !entries.iter().any(|entry| entry.at == at) {
            return Err("entries that the snapshot covers would go");
        }
        Ok((previous, &entries[covered..]))
    }

    /// Whether the entries below `keep_from` may be dropped.
    fn may_forget(&self, keep_from: u64) -> bool {
        keep_from <= self.covered().index.saturating_add(1)
    }

    /// Applies a write that is durable now.
    pub fn apply(&mut self, write: &Write, (previous, entries): (Position, &[Entry])) {
        assert!(self.may_forget(write.keep_from), "only what a snapshot covers is forgotten");
        self.hard = write.hard;
        self.keep_from = self.keep_from.max(write.keep_from);
        self.log.replace_after(previous, entries);
        self.log.trim(self.keep_from);
        assert!(self.log.base().index <= self.covered().index, "nothing is missing behind the snapshot");
        assert!(self.log.last().index >= self.covered().index, "the log does not end inside the snapshot");
    }
}
