//! Appends: records that arrive for the first time go to the bookies, others get the answer that was lost.

use super::writer::{Pending, Writer};
use super::{Phase, Runs, TerritoryLog};
use crate::chain::{Ledger, Member};
use crate::limits::record_bytes_max;
use crate::message::{Batch, BookieRequest, LedgerId, Reply, Request};
use crate::planted::Defect;
use component::{Call, Ctx};
use contract::mark;
use std::collections::VecDeque;

/// The payload that one request to a bookie has, about.
const ADD_BYTES: usize = 256 << 10;

impl TerritoryLog {
    pub(super) fn on_append(&mut self, call: Call<Request>, epoch: u64, batch: Batch, ctx: &mut Ctx<'_, impl Runs>) {
        let writer = match &mut self.phase {
            Phase::Writing(writer) if self.opened && epoch == self.chain.epoch => writer,
            _ => return call.answer(Reply::NotOpen, ctx),
        };
        let Some(end) = batch.last() else { return ctx.mark(mark!("rls.invalid")) };
        let is_own = |pending: &&mut Pending| pending.record.producer == batch.producer;
        let (pending, known) = (writer.pending.iter_mut().rev().find(is_own), self.producers.last(batch.producer));
        let last = pending.map(|pending| pending.record.number).or(known.map(|last| last.number)).unwrap_or_default();
        if self.config.planted.has(Defect::AppendsRetryAgain) {
            return self.accept(call, last, batch, ctx);
        }
        if last >= batch.first {
            ctx.mark(mark!("rls.sent_again"));
            let waits = writer.pending.iter_mut().rev().filter(is_own).find(|pending| pending.record.number <= end);
            return match (waits, known) {
                (Some(pending), _) => pending.call = Some(call),
                (None, Some(last)) => call.answer(Reply::Appended { number: last.number, lsn: last.lsn }, ctx),
                (None, None) => unreachable!("a number is known from a record"),
            };
        }
        self.accept(call, last, batch, ctx);
    }

    /// Sends a batch to the bookies if it follows `last`, its producer's last number, and there is room.
    fn accept(&mut self, call: Call<Request>, last: u64, batch: Batch, ctx: &mut Ctx<'_, impl Runs>) {
        let Phase::Writing(writer) = &mut self.phase else { unreachable!("only an open log accepts records") };
        // Only new records are refused: `record_bytes` may have been lowered since the others were appended.
        let most = self.config.record_bytes.min(record_bytes_max(ctx.message_bytes_max()));
        if batch.payloads.iter().any(|payload| payload.len() > most) {
            return call.answer(Reply::TooLong { most }, ctx);
        }
        // The client sends these again.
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
        let (new, members) = (writer.pending.len(), writer.ensemble().to_vec());
        writer.pending.extend(batch.records().map(|record| Pending { record, holders: Vec::new(), call: None }));
        // The answer to the last one is the answer to all.
        writer.pending.back_mut().into_iter().for_each(|last| last.call = Some(call));
        self.send(new, &members, ctx);
    }

    /// Sends the open records from the `skip`-th on to these bookies.
    pub(super) fn send(&self, skip: usize, members: &[Member], ctx: &mut Ctx<'_, impl Runs>) {
        let Phase::Writing(writer) = &self.phase else { return };
        let (ledger, confirmed) = (writer.id, writer.confirmed);
        let mut first = confirmed + skip as u64;
        for records in writer.batches(skip, self.config.window_bytes.min(ADD_BYTES), ctx.message_bytes_max()) {
            for &Member { slot, disk } in members {
                let add = BookieRequest::Add {
                    ledger,
                    disk,
                    first,
                    records: records.clone(),
                    confirmed,
                    copy: self.uses_reserve,
                };
                self.ask(slot as usize, add, ctx);
            }
            first += records.len() as u64;
        }
    }

    /// Acknowledges the records that enough bookies have.
    pub(super) fn commit(&mut self, ctx: &mut Ctx<'_, impl Runs>) {
        let Some(listed) = self.listed() else { return };
        let quorum = if self.config.planted.has(Defect::AckAfterOneCopy) { 1 } else { listed.quorum };
        let ensemble = listed.last().ensemble.clone();
        let Phase::Writing(writer) = &mut self.phase else { return };
        let before = writer.confirmed;
        while let Some((lsn, open)) = writer.commit(&ensemble, quorum) {
            self.producers.note(&open.record, lsn);
            let number = open.record.number;
            open.call.into_iter().for_each(|call| call.answer(Reply::Appended { number, lsn }, ctx));
        }
        let (next, is_settled) = (writer.confirmed, writer.is_settled());
        self.producers.forget(self.config.producers);
        if !self.opened && is_settled {
            (self.opened, self.uses_reserve) = (true, false);
            self.answer_opener(Reply::Opened { epoch: self.chain.epoch, next }, ctx);
        }
        if next > before {
            ctx.mark(mark!("rls.committed", records = next - before));
            self.serve_waiting(ctx);
        }
    }

    /// The most urgent thing that the ledger, or the list, needs.
    pub(super) fn maintain_ledger(&mut self, ctx: &mut Ctx<'_, impl Runs>) {
        if self.opened && self.lacks_space() && !self.is_full && self.trim(ctx) {
            return;
        }
        let is_garbage = self.is_last_ledger_garbage();
        let (quorums, first) = (self.config.quorums(), self.listed().map(Ledger::first));
        let Phase::Writing(writer) = &mut self.phase else { return };
        let LedgerId { epoch, roll, .. } = writer.id;
        let quorums = (writer.quorum, quorums.1);
        if let Some(better) =
            self.bookies.choose(writer.ensemble(), |member| self.bookies.is_up(member), quorums, epoch + roll)
        {
            ctx.mark(mark!("rls.ensemble_changed"));
            let new = writer.change(better);
            self.send(0, &new, ctx);
            if first.is_some() {
                self.list_ledger(ctx);
            }
        } else if first.is_none() || self.is_full {
            if writer.is_carried() {
                self.list_ledger(ctx);
            }
        } else if is_garbage || first.is_some_and(|first| writer.confirmed - first >= self.config.ledger_records) {
            ctx.mark(mark!("rls.rolled"));
            let (first, open) = (writer.confirmed, writer.pending.clone());
            self.begin_ledger(roll + 1, first, open, ctx);
        } else if !self.trim(ctx) {
            self.audit(ctx);
        }
    }

    /// Begins a ledger with records of the one before, if there are enough bookies.
    pub(super) fn begin_ledger(
        &mut self,
        roll: u64,
        first: u64,
        carried: VecDeque<Pending>,
        ctx: &mut Ctx<'_, impl Runs>,
    ) {
        let (quorum, want) = self.config.quorums();
        let id = LedgerId { log: self.territory, epoch: self.chain.epoch, roll };
        let is_empty = carried.is_empty();
        let needs_no_room = self.uses_reserve || (is_empty && self.lacks_space());
        let bookies = if needs_no_room { &self.bookies.including_full() } else { &self.bookies };
        let Some(ensemble) = bookies.choose(&[], |_| true, (quorum, want), id.epoch + roll) else { return };
        self.phase = Phase::Writing(Writer::new(id, quorum, first, ensemble.clone(), carried));
        self.send(0, &ensemble, ctx);
        // No bookie was asked, so no reply will prompt the next step.
        if is_empty {
            self.list_ledger(ctx);
        }
    }
}
