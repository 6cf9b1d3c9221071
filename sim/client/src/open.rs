//! The open requests of a client, and how replies find them.

use component::{Question, ReplyMessage};
use contract::{Message, Protocol, codec};
use std::any::Any;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::mpsc::{self, Receiver, Sender};

/// Replies to one request that wait to be looked at; further ones are dropped, and the request is repeated.
const ANSWERS_MAX: usize = 8;

/// A reply, and the node that sent it.
pub(crate) struct Heard {
    pub(crate) node: usize,
    answer: Box<dyn Any + Send>,
}

impl Heard {
    pub(crate) fn answer<Q: Question>(self) -> Option<Q::Answer> {
        self.answer.downcast().ok().map(|answer| *answer)
    }
}

/// Open requests, by the protocol of the reply and the request's id.
#[derive(Debug, Default)]
pub(crate) struct Open(Mutex<BTreeMap<(Protocol, u64), Waiting>>);

#[derive(Debug)]
struct Waiting {
    decode: Decode,
    answers: Sender<Heard>,
}

/// Reads a reply's request id and content.
type Decode = fn(&[u8]) -> Option<(u64, Box<dyn Any + Send>)>;

fn decode<Q: Question>(body: &[u8]) -> Option<(u64, Box<dyn Any + Send>)> {
    let ReplyMessage::<Q> { id, answer } = codec::decode(body).ok()?;
    Some((id, Box::new(answer)))
}

impl Open {
    /// Registers a request; returns where its replies arrive.
    pub(crate) fn add<Q: Question>(&self, id: u64) -> Receiver<Heard> {
        let (answers, receiver) = mpsc::channel(ANSWERS_MAX);
        self.lock().insert((ReplyMessage::<Q>::PROTOCOL, id), Waiting { decode: decode::<Q>, answers });
        receiver
    }

    pub(crate) fn remove<Q: Question>(&self, id: u64) {
        self.lock().remove(&(ReplyMessage::<Q>::PROTOCOL, id));
    }

    /// Passes a message to the request that it answers. Drops replies that nobody waits for.
    pub(crate) fn hear(&self, node: usize, protocol: Protocol, body: &[u8]) {
        let open = self.lock();
        // All requests of one protocol read their replies in the same way.
        let decode = open.range((protocol, 0)..=(protocol, u64::MAX)).next().map(|(_, waiting)| waiting.decode);
        let Some((id, answer)) = decode.and_then(|decode| decode(body)) else { return };
        if let Some(waiting) = open.get(&(protocol, id)) {
            let _ = waiting.answers.try_send(Heard { node, answer });
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(Protocol, u64), Waiting>> {
        // No change of the map can stop half-way.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
