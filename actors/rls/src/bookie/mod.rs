//! A bookie: keeps copies of records for many logs, and acknowledges only durable ones.
//!
//! Adds that arrive within [`Config::group_wait`] share one sync. Before a ledger is sealed, the adds that still wait
//! are written. So the reply to a seal has every record that was or will be acknowledged.
//!
//! After a failed sync, or when records cannot be read back, the process halts, and its next start finds out what is
//! left. If the disk refuses a write, nothing is answered, and the bookie is silent until it can write again: logs then
//! choose other bookies.
//!
//! Records are refused before they use the disk's [`Reserve`]. A full bookie says so, and still reads, seals and trims.

mod notes;
mod refill;
pub mod store;

use crate::chain::{Stretch, are_related};
use crate::fact::Fact;
use crate::limits::{fitting, record_bytes_max};
use crate::message::{BookieReply, BookieRequest, LSN_MAX, LedgerId, Record};
use crate::planted::{Defect, Planted};
use component::{Call, Ctx, Reply, Request, Service};
use consensus::rcs::message as rcs;
use contract::fact::Meaning;
use contract::{DiskError, Duration, Halt, Time, mark};
use log::{Failure, Reserve};
use refill::{Members, Refill};
use std::collections::BTreeMap;
use std::sync::Arc;
use store::{Item, Limits, Store};

/// After this, smaller records get their chance on a disk that had no room for larger ones.
const REFUSAL_LASTS: Duration = Duration::from_secs(10);
/// How long a bookie that has cut off a doubtful append leaves a recovery to the others. It cannot abstain for good,
/// because one power loss can tear an append on every bookie.
const ABSTAINS_FOR: Duration = Duration::from_secs(10);

component::config! {
    /// Configuration of a bookie.
    pub struct Config {
        slot: u32 = index(),
        bookies: usize = nodes_of("bookie"),
        members: Members = at("rcs", "member"),
        group_wait: Duration = millis(0, 0..=50, "how long a record waits for others to share its sync; 0 for those that are already here"),
        seal_after: Duration = millis(10, 1..=10_000, "idle time after which the bookie records that its last write was complete"),
        page_bytes: usize = bytes(262_144, 1_024..=262_144, "most payload in a reply to a read; a single record may exceed it"),
        file_bytes: u64 = bytes(16 << 20, 4_096..=1 << 30, "size from which the journal begins another file"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that a bookie receives.
    pub enum Heard {
        /// From logs.
        Request(Request<BookieRequest>),
        /// From the routing service.
        Lists(Reply<rcs::Ask>),
    }
}

/// The bookie's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Ends the wait for more records.
    Group,
    /// There was no write for a while.
    Rest,
}

/// One bookie.
#[derive(Clone, Debug)]
pub struct Bookie {
    config: Arc<Config>,
    store: Store,
    group: Group,
    space: Space,
    /// The error with which the disk refused the last write.
    refused: Option<DiskError>,
    refill: Refill,
    /// When it was first asked to seal each ledger that may have lost a record with a doubtful append.
    abstains_since: BTreeMap<LedgerId, Time>,
}

/// The adds that share the next sync.
#[derive(Clone, Debug, Default)]
struct Group {
    items: Vec<Item>,
    /// The size of the items, including duplicates.
    bytes: usize,
    /// The requests that get a reply after the sync.
    calls: Vec<Call<BookieRequest>>,
}

/// Keeps records out of the disk's reserve.
#[derive(Clone, Debug, Default)]
struct Space {
    reserve: Reserve,
    /// The size of the last group, if it did not fit. The bookie is full until it would, or until `wanted_until`.
    wanted: u64,
    wanted_until: Time,
    /// The current group may use the reserve.
    uses_reserve: bool,
}

impl Service for Bookie {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let random = ctx.random().max(1);
        let (store, lost) = Store::open(config.file_bytes, random, &mut ctx.disk())?;
        if store.torn() > 0 {
            ctx.mark(mark!("rls.tail_cut", bytes = store.torn()).with_meaning(Meaning::TornWrite));
        }
        // An ordinary power loss can cause the doubt, so it must not raise the alert for a failing disk.
        if store.cut_in_doubt {
            ctx.mark(mark!("rls.tail_in_doubt"));
        } else if lost {
            ctx.mark(mark!("rls.journal_damaged").with_meaning(Meaning::Damage));
        }
        ctx.emit(Fact::Found { disk: store.disk(), has: store.stretches() });
        let bookie = Bookie {
            config: Arc::clone(config),
            refill: Refill::default(),
            store,
            group: Group::default(),
            space: Space::default(),
            refused: None,
            abstains_since: BTreeMap::new(),
        };
        bookie.begin_refill(bookie.store.disk() == random, ctx)?;
        Ok(bookie)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Request(Request { call, question }) => self.on_request(call, question, ctx)?,
            Heard::Lists(reply) => self.on_lists(reply, ctx),
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Group => self.flush(ctx),
            Timer::Rest => {
                self.write(&[Item::Rest], ctx)?;
                self.compact(ctx)
            }
        }
    }
}

