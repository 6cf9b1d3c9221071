//! The window of events that a server or a relay keeps for its consumers.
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

use super::parts;
use crate::message::{Batch, Subscribe};
use crate::wire::Frame;
use crate::wire::frame::{Notice, StreamError};
use component::{Call, Ctx, Request, Service};
use contract::{Blob, Duration, Time, limit, mark};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

/// The `server` of a front's live stream, which is never too slow.
pub(crate) const FEED: &str = "#feed";
/// The `server` of a front's replay: see [`Outlet::replay`].
pub(crate) const REPLAY: &str = "#replay";
/// The `server` of an archive's stream, which the relay does not outrun.
pub const ARCHIVE: &str = "#archive";
/// The reasons of `OutdatedCursor`.
pub(crate) const TOO_OLD: &str = "the events after this cursor are no longer kept";
const UNDONE: &str = "the relay was restored from a backup: events may come again under new numbers";

/// Messages in one reply.
pub const BATCH: usize = 500;
/// The kept events may have so many bytes on average, or [`WINDOW_BYTES`] in all if that is more.
const EVENT_BYTES: usize = 8 << 10;
const WINDOW_BYTES: usize = 256 << 20;
/// How long events beyond `window` are kept for a consumer that has stopped asking, for each event of the window. The
/// default gives 30 s, which covers a restart and the timeouts after it.
const RETAINED_PER_EVENT: Duration = Duration::from_millis(3);
/// Longer than any `keep_alive`.
const RETAINED_AT_LEAST: Duration = Duration::from_secs(4);
/// Connections that are remembered. Beyond that, some may fall behind without an error.
const CONNECTIONS: usize = 1_000;

component::config! {
    /// Configuration of an outlet.
    pub struct Config {
        /// Consumers wait for at least 4 s.
        keep_alive: Duration = millis(1_000, 50..=3_000, "time between two keep-alive replies to consumers"),
        window: usize = count(10_000, 1..=1_000_000, "events that a server or relay keeps for consumers"),
        buffer: u64 = count(500, 1..=1_000_000, "events by which a consumer may fall behind once it was up to date"),
    }
}

/// The value of [`BATCH`] in this run. A consumer that gets so many messages may not have all yet.
pub fn batch_max<S: Service>(ctx: &mut Ctx<'_, S>) -> usize {
    limit!(ctx, BATCH, 8)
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
    waiting: Vec<Waiting>,
    /// Connections that were up to date, each with its cursor at that time.
    current: BTreeMap<u64, u64>,
    /// The size of `events`.
    bytes: usize,
    /// Numbers that were skipped after restores.
    skipped: Vec<Range<u64>>,
    /// Connections that a burst must not overtake.
    readers: BTreeMap<u64, Reader>,
    /// The archive's cursor. Later events are kept beyond `window`, but within the limit in bytes.
    pub(crate) archived: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Waiting {
    call: Call<Subscribe>,
    cursor: u64,
}

#[derive(Clone, Copy, Debug)]
struct Reader {
    cursor: u64,
    until: Time,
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

    /// Continues the numbers of a stream whose events up to `seq` have expired.
    pub(crate) fn begin_after(&mut self, seq: u64) {
        self.seq = seq;
        self.gone = seq;
    }

    /// Adds an event. It must be durable, because consumers rely on its number.
    pub fn add(&mut self, seq: u64, message: Blob, config: &Config) {
        assert!(seq > self.seq, "numbers only grow");
        self.seq = seq;
        self.bytes += message.len();
        self.events.push_back((seq, message));
        self.trim(config);
    }

    /// Removes events without a notice to consumers.
    pub(crate) fn retain(&mut self, mut keeps: impl FnMut(&Blob) -> bool) {
        self.events.retain(|(_, message)| keeps(message));
        self.bytes = self.events.iter().map(|(_, message)| message.len()).sum();
    }

    /// The connections that have been up to date.
    pub(crate) fn connections(&self) -> BTreeSet<u64> {
        self.current.keys().copied().collect()
    }

    fn trim(&mut self, config: &Config) {
        let bytes_max = window_bytes(config);
        while let Some((seq, message)) = self.events.front() {
            let is_read =
                || self.readers.values().map(|reader| reader.cursor).chain(self.archived).all(|at| at >= *seq);
            if self.bytes <= bytes_max && !(self.events.len() > config.window && is_read()) {
                break;
            }
            self.gone = *seq;
            self.bytes -= message.len();
            self.events.pop_front();
        }
    }

    /// Answers a consumer, or keeps it waiting if it has everything.
    pub fn serve<S: Service>(&mut self, ask: &Request<Subscribe>, config: &Config, ctx: &mut Ctx<'_, S>) {
        let call = ask.call;
        let connection = ask.question.connection;
        let asked = ask.question.cursor.unwrap_or(self.seq);
        let cursor = parts::plain(asked);
        if cursor > self.head() {
            return call.reply(refusal("FutureCursor", cursor), ctx);
        }
        let behind = (self.events.len() - self.index_after(cursor)) as u64;
        // A consumer that steps back is not slow. Over a real network, it makes a new connection for that.
        let was_up_to_date = self.current.get(&connection).is_some_and(|&then| then <= cursor);
        if behind > config.buffer && ask.question.server != FEED && was_up_to_date {
            self.current.remove(&connection);
            ctx.mark(mark!("outlet.consumer_full", limit = "buffer"));
            return call.reply(refusal("ConsumerTooSlow", cursor), ctx);
        }
        if behind == 0 {
            self.waiting.retain(|waiting| waiting.call.id != call.id);
            self.waiting.push(Waiting { call, cursor });
            self.current.insert(connection, cursor);
            if self.current.len() > CONNECTIONS {
                self.current.pop_first();
            }
        } else {
            call.reply(self.after(asked, batch_max(ctx), ctx.message_bytes_max()), ctx);
        }
    }

    /// Sends new events to the waiting consumers.
    pub fn tell<S: Service>(&mut self, _before: u64, ctx: &mut Ctx<'_, S>) {
        self.keep_alive(ctx);
    }

    /// Replies to those who wait, even if nothing has happened.
    pub fn keep_alive<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        self.readers.retain(|_, reader| ctx.now() < reader.until);
        for Waiting { call, cursor } in std::mem::take(&mut self.waiting) {
            call.reply(self.after(cursor, batch_max(ctx), ctx.message_bytes_max()), ctx);
        }
    }

    fn after(&self, asked: u64, count: usize, bytes_max: usize) -> Batch {
        self.page(asked, (1..self.gone).contains(&parts::plain(asked)), count, bytes_max, Blob::clone)
    }

    fn page(
        &self,
        asked: u64,
        is_too_old: bool,
        count: usize,
        bytes_max: usize,
        view: impl Fn(&Blob) -> Blob,
    ) -> Batch {
        let cursor = parts::plain(asked);
        let events = self.events.range(self.index_after(cursor)..).take(count);
        let mut batch = parts::page(asked, events.map(|(seq, message)| (*seq, view(message))), bytes_max);
        if batch.messages.is_empty() {
            batch.cursor = self.head();
        }
        // The last skipped number is the cursor of those who have had the notice.
        let is_undone = self.skipped.iter().any(|seqs| (seqs.start..seqs.end - 1).contains(&cursor));
        let reasons = [is_undone.then_some(UNDONE), is_too_old.then_some(TOO_OLD)];
        batch.messages.splice(..0, reasons.into_iter().flatten().map(outdated));
        batch
    }

    fn index_after(&self, cursor: u64) -> usize {
        self.events.partition_point(|(seq, _)| *seq <= cursor)
    }
}

