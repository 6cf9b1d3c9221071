//! Appends records, and keeps the current ledger on working bookies.
//!
//! 1. Compare the batch with its producer's last number, so that a retry is not appended again (Q3).
//! 2. Send the records to every bookie of the ensemble.
//! 3. Commit them in LSN order, each once a quorum has it. A recovery stops at the first gap, so it would lose a record
//!    that was acknowledged out of order (Q1).

use super::writer::{Pending, Writer};
use super::{Phase, Quorums, TerritoryLog};
use crate::chain::{Ledger, Member};
use crate::limits::record_bytes_max;
use crate::message::{Batch, BookieReply, BookieRequest, LedgerId, Reply, Request};
use crate::planted::Defect;
use component::{Call, Ctx};
use contract::{limit, mark};
use std::collections::VecDeque;

/// The approximate payload of one request to a bookie.
const ADD_BYTES: usize = 256 << 10;

pub(super) fn add_bytes(ctx: &mut Ctx<'_, TerritoryLog>) -> usize {
    limit!(ctx, ADD_BYTES, 32)
}

impl TerritoryLog {
    pub(super) fn on_append(&mut self, call: Call<Request>, epoch: u64, batch: Batch, ctx: &mut Ctx<'_, Self>) {
        let writer = match &mut self.phase {
            Phase::Writing(writer) if self.takeover.is_complete && epoch == self.list.chain.epoch => writer,
            _ => return call.reply(Reply::NotOpen, ctx),
        };
        let Some(end) = batch.last() else { return ctx.mark(mark!("rls.invalid")) };
        let is_own = |pending: &&mut Pending| pending.record.producer == batch.producer;
        let committed = self.producers.last(batch.producer);
        let last = match writer.pending.iter_mut().rfind(is_own) {
            Some(pending) => pending.record.number,
            None => committed.map_or(0, |last| last.number),
        };
        if self.config.planted.has(Defect::AppendsRetryAgain) {
            return self.accept(call, last, batch, ctx);
        }
        if last >= batch.first {
            ctx.mark(mark!("rls.sent_again"));
            let waits = writer.pending.iter_mut().rev().filter(is_own).find(|pending| pending.record.number <= end);
            return match (waits, committed) {
                (Some(pending), _) => pending.call = Some(call),
                (None, Some(last)) => call.reply(Reply::Appended { number: last.number, lsn: last.lsn }, ctx),
                (None, None) => unreachable!("a number is known from a record"),
            };
        }
        self.accept(call, last, batch, ctx);
    }

    /// Sends a batch to the bookies if it follows `last`, its producer's last number, and there is room.
    fn accept(&mut self, call: Call<Request>, last: u64, batch: Batch, ctx: &mut Ctx<'_, Self>) {
        let Phase::Writing(writer) = &mut self.phase else { unreachable!("only an open log accepts records") };
        // Only new records are refused: `record_bytes` may have been lowered since the others were appended.
        let most = self.config.record_bytes.min(record_bytes_max(ctx.message_bytes_max()));
        if batch.payloads.iter().any(|payload| payload.len() > most) {
            return call.reply(Reply::TooLong { most }, ctx);
        }
        // The next three conditions are temporary, so the client gets no reply, and retries.
        if batch.first > last + 1 {
            return ctx.mark(mark!("rls.too_early"));
        }
        if self.bookies.lack_space(writer.quorum) {
            return ctx.mark(mark!("rls.bookies_full", log = self.territory));
        }
        let is_full = writer.bytes() + batch.bytes() > self.config.window_bytes && !writer.pending.is_empty();
        if is_full || writer.pending.len() >= self.config.window {
            return ctx.mark(mark!("rls.window_full"));
        }
        let new = writer.pending.len();
        let members = writer.ensemble().to_vec();
        writer.pending.extend(batch.records().map(Pending::new));
        // Records commit in order, so the reply for the last one covers the batch.
        if let Some(last) = writer.pending.back_mut() {
            last.call = Some(call);
        }
        self.send(new, &members, ctx);
    }

    /// Sends the pending records from the `skip`-th on to these bookies.
    pub(super) fn send(&self, skip: usize, members: &[Member], ctx: &mut Ctx<'_, Self>) {
        let Phase::Writing(writer) = &self.phase else { return };
        let ledger = writer.id;
        let confirmed = writer.confirmed;
        let mut first = confirmed + skip as u64;
        let add_bytes = self.config.window_bytes.min(add_bytes(ctx));
        for records in writer.batches(skip, add_bytes, ctx.message_bytes_max()) {
            for &Member { slot, disk } in members {
                let add = BookieRequest::Add {
                    ledger,
                    disk,
                    first,
                    records: records.clone(),
                    confirmed,
                    copy: self.takeover.uses_reserve,
                };
                self.ask(slot as usize, add, ctx);
            }
            first += records.len() as u64;
        }
    }

