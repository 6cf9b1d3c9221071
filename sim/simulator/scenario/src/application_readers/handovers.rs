//! Who has sent the id of a step to whom, and who has confirmed it. That tells who had custody of a lost step.

use super::wire::confirmation::{Answer, Language};
use contract::program::FIRST_STEP_ID;
use contract::{ProcessId, Time};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// A run remembers this many ids, this many messages with each, and this many connections that wait for an answer.
const IDS_MAX: usize = 4_096;
const MESSAGES_MAX: usize = 256;
const AWAITED_MAX: usize = 1_024;
/// An answer that takes more bytes is not read.
const ANSWER_BYTES: usize = 16 << 10;
/// Time stamps have more digits than any id.
const IDS_END: u64 = 1_000_000_000;

/// Bytes that a node sends to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handover {
    /// The addressee.
    pub to: ProcessId,
    /// The address of the end that has opened the connection.
    pub caller: SocketAddr,
    /// What the sender speaks, if it is that end. Otherwise the addressee has asked for these bytes.
    pub request: Option<Language>,
}

/// When a node has done something. If that incarnation has ended before, a crash has undone it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Moment {
    pub node: ProcessId,
    /// From 1.
    pub incarnation: usize,
    /// The true time.
    pub at: Time,
}

/// A message with an id.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Message {
    pub sent: Moment,
    pub to: ProcessId,
    /// See [`Handover::request`].
    pub request: Option<Language>,
    pub only_reads: bool,
    /// What the addressee of a request has done first since: sent its answer, written to its disk, and synced that.
    pub answer: Option<(Answer, Moment)>,
    pub written: Option<Moment>,
    pub synced: Option<Moment>,
}

/// What a node has done with its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskUse {
    /// It has written to a file.
    Write,
    /// It has synced one.
    Sync,
}

/// The id of a message, and its place among those with that id.
type Place = (u64, usize);

/// The messages of a run that have an id.
#[derive(Clone, Default)]
pub(crate) struct Handovers {
    pub by_id: BTreeMap<u64, Vec<Message>>,
    /// The requests without an answer, and the beginning of that, by the address of their caller.
    awaited: BTreeMap<SocketAddr, (Vec<Place>, Vec<u8>)>,
    /// The requests since each node's latest sync.
    unsynced: BTreeMap<ProcessId, Vec<Place>>,
}

impl Handovers {
    /// Records a message for each of the ids in it, and the answer that it completes.
    pub fn note(&mut self, sent: Moment, bytes: &[u8], Handover { to, caller, request }: Handover) {
        if request.is_none() {
            self.note_reply(sent, bytes, caller);
        }
        let mut only_reads = None;
        for id in step_ids(bytes) {
            if self.by_id.len() == IDS_MAX && !self.by_id.contains_key(&id) {
                continue;
            }
            let all = self.by_id.entry(id).or_default();
            if all.len() == MESSAGES_MAX || all.last().is_some_and(|last| (last.sent, last.to) == (sent, to)) {
                continue;
            }
            let only_reads = *only_reads.get_or_insert_with(|| request.is_some_and(|it| it.only_reads(bytes)));
            if request.is_some() {
                if self.awaited.len() == AWAITED_MAX {
                    self.awaited.pop_first();
                }
                self.awaited.entry(caller).or_default().0.push((id, all.len()));
                self.unsynced.entry(to).or_default().push((id, all.len()));
            }
            all.push(Message { sent, to, request, only_reads, answer: None, written: None, synced: None });
        }
    }

    /// When the last message with this id was sent, if that is known.
    pub fn last_sent(&self, id: u64) -> Option<Time> {
        self.by_id.get(&id).filter(|all| all.len() < MESSAGES_MAX)?.iter().map(|message| message.sent.at).max()
    }

    /// A new connection may have the address of one that has never got its answer.
    pub fn note_connection(&mut self, caller: SocketAddr) {
        self.awaited.remove(&caller);
    }

    fn note_reply(&mut self, sent: Moment, bytes: &[u8], caller: SocketAddr) {
        let Some((places, replies)) = self.awaited.get_mut(&caller) else { return };
        replies.extend(bytes);
        let language = self.by_id[&places[0].0][places[0].1].request.expect("only requests wait for an answer");
        let Some(answer) = language.answer(replies).or((replies.len() > ANSWER_BYTES).then_some(Answer::Unread)) else {
            return;
        };
        for place in self.awaited.remove(&caller).unwrap_or_default().0 {
            let message = message_at(&mut self.by_id, place);
            let answer = match answer {
                Answer::Confirmed if message.only_reads => Answer::Read,
                // A query may call a function that stores something.
                Answer::Read if message.synced.is_some() => Answer::Confirmed,
                _ => answer,
            };
            message.answer = Some((answer, sent));
        }
    }

    pub fn note_disk(&mut self, moment: Moment, deed: DiskUse) {
        let Some(places) = self.unsynced.get_mut(&moment.node) else { return };
        // The newest come last, and all before one that is written are too.
        for place in places.iter().rev() {
            let message = message_at(&mut self.by_id, *place);
            match deed {
                DiskUse::Write if message.written.is_some() => return,
                DiskUse::Write => message.written = Some(moment),
                DiskUse::Sync => message.synced = Some(moment),
            }
        }
        if deed == DiskUse::Sync {
            places.clear();
        }
    }
}

fn message_at(by_id: &mut BTreeMap<u64, Vec<Message>>, (id, nth): Place) -> &mut Message {
    &mut by_id.get_mut(&id).expect("no id is forgotten")[nth]
}

/// The numbers in a text that could be the ids of the key `step`.
pub fn step_ids(text: &[u8]) -> impl Iterator<Item = u64> {
    kernel::ids_in(text, |number| (FIRST_STEP_ID..IDS_END).contains(&number))
}

#[cfg(test)]
mod tests {
    #[test]
    fn ids_are_found_behind_escapes_and_not_in_longer_numbers() {
        let text = br#"o=%227001003%22&a%5B7002003 "\u00227003003" LIKE '%7004003%' 1767001003 6999999 id7005003"#;
        assert_eq!(Vec::from_iter(super::step_ids(text)), [7001003, 7002003, 7003003, 7004003, 7005003]);
    }
}
