//! What a server or a relay keeps for its consumers.
//!
//! | cursor | the consumer gets |
//! |---|---|
//! | none | what happens from now on |
//! | 0 | everything that the server still has |
//! | one that the server still has | everything after it |
//! | older | the notice `OutdatedCursor`, then everything that is left |
//! | newer than everything | the error `FutureCursor`, and nothing else |
//!
//! A consumer that was up to date and then falls behind by more than `buffer` events gets the error `ConsumerTooSlow`. It
//! can connect again, and catch up at its own pace.

use crate::message::{Batch, Subscribe};
use crate::wire::Frame;
use crate::wire::frame::{Notice, StreamError};
use component::{Ask, Call, Ctx, Service};
use contract::{Blob, Duration, mark};
use std::collections::{BTreeSet, VecDeque};

/// Messages in one answer.
const BATCH: usize = 50;
/// Connections that are remembered. Beyond that, some may fall behind without an error.
const CONNECTIONS: usize = 1_000;

component::config! {
    /// Configuration of an outlet.
    pub struct Config {
        /// Consumers wait for at least 4 s.
        keep_alive: Duration = millis(1_000, 50..=3_000, "time between two signs of life for consumers"),
        window: usize = count(10_000, 1..=1_000_000, "events that a server or relay keeps for consumers"),
        buffer: u64 = count(500, 1..=1_000_000, "events by which a consumer may fall behind once it was up to date"),
    }
}

/// The end of a stream that consumers ask.
#[derive(Clone, Debug, Default)]
pub struct Outlet {
    /// The events that are kept, oldest first, each with its number.
    events: VecDeque<(u64, Blob)>,
    /// The number of the last event.
    seq: u64,
    /// Events up to this one may be missing.
    gone: u64,
    /// Consumers who have everything, and wait for more.
    waiting: Vec<Call<Subscribe>>,
    /// Connections that were up to date.
    current: BTreeSet<u64>,
}

impl Outlet {
    /// The number of the last event.
    pub fn seq(&self) -> u64 {
        self.seq
    }

    /// The number of the oldest event that is kept.
    pub fn oldest(&self) -> Option<u64> {
        self.events.front().map(|(seq, _)| *seq)
    }

    /// Events up to this one are not there any more.
    pub fn forget(&mut self, seq: u64) {
        self.gone = seq;
    }

    /// Adds an event. It must be durable, because consumers rely on its number.
    pub fn add(&mut self, seq: u64, message: Blob, config: &Config) {
        assert!(seq > self.seq, "numbers only grow");
        self.seq = seq;
        self.events.push_back((seq, message));
        while self.events.len() > config.window {
            self.gone = self.events.pop_front().map_or(self.gone, |(seq, _)| seq);
        }
    }

    /// Answers a consumer, or keeps it waiting if it has everything.
    pub fn serve<S: Service>(&mut self, ask: &Ask<Subscribe>, config: &Config, ctx: &mut Ctx<'_, S>) {
        let Ask { call, question: Subscribe { connection, cursor, .. } } = ask;
        let (call, connection) = (*call, *connection);
        let cursor = cursor.unwrap_or(self.seq);
        if cursor > self.seq {
            return call.answer(refusal("FutureCursor", cursor), ctx);
        }
        if self.seq - cursor > config.buffer && self.current.remove(&connection) {
            ctx.mark(mark!("outlet.consumer_full", limit = "buffer"));
            return call.answer(refusal("ConsumerTooSlow", cursor), ctx);
        }
        if cursor == self.seq {
            self.waiting.retain(|waiting| waiting.id != call.id);
            self.waiting.push(call);
            self.current.insert(connection);
            if self.current.len() > CONNECTIONS {
                self.current.pop_first();
            }
        } else {
            call.answer(self.after(cursor), ctx);
        }
    }

    /// Tells those who wait what has happened.
    pub fn tell<S: Service>(&mut self, before: u64, ctx: &mut Ctx<'_, S>) {
        for call in std::mem::take(&mut self.waiting) {
            call.answer(self.after(before), ctx);
        }
    }

    /// Gives those who wait a sign of life.
    pub fn keep_alive<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        self.tell(self.seq, ctx);
    }

    fn after(&self, cursor: u64) -> Batch {
        let first = self.events.partition_point(|(seq, _)| *seq <= cursor);
        let is_outdated = cursor > 0 && cursor < self.gone;
        let notice = Frame::Info(Notice { name: "OutdatedCursor", message: None });
        let notice = is_outdated.then(|| Blob::from(notice.encode()));
        let events = self.events.range(first..).take(BATCH);
        let last = events.clone().next_back().map_or(cursor, |(seq, _)| *seq);
        Batch { messages: notice.into_iter().chain(events.map(|(_, message)| message.clone())).collect(), cursor: last }
    }
}

fn refusal(error: &str, cursor: u64) -> Batch {
    Batch { messages: vec![Frame::Error(StreamError { error, message: None }).encode().into()], cursor }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What follows a cursor: the numbers of the events, and 0 for a notice.
    fn after(outlet: &Outlet, cursor: u64) -> (Vec<u64>, u64) {
        let Batch { messages, cursor } = outlet.after(cursor);
        (messages.iter().map(|message| Frame::decode(message).unwrap().seq().unwrap_or(0)).collect(), cursor)
    }

    #[test]
    fn a_consumer_gets_what_is_left_and_learns_what_is_gone() {
        let (mut outlet, config) = (Outlet::default(), Config { keep_alive: Duration::ZERO, window: 3, buffer: 9 });
        assert_eq!(after(&outlet, 0), (vec![], 0));
        for seq in 1..=5 {
            let event = crate::wire::frame::IdentityEvent { seq, did: "did:plc:a", time: "", handle: None };
            outlet.add(seq, Frame::Identity(event).encode().into(), &config);
        }
        assert_eq!(after(&outlet, 4), (vec![5], 5));
        assert_eq!(after(&outlet, 2), (vec![3, 4, 5], 5));
        assert_eq!(after(&outlet, 1), (vec![0, 3, 4, 5], 5), "OutdatedCursor");
        assert_eq!(after(&outlet, 0), (vec![3, 4, 5], 5), "whoever asks for everything does not miss anything");
        assert_eq!(after(&outlet, 5), (vec![], 5));
    }
}
