//! Requests and replies of any size, sent in parts. [`super::message`] has those that fit into one message.
//!
//! ```text
//!   client                              member
//!     Send, from offset 0  ---------->  keeps it in memory
//!                          <----------  Received: go on from there
//!     Send, the last part  ---------->  serves the request
//!                          <----------  Reply, from offset 0; keeps the rest in memory
//!     Fetch                ---------->
//!                          <----------  Reply, the last part
//! ```
//!
//! A member may forget a transfer at any time, and the client then starts over. That is safe, because a session does each
//! write once. A client uses these messages only for what the others cannot carry.

use super::message::{Answer, Ask, OperationId, Read, Transaction};
use contract::Blob;
use contract::codec::{self, CodecError};
use serde::{Deserialize, Serialize};

/// Why a read or a watch is refused whose answer does not fit into one message. [`Request::Plain`] gets that answer.
pub const TOO_LARGE: &str =
    "the answer does not fit into one message: ask with a newer `rcs::Client` or an etcd client";

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Request {
    /// An ordinary request, whose answer may be large.
    Plain(Ask),
    /// A transaction within [`super::Limits::wide`].
    Wide {
        /// Identifies the operation.
        id: OperationId,
        /// The change to make.
        transaction: Transaction,
    },
    /// A read whose rows have empty values.
    Keys(Read),
    /// The number of keys that a read without a limit would find.
    Count(Read),
    /// The keys of a lease, linearizably.
    Leased(u64),
    /// The roles in the member's cluster file.
    Roles,
    /// Like [`Request::Roles`], but none if that file lets clients change the keys of components.
    GuardedRoles,
}

/// A reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Reply {
    /// A reply as to an ordinary request; never [`Answer::Retry`].
    Plain(Answer),
    /// The number of keys.
    Count(u64),
    /// The keys of the lease; none if it has ended.
    Leased(Vec<Blob>),
    /// The names of the roles.
    Roles(Vec<String>),
}

/// Some consecutive bytes of a longer sequence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub(crate) offset: u64,
    /// `u64::MAX` in the empty parts of a reply that is still being encoded.
    pub(crate) total: u64,
    pub(crate) bytes: Blob,
}

/// A client's message in a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Step {
    /// A part of an encoded [`Request`]. Only the leader takes a request of several parts; other members forward them.
    Send {
        /// The client's random number for this request.
        request: u64,
        /// The part.
        part: Part,
    },
    /// Asks for more of an encoded [`Reply`].
    Fetch {
        /// The member's random number for it.
        reply: u64,
        /// How much of it the client has.
        offset: u64,
    },
}
component::request!(Step => Progress = "rcs.bulk/1");

/// A member's reply to a [`Step`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Progress {
    /// It has this many bytes of the request. 0 means that the transfer must start over.
    Received(u64),
    /// A part of the reply.
    Reply {
        /// Its number.
        reply: u64,
        /// The part.
        part: Part,
    },
    /// See [`Answer::Retry`].
    Retry {
        /// The leader's slot, as far as this member knows.
        leader: Option<u32>,
    },
}

impl Part {
    /// At most `bytes` of `whole`, from `offset` on.
    pub fn of(whole: &[u8], offset: usize, bytes: usize) -> Part {
        let rest = whole.get(offset..).unwrap_or_default();
        Part { offset: offset as u64, total: whole.len() as u64, bytes: rest[..bytes.min(rest.len())].into() }
    }

    /// Whether the sequence ends with it.
    pub fn is_last(&self) -> bool {
        self.offset.saturating_add(self.bytes.len() as u64) >= self.total
    }

    /// Appends it if it is the next part of `gathered`, and says whether it was.
    pub fn add_to(&self, gathered: &mut Vec<u8>) -> bool {
        let is_next = self.offset == gathered.len() as u64 && self.offset + self.bytes.len() as u64 <= self.total;
        if is_next {
            gathered.extend_from_slice(&self.bytes);
        }
        is_next
    }
}

/// The client's side of one request. Its owner sends each [`Transfer::step`] until a member answers.
#[derive(Clone, Debug)]
pub struct Transfer {
    number: u64,
    request: Blob,
    part_bytes: usize,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    Sending { offset: usize },
    Fetching { reply: u64, gathered: Vec<u8> },
}

