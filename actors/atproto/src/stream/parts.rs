//! Bounds replies in bytes, and splits an event that exceeds a message between nodes.
//!
//! Such an event travels in parts, one for each request. Sequence numbers have 53 bits, and the upper bits of a cursor select
//! the part. So the sender keeps no state, and any request can be repeated.

use crate::identity::document::{address, without_default_port};
use crate::message::Batch;
use crate::wire::frame::{FRAME_BYTES_MAX, Frame, Notice, SEQ_LIMIT};
use contract::{Blob, codec};
use serde::{Deserialize, Serialize};

/// The name of the notice that a gateway sends in place of a frame that the protocol does not allow.
pub const SKIPPED: &str = "FrameSkipped";
/// The name of the notice that starts a gateway's first reply from a new connection.
pub(crate) const RECONNECTED: &str = "Reconnected";

/// The name of the notice that says which relay a gateway reads.
const SOURCE: &str = "Source";

/// Starts a part. No CBOR value starts with this byte.
const MAGIC: &[u8] = b"\xffpart/1";
/// Reserved in each reply for its envelope, notices and the header of a part.
const OVERHEAD: usize = 512;
/// The longest encoding of a message's length.
const LENGTH_BYTES: usize = 9;
/// The most parts that a cursor can count.
const PARTS_MAX: usize = (u64::MAX / SEQ_LIMIT) as usize;

/// Follows [`MAGIC`], and precedes the bytes of a part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Header {
    /// The cursor before the event.
    after: u64,
    seq: u64,
    /// The length of the event. It changes if a record is deleted between two parts.
    len: u64,
    offset: u64,
}

/// The notice that tells a reader of a new connection to its server, which may have been restored since the last one.
pub fn reconnected() -> Blob {
    Frame::Info(Notice { name: RECONNECTED, message: None }).encode().into()
}

/// The notice that starts each reply that an archive gets from somebody else's relay. Nobody has verified those events.
pub fn unverified() -> Blob {
    Frame::Info(Notice { name: "Unverified", message: None }).encode().into()
}

/// The notice that names somebody else's relay in each reply to an archive, by a hash of its URL.
pub fn source(url: &str) -> Blob {
    let hash = blake3::hash(without_default_port(&address(url)).as_bytes()).to_hex();
    Frame::Info(Notice { name: SOURCE, message: Some(&hash[..16]) }).encode().into()
}

/// The hash in the first such notice of a reply. The gateway's precedes any that the relay itself has sent.
pub fn source_in(messages: &[Blob]) -> Option<u64> {
    messages.iter().take(3).find_map(|message| match Frame::decode(message) {
        Ok(Frame::Info(Notice { name: SOURCE, message })) => u64::from_str_radix(message?, 16).ok(),
        _ => None,
    })
}

/// The sequence number in a cursor that may select a part.
pub fn plain(cursor: u64) -> u64 {
    cursor % SEQ_LIMIT
}

/// The first items that fit into a message of `bytes_max` together, and at least one.
pub fn fitting<T: Serialize>(items: impl IntoIterator<Item = T>, bytes_max: usize) -> Vec<T> {
    let mut bytes = OVERHEAD;
    let fits = |(index, item): &(usize, T)| {
        bytes += codec::encode(item).map_or(bytes_max, |encoded| encoded.len());
        *index == 0 || bytes <= bytes_max
    };
    items.into_iter().enumerate().take_while(fits).map(|(_, item)| item).collect()
}

/// The reply to `cursor`: as many of the numbered `events` after it as fit into `bytes_max`, or a part of the first.
pub fn page(cursor: u64, events: impl IntoIterator<Item = (u64, Blob)>, bytes_max: usize) -> Batch {
    let mut room = bytes_max.saturating_sub(OVERHEAD);
    let mut batch = Batch { messages: Vec::new(), cursor: plain(cursor) };
    for (seq, event) in events {
        match room.checked_sub(event.len() + LENGTH_BYTES) {
            Some(left) => room = left,
            None if batch.messages.is_empty() => return part(cursor, seq, &event, room),
            None => break,
        }
        batch.messages.push(event);
        batch.cursor = seq;
    }
    batch
}

