//! The open requests of a client, and how replies and refusals find them.

use component::{Question, ReplyMessage, RequestMessage};
use contract::layout::Layout;
use contract::message::{self, Description, Refused};
use contract::{Message, Protocol, codec};
use net::Refusal;
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::mpsc::{self, Receiver, Sender};

/// Replies to one request that wait to be looked at; further ones are dropped, and the request is repeated.
const ANSWERS_MAX: usize = 8;

/// What a node has said about a request.
pub(crate) struct Heard {
    pub(crate) node: usize,
    pub(crate) outcome: Outcome,
}

pub(crate) enum Outcome {
    Answer(Box<dyn Any + Send>),
    /// The node has not acted on the request, for this reason.
    Refused(String),
    /// The node has replied, but not as this build's type.
    Unreadable(Refused),
}

/// Open requests, by their id and a serial number: callers who choose ids may have several open under one.
#[derive(Debug, Default)]
pub(crate) struct Open(Mutex<BTreeMap<Key, Waiting>>);

pub(crate) type Key = (u64, u64);

#[derive(Debug)]
struct Waiting {
    request: Protocol,
    reply: Protocol,
    decode: fn(&[u8], Option<&Layout>) -> Outcome,
    answers: Sender<Heard>,
}

fn decode<Q: Question>(body: &[u8], written: Option<&Layout>) -> Outcome {
    match Description::of::<ReplyMessage<Q>>().read(written, || message::decode::<ReplyMessage<Q>>(body)) {
        Ok(reply) => Outcome::Answer(Box::new(reply.answer)),
        Err(refused) => Outcome::Unreadable(refused),
    }
}

impl Open {
    /// Registers a request; returns its key, and where its replies arrive.
    pub(crate) fn add<Q: Question>(&self, id: u64) -> (Key, Receiver<Heard>) {
        let (answers, receiver) = mpsc::channel(ANSWERS_MAX);
        let (request, reply) = (RequestMessage::<Q>::PROTOCOL, ReplyMessage::<Q>::PROTOCOL);
        let mut open = self.lock();
        let key = (id, open.range((id, 0)..=(id, u64::MAX)).next_back().map_or(0, |((_, last), _)| last + 1));
        open.insert(key, Waiting { request, reply, decode: decode::<Q>, answers });
        (key, receiver)
    }

    pub(crate) fn remove(&self, key: Key) {
        self.lock().remove(&key);
    }

    /// Passes a message to the requests that it answers. Drops replies that nobody waits for.
    pub(crate) fn hear(&self, node: usize, protocol: Protocol, body: &[u8], written: Option<&Layout>) {
        if protocol != Refusal::PROTOCOL {
            self.tell(node, body, |waiting| (waiting.reply == protocol).then(|| (waiting.decode)(body, written)));
        } else if let Ok(Refusal { protocol, head, why }) = codec::decode(body) {
            self.tell(node, &head, |waiting| (waiting.request == protocol).then(|| Outcome::Refused(why.clone())));
        }
    }

    /// Requests and replies of every layout begin with the id.
    fn tell(&self, node: usize, message: &[u8], outcome_for: impl Fn(&Waiting) -> Option<Outcome>) {
        let Ok((id, _)) = codec::decode_front::<u64>(message) else { return };
        for (_, waiting) in self.lock().range((id, 0)..=(id, u64::MAX)) {
            if let Some(outcome) = outcome_for(waiting) {
                let _ = waiting.answers.try_send(Heard { node, outcome });
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Key, Waiting>> {
        // No change of the map can stop half-way.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
