//! The primary ledger: append-only, each record once, durable before the reply.
//!
//! Records get dense log sequence numbers from 1, assigned by the [`Log`]. Submissions that arrive within `group_wait`
//! share one append and one sync. A failed append is truncated and its submissions get no reply. A failed sync halts
//! the process, since nothing written can then be trusted or acknowledged.
//!
//! Without `group_wait`, each submission is synced at once, except in a long burst: then those
//! that are already queued share a sync. Otherwise the ledger would be no faster than a single edge, which would fill up.
//!
//! Only recent records are in the log, with their ids in memory. Older ones are *sealed*: they move to immutable files
//! with an index on the disk, so neither a start nor the memory grows with their number.

mod index;
mod offline;
mod readers;
mod reading;
mod recovery;
mod reuse;
mod sealed;
#[cfg(test)]
mod tests;
mod timelines;
mod upkeep;

pub use offline::{carry, roll_back, verify};
pub use readers::Readers;
pub use reuse::REUSED_FROM;

use crate::cursor::{Follow, Measure, Numbers};
use crate::message::{Fetch, Locate, Record, Scan, Submit, Submitted};
use crate::places::Places;
use crate::planted::Planted;
use crate::storage::{BATCH_BYTES, weight};
use crate::trim::Trim;
use component::{Call, Ctx, Request, Service};
use contract::{Duration, Halt, Time, limit, mark};
use index::Index;
use log::{Failure, Log, Reserve};
use sealed::Sealed;
use std::sync::Arc;
use timelines::Timelines;
use upkeep::Unserved;

/// The name of the ledger's log.
pub const LOG: &str = "ledger.log";
/// The ledger's place in custody facts.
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
        skip_damage_at: u64 = count(0, 0..=1 << 40, "gives up the unreadable records of a ledger that is damaged at this LSN; 0 for never"),
        readers: Readers = part(),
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
        /// A reader asks for the records behind its cursor.
        Follow(Request<Follow>),
        /// An operator deletes old records.
        Trim(Request<Trim>),
        /// A reader checks a bare number.
        Measure(Request<Measure>),
    }
}

/// The ledger of the primary node.
#[derive(Clone, Debug)]
pub struct Ledger {
    config: Arc<Config>,
    log: Log<Record>,
    index: Index,
    sealed: Sealed,
    /// Sealing, merging and repairs wait until this time.
    paused_until: Time,
    reserve: Reserve,
    /// Submissions waiting for the next append, in order of arrival.
    group: Vec<(Record, Call<Submit>)>,
    /// New records since the last pause.
    burst: usize,
    submitted_at: Time,
    /// The intake has brought all records up to this one into the graph.
    intake_lsn: u64,
    timelines: Timelines,
    /// Whether this start must still begin its timeline.
    needs_timeline: bool,
}

impl Service for Ledger {
    type Config = Config;
    type Heard = Heard;
    /// Ends the wait for more submissions.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut ledger = recovery::recover(config, ctx)?;
        if ledger.needs_timeline {
            ledger.timelines = Timelines::read(&mut ctx.disk())?;
        }
        Ok(ledger)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match self.serve(heard, ctx) {
            Ok(()) => {}
            // The sender gets no reply, and retries.
            Err(Unserved::Refused(_)) => ctx.mark(mark!("edge.ledger_read_failed")),
            Err(Unserved::Halt(halt)) => return Err(halt),
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.flush(ctx)
    }
}

impl Ledger {
    fn serve(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Unserved> {
        match heard {
            Heard::Submit(Request { call, question: Submit(record) }) => self.on_submit(call, record, ctx)?,
            Heard::Scan(Request { call, question }) => call.reply(self.scan(question, ctx)?, ctx),
            Heard::Fetch(Request { call, question: Fetch(id) }) => call.reply(self.fetch(id, ctx)?, ctx),
            Heard::Locate(Request { call, question: Locate(ids) }) => call.reply(self.locate(&ids, ctx)?, ctx),
            Heard::Follow(Request { call, question }) => self.on_follow(call, question, ctx)?,
            Heard::Measure(Request { call, .. }) => {
                let reused_from = reuse::first(&mut ctx.disk()).map_err(Unserved::Refused)?;
                call.reply(Numbers { next: self.log.next(), reused_from }, ctx);
            }
            Heard::Trim(Request { call, question }) => {
                if let Some(trimmed) = self.on_trim(question, ctx)? {
                    call.reply(trimmed, ctx);
                }
            }
        }
        Ok(())
    }

    fn on_submit(&mut self, call: Call<Submit>, record: Record, ctx: &mut Ctx<'_, Self>) -> Result<(), Unserved> {
        if !self.begin_timeline(record.id, ctx)? {
            return Ok(());
        }
        let lsn = self.lsn_of(record.id, ctx)?;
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
                return Ok(self.flush(ctx)?);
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
        self.upkeep(ctx).map(drop)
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
}
