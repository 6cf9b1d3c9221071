//! Reads: records come from any bookie that has them, and only committed ones are returned.

use super::{Phase, Runs, TerritoryLog};
use crate::chain::{Member, Stretch};
use crate::message::{BookieReply, BookieRequest, Record, Reply, Request};
use component::{Call, Ctx};
use std::collections::BTreeMap;

/// The reads that are under way.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// They wait for the record with that LSN; and how many they want.
    waiting: Vec<(Call<Request>, u64, u64)>,
    /// By the id of the question to the bookie.
    fetches: BTreeMap<u64, Fetch>,
}

/// Records that are being fetched.
#[derive(Clone, Debug)]
pub struct Fetch {
    /// Who needs them.
    pub target: Target,
    /// Which records.
    pub part: Stretch,
    /// The bookies that were not asked yet; the last one is next.
    pub sources: Vec<Member>,
}

/// Who needs records.
#[derive(Clone, Copy, Debug)]
pub enum Target {
    /// A client.
    Reader(Call<Request>),
    /// A bookie that lacks them.
    Copy(Member),
}

impl TerritoryLog {
    /// Answers a read, or lets it wait for its first record.
    pub(super) fn on_read(&mut self, call: Call<Request>, from: u64, limit: u64, ctx: &mut Ctx<'_, impl Runs>) {
        let Phase::Writing(writer) = &self.phase else { return call.answer(Reply::NotOpen, ctx) };
        let (start, end) = (self.chain.start(), writer.confirmed);
        if from < start {
            return call.answer(Reply::Trimmed { start }, ctx);
        }
        if from >= end {
            // A repeated question replaces the one before.
            self.reading.waiting.retain(|(waiting, ..)| (waiting.from, waiting.id) != (call.from, call.id));
            return self.reading.waiting.push((call, from, limit));
        }
        let Some((part, ensemble)) = self.chain.find(from) else { unreachable!("the list begins at its start") };
        let until = part.until.min(end).min(from.saturating_add(limit.max(1)));
        let fetch =
            Fetch { target: Target::Reader(call), part: Stretch { from, until, ..part }, sources: ensemble.to_vec() };
        self.fetch(fetch, ctx);
    }

    /// Asks the next bookie; those that are silent come last. Gives up when all were asked. Perhaps another process has the
    /// log, and the bookies have dropped what this one knows.
    pub(super) fn fetch(&mut self, mut fetch: Fetch, ctx: &mut Ctx<'_, impl Runs>) {
        fetch.sources.sort_by_key(|member| (self.bookies.is_readable(*member), self.bookies.replies(member.slot)));
        let Some(source) = fetch.sources.pop() else {
            if let Target::Reader(call) = fetch.target {
                call.answer(Reply::NotOpen, ctx);
            }
            return self.audit.stop_if(fetch.target);
        };
        let Stretch { ledger, from, until } = fetch.part;
        match self.ask(source.slot as usize, BookieRequest::Fetch { ledger, from, until }, ctx) {
            Some(id) => _ = self.reading.fetches.insert(id, fetch),
            None => self.fetch(fetch, ctx),
        }
    }

    pub(super) fn on_fetched(&mut self, id: u64, answer: Option<BookieReply>, ctx: &mut Ctx<'_, impl Runs>) {
        let Some(fetch) = self.reading.fetches.remove(&id) else { return };
        let records: Vec<Record> = if let Some(BookieReply::Fetched(records)) = answer { records } else { Vec::new() };
        let wanted = fetch.part.until - fetch.part.from;
        if records.is_empty() || records.len() as u64 > wanted {
            return self.fetch(fetch, ctx);
        }
        match fetch.target {
            Target::Reader(call) => call.answer(Reply::Rows { from: fetch.part.from, records }, ctx),
            Target::Copy(member) => self.copy(member, fetch.part, records, ctx),
        }
    }

    /// Answers the reads whose first record is now committed.
    pub(super) fn serve_waiting(&mut self, ctx: &mut Ctx<'_, impl Runs>) {
        for (call, from, limit) in std::mem::take(&mut self.reading.waiting) {
            self.on_read(call, from, limit, ctx);
        }
    }

    /// Tells the reads that still wait that there is nothing. If this takeover is not finished, or too few bookies answer,
    /// another process may have the log by now, and the readers should look for it.
    pub(super) fn end_long_polls(&mut self, ctx: &mut Ctx<'_, impl Runs>) {
        let Phase::Writing(writer) = &self.phase else { return };
        let silent = writer.ensemble().iter().filter(|member| !self.bookies.is_readable(**member)).count();
        let has_log = self.opened && silent < writer.quorum;
        for (call, from, _) in std::mem::take(&mut self.reading.waiting) {
            call.answer(if has_log { Reply::Rows { from, records: Vec::new() } } else { Reply::NotOpen }, ctx);
        }
    }

    /// The log is somebody else's now.
    pub(super) fn stop_reading(&mut self, ctx: &mut Ctx<'_, impl Runs>) {
        let Reading { waiting, fetches } = std::mem::take(&mut self.reading);
        let reader = |fetch: Fetch| if let Target::Reader(call) = fetch.target { Some(call) } else { None };
        let readers = waiting.into_iter().map(|(call, ..)| call).chain(fetches.into_values().filter_map(reader));
        readers.for_each(|call| call.answer(Reply::NotOpen, ctx));
    }
}
