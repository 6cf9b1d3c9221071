//! The relay's latest events, in memory and in its log.
//!
//! The log is cut only where a file starts, so that nothing before the cut stays on the disk. Usually the relay waits until
//! the events before that place have left the window. After a deletion it copies them forward, without the deleted records.

use super::deletions::Deletions;
use super::entry::{self, Base, Entry, Event, Parts, Unwritten};
use crate::message::Subscribe;
use crate::stream::intake::{Progress, Recalled, StatusChange};
use crate::stream::outlet::{self, Outlet};
use crate::stream::parts;
use crate::wire::without_carried_records;
use component::operator::restored_at;
use component::{Ctx, Request, Service};
use contract::{Duration, Halt, Time, mark};
use log::Log;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Deletions are collected for so long. Meanwhile the archive and the fronts read the events as they came.
const ERASE_AFTER: Duration = Duration::from_secs(300);
/// A part, and a server's progress, fit into one entry.
const PARTS_PER_MESSAGE: usize = 4;
/// One step of erasing copies so many times the largest message.
const COPY_MESSAGES: usize = 16;
/// How long the relay waits for an archive that makes no progress. It covers a restart or the sealing of a segment.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(20);
pub(super) const ARCHIVE_OUTAGE_MS: u64 = 86_400_000;

#[derive(Clone, Debug)]
pub(super) struct Window {
    config: Arc<outlet::Config>,
    log: Log<Entry>,
    base: Base,
    outlet: Outlet,
    deletions: Deletions,
    cut: Option<Cut>,
    planned: Option<Erasure>,
    archive: Option<Archive>,
    /// After so long without progress, no more events are kept for the archive.
    archive_outage: Duration,
}

#[derive(Clone, Copy, Debug)]
struct Archive {
    cursor: u64,
    /// When it last moved on, or had everything.
    advanced: Time,
}

/// The next cut of the log.
#[derive(Clone, Copy, Debug)]
struct Cut {
    /// The first entry of a file.
    entry: u64,
    /// The last event before it.
    seq: u64,
    /// Events up to this one are copied.
    copied: u64,
    /// The last deletion that the cut erases.
    erases: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Erasure {
    at: Time,
    last_deletion: u64,
}

/// An entry that the intake replays at a start.
pub(super) enum Recovered {
    Event { event: Box<Event>, progress: Option<Progress>, statuses: Vec<StatusChange> },
    Recalled(Recalled),
}

impl Window {
    pub(super) fn open<S: Service>(
        config: &Arc<outlet::Config>,
        archive_outage: Duration,
        ctx: &mut Ctx<'_, S>,
        mut each: impl FnMut(Recovered),
    ) -> Result<Window, Halt> {
        let mut messages = BTreeMap::new();
        let mut parts = Parts::default();
        let mut base = None;
        let mut statuses = Vec::new();
        let log = Log::open("relay.log", ctx, |entry| {
            let (mut event, offset, progress) = match entry {
                Entry::OldEvent(event) => (event, 0, None),
                Entry::EventWithoutAnchor { event, offset, progress } => (event, offset, Some(progress.into())),
                Entry::Event { event, offset, progress } => (event, offset, Some(progress)),
                Entry::Recalled(recalled) => return each(Recovered::Recalled(recalled)),
                Entry::Part { offset, bytes } => return parts.add(offset, &bytes),
                Entry::Copy { seq, offset, bytes } => return drop(messages.insert(seq, parts.finish(offset, bytes))),
                Entry::Base(latest) => {
                    base = Some(latest);
                    return statuses.clear();
                }
                Entry::Status(change) => return statuses.push(change),
            };
            event.message = parts.finish(offset, event.message);
            messages.insert(event.seq, event.message.clone());
            each(Recovered::Event { event: Box::new(event), progress, statuses: std::mem::take(&mut statuses) });
        })?;
        // In 0.1.0, events had the numbers of their entries.
        let base = base.unwrap_or_else(|| Base { gone: log.start() - 1, ..Base::default() });
        let mut outlet = Outlet::default();
        let mut deletions = Deletions::default();
        outlet.forget(base.gone);
        outlet.archived = base.has_archive.then_some(base.gone);
        if !messages.is_empty() {
            // The servers' backlog arrives before the archive and the fronts have reconnected.
            outlet.retain_for(0, Some(base.gone), config, ctx.now());
        }
        for message in messages.values() {
            deletions.note(message);
        }
        for (seq, message) in messages.split_off(&(base.gone + 1)) {
            // Earlier releases logged them.
            outlet.add(seq, without_carried_records(message), config);
        }
        for seqs in &base.undone {
            outlet.skip(seqs.clone());
        }
        let archive = base.has_archive.then(|| Archive { cursor: outlet.seq(), advanced: ctx.now() });
        let mut window = Window {
            config: Arc::clone(config),
            log,
            base,
            outlet,
            deletions,
            cut: None,
            planned: None,
            archive,
            archive_outage,
        };
        if !statuses.is_empty() {
            // A crash has cut off their event, and they must not join another one.
            window.log.append(&Entry::Base(window.base.clone()), ctx)?;
        }
        window.skip_undone(ctx)?;
        Ok(window)
    }

