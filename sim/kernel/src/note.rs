//! The notes of a narrated run: what each event carried and what its handler did, in order.
//!
//! Notes cost time and memory but never change a run. An effect is noted when it is called.
//! If a crash within the handler's span undoes it, its note stays.

use contract::{DiskError, Mark, NodeId, ProcessId, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Where in the program an effect was called: return addresses, innermost first. Empty unless a [`Finder`] is set.
#[derive(Clone, Debug, Default)]
pub struct Origin(pub Arc<[usize]>);

/// All origins are equal: the same effect may be called from two places.
impl PartialEq for Origin {
    fn eq(&self, _: &Origin) -> bool {
        true
    }
}
impl Eq for Origin {}

/// Finds out where in the program an effect is being called.
#[derive(Clone, Copy, Debug)]
pub struct Finder(pub fn() -> Origin);

impl Default for Finder {
    /// Finds nothing.
    fn default() -> Self {
        Finder(Origin::default)
    }
}

/// All finders are equal: they do not affect a run, so settings that differ only here are equal.
impl PartialEq for Finder {
    fn eq(&self, _: &Finder) -> bool {
        true
    }
}

/// One thing that an event carried or that its handler did.
#[derive(Clone, Debug, PartialEq)]
pub enum Note {
    /// The message that was delivered or lost.
    Message {
        /// The protocol's name.
        protocol: &'static str,
        /// Its identity, as in [`crate::Decision::key`].
        identity: u64,
        /// When it was sent, in true time.
        sent: Time,
        /// The message as `Debug` text.
        text: String,
    },
    /// The handler sent a message.
    Sent {
        /// When, in true time.
        at: Time,
        /// The receiver.
        to: ProcessId,
        /// The protocol's name.
        protocol: &'static str,
        /// Its identity.
        identity: u64,
        /// Where in the program it was sent.
        origin: Origin,
    },
    /// The handler called the disk.
    Disk(DiskNote),
    /// The process, or its host, made a mark.
    Mark {
        /// When, in true time.
        at: Time,
        /// The mark.
        mark: Mark,
        /// Where in the program it was made.
        origin: Origin,
    },
    /// The nodes that an occurrence of a fault affects.
    Struck(Vec<NodeId>),
    /// Anything else, as a sentence.
    Text(String),
}

/// A disk call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskNote {
    /// When it began, in true time.
    pub at: Time,
    /// When it returned.
    pub until: Time,
    /// Which call: `append`, `sync` ...
    pub call: &'static str,
    /// The path, if known; for calls with two paths, the first.
    pub path: String,
    /// The second path, how much, or where: `"-> edge-0/staging"`, `"63 bytes"`.
    pub detail: String,
    /// How it ended.
    pub outcome: Result<(), DiskError>,
    /// For a sync that reports success: the changes that the device will never write all the same.
    pub missing: usize,
    /// Where in the program it was called.
    pub origin: Origin,
}

impl DiskNote {
    /// Whether it made something durable.
    pub fn is_durable_point(&self) -> bool {
        matches!(self.call, "sync" | "sync_dir") && self.outcome.is_ok()
    }

    /// Whether it changed files or names.
    pub fn is_change(&self) -> bool {
        matches!(
            self.call,
            "create" | "append" | "write" | "truncate" | "rename" | "link" | "unlink" | "mkdir" | "rmdir"
        )
    }
}

/// The call without its times: `append edge-0/active 63 bytes: no space left on device (ENOSPC)`.
impl std::fmt::Display for DiskNote {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.call)?;
        for part in [&self.path, &self.detail] {
            if !part.is_empty() {
                write!(f, " {part}")?;
            }
        }
        match (&self.outcome, self.missing) {
            (Ok(()), 0) => Ok(()),
            (Ok(()), missing) => write!(f, ": reports success, but the disk lacks {missing} of the changes before it"),
            (Err(error), _) => write!(f, ": {error}"),
        }
    }
}

/// The notes of a run, by event. Drops those of the oldest events when there are too many.
#[derive(Clone, Debug)]
pub struct Notes {
    by_event: BTreeMap<u64, Vec<Note>>,
    /// How many events may have notes.
    capacity: usize,
    /// The event of the last note.
    last: u64,
}

impl Notes {
    /// No notes yet.
    pub fn new(capacity: usize) -> Notes {
        Notes { by_event: BTreeMap::new(), capacity: capacity.max(1), last: 0 }
    }

    /// Adds a note to an event.
    pub fn push(&mut self, event: u64, note: Note) {
        self.last = event;
        self.by_event.entry(event).or_default().push(note);
        if self.by_event.len() > self.capacity {
            self.by_event.pop_first();
        }
    }

    /// The notes of an event, in the order in which they were made.
    pub fn of(&self, event: u64) -> &[Note] {
        self.by_event.get(&event).map_or(&[], Vec::as_slice)
    }

    /// The last note.
    pub fn last(&self) -> Option<&Note> {
        self.by_event.get(&self.last)?.last()
    }

    /// The n-th note of an event, to fill in its outcome.
    pub fn get_mut(&mut self, event: u64, nth: usize) -> Option<&mut Note> {
        self.by_event.get_mut(&event)?.get_mut(nth)
    }
}
