//! The protocol between editors and the programs that share a workspace.
//!
//! A request that is repeated while it is being served is dropped. Later repetitions are executed again, which is
//! harmless: the same content is saved as another version, and events that are appended again have the same keys. A
//! request that cannot be served now gets no reply, and the sender retries.

use crate::ledger::{Event, NewEvent};
use contract::Duration;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A request to a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "a question is documented as a whole")]
pub enum Ask {
    /// Save this text as the next version of the file.
    Save { name: String, text: String },
    /// Read the file.
    Load { name: String },
    /// Take the lock, hold it for that time, release it.
    Hold { domain: String, time: Duration },
    /// Append these events to the ledger, in order; there is at least one.
    Append {
        #[serde(with = "shared_events")]
        events: Arc<Vec<NewEvent>>,
    },
    /// Read the ledger from that event on; the reply may begin earlier.
    Read { from: u64 },
    /// Leave an empty lock file behind, like an older version that dies between creating and writing it.
    Litter { domain: String },
}

component::request!(Ask => Answer = "workspace.ask/1");

/// A program's reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "an answer is documented as a whole")]
pub enum Answer {
    /// The new version of the file; if `weak`, a power loss may bring the previous one back.
    Saved { version: u64, weak: bool },
    /// The file; version 0 and no text if it was never saved.
    Loaded { version: u64, text: String },
    /// The events are durable in the ledger; the first has this number.
    Appended { first: u64 },
    /// Part of the ledger, the number of the next event, and whether there are `more`.
    Events {
        #[serde(with = "shared_events")]
        events: Arc<Vec<Event>>,
        next: u64,
        more: bool,
    },
    /// The lock was held and released, or the empty lock file was left.
    Done,
}

/// Upper bound on an encoded request or reply without its text and events.
pub(crate) const ENVELOPE_BYTES: usize = 64;
/// Upper bound on an encoded event without its domain, key and payload.
pub(crate) const EVENT_BYTES: usize = 64;

impl Answer {
    /// Shortens a page of the ledger, which consists of whole batches, to what a message of `bytes_max` holds.
    pub(crate) fn fitted(self, request: &Ask, bytes_max: usize) -> Answer {
        let (Ask::Read { from }, Answer::Events { events, next, more }) = (request, &self) else { return self };
        if fitting(events, bytes_max) == events.len() {
            return self;
        }
        let wanted = &events[events.partition_point(|event| event.id < *from)..];
        let (sent, rest) = wanted.split_at(fitting(wanted, bytes_max));
        let next = rest.first().map_or(*next, |event| event.id);
        Answer::Events { events: sent.to_vec().into(), next, more: *more || !rest.is_empty() }
    }
}

/// How many of the first events fit into a message: at least one, if there is one.
fn fitting(events: &[Event], bytes_max: usize) -> usize {
    let mut bytes = ENVELOPE_BYTES;
    let fits = events.iter().take_while(|event| {
        bytes += EVENT_BYTES + event.domain.len() + event.key.len() + event.payload.len();
        bytes <= bytes_max
    });
    fits.count().max(1).min(events.len())
}

/// Encodes events that several values share as a plain list.
mod shared_events {
    use super::Arc;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub fn serialize<E: Serialize, S: Serializer>(events: &Arc<Vec<E>>, to: S) -> Result<S::Ok, S::Error> {
        events.as_slice().serialize(to)
    }

    pub fn deserialize<'d, E: Deserialize<'d>, D: Deserializer<'d>>(from: D) -> Result<Arc<Vec<E>>, D::Error> {
        Vec::deserialize(from).map(Arc::new)
    }
}
