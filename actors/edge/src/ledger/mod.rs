//! The primary ledger: append-only, each record once, durable before the reply.
//!
//! Records get dense log sequence numbers from 1, assigned by the [`Log`]. Submissions that arrive within `group_wait`
//! share one append and one sync. A failed append is truncated and its submissions get no reply. A failed sync halts
//! the process, since nothing written can then be trusted or acknowledged.
//!
//! Without `group_wait`, each submission is synced at once, except in a long burst: then those
//! that are already queued share a sync. Otherwise the ledger would be no faster than a single edge, which would fill up.
//!
//! The ids of all records stay in memory (about 100 bytes each): deduplication without a time limit needs all of them.

mod index;
mod primary;
mod recovery;
mod timelines;

pub(crate) use primary::Primary;

use crate::message::{ENVELOPE_BYTES, Fetch, Locate, Located, Place, ROW_BYTES, Record, Rows, Scan, Submit, Submitted};
use crate::places::Places;
use crate::planted::Planted;
use crate::storage::{BATCH_BYTES, weight};
use component::{Call, Ctx, Request, Service};
use contract::{Duration, Halt, Time, limit, mark};
use index::{Index, is_filler};
use journal::{Failure, Log, Reserve};
use std::sync::Arc;

/// The name of the ledger's log.
pub const LOG: &str = "ledger.log";
/// The ledger's place in custody marks.
pub const PLACE: &str = "ledger";
/// Submissions of a burst that are synced one by one, which spares them the delay of a timer.
const BURST_RECORDS: usize = 64;
/// A longer pause between two submissions ends a burst.
const BURST_GAP: Duration = Duration::from_millis(100);

component::config! {
    /// Configuration of a ledger.
    pub struct Config {
        places: Places = node(),
        record_bytes_max: usize = bytes(65_536, 65_536..=262_144, "longest payload of a record"),
        group_wait: Duration = millis(0, 0..=50, "how long a submission waits for others to share its sync; 0 for not at all"),
        group_records: usize = count(64, 1..=1_024, "submissions that share a sync, at most"),
        scan_records: usize = count(256, 1..=4_096, "rows in the reply to a scan, at most"),
        scan_bytes: usize = bytes(262_144, 1_024..=524_288, "payload in the reply to a scan"),
        file_bytes: u64 = bytes(16 << 20, 4_096..=1 << 30, "size at which the ledger starts a new file"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that the ledger handles.
    pub enum Heard {
        /// An uplink submits a record.
        Submit(Request<Submit>),
        /// A client reads the ledger.
        Scan(Request<Scan>),
        /// A program reads one record.
        Fetch(Request<Fetch>),
        /// A program asks which records are here.
        Locate(Request<Locate>),
    }
}

/// The ledger of the primary node.
#[derive(Clone, Debug)]
pub struct Ledger {
    config: Arc<Config>,
    log: Log<Record>,
    index: Index,
    reserve: Reserve,
    /// Submissions waiting for the next append, in order of arrival.
    group: Vec<(Record, Call<Submit>)>,
    /// New records since the last pause.
    burst: usize,
    submitted_at: Time,
}

impl Service for Ledger {
    type Config = Config;
    type Heard = Heard;
    /// Ends the wait for more submissions.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        recovery::recover(config, 0, ctx)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Submit(Request { call, question: Submit(record) }) => self.on_submit(call, record, ctx),
            Heard::Scan(Request { call, question }) => {
                if let Some(rows) = self.scan(question, ctx)? {
                    call.reply(rows, ctx);
                }
                Ok(())
            }
            Heard::Fetch(Request { call, question: Fetch(id) }) => {
                let from = self.index.lsn_of.get(&id).copied().unwrap_or(u64::MAX);
                if let Some(mut page) = self.scan(Scan { from, limit: 1 }, ctx)? {
                    call.reply(page.rows.pop(), ctx);
                }
                Ok(())
            }
            Heard::Locate(Request { call, question }) => {
                let places = [(Place::Delivered, self.index.lsn_of.len())];
                let find = |id| self.index.lsn_of.contains_key(&id).then_some(Place::Delivered);
                call.reply(Located::answer(&question, &places, find), ctx);
                Ok(())
            }
        }
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.flush(ctx)
    }
}

