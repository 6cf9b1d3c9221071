//! Notices a server that has gone back without saying `FutureCursor`.
//!
//! A new connection starts one event early. That event, the *anchor*, must be the one that was read under its number before.
//! If it is missing, earlier events decide: none may be newer than all that were read, and the stream may not end among them.
//! That relies on the server's clock, so its accounts are checked too.

use super::event::Event;
use super::source::Source;
use crate::message::Batch;
use crate::stream::FUTURE_MICROSECONDS;
use crate::stream::parts::RECONNECTED;
use crate::stream::store::progress::Stamp;
use crate::wire::Frame;
use component::{Ctx, Service};
use contract::{Blob, Time};

/// The `seq` of a server's latest stamp if its date lay too far ahead to be stored.
pub(super) const CLAMPED: u64 = u64::MAX;
/// Empty replies in a row that mark the end of a stream.
const IDLE_REPLIES: u32 = 2;
/// How many numbers before a missing anchor are searched.
const SEARCHED: u64 = 1_000;

/// Whether a connection continues the stream that was read before.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Continuity {
    #[default]
    Confirmed,
    Probing(Probe),
    /// The probe has ended away from the cursor, so the gateway connects once more.
    Returning,
}

/// A new connection that the audit asks for, because the mesh has seen the server go back.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Renewal {
    #[default]
    Unrequested,
    Due,
    At(Time),
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Probe {
    cursor: u64,
    /// Whether it has stepped back because the anchor is missing.
    is_searching: bool,
    has_seen_earlier: bool,
    idle_replies: u32,
}

enum Finding {
    /// The anchor is at this index of the batch.
    Anchor(usize),
    /// The stream has passed the anchor's number without it. The messages from this index on are new.
    Skipped(usize),
    /// The server no longer keeps events that old.
    Expired,
    WentBack,
    /// An earlier release has stored no digest of the anchor, and its date lay too far ahead to be stored.
    Unsure,
    /// An error is at this index.
    Error(usize),
    Nothing,
}

impl Source {
    /// The number of the last event that was read, or 0.
    pub(super) fn anchor(&self) -> u64 {
        self.queued.max(self.seq)
    }

    /// Starts a new connection, with a probe if there is something to compare.
    pub(super) fn reconnect(&mut self, connection: u64) {
        self.connection = Some(connection);
        self.continuity = match self.anchor().checked_sub(1) {
            Some(cursor) if self.last_read.is_some() || self.latest.time > 0 => {
                Continuity::Probing(Probe { cursor, ..Probe::default() })
            }
            _ => Continuity::Confirmed,
        };
    }

