//! The trace of a run: a bounded ring of fixed-size records, and a rolling fingerprint over all events.

use crate::event::Message;
use crate::note::{Note, Notes};
use crate::origin::{Finder, Origin};
use crate::settings::Settings;
use contract::{NodeId, ProcessId, Protocol, Time};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum What {
    /// A message reached its handler.
    Deliver = 1,
    /// A message was lost: dropped in transit, or its receiver was down.
    Drop,
    /// A message was refused because its receiver does not understand it.
    Refuse,
    /// A timer fired.
    Timer,
    /// A process started.
    Boot,
    /// A process ended itself.
    Halt,
    /// A process was killed.
    Crash,
    /// A fault began.
    Strike,
    /// A fault ended.
    Relief,
}

impl What {
    /// The word in a trace.
    pub fn word(self) -> &'static str {
        match self {
            What::Deliver => "deliver",
            What::Drop => "drop",
            What::Refuse => "refuse",
            What::Timer => "timer",
            What::Boot => "boot",
            What::Halt => "halt",
            What::Crash => "crash",
            What::Strike => "strike",
            What::Relief => "relief",
        }
    }
}

/// The record of one event.
#[derive(Clone, Copy, Debug)]
pub struct Record {
    /// Its number, from 1.
    pub event: u64,
    /// True virtual time.
    pub at: u64,
    /// The event whose handler caused it; 0 for none.
    pub cause: u64,
    /// Hash of the message's encoding, or another number that identifies the content.
    pub digest: u64,
    /// The fingerprint after it.
    pub fingerprint: u64,
    /// The process (or node, for faults) it happened to.
    pub subject: u32,
    /// The sender, or the slot of a fault.
    pub other: u32,
    /// Protocol tag, timer slot, incarnation.
    pub tag: u32,
    /// The kind of event.
    pub what: What,
}

/// [`Trace::push`] fills in the number, the time and the fingerprint.
impl Record {
    #[inline]
    pub(crate) fn new(what: What, subject: u32, other: u32, tag: u32) -> Record {
        Record { what, subject, other, tag, cause: 0, digest: 0, event: 0, at: 0, fingerprint: 0 }
    }

    #[inline]
    pub(crate) fn of_process(what: What, process: ProcessId, tag: u32) -> Record {
        Record::new(what, process.0, 0, tag)
    }

    #[inline]
    pub(crate) fn of_message(what: What, message: &Message, protocol: Protocol) -> Record {
        Record { cause: message.cause, ..Record::new(what, message.to.0, message.from.0, protocol.0) }
    }

    pub(crate) fn of_slot(what: What, target: NodeId, slot: usize, occurrence: u32) -> Record {
        Record::new(what, target.0, slot as u32, occurrence)
    }
}

/// The ring and the fingerprint.
#[derive(Clone, Debug)]
pub struct Trace {
    ring: Vec<Record>,
    capacity: usize,
    /// The place of the oldest record, which the next one takes once the ring is full.
    oldest: usize,
    written: u64,
    fingerprint: u64,
    /// The messages and effects of each event; only in narrated runs.
    pub(crate) notes: Option<Notes>,
    finder: Finder,
}

impl Trace {
    /// A trace with the capacity from the settings. With `narrate` it also keeps notes.
    pub fn new(settings: &Settings) -> Trace {
        let Settings { trace_capacity: capacity, narrate, finder, .. } = *settings;
        Trace {
            ring: Vec::with_capacity(capacity.min(1024)),
            capacity: capacity.max(1),
            oldest: 0,
            written: 0,
            fingerprint: 0,
            notes: narrate.then(|| Notes::of_latest(capacity)),
            finder,
        }
    }

    /// Keeps every event from now on.
    pub fn keep_all(&mut self) {
        self.ring = self.records().copied().collect();
        self.capacity = usize::MAX;
        self.oldest = 0;
    }

    /// Events so far.
    #[inline]
    pub fn events(&self) -> u64 {
        self.written
    }