impl Ledger {
    fn on_submit(&mut self, call: Call<Submit>, record: Record, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let lsn = self.index.lsn_of.get(&record.id).copied();
        if record.payload.len() > self.config.record_bytes_max {
            ctx.mark(mark!("edge.ledger_record_too_long", id = record.id, bytes = record.payload.len()));
            call.reply(Submitted::TooLong, ctx);
        } else if lsn.is_some() || self.group.iter().any(|(waiting, _)| waiting.id == record.id) {
            ctx.mark(mark!("edge.ledger_duplicate", id = record.id));
            // A duplicate of a submission that still waits for its sync gets no reply; its sender retries.
            if let Some(lsn) = lsn {
                call.reply(Submitted::Duplicate(lsn), ctx);
            }
        } else {
            self.group.push((record, call));
            let bytes: usize = self.group.iter().map(|(record, _)| weight(record)).sum();
            let full = self.group.len() >= self.config.group_records || bytes >= limit!(ctx, BATCH_BYTES, 256);
            self.burst = if ctx.now().since(self.submitted_at) > BURST_GAP { 1 } else { self.burst + 1 };
            self.submitted_at = ctx.now();
            if full || (self.config.group_wait.is_zero() && self.burst <= limit!(ctx, BURST_RECORDS, 1)) {
                return self.flush(ctx);
            }
            if !ctx.timer_is_set(()) {
                ctx.set_timer((), self.config.group_wait);
            }
        }
        Ok(())
    }

    /// Writes and syncs the group, then answers.
    fn flush(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.cancel_timer(());
        let (records, calls): (Vec<Record>, Vec<Call<Submit>>) = std::mem::take(&mut self.group).into_iter().unzip();
        let Some(first_lsn) = self.write(&records, ctx)? else { return Ok(()) };
        self.config.places.stored(PLACE, &records, ctx);
        // The seal precedes the replies, so that damage to an acknowledged record does not pass for a torn append.
        self.log.guard(&mut ctx.disk());
        for ((record, call), lsn) in records.into_iter().zip(calls).zip(first_lsn..) {
            let is_new = self.index.add(lsn, &record);
            assert!(is_new, "a record has one log sequence number");
            ctx.mark(mark!("edge.ledger_applied", id = record.id, lsn = lsn));
            call.reply(Submitted::Applied(lsn), ctx);
        }
        assert!(self.index.next() == self.log.next(), "sequence numbers are dense");
        Ok(())
    }

    /// Appends the records durably and returns the first sequence number; on `None` nothing has changed.
    fn write(&mut self, records: &[Record], ctx: &mut Ctx<'_, Self>) -> Result<Option<u64>, Halt> {
        if !self.reserve.admits(records.iter().map(weight).sum::<usize>() as u64, ctx) {
            return Ok(None);
        }
        match self.log.append_all(records, &mut ctx.disk()) {
            Ok(first_lsn) => Ok(Some(first_lsn)),
            Err(Failure::Refused(error)) => {
                ctx.mark(mark!("edge.ledger_write_failed", error = error.to_string()));
                Ok(None)
            }
            Err(Failure::TooLong) => Err(Halt::new("a group does not fit one append: group_records is too large")),
            Err(failure) => Err(failure.into()),
        }
    }

    /// Reads rows in order, up to the limits; `None` if the disk refuses.
    fn scan(&mut self, Scan { from, limit }: Scan, ctx: &mut Ctx<'_, Self>) -> Result<Option<Rows>, Halt> {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX).clamp(1, self.config.scan_records);
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut encoded = ENVELOPE_BYTES;
        let mut next = from.max(1);
        while next < self.log.next() {
            let found = match self.log.read(next, &mut ctx.disk()) {
                Ok(found) => found,
                Err(Failure::Refused(_)) => {
                    ctx.mark(mark!("edge.ledger_read_failed"));
                    return Ok(None);
                }
                Err(failure) => return Err(failure.into()),
            };
            assert!(found.first().is_some_and(|(lsn, _)| *lsn == next), "rows are dense");
            for (lsn, record) in found {
                next = lsn + 1;
                if is_filler(&record) {
                    continue;
                }
                bytes += weight(&record);
                encoded += ROW_BYTES + record.payload.len();
                let is_too_long = bytes > self.config.scan_bytes || encoded > ctx.message_bytes_max();
                if rows.len() == limit || (is_too_long && !rows.is_empty()) {
                    return Ok(Some(Rows { rows, next: Some(lsn) }));
                }
                rows.push((lsn, record));
            }
        }
        Ok(Some(Rows { rows, next: None }))
    }
}
