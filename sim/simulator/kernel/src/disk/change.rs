//! Changes that are visible but not yet durable, each with the data to undo it.

use super::image::{FarPages, PAGE};
use super::{Doer, Ino};
use contract::ProcessId;
use contract::machine::Attributes;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// One change that a power loss may undo.
#[derive(Clone, Debug)]
pub struct Pending {
    /// When it takes effect, in true time.
    pub(super) stamp: u64,
    pub(super) by: ProcessId,
    /// Its position among all changes of the file system, in the order of the calls. Both halves
    /// of a rename between directories have the same one.
    pub(super) order: u64,
    /// When the first sync that covers it ends. `u64::MAX` while none does.
    durable_at: u64,
    /// The process that called that sync.
    synced_by: ProcessId,
    /// Other syncs that cover it. They matter if the first is cut short or delayed.
    others: Vec<SyncCall>,
    pub(super) writeback: Writeback,
    /// Its process has been told that it was abandoned.
    pub(super) is_reported: bool,
    /// It is a write that is sure to give its file another time than the one before.
    pub(super) changes_time: bool,
    /// It is a write whose sync began before any commit could overtake it. Only Linux file systems set this.
    pub(super) is_synced_at_once: bool,
    pub(super) change: Change,
    /// What a truncation has cut off beyond the `tail` of its change. Few files are that long.
    pub(super) far_tail: Option<Arc<FarPages>>,
}

#[derive(Clone, Copy, Debug)]
struct SyncCall {
    ends: u64,
    by: ProcessId,
}

/// How the page cache and the device treat a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writeback {
    /// The next sync makes it durable.
    Usual,
    /// A failed sync has marked its pages clean: later syncs skip it.
    Abandoned,
    /// Syncs report success, but the device never writes it. Contains the fault slot.
    Phantom(u32),
}

/// A name, its inode before a change, and its inode now.
pub type Entry = (Box<str>, Option<Ino>, Option<Ino>);

/// What changed.
#[derive(Clone, Debug)]
pub enum Change {
    /// Bytes written at `offset`.
    Write {
        /// Where.
        offset: usize,
        /// How many bytes.
        len: usize,
        /// The bytes that were there before.
        old: Box<[u8]>,
        /// The file's length before.
        old_len: usize,
    },
    /// A new length.
    Resize {
        /// The length now.
        len: usize,
        /// The length before.
        old_len: usize,
        /// The bytes cut off within the first GiB, without a hole at their end.
        tail: Box<[u8]>,
    },
    /// Directory entries, changed atomically.
    Entries(Vec<Entry>),
    /// A mode or a time that a program has set, with the attributes before. `attributes` undoes it.
    Attributes(Option<Box<Attributes>>),
}

impl Pending {
    pub(super) fn new(doer: Doer, order: u64, change: Change) -> Pending {
        let Doer { process, stamp, .. } = doer;
        let durable_at = u64::MAX;
        let others = Vec::new();
        let writeback = Writeback::Usual;
        Pending {
            stamp,
            by: process,
            order,
            durable_at,
            synced_by: process,
            others,
            writeback,
            is_reported: false,
            changes_time: false,
            is_synced_at_once: false,
            far_tail: None,
            change,
        }
    }

    /// Another part of the same call.
    pub(super) fn with_change(&self, change: Change) -> Pending {
        Pending { change, others: self.others.clone(), far_tail: None, ..*self }
    }

    /// What it changed.
    pub fn change(&self) -> &Change {
        &self.change
    }

    /// Its position among all changes of the file system.
    pub fn order(&self) -> u64 {
        self.order
    }

    /// Whether a sync that ended by `at` has made it durable.
    #[inline]
    pub fn is_durable(&self, at: u64) -> bool {
        self.durable_at <= at && self.writeback == Writeback::Usual
    }

    /// Whether it is lost in any power loss, whatever syncs have reported.
    pub fn is_doomed(&self) -> bool {
        self.writeback != Writeback::Usual
    }

    /// The bytes that it writes. A truncation writes zeros into the rest of its page.
    pub(super) fn written_bytes(&self) -> Range<usize> {
        match self.change {
            Change::Write { offset, len, .. } => offset..offset + len,
            Change::Resize { len, old_len, .. } => len..len.next_multiple_of(PAGE).min(old_len).max(len),
            Change::Entries(_) | Change::Attributes(_) => 0..0,
        }
    }

    /// Whether it changes a name or a mode or sets a size, which a file system records in its journal.
    pub(super) fn is_metadata(&self) -> bool {
        !matches!(self.change, Change::Write { .. })
    }