    /// Starts a new connection if one is due. No request may be open.
    pub(super) fn renew<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        if matches!(self.renewal, Renewal::Due) && self.reread.is_none() && !self.joiner.is_joining() {
            self.renewal = Renewal::At(ctx.now());
            self.is_at_end = false;
            self.reconnect(ctx.random());
        }
    }

    /// Where the next request begins.
    pub(super) fn next_cursor(&self) -> u64 {
        self.reread.unwrap_or(if let Continuity::Probing(probe) = self.continuity { probe.cursor } else { self.cursor })
    }

    /// The part of a reply that is known to continue the stream. After `None`, ask again.
    pub(super) fn screen<S: Service>(&mut self, mut batch: Batch, ctx: &mut Ctx<'_, S>) -> Option<Batch> {
        let is_notice = |first: &Blob| matches!(Frame::decode(first), Ok(Frame::Info(it)) if it.name == RECONNECTED);
        if batch.messages.first().is_some_and(is_notice) {
            batch.messages.remove(0);
            if matches!(self.continuity, Continuity::Confirmed) && self.reread.is_none() {
                self.reconnect(ctx.random());
                if matches!(self.continuity, Continuity::Probing(_)) {
                    return None;
                }
            }
            if batch.messages.is_empty() {
                self.connection = Some(ctx.random());
                return None;
            }
        }
        match self.continuity {
            _ if self.reread.is_some() => Some(batch),
            Continuity::Probing(probe) => self.probe(probe, batch, ctx),
            Continuity::Confirmed | Continuity::Returning => {
                self.continuity = Continuity::Confirmed;
                Some(batch)
            }
        }
    }

    fn probe<S: Service>(&mut self, mut probe: Probe, mut batch: Batch, ctx: &mut Ctx<'_, S>) -> Option<Batch> {
        let search = |cursor| Continuity::Probing(Probe { cursor, is_searching: true, ..Probe::default() });
        match self.inspect(&mut probe, &batch, ctx.wall().0 / 1_000) {
            // A cursor beyond the anchor has passed a frame that ends the connection.
            Finding::Anchor(index) if self.cursor <= self.anchor() => {
                self.continuity = Continuity::Confirmed;
                batch.messages.drain(..index);
                return Some(batch);
            }
            Finding::Skipped(_) if !probe.is_searching => {
                self.continuity = search(self.anchor().saturating_sub(SEARCHED));
                self.has_gap = true;
            }
            // Another connection would be unchecked, and the server may go back before it is made.
            Finding::Skipped(index) if batch.cursor >= self.cursor => {
                self.continuity = Continuity::Confirmed;
                batch.messages.drain(..index);
                return Some(batch);
            }
            Finding::Anchor(_) | Finding::Skipped(_) => self.continuity = Continuity::Returning,
            // Nothing shows whether the server has gone back, so its accounts are checked.
            Finding::Expired => (self.continuity, self.has_gap) = (Continuity::Returning, true),
            Finding::WentBack => self.rewind("the server has gone back to earlier numbers", ctx),
            Finding::Unsure => {
                self.rewind("the server may have gone back, and its dates are too far ahead to tell", ctx);
            }
            Finding::Error(index) => {
                return Some(Batch { messages: batch.messages.split_off(index), cursor: self.cursor });
            }
            Finding::Nothing if probe.idle_replies < IDLE_REPLIES => self.continuity = Continuity::Probing(probe),
            Finding::Nothing if !probe.is_searching => self.continuity = search(0),
            // The stream is empty, so its next event decides.
            Finding::Nothing => return Some(Batch { cursor: self.cursor, ..batch }),
        }
        None
    }

    fn inspect(&self, probe: &mut Probe, batch: &Batch, wall_microseconds: i64) -> Finding {
        let latest = self.queue.iter().map(Event::stamp).fold(self.latest, Stamp::max);
        let horizon = wall_microseconds.saturating_add_unsigned(FUTURE_MICROSECONDS);
        let mut earlier = 0;
        for (index, message) in batch.messages.iter().enumerate() {
            let event = match Frame::decode(message) {
                Ok(Frame::Error(_)) => return Finding::Error(index),
                Ok(Frame::Info(it)) if it.name == "OutdatedCursor" && !probe.is_searching => return Finding::Expired,
                Ok(frame) if frame.seq().is_some() => Event::new(&frame, message, 0),
                _ => continue,
            };
            if event.seq > self.anchor() {
                return Finding::Skipped(earlier);
            }
            let is_anchor = event.seq == self.anchor();
            let is_new = match self.last_read {
                Some(known) if is_anchor => known != event.digest(),
                None if is_anchor && latest.seq == CLAMPED => return Finding::Unsure,
                // `latest` omits earlier events that were dated too far ahead. It would say if the anchor was one of them.
                _ => latest.seq != CLAMPED && event.stamp() > latest && (is_anchor || event.time <= horizon),
            };
            if is_new {
                return Finding::WentBack;
            }
            if is_anchor {
                return Finding::Anchor(index);
            }
            probe.has_seen_earlier = true;
            earlier = index + 1;
        }
        let is_idle = batch.messages.is_empty() && !self.joiner.is_joining();
        probe.idle_replies = if is_idle { probe.idle_replies + 1 } else { 0 };
        probe.cursor = batch.cursor;
        if probe.cursor >= self.anchor() {
            Finding::Skipped(earlier)
        } else if probe.has_seen_earlier && probe.idle_replies >= IDLE_REPLIES {
            Finding::WentBack
        } else {
            Finding::Nothing
        }
    }
}