impl Bookie {
    fn on_request(
        &mut self,
        call: Call<BookieRequest>,
        question: BookieRequest,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        match question {
            BookieRequest::Hello { writes: Some(ledger), .. } if self.is_superseded(ledger) => {
                call.reply(BookieReply::Fenced, ctx);
            }
            BookieRequest::Hello { start, .. } => self.on_hello(call, start, ctx)?,
            BookieRequest::Add { ledger, disk, first, records, confirmed, copy } => {
                let fenced = self.store.is_sealed(ledger) && !copy;
                if first.max(confirmed) > LSN_MAX {
                    ctx.mark(mark!("rls.invalid"));
                } else if disk != self.store.disk() {
                    call.reply(BookieReply::Stranger, ctx);
                } else if copy && records.is_empty() && confirmed == LSN_MAX {
                    self.shorten(ledger, first, ctx)?;
                    call.reply(BookieReply::Added, ctx);
                } else if self.config.planted.has(Defect::AcceptsAfterSeal) && self.store.is_needed(ledger) {
                    self.add(call, ledger, confirmed, (first..).zip(records), ctx)?;
                } else if fenced || !self.store.is_needed(ledger) {
                    ctx.mark(mark!("rls.add_fenced"));
                    call.reply(BookieReply::Fenced, ctx);
                } else if copy && confirmed <= first {
                    // A takeover on full disks sends these. Only they may use the reserve, so they get their own group.
                    self.flush(ctx)?;
                    self.space.uses_reserve = true;
                    self.add(call, ledger, confirmed, (first..).zip(records), ctx)?;
                    self.flush(ctx)?;
                    self.space.uses_reserve = false;
                } else {
                    self.add(call, ledger, confirmed, (first..).zip(records), ctx)?;
                }
            }
            BookieRequest::Seal { ledger, disk, epoch, from } => {
                if self.config.planted.has(Defect::SealsBeforeFlush) {
                    return self.seal(call, ledger, from, disk, epoch, ctx);
                }
                // A waiting add would otherwise be acknowledged after the seal, whose reply does not have it.
                self.flush(ctx)?;
                self.seal(call, ledger, from, disk, epoch, ctx)?;
            }
            BookieRequest::Fetch { ledger, from, until } => {
                let bytes = self.config.page_bytes.min(record_bytes_max(ctx.message_bytes_max()));
                let records = self.store.read(Stretch { ledger, from, until }, bytes, &mut ctx.disk())?;
                call.reply(BookieReply::Fetched(records), ctx);
            }
            BookieRequest::Check { ledger, disk, from, until } => {
                let missing = || (from..until).find(|&lsn| !self.store.has(ledger, lsn));
                let known = disk == self.store.disk();
                call.reply(if known { BookieReply::Lacks(missing()) } else { BookieReply::Stranger }, ctx);
            }
        }
        Ok(())
    }