fn part(cursor: u64, seq: u64, event: &[u8], room: usize) -> Batch {
    let after = plain(cursor);
    let size = room.max(event.len() / PARTS_MAX + 1);
    let index = Some((cursor / SEQ_LIMIT) as usize).filter(|index| index * size < event.len()).unwrap_or(0);
    let range = index * size..event.len().min((index + 1) * size);
    let header = Header { after, seq, len: event.len() as u64, offset: range.start as u64 };
    let header = codec::encode(&header).unwrap_or_else(|error| unreachable!("four numbers can be encoded: {error}"));
    let cursor = if range.end == event.len() { seq } else { after + (index as u64 + 1) * SEQ_LIMIT };
    Batch { messages: vec![[MAGIC, &header, &event[range]].concat().into()], cursor }
}

/// Reassembles split events. A consumer passes each request's cursor and each reply through it.
#[derive(Clone, Debug, Default)]
pub struct Joiner(Option<Box<Partial>>);

#[derive(Clone, Debug, Default)]
struct Partial {
    /// The header of the next part.
    expected: Header,
    /// The cursor that requests it.
    cursor: u64,
    bytes: Vec<u8>,
}

impl Joiner {
    /// The cursor that requests what follows event `seq`.
    pub fn cursor(&self, seq: u64) -> u64 {
        self.0.as_ref().filter(|partial| partial.expected.after == seq).map_or(seq, |partial| partial.cursor)
    }

    /// Whether the last reply left an event incomplete.
    pub fn is_joining(&self) -> bool {
        self.0.is_some()
    }

    /// The reply with whole messages only. Its cursor does not pass an incomplete event.
    pub fn join(&mut self, mut batch: Batch) -> Batch {
        let partial = self.0.take();
        let Some((header, bytes)) = batch.messages.last().and_then(|last| decode(last)) else { return batch };
        let mut joined = partial.filter(|partial| partial.expected == header).map_or_default(|it| it.bytes);
        let follows = header.offset == joined.len() as u64;
        if follows {
            joined.extend_from_slice(bytes);
        }
        batch.messages.pop();
        if joined.len() as u64 >= header.len {
            batch.messages.push(joined.into());
            return batch;
        }
        // If the event has changed between two parts, it is requested again from its start.
        let cursor = if follows { batch.cursor } else { header.after };
        let expected = Header { offset: joined.len() as u64, ..header };
        self.0 = Some(Box::new(Partial { expected, cursor, bytes: joined }));
        Batch { cursor: header.after, ..batch }
    }
}

fn decode(message: &[u8]) -> Option<(Header, &[u8])> {
    let part = message.strip_prefix(MAGIC)?;
    let (header, read) = codec::decode_front::<Header>(part).ok()?;
    (header.len <= FRAME_BYTES_MAX as u64).then_some((header, &part[read..]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn events_arrive_whole_even_if_they_shrink_on_the_way(
            lens in vec(2..3_000_usize, 1..6),
            bytes_max in 600..2_000_usize,
            shrinks_at in 0..10,
        ) {
            let event = |len: usize| Blob::from((0..len).map(|at| ((at + len) % 251) as u8).collect::<Vec<_>>());
            let (mut joiner, mut got, mut round) = (Joiner::default(), Vec::new(), 0);
            while got.len() < lens.len() {
                let events = (1..).zip(lens.iter().map(|len| event(if round < shrinks_at { *len } else { len / 2 })));
                let reply = page(joiner.cursor(got.len() as u64), events.skip(got.len()), bytes_max);
                prop_assert!(codec::encode(&reply).unwrap().len() <= bytes_max);
                let batch = joiner.join(reply);
                got.extend(batch.messages);
                prop_assert_eq!(batch.cursor, got.len() as u64);
                round += 1;
            }
            prop_assert!(got.iter().zip(lens).all(|(got, len)| *got == event(len) || *got == event(len / 2)));
        }

        #[test]
        fn arbitrary_parts_yield_no_more_than_they_brought(parts in vec(vec(0..6_u8, 0..9), 0..20)) {
            let (mut joiner, mut brought) = (Joiner::default(), 0);
            for part in parts {
                brought += MAGIC.len() + part.len();
                let batch = joiner.join(Batch { messages: vec![[MAGIC, &part].concat().into()], cursor: 1 });
                prop_assert!(batch.messages.iter().all(|message| message.len() <= brought));
            }
        }
    }

    #[test]
    fn a_page_has_the_items_that_fit_and_at_least_one() {
        let counts = [0, 201, 202, 999].map(|room| fitting(vec!["x".repeat(100); 3], OVERHEAD + room).len());
        assert_eq!(counts, [1, 1, 2, 3]);
    }
}
