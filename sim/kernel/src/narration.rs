//! The typed events of a narrated run.
//!
//! The kernel describes everything as a [`Narrated`] value. A world keeps these values after [`keep_narration`].
//! Otherwise it turns each into the released [`Note`], which is the only place where the kernel formats them.

use crate::disk::call::DiskCall;
use crate::disk::discarded::Discarded;
use crate::disk::loss::Loss;
use crate::event::Message;
use crate::note::Note;
use crate::world::World;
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
}

impl Narrated {
    fn into_note(self) -> Option<Note> {
        Some(match self {
            Narrated::Message { identity, sent, payload } => {
                Note::Message { protocol: payload.name(), identity, sent, text: format!("{payload:?}") }
            }
            Narrated::Notice(notice) => Note::Text(describe_notice(notice).to_owned()),
            Narrated::Disk(call) => Note::Disk(call.to_note(str::to_owned)),
            Narrated::PowerLoss { counts: Loss { dropped, torn, kept, .. }, .. } => {
                Note::Text(format!("unsynced changes: {dropped} dropped, {torn} torn, {kept} kept"))
            }
            // The releases have no note for this event, and the notes of a run stay the same.
            Narrated::Process(ProcessEvent::RequestExpired) => return None,
            Narrated::Process(event) => Note::Text(event.to_string()),
            Narrated::Effect(note) => note,
        })
    }
}

/// The values that a world keeps, by the number of their event.
#[derive(Clone)]
pub(crate) struct Narration {
    wanted: Range<u64>,
    by_event: BTreeMap<u64, Vec<Narrated>>,
}

/// Makes a narrated world keep typed values in place of notes, for the events with these numbers.
pub fn keep_narration(world: &mut World, events: Range<u64>) {
    world.narration = Some(Box::new(Narration { wanted: events, by_event: BTreeMap::new() }));
}

/// Removes and returns the values of an event, in the order in which they happened.
pub fn take_narration(world: &mut World, event: u64) -> Vec<Narrated> {
    world.narration.as_mut().and_then(|kept| kept.by_event.remove(&event)).unwrap_or_default()
}

impl World {
    /// Adds a value to an event, and returns its position there unless it is not kept.
    #[cold]
    pub(crate) fn narrate(&mut self, event: u64, what: Narrated) -> Option<usize> {
        let Some(kept) = &mut self.narration else {
            self.trace.note(event, what.into_note()?);
            return self.trace.notes(event).len().checked_sub(1);
        };
        let all = kept.wanted.contains(&event).then(|| kept.by_event.entry(event).or_default())?;
        all.push(what);
        Some(all.len() - 1)
    }

    /// Replaces the value at a position, once its outcome is known.
    pub(crate) fn amend(&mut self, event: u64, position: usize, what: Narrated) -> Option<()> {
        match &mut self.narration {
            Some(kept) => *kept.by_event.get_mut(&event)?.get_mut(position)? = what,
            None => *self.trace.note_mut(event, position)? = what.into_note()?,
        }
        Some(())
    }

    #[cold]
    pub(crate) fn narrate_message(&mut self, event: u64, message: &Message) {
        let payload = message.payload.clone();
        self.narrate(event, Narrated::Message { identity: message.identity.0, sent: Time(message.sent), payload });
    }

    /// Adds a sentence to the latest event.
    #[cold]
    pub(crate) fn remark(&mut self, sentence: String) {
        self.narrate(self.trace.events(), Narrated::Process(ProcessEvent::Remark(sentence)));
    }
}

/// A notice in words that follow the name of its process.
pub fn describe_notice(notice: Notice) -> &'static str {
    match notice {
        Notice::Terminate => "is asked to stop (SIGTERM)",
        Notice::Continued => "continues after a pause",
        Notice::ClockSet => "sees the date jump",
        Notice::DiskRecovered => "sees its disk recover",
        _ => "gets a notice",
    }
}