    /// After a restore, numbers continue from its time in microseconds: no relay passes on a million events a second.
    fn skip_undone<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let restored = restored_at(&mut ctx.disk())?.filter(|at| Some(at.0) != self.base.restored);
        let Some(at) = restored else { return Ok(()) };
        let undone = self.next()..self.next().max(u64::try_from(at.0 / 1_000).unwrap_or(0));
        self.base.restored = Some(at.0);
        self.base.undone.push(undone.clone());
        self.write_base(ctx)?;
        self.outlet.skip(undone);
        ctx.mark(mark!("relay.restored", next = self.next()));
        Ok(())
    }

    fn write_base<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        self.base.gone = self.outlet.gone();
        self.log.append(&Entry::Base(self.base.clone()), ctx)?;
        Ok(())
    }

    /// The number of the last event.
    pub(super) fn seq(&self) -> u64 {
        self.outlet.seq()
    }

    /// The number of the next event.
    pub(super) fn next(&self) -> u64 {
        self.outlet.head() + 1
    }

    /// Makes events durable, and adds them.
    pub(super) fn append<S: Service>(&mut self, events: &[Unwritten], ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let mut entries = Vec::new();
        for Unwritten { event, progress, statuses } in events.iter().cloned() {
            entries.extend(statuses.into_iter().map(Entry::Status));
            entry::split(event.message.clone(), part_bytes(ctx), &mut entries, |offset, message| Entry::Event {
                event: Event { message, ..event },
                offset,
                progress,
            });
        }
        entry::append(&mut self.log, &entries, &mut ctx.disk())?;
        for Unwritten { event, .. } in events {
            self.deletions.note(&event.message);
            self.outlet.add(event.seq, event.message.clone(), &self.config);
        }
        Ok(())
    }

    pub(super) fn serve<S: Service>(&mut self, ask: &Request<Subscribe>, ctx: &mut Ctx<'_, S>) {
        if let Some(cursor) = ask.question.cursor.filter(|_| ask.question.server == outlet::ARCHIVE).map(parts::plain)
            && (cursor >= self.seq() || self.archive.is_none_or(|archive| archive.cursor != cursor))
        {
            self.archive = Some(Archive { cursor, advanced: ctx.now() });
            self.outlet.archived = Some(cursor);
        }
        if ask.question.server == outlet::REPLAY {
            let visible = |message: &_| self.deletions.visible(message);
            ask.call.reply(self.outlet.replay(ask.question.cursor, ctx.message_bytes_max(), visible), ctx);
        } else {
            self.outlet.retain_for(ask.question.connection, ask.question.cursor, &self.config, ctx.now());
            self.outlet.serve(ask, &self.config, ctx);
        }
    }

    fn live_archive(&self, now: Time) -> Option<Archive> {
        self.archive.filter(|archive| now.since(archive.advanced) < ARCHIVE_TIMEOUT)
    }

    /// Whether new events must wait, or they would push out those that the archive has not read.
    pub(super) fn waits_for_archive<S: Service>(&self, ctx: &Ctx<'_, S>) -> bool {
        let lags = |archive: Archive| self.outlet.is_far_ahead(archive.cursor, &self.config, ctx.message_bytes_max());
        self.live_archive(ctx.now()).is_some_and(lags)
    }

    /// Replies to the consumers that wait.
    pub(super) fn reply_to_waiting<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) {
        self.outlet.keep_alive(ctx);
    }

    /// Takes the next step towards removing deleted records from memory and disk.
    pub(super) fn erase<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        if self.planned.is_none() && self.deletions.last > self.base.erased {
            let wait = if ctx.choose("relay.erase_soon") { Duration::ZERO } else { ERASE_AFTER };
            self.planned = Some(Erasure { at: ctx.now() + wait, last_deletion: self.deletions.last });
        }
        let Some(Erasure { last_deletion, .. }) = self.planned.filter(|it| it.at <= ctx.now()) else { return Ok(()) };
        let mut cut = match self.cut {
            Some(cut) if cut.erases.is_some() => cut,
            _ => Cut { erases: Some(last_deletion), ..self.start_file(ctx)? },
        };
        let mut entries = Vec::new();
        let mut bytes = 0;
        let usual = COPY_MESSAGES * ctx.message_bytes_max();
        // Even one message of the largest size is more than the window of a small run, so the limit is in bytes.
        let step_bytes = ctx.limit("COPY_BYTES", usual.min(4 << 10), usual);
        while bytes < step_bytes && cut.copied.max(self.outlet.gone()) < cut.seq {
            let erased = |message: &_| self.deletions.erased(message, last_deletion);
            let Some((seq, message)) = self.outlet.rewrite_next(cut.copied, erased) else { break };
            cut.copied = seq;
            bytes += message.len();
            entry::split(message, part_bytes(ctx), &mut entries, |offset, bytes| Entry::Copy { seq, offset, bytes });
        }
        self.cut = Some(cut);
        Ok(entry::append(&mut self.log, &entries, &mut ctx.disk())?)
    }

    fn start_file<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<Cut, Halt> {
        let entry = self.log.next();
        self.log.replace_from(entry, &[], &mut ctx.disk())?;
        Ok(Cut { entry, seq: self.seq(), copied: 0, erases: None })
    }

    /// Removes the files that the window no longer needs. `checkpoint` first saves what else follows from them.
    pub(super) fn cut_log<S: Service>(
        &mut self,
        ctx: &mut Ctx<'_, S>,
        checkpoint: impl FnOnce(&mut Ctx<'_, S>) -> Result<(), Halt>,
    ) -> Result<(), Halt> {
        if self.archive.is_some_and(|archive| ctx.now().since(archive.advanced) > self.archive_outage) {
            self.archive = None;
            self.outlet.archived = None;
        }
        if self.base.has_archive != self.archive.is_some() {
            self.base.has_archive ^= true;
            self.write_base(ctx)?;
        }
        let gone = self.outlet.gone();
        if self.cut.is_none() && gone > self.base.gone {
            self.cut = Some(self.start_file(ctx)?);
        }
        let Some(cut) = self.cut.take_if(|cut| cut.copied.max(gone) >= cut.seq) else { return Ok(()) };
        // The accounts and the base must be durable before the entries that could rebuild them are cut.
        checkpoint(ctx)?;
        self.write_base(ctx)?;
        self.log.cut_before(cut.entry, &mut ctx.disk())?;
        ctx.mark(mark!("relay.log_cut", start = cut.entry));
        self.deletions.forget(gone);
        // A busy relay needs no copies: its deletions leave the log in time.
        self.base.erased = self.base.erased.max(cut.erases.unwrap_or(cut.seq));
        self.planned.take_if(|planned| planned.last_deletion <= self.base.erased);
        if cut.erases.is_some() {
            self.write_base(ctx)?;
            ctx.mark(mark!("relay.erased"));
        }
        Ok(())
    }
}

fn part_bytes<S: Service>(ctx: &Ctx<'_, S>) -> usize {
    ctx.message_bytes_max().div_ceil(PARTS_PER_MESSAGE)
}