/// Replays, restores and back-pressure, which only a relay needs.
impl Outlet {
    pub(crate) fn gone(&self) -> u64 {
        self.gone
    }

    /// The last number that is used or skipped.
    pub(crate) fn head(&self) -> u64 {
        self.seq.max(self.skipped.last().map_or(0, |seqs| seqs.end - 1))
    }

    /// Whether a third of the window follows a cursor. A restart may let as much pass again.
    pub(crate) fn is_far_ahead(&self, cursor: u64, config: &Config, message_bytes: usize) -> bool {
        let unread = self.events.range(self.index_after(cursor)..);
        let bytes_max = window_bytes(config) / 3;
        // Even with a tiny window, the reader gets full batches.
        unread.len() > (config.window / 3).max(message_bytes >> 10)
            || self.bytes > bytes_max && unread.map(|(_, message)| message.len()).sum::<usize>() > bytes_max
    }

    /// Leaves out numbers that may have been used before a restore.
    pub(crate) fn skip(&mut self, seqs: Range<u64>) {
        self.skipped.push(seqs);
    }

    /// Keeps the events that this connection has not read, beyond `window` but within the limit in bytes.
    pub(crate) fn retain_for(&mut self, connection: u64, asked: Option<u64>, config: &Config, now: Time) {
        let until = now + RETAINED_AT_LEAST.max(RETAINED_PER_EVENT * config.window as u32);
        self.readers.insert(connection, Reader { cursor: asked.map_or(self.seq, parts::plain), until });
        self.trim(config);
    }

    /// Replies at once with a view of the events, and also tells cursor 0 that older ones are gone. Without a cursor, it only
    /// tells the number of the last event.
    pub(crate) fn replay(&self, asked: Option<u64>, bytes_max: usize, view: impl Fn(&Blob) -> Blob) -> Batch {
        match asked {
            None => Batch { messages: Vec::new(), cursor: self.seq },
            Some(asked) if parts::plain(asked) > self.head() => refusal("FutureCursor", asked),
            Some(asked) => self.page(asked, parts::plain(asked) < self.gone, BATCH, bytes_max, view),
        }
    }

    /// Changes the first event after `cursor`, and returns it with its number.
    pub(crate) fn rewrite_next(&mut self, cursor: u64, change: impl FnOnce(&Blob) -> Blob) -> Option<(u64, Blob)> {
        let index = self.index_after(cursor);
        let (seq, message) = self.events.get_mut(index)?;
        self.bytes -= message.len();
        *message = change(message);
        self.bytes += message.len();
        Some((*seq, message.clone()))
    }
}

fn window_bytes(config: &Config) -> usize {
    WINDOW_BYTES.max(config.window.saturating_mul(EVENT_BYTES))
}

pub(crate) fn outdated(why: &str) -> Blob {
    Frame::Info(Notice { name: "OutdatedCursor", message: Some(why) }).encode().into()
}

fn refusal(error: &str, cursor: u64) -> Batch {
    Batch { messages: vec![Frame::Error(StreamError { error, message: None }).encode().into()], cursor }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What follows a cursor: the numbers of the events, and 0 for a notice.
    fn after(outlet: &Outlet, cursor: u64) -> (Vec<u64>, u64) {
        let Batch { messages, cursor } = outlet.after(cursor, super::BATCH, 1 << 20);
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
