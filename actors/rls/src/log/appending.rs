//! Appends: records that arrive for the first time go to the bookies, others get the answer that was lost.

use super::writer::Pending;
use super::{Phase, Runs, TerritoryLog};
use crate::chain::Member;
use crate::limits::record_bytes_max;
use crate::message::{Batch, BookieRequest, Reply, Request};
use crate::planted::Defect;
use component::{Call, Ctx};
use contract::mark;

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
}