impl Transfer {
    /// `number` is random. A part takes up to half of a message of `message_bytes`.
    ///
    /// # Errors
    /// If the request cannot be encoded.
    pub fn new(number: u64, request: &Request, message_bytes: usize) -> Result<Transfer, CodecError> {
        let request = codec::encode_large(request)?.into();
        let part_bytes = (message_bytes / 2).max(1);
        Ok(Transfer { number, request, part_bytes, stage: Stage::Sending { offset: 0 } })
    }

    /// The next message to send.
    pub fn step(&self) -> Step {
        match &self.stage {
            Stage::Sending { offset } => {
                Step::Send { request: self.number, part: Part::of(&self.request, *offset, self.part_bytes) }
            }
            Stage::Fetching { reply, gathered } => Step::Fetch { reply: *reply, offset: gathered.len() as u64 },
        }
    }

    /// Whether the next step completes the request, so that a member may execute it.
    pub fn completes_request(&self) -> bool {
        matches!(self.stage, Stage::Sending { offset } if offset + self.part_bytes >= self.request.len())
    }

    /// Takes the member's progress after the last step, and returns the reply once it is whole.
    ///
    /// # Errors
    /// If the parts are no reply.
    pub fn hear(&mut self, progress: Progress) -> Result<Option<Reply>, CodecError> {
        match (progress, &mut self.stage) {
            (Progress::Retry { .. }, _) => {}
            (Progress::Received(bytes), stage) => {
                let offset = usize::try_from(bytes).ok().filter(|bytes| *bytes < self.request.len());
                *stage = Stage::Sending { offset: offset.unwrap_or(0) };
            }
            (Progress::Reply { reply, part }, stage @ Stage::Sending { .. }) => {
                *stage = Stage::Fetching { reply, gathered: Vec::new() };
                return self.hear(Progress::Reply { reply, part });
            }
            (Progress::Reply { reply: of, part }, Stage::Fetching { reply, gathered }) => {
                if of == *reply && part.add_to(gathered) && part.is_last() {
                    return codec::decode_large(gathered).map(Some);
                }
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::test_runner::{Config, RngSeed};

    fn transfer() -> Transfer {
        Transfer::new(7, &Request::Leased(u64::MAX), 8).unwrap()
    }

    #[test]
    fn a_transfer_starts_over_when_the_member_has_forgotten_it() {
        let (mut transfer, first) = (transfer(), transfer().step());
        assert_eq!((transfer.hear(Progress::Received(8)), transfer.completes_request()), (Ok(None), true));
        assert_eq!(transfer.hear(Progress::Reply { reply: 1, part: Part::of(&[1, 9], 0, 1) }), Ok(None));
        assert_eq!(transfer.step(), Step::Fetch { reply: 1, offset: 1 });
        assert_eq!((transfer.hear(Progress::Received(0)), transfer.step()), (Ok(None), first));
    }

    #[test]
    fn repeated_parts_and_parts_of_another_reply_are_ignored() {
        let (sent, mut transfer) = (Reply::Leased(vec![vec![5; 9].into()]), transfer());
        let whole = codec::encode_large(&sent).unwrap();
        let mut hear = |reply, offset| transfer.hear(Progress::Reply { reply, part: Part::of(&whole, offset, 6) });
        assert_eq!([hear(1, 0), hear(1, 0), hear(2, 6)], [Ok(None), Ok(None), Ok(None)]);
        assert_eq!(hear(1, 6), Ok(Some(sent)));
    }

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

        #[test]
        fn any_bytes_are_rejected_or_taken_as_they_are(bytes in vec(0..4_u8, 0..24), offset in 0..2_u64, total: u64) {
            if let Ok(request) = codec::decode_large::<Request>(&bytes) {
                assert_eq!(codec::encode_large(&request).unwrap(), bytes);
            }
            let part = Part { offset, total: total >> (total % 64), bytes: bytes.clone().into() };
            if let Ok(Some(reply)) = transfer().hear(Progress::Reply { reply: 1, part }) {
                assert_eq!(codec::encode_large(&reply).unwrap(), bytes);
            }
        }
    }
}