    /// Handles a bookie's reply to pending records, or a timeout.
    pub(super) fn on_added(
        &mut self,
        member: Member,
        add: BookieRequest,
        reply: Option<&BookieReply>,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let Phase::Writing(writer) = &mut self.phase else { return };
        let BookieRequest::Add { ledger, first, records, .. } = &add else { return };
        if writer.id != *ledger || !writer.ensemble().contains(&member) {
            return;
        }
        match reply {
            Some(BookieReply::Added) => {
                for lsn in (*first..).take(records.len()) {
                    writer.hold(lsn, member);
                }
            }
            Some(BookieReply::Fenced) => self.step_down(ctx),
            // As long as no other bookie takes its place, this one is still needed.
            None => _ = self.ask(member.slot as usize, add, ctx),
            Some(_) => {}
        }
    }

    /// Acknowledges the records that enough bookies have.
    pub(super) fn commit(&mut self, ctx: &mut Ctx<'_, Self>) {
        // A takeover would not find the records of an unlisted ledger.
        let Some(listed) = self.listed() else { return };
        let quorum = if self.config.planted.has(Defect::AckAfterOneCopy) { 1 } else { listed.quorum };
        let ensemble = listed.last().ensemble.clone();
        let Phase::Writing(writer) = &mut self.phase else { return };
        let before = writer.confirmed;
        while let Some((lsn, pending)) = writer.commit(&ensemble, quorum) {
            self.producers.note(&pending.record, lsn);
            let number = pending.record.number;
            if let Some(call) = pending.call {
                call.reply(Reply::Appended { number, lsn }, ctx);
            }
        }
        let next = writer.confirmed;
        let is_settled = writer.is_settled();
        self.producers.forget(self.config.producers);
        if !self.takeover.is_complete && is_settled {
            self.takeover.is_complete = true;
            self.takeover.uses_reserve = false;
            self.answer_opener(Reply::Opened { epoch: self.list.chain.epoch, next }, ctx);
        }
        if next > before {
            ctx.mark(mark!("rls.committed", records = next - before));
            self.serve_waiting(ctx);
        }
    }

    /// Does the most urgent of these: replace a failed bookie, list the ledger, begin the next one, trim, or audit. Commits
    /// may wait for the first two, so they come first.
    pub(super) fn maintain_ledger(&mut self, ctx: &mut Ctx<'_, Self>) {
        let is_garbage = self.is_last_ledger_garbage();
        if is_garbage && self.bookies.replying() < self.config.quorums().ack {
            // It cannot begin the next ledger, but another process may. Other logs wait for the space.
            return self.step_down(ctx);
        }
        let listed_from = self.listed().map(Ledger::first);
        let Phase::Writing(writer) = &mut self.phase else { return };
        let LedgerId { epoch, roll, .. } = writer.id;
        let size = writer.quorum..=self.config.quorums().write;
        let is_up = |member| self.bookies.is_up(member);
        if let Some(better) = self.bookies.choose(writer.ensemble(), is_up, size, epoch + roll) {
            ctx.mark(mark!("rls.ensemble_changed"));
            let new = writer.change(better);
            self.send(0, &new, ctx);
            if listed_from.is_some() {
                self.list_ledger(ctx);
            }
        } else if listed_from.is_none() || self.list.is_full {
            if writer.is_carried() {
                self.list_ledger(ctx);
            }
        } else if is_garbage || listed_from.is_some_and(|first| writer.confirmed - first >= self.config.ledger_records)
        {
            ctx.mark(mark!("rls.rolled"));
            let first = writer.confirmed;
            let pending = writer.pending.clone();
            self.begin_ledger(roll + 1, first, pending, ctx);
        } else if !self.trim(ctx) {
            self.audit(ctx);
        }
    }

    /// Begins a ledger with records of the one before, if there are enough bookies.
    pub(super) fn begin_ledger(&mut self, roll: u64, first: u64, carried: VecDeque<Pending>, ctx: &mut Ctx<'_, Self>) {
        let Quorums { ack, write } = self.config.quorums();
        let id = LedgerId { log: self.territory, epoch: self.list.chain.epoch, roll };
        let is_empty = carried.is_empty();
        let needs_no_room = self.takeover.uses_reserve || (is_empty && self.lacks_space());
        let bookies = if needs_no_room { &self.bookies.including_full() } else { &self.bookies };
        let Some(ensemble) = bookies.choose(&[], |_| true, ack..=write, id.epoch + roll) else { return };
        self.phase = Phase::Writing(Writer::new(id, ack, first, ensemble.clone(), carried));
        self.send(0, &ensemble, ctx);
        // No bookie was asked, so no reply will prompt the next step.
        if is_empty {
            self.list_ledger(ctx);
        }
    }
}