    /// The fingerprint so far.
    #[inline]
    pub fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// Records an event that happens at time `at`, and returns its number.
    #[inline(always)]
    pub(crate) fn push(&mut self, at: u64, record: Record) -> u64 {
        let Record { what, cause, digest, subject, other, tag, .. } = record;
        self.written += 1;
        let mut bytes = [0u8; 40];
        bytes[..8].copy_from_slice(&at.to_le_bytes());
        bytes[8..16].copy_from_slice(&cause.to_le_bytes());
        bytes[16..24].copy_from_slice(&digest.to_le_bytes());
        bytes[24..28].copy_from_slice(&subject.to_le_bytes());
        bytes[28..32].copy_from_slice(&other.to_le_bytes());
        bytes[32..36].copy_from_slice(&tag.to_le_bytes());
        bytes[36] = what as u8;
        self.fingerprint = xxh3_64_with_seed(&bytes, self.fingerprint);
        let record = Record { event: self.written, at, fingerprint: self.fingerprint, ..record };
        if self.ring.len() < self.capacity {
            self.ring.push(record);
        } else {
            self.ring[self.oldest] = record;
            self.oldest = if self.oldest + 1 == self.capacity { 0 } else { self.oldest + 1 };
        }
        self.written
    }

    /// Mixes an effect of the current handler (a disk call, a fact) into the fingerprint.
    #[inline(always)]
    pub fn absorb(&mut self, number: u64, bytes: &[u8]) {
        self.fingerprint = crate::draw::fold(self.fingerprint ^ xxh3_64(bytes), number | 1);
    }

    /// Whether notes are kept.
    #[inline]
    pub fn narrates(&self) -> bool {
        self.notes.is_some()
    }

    /// Where in the program the current effect was called.
    pub fn origin(&self) -> Origin {
        (self.finder.0)()
    }

    /// The latest note.
    pub fn last_note(&self) -> Option<&Note> {
        self.notes.as_ref()?.last()
    }

    /// The kept records, oldest first.
    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.ring[self.oldest..].iter().chain(&self.ring[..self.oldest])
    }

    /// The record of the latest event.
    pub(crate) fn latest(&self) -> Option<&Record> {
        self.ring[..self.oldest].last().or(self.ring.last())
    }

    /// The notes of an event: what it carried, then what its handler did.
    pub fn notes(&self, event: u64) -> &[Note] {
        self.notes.as_ref().map_or(&[], |notes| notes.of(event))
    }
}

/// One event of the trace as text, in separate fields, so that two runs can be compared field by field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceLine {
    /// The event's number.
    pub event: u64,
    /// When, in true virtual time.
    pub at: Time,
    /// The process that handled it, by name; a node for faults.
    pub process: String,
    /// The kind of event: `deliver`, `timer`, `boot`, `crash` ...
    pub what: &'static str,
    /// The other party, protocol and payload digest; in narrated runs also the notes.
    pub detail: String,
    /// The event that caused it; 0 for none.
    pub cause: u64,
    /// The fingerprint after it.
    pub fingerprint: u64,
}

/// One event with separate fields, for programs that analyse a run.
#[derive(Clone, Copy, Debug)]
pub struct Happening<'w> {
    /// The event's number.
    pub event: u64,
    /// When, in true virtual time.
    pub at: Time,
    /// The kind of event.
    pub what: What,
    /// The event whose handler caused it; 0 for none.
    pub cause: u64,
    /// The process it happened to; `None` for faults and for messages to unknown processes.
    pub process: Option<ProcessId>,
    /// The node it happened on; for faults, the drawn target.
    pub node: Option<NodeId>,
    /// The sender of a message.
    pub from: Option<ProcessId>,
    /// For faults, the slot and the number of the occurrence.
    pub fault: Option<(u32, u32)>,
    /// Timer slot, or the incarnation that starts or ends.
    pub tag: u32,
    /// Identifies its content; for a delivered message, the hash of its encoding.
    pub digest: u64,
    /// The fingerprint after it.
    pub fingerprint: u64,
    /// What it carried and what its handler did, in narrated runs.
    pub notes: &'w [Note],
}
