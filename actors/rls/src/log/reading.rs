//! Reads: records come from any bookie that has them, and only committed ones are returned.

use super::recovery::confirmed_until;
use super::{Phase, TerritoryLog};
use crate::chain::{Member, Stretch};
use crate::message::{BookieReply, BookieRequest, Record, Reply, Request};
use component::{Call, Ctx};
use contract::mark;
use std::collections::BTreeMap;

/// The reads that are under way.
#[derive(Clone, Debug, Default)]
pub(super) struct Reading {
    /// Long polls at the end of the log.
    waiting: Vec<LongPoll>,
    /// The open requests to bookies, by id.
    fetches: BTreeMap<u64, Fetch>,
}

/// A read whose first record is not committed yet.
#[derive(Clone, Debug)]
struct LongPoll {
    call: Call<Request>,
    from: u64,
    limit: u64,
}

/// Records that are being fetched.
#[derive(Clone, Debug)]
pub(super) struct Fetch {
    pub target: Target,
    pub part: Stretch,
    /// The bookies that were not asked yet; the last one is next.
    pub sources: Vec<Member>,
    /// The slots of other bookies, to ask after those.
    pub others: Vec<u32>,
}

/// The receiver of fetched records.
#[derive(Clone, Copy, Debug)]
pub(super) enum Target {
    /// A client.
    Reader(Call<Request>),
    /// A bookie that lacks them.
    Copy(Member),
}

impl TerritoryLog {
    /// The LSN after the last record that readers may get; `None` if this process serves no reads.
    pub(super) fn readable_until(&self) -> Option<u64> {
        match &self.phase {
            Phase::Writing(writer) => {
                Some(self.takeover.filling.unlisted_from(&self.list.chain).unwrap_or(writer.confirmed))
            }
            Phase::Sealing(replies) if self.takeover_lacks_space() => {
                Some(confirmed_until(self.list.chain.ledgers.last()?, replies))
            }
            _ => None,
        }
    }

    /// Answers a read, or lets it wait for its first record.
    pub(super) fn on_read(&mut self, call: Call<Request>, from: u64, limit: u64, ctx: &mut Ctx<'_, Self>) {
        let Some(end) = self.readable_until() else { return call.reply(Reply::NotOpen, ctx) };
        let start = self.list.chain.start();
        if from < start {
            return call.reply(Reply::Trimmed { start }, ctx);
        }
        if from >= end && matches!(self.phase, Phase::Sealing(_)) {
            // More records may be committed.
            return call.reply(Reply::NotOpen, ctx);
        }
        if from >= end {
            // A retry replaces its earlier copy.
            self.reading.waiting.retain(|poll| poll.call.from != call.from || poll.call.id != call.id);
            return self.reading.waiting.push(LongPoll { call, from, limit });
        }
        let Some((part, ensemble)) = self.list.chain.find(from) else { unreachable!("the list begins at its start") };
        let until = part.until.min(end).min(from.saturating_add(limit.max(1)));
        let fetch = Fetch {
            target: Target::Reader(call),
            part: Stretch { from, until, ..part },
            sources: ensemble.to_vec(),
            others: Vec::new(),
        };
        self.fetch(fetch, ctx);
    }

    /// Asks the next bookie; those that are silent come last. Gives up when all were asked. Perhaps another process has the
    /// log, and the bookies have dropped what this one knows.
    pub(super) fn fetch(&mut self, mut fetch: Fetch, ctx: &mut Ctx<'_, Self>) {
        fetch.sources.sort_by_key(|member| (self.bookies.is_readable(*member), self.bookies.replies(member.slot)));
        let listed = fetch.sources.pop().map(|source| source.slot);
        let Some(slot) = listed.or_else(|| fetch.others.pop().inspect(|_| ctx.mark(mark!("rls.unlisted_asked"))))
        else {
            if let Target::Reader(call) = fetch.target {
                call.reply(Reply::NotOpen, ctx);
            }
            return self.audit.stop_if(fetch.target);
        };
        let Stretch { ledger, from, until } = fetch.part;
        match self.ask(slot as usize, BookieRequest::Fetch { ledger, from, until }, ctx) {
            Some(id) => _ = self.reading.fetches.insert(id, fetch),
            None => self.fetch(fetch, ctx),
        }
    }

    pub(super) fn on_fetched(&mut self, id: u64, answer: Option<BookieReply>, ctx: &mut Ctx<'_, Self>) {
        let Some(fetch) = self.reading.fetches.remove(&id) else { return };
        let records: Vec<Record> = if let Some(BookieReply::Fetched(records)) = answer { records } else { Vec::new() };
        let wanted = fetch.part.until - fetch.part.from;
        if records.is_empty() || records.len() as u64 > wanted {
            return self.fetch(fetch, ctx);
        }
        match fetch.target {
            Target::Reader(call) => call.reply(Reply::Rows { from: fetch.part.from, records }, ctx),
            Target::Copy(member) => self.copy(member, fetch.part, records, ctx),
        }
    }

    /// Answers the reads whose first record is now committed.
    pub(super) fn serve_waiting(&mut self, ctx: &mut Ctx<'_, Self>) {
        for LongPoll { call, from, limit } in std::mem::take(&mut self.reading.waiting) {
            self.on_read(call, from, limit, ctx);
        }
    }

    /// Tells the reads that still wait that there is nothing. If this takeover is not finished, or too few bookies answer,
    /// another process may have the log by now, and the readers should look for it.
    pub(super) fn end_long_polls(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Phase::Writing(writer) = &self.phase else { return };
        let silent = writer.ensemble().iter().filter(|member| !self.bookies.is_readable(**member)).count();
        let has_log = self.takeover.is_complete && silent < writer.quorum;
        for LongPoll { call, from, .. } in std::mem::take(&mut self.reading.waiting) {
            call.reply(if has_log { Reply::Rows { from, records: Vec::new() } } else { Reply::NotOpen }, ctx);
        }
    }

    /// Sends all readers to look for the process that has the log now.
    pub(super) fn stop_reading(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Reading { waiting, fetches } = std::mem::take(&mut self.reading);
        for poll in waiting {
            poll.call.reply(Reply::NotOpen, ctx);
        }
        for fetch in fetches.into_values() {
            if let Target::Reader(call) = fetch.target {
                call.reply(Reply::NotOpen, ctx);
            }
        }
    }
}