    /// Whether a later owner has sealed this ledger. Any record of a log supersedes its [`LedgerId::origin`].
    fn is_superseded(&self, ledger: LedgerId) -> bool {
        self.store.is_sealed(ledger) || (ledger == LedgerId::origin(ledger.log) && self.store.has_log(ledger.log))
    }

    /// Drops the ledgers before `start`, and reports whether the bookie takes records. With a broken disk it stays silent.
    fn on_hello(&mut self, call: Call<BookieRequest>, start: LedgerId, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.store.is_later(start) {
            self.flush(ctx)?;
            ctx.emit(Fact::Dropped { start });
            self.write(&[Item::Start(start)], ctx)?;
        }
        self.compact(ctx)?;
        let has_room =
            self.space.reserve.admits(if ctx.now() < self.space.wanted_until { self.space.wanted } else { 0 }, ctx);
        // Logs send no records to a silent bookie, so it must test the disk itself.
        if has_room && self.refused.is_some() {
            self.write(&[Item::Rest], ctx)?;
        }
        let disk = self.store.disk();
        if !has_room || self.refused == Some(DiskError::NoSpace) {
            call.reply(BookieReply::Lacks(Some(disk)), ctx);
        } else if self.refused.is_none() {
            call.reply(BookieReply::Here { disk }, ctx);
        }
        Ok(())
    }

    fn shorten(&mut self, ledger: LedgerId, start: u64, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if !self.store.shorten(ledger, start) {
            return Ok(());
        }
        ctx.mark(mark!(
            "rls.shortened",
            ledger = vec![u64::from(ledger.log), ledger.epoch, ledger.roll],
            start = start
        ));
        self.compact(ctx)
    }

    fn compact(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match self.store.compact_within(Limits::of(ctx), &mut ctx.disk()) {
            Ok(true) => {
                ctx.mark(mark!("rls.journal_compacted"));
                self.space.wanted = 0;
                // The next step follows as soon as the bookie is idle.
                ctx.set_timer(Timer::Rest, self.config.seal_after);
            }
            // The next greeting is another chance.
            Ok(false) | Err(Failure::Refused(_)) => {}
            Err(failure) => return Err(failure.into()),
        }
        Ok(())
    }

    /// Puts records into the current group, except those that are stored already.
    fn add(
        &mut self,
        call: Call<BookieRequest>,
        ledger: LedgerId,
        confirmed: u64,
        records: impl Iterator<Item = (u64, Record)>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        for (lsn, record) in records {
            match self.store.matches(ledger, lsn, &record) {
                None => {}
                Some(true) => continue,
                Some(false) => {
                    let why = "this disk has another record there: replace it";
                    ctx.mark(mark!("rls.add_failed", log = ledger.log, lsn = lsn, why = why));
                    call.reply(BookieReply::Stranger, ctx);
                    return Ok(());
                }
            }
            let item = Item::Record { ledger, lsn, confirmed, record };
            self.group.bytes += item.bytes();
            self.group.items.push(item);
        }
        self.group.calls.push(call);
        if self.group.bytes >= Limits::of(ctx).batch_bytes {
            return self.flush(ctx);
        }
        if !ctx.timer_is_set(Timer::Group) {
            // Even without a wait, the adds that have arrived by now come before the timer.
            ctx.set_timer(Timer::Group, self.config.group_wait);
        }
        Ok(())
    }

    /// Makes the group durable, and only then acknowledges it (Q1).
    fn flush(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.cancel_timer(Timer::Group);
        let Group { mut items, calls, .. } = std::mem::take(&mut self.group);
        // Retries may bring a record twice.
        items.sort_by_key(Item::place);
        items.dedup_by_key(|item| item.place());
        let is_durable = items.is_empty() || (self.has_room(&items, ctx) && self.write_group(&items, ctx)?);
        if is_durable {
            for call in calls {
                call.reply(BookieReply::Added, ctx);
            }
        }
        Ok(())
    }

