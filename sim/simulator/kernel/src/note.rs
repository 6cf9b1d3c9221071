//! The notes of a narrated run: what each event carried and what its handler did, in order.
//!
//! Notes cost time and memory but never change a run. An effect is noted when it is called.
//! If a crash within the handler's span undoes it, its note stays.

use crate::disk::call::DiskCall;
use crate::disk::discarded::Discarded;
use crate::disk::loss::Loss;
use crate::origin::Origin;
use contract::machine::Notice;
use contract::report::ProcessEvent;
use contract::{Fact, NodeId, Payload, ProcessId, Time};
use std::collections::BTreeMap;
use std::ops::Range;

/// One thing that an event carried or that its handler did.
#[derive(Clone, Debug)]
pub enum Note {
    /// The message or packet that was delivered or lost.
    Message {
        /// Its identity, as in [`crate::Decision::key`].
        identity: u64,
        /// When it was sent, in true time.
        sent: Time,
        /// Its contents.
        payload: Box<dyn Payload>,
    },
    /// The machine told its program something.
    Notice(Notice),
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
    Disk(DiskCall),
    /// The process, or its host, made a fact.
    Fact {
        /// When, in true time.
        at: Time,
        /// The fact.
        fact: Fact,
        /// Where in the program it was made.
        origin: Origin,
    },
    /// The nodes that an occurrence of a fault affects.
    Struck(Vec<NodeId>),
    /// A node lost power.
    PowerLoss {
        /// The node.
        node: NodeId,
        /// How many unsynced changes were dropped, torn and kept.
        counts: Loss,
        /// The changes that did not survive.
        discarded: Vec<Discarded>,
    },
    /// Something happened inside the process.
    Process(ProcessEvent),
    /// The contents of the send before it, which a crash may keep from ever arriving. Only [on request](crate::World::keep_notes).
    SentPayload(Box<dyn Payload>),
    /// The contents of the write before it. Only [on request](crate::World::keep_notes).
    Written(Vec<u8>),
    /// The entries of a log that the next write holds. Only [on request](crate::World::keep_notes).
    Entries {
        /// The name of the log.
        log: &'static str,
        /// Each entry as text.
        entries: Vec<String>,
    },
}

impl Note {
    /// What a notice, a power loss or an event inside a process adds to a trace. `None` for all other notes.
    pub fn sentence(&self) -> Option<String> {
        match self {
            Note::Notice(notice) => Some(describe_notice(*notice).to_owned()),
            Note::PowerLoss { counts: Loss { dropped, torn, kept, .. }, .. } => {
                Some(format!("unsynced changes: {dropped} dropped, {torn} torn, {kept} kept"))
            }
            // The trace has a line for the timer already.
            Note::Process(ProcessEvent::RequestExpired) => None,
            Note::Process(event) => Some(event.to_string()),
            _ => None,
        }
    }
}

/// A notice in words that follow the name of its process.
pub fn describe_notice(notice: Notice) -> &'static str {
    match notice {
        Notice::Terminate => "is asked to stop (SIGTERM)",
        Notice::Continued => "continues after a pause",
        Notice::ClockSet => "sees the date jump",
        Notice::DiskRecovered => "sees its disk recover",
        Notice::Healed => "learns that the faults have ended",
        Notice::FinalCheck => "begins its final check",
        Notice::ExtraStep => "is asked for an extra step",
        Notice::Relieved => "learns that the fault is over",
        Notice::KillChild => "loses a child process (SIGKILL)",
        _ => "gets a notice",
    }
}

/// The notes of a run, by event.
#[derive(Clone, Debug)]
pub(crate) struct Notes {
    by_event: BTreeMap<u64, Vec<Note>>,
    /// How many events may have notes. Those of the oldest are dropped.
    capacity: usize,
    /// The events whose notes are kept.
    wanted: Range<u64>,
    /// Whether the contents of sends and writes are kept too.
    pub has_contents: bool,
    /// The event of the last note.
    last: u64,
}

impl Notes {
    /// Keeps the notes of the latest events.
    pub fn of_latest(capacity: usize) -> Notes {
        Notes {
            by_event: BTreeMap::new(),
            capacity: capacity.max(1),
            wanted: 0..u64::MAX,
            has_contents: false,
            last: 0,
        }
    }

    /// Keeps the notes of these events, with contents.
    pub fn in_full(wanted: Range<u64>) -> Notes {
        Notes { wanted, has_contents: true, ..Notes::of_latest(usize::MAX) }
    }

    /// Adds a note to an event, and returns its position there unless it is not kept.
    pub fn push(&mut self, event: u64, note: Note) -> Option<usize> {
        if !self.wanted.contains(&event) {
            return None;
        }
        self.last = event;
        self.by_event.entry(event).or_default().push(note);
        if self.by_event.len() > self.capacity {
            self.by_event.pop_first();
        }
        self.of(event).len().checked_sub(1)
    }

    /// The notes of an event, in the order in which they were made.
    pub fn of(&self, event: u64) -> &[Note] {
        self.by_event.get(&event).map_or(&[], Vec::as_slice)
    }

    pub fn take(&mut self, event: u64) -> Vec<Note> {
        self.by_event.remove(&event).unwrap_or_default()
    }

    pub fn last(&self) -> Option<&Note> {
        self.of(self.last).last()
    }

    /// Replaces the note at a position, once its outcome is known.
    pub fn amend(&mut self, event: u64, position: usize, note: Note) {
        if let Some(old) = self.by_event.get_mut(&event).and_then(|notes| notes.get_mut(position)) {
            *old = note;
        }
    }
}