    /// The inodes that gain or lose a name by it.
    pub(super) fn named_inodes(&self) -> impl Iterator<Item = Ino> {
        self.change.entries().iter().flat_map(|(_, before, now)| [*before, *now]).flatten()
    }

    /// The inode that gains a name by it.
    pub(super) fn added(&self) -> Option<Ino> {
        self.change.entries().iter().find_map(|(.., now)| *now)
    }

    pub(super) fn age(&self, at: u64) -> u64 {
        at.saturating_sub(self.stamp)
    }

    /// Whether the next sync has to write it.
    pub(super) fn is_dirty(&self) -> bool {
        self.durable_at == u64::MAX && self.writeback != Writeback::Abandoned
    }

    /// Lets the next sync write it after all.
    pub(super) fn mark_dirty(&mut self) {
        if self.writeback == Writeback::Abandoned {
            self.writeback = Writeback::Usual;
        }
    }

    /// Whether no sync makes it durable, not even one that is still running.
    pub(super) fn is_unsynced(&self) -> bool {
        self.durable_at == u64::MAX || self.is_doomed()
    }

    /// Marks it as covered by a sync. Returns whether the success that this sync reports is false.
    pub(super) fn cover(&mut self, sync: Doer) -> bool {
        if self.writeback == Writeback::Abandoned || self.durable_at <= sync.event {
            return false;
        }
        if self.durable_at <= sync.stamp {
            self.others.push(SyncCall { ends: sync.stamp, by: sync.process });
            return false;
        }
        if self.durable_at != u64::MAX {
            self.others.push(SyncCall { ends: self.durable_at, by: self.synced_by });
        }
        self.durable_at = sync.stamp;
        self.synced_by = sync.process;
        self.is_doomed()
    }

    /// Changes the end of the syncs of `process` that end after `at`; `u64::MAX` cancels them.
    pub(super) fn reschedule_syncs(&mut self, process: ProcessId, at: u64, to: impl Fn(u64) -> u64) {
        if self.durable_at == u64::MAX {
            return;
        }
        let mut syncs = vec![SyncCall { ends: self.durable_at, by: self.synced_by }];
        syncs.append(&mut self.others);
        for sync in syncs.iter_mut().filter(|sync| sync.by == process && sync.ends > at) {
            sync.ends = to(sync.ends);
        }
        syncs.sort_by_key(|sync| sync.ends);
        let first = syncs.remove(0);
        self.durable_at = first.ends;
        self.synced_by = first.by;
        syncs.retain(|sync| sync.ends != u64::MAX);
        self.others = syncs;
    }

    /// When the first sync that covers it ends.
    #[inline]
    pub(super) fn durable_at(&self) -> u64 {
        self.durable_at
    }
}

impl Change {
    /// The bytes that it keeps in order to be undone.
    pub(super) fn undo_bytes(&self) -> usize {
        match self {
            Change::Write { old: bytes, .. } | Change::Resize { tail: bytes, .. } => bytes.len(),
            Change::Entries(_) => 0,
            Change::Attributes(_) => size_of::<Pending>(),
        }
    }

    /// The directory entries that it changes.
    pub(super) fn entries(&self) -> &[Entry] {
        if let Change::Entries(entries) = self { entries } else { &[] }
    }

    /// The length of the file before a write or a resize.
    pub(super) fn old_len(&self) -> Option<usize> {
        match self {
            Change::Write { old_len, .. } | Change::Resize { old_len, .. } => Some(*old_len),
            Change::Entries(_) | Change::Attributes(_) => None,
        }
    }

    /// The file that this change put in the place of another one, if it did.
    pub(super) fn replaces(&self) -> Option<Ino> {
        self.entries().iter().find_map(|(_, before, now)| before.and(*now))
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Write { offset, len, .. } => write!(f, "write of bytes {offset}..{}", offset + len),
            Change::Resize { len, old_len, .. } => write!(f, "length from {old_len} to {len}"),
            Change::Attributes(_) => f.write_str("new mode or time"),
            Change::Entries(entries) => {
                for (nth, (name, before, now)) in entries.iter().enumerate() {
                    let verb = match (before, now) {
                        (Some(_), Some(_)) => "replace",
                        (None, _) => "add",
                        (Some(_), None) => "remove",
                    };
                    write!(f, "{}{verb} {name}", if nth == 0 { "" } else { ", " })?;
                }
                Ok(())
            }
        }
    }
}
