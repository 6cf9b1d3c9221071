//! The latest events of a relay, read once for all live consumers.

use super::verifiable;
use crate::message::{Batch, Subscribe};
use crate::stream::outlet;
use crate::stream::parts::Joiner;
use crate::wire::Frame;
use contract::Blob;
use std::collections::VecDeque;

/// Events that a consumer gets at a time.
const BATCH: usize = 100;

/// The latest events of a relay. Its owner sends [`Feed::request`] to the relay, again and again.
#[derive(Clone, Debug)]
pub struct Feed {
    connection: u64,
    bytes_max: usize,
    joiner: Joiner,
    events: VecDeque<(u64, Blob)>,
    bytes: usize,
    /// All events after this one are here.
    after: u64,
    /// `None` until the relay has replied.
    pub(super) cursor: Option<u64>,
    /// Counts the breaks in the stream. After each, the relay must check the cursors of all consumers.
    pub(super) breaks: u64,
}

impl Feed {
    /// Starts with the relay's next event, and keeps up to `bytes_max`. `connection` is a random number.
    pub fn new(connection: u64, bytes_max: usize) -> Feed {
        let joiner = Joiner::default();
        Feed { connection, bytes_max, joiner, events: VecDeque::new(), bytes: 0, after: 0, cursor: None, breaks: 0 }
    }

    /// The next request to the relay.
    pub fn request(&self) -> Subscribe {
        let view = if self.cursor.is_some() { outlet::FEED } else { outlet::REPLAY };
        let cursor = self.cursor.map(|cursor| self.joiner.cursor(cursor));
        Subscribe { server: view.to_owned(), connection: self.connection, cursor }
    }

    /// Takes in the relay's reply. Sessions that wait may then have a next step.
    pub fn on_reply(&mut self, batch: Batch) {
        let Batch { messages, cursor } = self.joiner.join(batch);
        match self.cursor.replace(cursor) {
            None => self.after = cursor,
            // Numbers jump after a restore, which may have undone the cursor of a consumer that was ahead of the feed.
            Some(before) => self.breaks += u64::from(before + messages.len() as u64 != cursor),
        }
        for message in &messages {
            let Some(seq) = Frame::decode(message).ok().and_then(|frame| frame.seq()) else {
                *self = Feed { breaks: self.breaks + 1, ..Feed::new(self.connection, self.bytes_max) };
                return;
            };
            let Some(event) = verifiable(message) else { continue };
            self.bytes += event.len();
            self.events.push_back((seq, event));
        }
        while let Some((seq, event)) = self.events.pop_front_if(|_| self.bytes > self.bytes_max) {
            self.after = seq;
            self.bytes -= event.len();
        }
    }

    /// The next events, which may be none yet; `None` if the feed no longer has them.
    pub(super) fn after(&self, cursor: u64) -> Option<Batch> {
        let events = self.events.range(self.events.partition_point(|(seq, _)| *seq <= cursor)..).take(BATCH);
        (cursor >= self.after).then(|| Batch {
            cursor: events.clone().next_back().map_or(cursor, |(seq, _)| *seq),
            messages: events.map(|(_, event)| event.clone()).collect(),
        })
    }
}
