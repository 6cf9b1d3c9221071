//! The typed events of a narrated run.
//!
//! The kernel describes everything as a [`Narrated`] value. A world keeps these values after `keep_narration`.
//! Otherwise it turns each into the released [`Note`], which is the only place where the kernel formats them.

use crate::disk::call::DiskCall;
use crate::disk::discarded::Discarded;
use crate::disk::loss::Loss;
use crate::note::Note;
use contract::internal::ProcessEvent;
use contract::machine::Notice;
use contract::{NodeId, Payload, Time};
use std::collections::BTreeMap;
use std::ops::Range;

/// One thing that an event of the trace carried or caused.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Narrated {
    /// The message or packet that was delivered or lost.
    Message { identity: u64, sent: Time, payload: Box<dyn Payload> },
    /// The machine told its program something.
    Notice(Notice),
    /// The handler called the disk.
    Disk(DiskCall),
    /// A node lost power.
    PowerLoss { node: NodeId, counts: Loss, discarded: Vec<Discarded> },
    /// Something happened inside the process.
    Process(ProcessEvent),
    /// The handler sent a message or made a mark. The released notes for these are typed already.
    Effect(Note),
    /// The contents of the send before it, which a crash may keep from ever arriving.
    Sent(Box<dyn Payload>),
    /// The contents of the write before it.
    Written(Vec<u8>),
}

impl Narrated {
    pub(crate) fn into_note(self) -> Option<Note> {
        Some(match self {
            Narrated::Message { identity, sent, payload } => {
                Note::Message { protocol: payload.name(), identity, sent, text: format!("{payload:?}") }
            }
            Narrated::Notice(notice) => Note::Text(describe_notice(notice).to_owned()),
            Narrated::Disk(call) => Note::Disk(call.to_note(str::to_owned)),
            Narrated::PowerLoss { counts: Loss { dropped, torn, kept, .. }, .. } => {
                Note::Text(format!("unsynced changes: {dropped} dropped, {torn} torn, {kept} kept"))
            }
            // The releases have no note for these, and the notes of a run stay the same.
            Narrated::Process(ProcessEvent::RequestExpired) | Narrated::Sent(_) | Narrated::Written(_) => return None,
            Narrated::Process(event) => Note::Text(event.to_string()),
            Narrated::Effect(note) => note,
        })
    }
}

/// The values that a world keeps, by the number of their event.
#[derive(Clone)]
pub(crate) struct Narration {
    pub wanted: Range<u64>,
    pub by_event: BTreeMap<u64, Vec<Narrated>>,
}

/// A notice in words that follow the name of its process.
pub fn describe_notice(notice: Notice) -> &'static str {
    match notice {
        Notice::Terminate => "is asked to stop (SIGTERM)",
        Notice::Continued => "continues after a pause",
        Notice::ClockSet => "sees the date jump",
        Notice::DiskRecovered => "sees its disk recover",
        Notice::Healed => "learns that the faults have ended",
        Notice::FinalCheck => "schedules its final check",
        _ => "gets a notice",
    }
}