    /// Writes records with one sync, or with several on a small disk. Returns whether all are durable.
    fn write_group(&mut self, group: &[Item], ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        let most = if group.len() > 1 { Store::write_bytes_max(&mut ctx.disk()) } else { usize::MAX };
        let mut first = 0;
        let mut bytes = 0;
        for (last, item) in group.iter().enumerate() {
            bytes += item.bytes();
            if bytes >= most || last + 1 == group.len() {
                if !self.write(&group[first..=last], ctx)? {
                    return Ok(false);
                }
                first = last + 1;
                bytes = 0;
            }
        }
        Ok(true)
    }

    fn has_room(&mut self, group: &[Item], ctx: &mut Ctx<'_, Self>) -> bool {
        let bytes = group.iter().map(Item::bytes).sum::<usize>() as u64;
        if self.space.uses_reserve && Store::leaves_room_to_compact(bytes, &mut ctx.disk()) {
            return true;
        }
        let fits = self.space.reserve.admits(bytes, ctx);
        self.space.wanted = if fits { 0 } else { bytes };
        if !fits {
            self.space.wanted_until = ctx.now() + REFUSAL_LASTS;
            ctx.mark(mark!("rls.write_refused", error = DiskError::NoSpace.to_string()));
        }
        fits
    }

    /// Makes entries durable. If the disk refuses, returns `false`, and nothing has changed.
    fn write(&mut self, items: &[Item], ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        let written = self.store.write(items, &mut ctx.disk());
        self.refused = if let Err(Failure::Refused(error)) = written { Some(error) } else { None };
        match written {
            Ok(()) => {
                let kept = Stretch::join(items.iter().filter_map(Item::place));
                if !kept.is_empty() {
                    ctx.emit(Fact::Kept { disk: self.store.disk(), has: kept });
                }
                if items != [Item::Rest] {
                    ctx.set_timer(Timer::Rest, self.config.seal_after);
                }
                Ok(true)
            }
            Err(Failure::Refused(error)) => {
                ctx.mark(mark!("rls.write_refused", error = error.to_string()));
                Ok(false)
            }
            Err(failure) => Err(failure.into()),
        }
    }

    /// Seals all ledgers of epochs before `epoch`, listed or not, and replies with the tail of `ledger`. The group must
    /// have been flushed.
    fn seal(
        &mut self,
        call: Call<BookieRequest>,
        ledger: LedgerId,
        from: u64,
        disk: u64,
        epoch: u64,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        let is_in_doubt = are_related(self.store.disk(), disk);
        if is_in_doubt && ctx.now().since(*self.abstains_since.entry(ledger).or_insert(ctx.now())) < ABSTAINS_FOR {
            ctx.mark(mark!("rls.abstained", log = ledger.log));
            return Ok(());
        }
        // A ledger on a disk that is gone accepts nothing anyway.
        let sure = disk == self.store.disk() || is_in_doubt;
        let last = LedgerId { epoch: epoch.saturating_sub(1), roll: u64::MAX, ..ledger }.max(ledger);
        // The seal is durable before the reply, or a restart would let the former owner write again (Q2).
        if sure && !self.store.is_sealed(last) && !self.write(&[Item::Sealed(last)], ctx)? {
            return Ok(());
        }
        if sure && from == LSN_MAX {
            for abandoned in self.store.ledgers_between(ledger, last) {
                self.shorten(abandoned, LSN_MAX, ctx)?;
            }
        }
        let mut known = self.store.sealed_within(ledger, from, sure, Limits::of(ctx), &mut ctx.disk())?;
        let count = fitting(ctx.message_bytes_max(), known.tail.iter().map(|(_, record)| record.payload.len()));
        known.more |= count < known.tail.len();
        known.tail.truncate(count);
        call.reply(BookieReply::Sealed(known), ctx);
        Ok(())
    }
}
