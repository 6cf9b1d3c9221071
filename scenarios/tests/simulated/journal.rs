//! The journal of entities as a file protocol. Its model is the list of the lengths that were written.

#![allow(missing_docs, unreachable_pub, reason = "the attribute declares public requests")]
#![allow(clippy::needless_pass_by_value, reason = "`apply` takes its event")]

use component::alone::Alone;
use component::entity::{Entities, This, entity};
use contract::file_protocol::Event;
use contract::{Disk, FileProtocol};

#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Notes(Vec<usize>);

#[entity("notes", key = ())]
impl Notes {
    fn apply(&mut self, note: String) {
        self.0.push(note.len());
    }

    pub fn write(this: &mut This<Self>, length: usize) {
        this.persist("x".repeat(length));
    }

    pub fn lengths(&self) -> Vec<usize> {
        self.0.clone()
    }
}

pub struct JournalFiles;

impl FileProtocol for JournalFiles {
    type Op = usize;
    type Ack = Option<()>;
    type State = Alone<Entities<Notes>>;
    type Found = Vec<usize>;
    /// What is certain, and what was cut short.
    type Model = (Vec<usize>, Option<usize>);

    fn name(&self) -> &'static str {
        "journal"
    }

    fn about(&self) -> &'static str {
        "a journal of entities: its first snapshot, batches and recovery"
    }

    fn operations(&self, step: usize) -> Vec<usize> {
        vec![1 + step, 600 + step]
    }

    fn recover(&self, disk: &mut Disk<'_>) -> Result<(Self::State, Vec<usize>), String> {
        let mut notes = Alone::boot(component::config::defaults().map_err(|error| error.0)?, disk)?;
        let found = notes.ask(Lengths { key: () }, disk)?.ok_or("no reply to a query")?;
        // `Alone` begins its ids again at each start, and the journal knows one for each note.
        for _ in &found {
            notes.ask(Lengths { key: () }, disk)?;
        }
        Ok((notes, found))
    }

    fn apply(&self, notes: &mut Self::State, length: &usize, disk: &mut Disk<'_>) -> Result<Self::Ack, String> {
        notes.ask(Write { key: (), length: *length }, disk)
    }

    fn judge(&self, (certain, cut): &mut Self::Model, event: Event<'_, Self>) -> Result<(), String> {
        match event {
            Event::Acknowledged(length, reply) => certain.extend(reply.map(|()| *length)),
            Event::Cut(length) => *cut = Some(*length),
            Event::Found(found) => {
                if !found.strip_prefix(&certain[..]).is_some_and(|more| more.is_empty() || more == cut.as_slice()) {
                    return Err(format!("N1: {certain:?} were acknowledged"));
                }
                (*certain, *cut) = (found.clone(), None);
            }
        }
        Ok(())
    }
}
