//! A log on the disk of one node, as slow and as busy as you say. With it you try how territories would do on another log,
//! before they move there: see the role `shadow`.
//!
//! One process serves all logs and keeps one copy of them, so a lost disk loses them. Everything that it keeps is in memory too.

use crate::limits::{OVERHEAD, fitting, record_bytes_max};
use crate::message::{Action, Batch, Claim, Holder, Record, Reply, Request, Status};
use crate::producers::{PRODUCERS_MAX, Producers};
use component::{Call, Ctx, Service};
use contract::codec::BODY_MAX;
use contract::{Duration, Halt, Time, limit, mark};
use log::{Failure, Log};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The name of its journal.
const LOG: &str = "single.log";
/// Bytes after which the journal begins another file.
const FILE_BYTES: u64 = 1 << 20;
/// The journal is cut once it has so many entries that nobody needs.
const CUT_AFTER: u64 = 1_000;
/// Readers who have everything get a reply after so long.
const LONG_POLL: Duration = Duration::from_secs(1);

component::config! {
    /// Configuration of the log.
    pub struct Config {
        takes: Duration = millis(0, 0..=10_000, "how long a commit takes, besides the disk"),
        at_once: usize = count(1_000, 1..=1_000, "commits that are made at the same time; others wait for them"),
    }
}

/// The log's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The oldest commit is due.
    Commit,
    /// Readers get a reply.
    Idle,
}

/// An entry of the journal.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    /// The log has another owner since this epoch.
    Owned(u32, (u64, u64)),
    /// Records of a log, and the LSN of the first.
    Added(u32, u64, Vec<Record>),
    /// All logs without their records, because entries before this one will go.
    Heads(BTreeMap<u32, Head>),
}

/// A log without its records.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Head {
    owner: u64,
    /// The epoch in which the owner took the log over.
    epoch: u64,
    /// The first LSN that is kept.
    start: u64,
    /// The LSN of the next record; 0 before the first.
    next: u64,
    producers: Producers,
}

/// A log.
#[derive(Clone, Debug, Default)]
struct Kept {
    head: Head,
    records: VecDeque<Record>,
    released: BTreeMap<Holder, u64>,
}

/// An append that waits, or is being made until some time.
#[derive(Clone, Debug)]
struct Append {
    call: Call<Request>,
    log: u32,
    epoch: u64,
    batch: Batch,
    due: Option<Time>,
}

#[derive(Clone, Copy, Debug)]
struct BatchEnd {
    log: u32,
    lsn: u64,
}

/// The process.
#[derive(Clone, Debug)]
pub struct Single {
    config: Arc<Config>,
    journal: Log<Entry>,
    logs: BTreeMap<u32, Kept>,
    /// The log and the last LSN of each entry of the journal that has records.
    batches: BTreeMap<u64, BatchEnd>,
    /// The first ones are being made.
    appends: VecDeque<Append>,
    readers: Vec<component::Request<Request>>,
}

impl Service for Single {
    type Config = Config;
    type Heard = component::Request<Request>;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut logs = BTreeMap::new();
        let mut batches = BTreeMap::new();
        let random = ctx.random();
        let each = |number, entry| take(&mut logs, &mut batches, number, entry);
        let file_bytes = limit!(ctx, FILE_BYTES, 512);
        let journal = Log::recover((LOG, file_bytes), random, &mut ctx.disk(), each)?;
        let appends = VecDeque::new();
        let readers = Vec::new();
        Ok(Single { config: Arc::clone(config), journal, logs, batches, appends, readers })
    }

    fn hear(
        &mut self,
        component::Request { call, question }: component::Request<Request>,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        let Request { log, action } = question;
        let kept = self.logs.entry(log).or_default();
        match action {
            Action::Open(claim) => self.open(call, log, claim, ctx),
            Action::Append { epoch, batch } => {
                let most = record_bytes_max(ctx.message_bytes_max());
                if batch.last().is_none() {
                    ctx.mark(mark!("rls.invalid"));
                } else if batch.payloads.iter().any(|payload| payload.len() > most) {
                    call.reply(Reply::TooLong { most }, ctx);
                } else if self.appends.iter().all(|it| (it.call.from, it.call.id) != (call.from, call.id)) {
                    self.appends.push_back(Append { call, log, epoch, batch, due: None });
                    self.begin(ctx);
                }
                Ok(())
            }
            action @ Action::Read { .. } => {
                self.readers.retain(|ask| (ask.call.from, ask.call.id) != (call.from, call.id));
                self.serve(call, Request { log, action }, ctx);
                Ok(())
            }
            Action::Release { holder, below, .. } => {
                let known = kept.released.entry(holder).or_default();
                *known = below.max(*known);
                call.reply(Reply::Released, ctx);
                self.trim(log, ctx)
            }
            Action::Status => {
                let Head { owner, epoch, start, next, .. } = kept.head;
                let released = kept.released.iter().map(|(holder, below)| (*holder, *below)).collect();
                let known = Status { open: epoch > 0, epoch, owner, start, next, released, ..Status::default() };
                call.reply(Reply::Status(Status { logs: u32::MAX, ledgers: 1, ..known }), ctx);
                Ok(())
            }
        }
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Commit => self.commit(ctx),
            Timer::Idle => {
                for component::Request { call, question: Request { log, .. } } in std::mem::take(&mut self.readers) {
                    let from = self.logs.get(&log).map_or(1, |kept| kept.next());
                    call.reply(Reply::Rows { from, records: Vec::new() }, ctx);
                }
                Ok(())
            }
        }
    }
}

impl Kept {
    fn next(&self) -> u64 {
        self.head.next.max(1)
    }

    /// Forgets the records before an LSN.
    fn forget(&mut self, below: u64) {
        let start = self.next() - self.records.len() as u64;
        let count = below.saturating_sub(start).min(self.records.len() as u64);
        self.records.drain(..count as usize);
        self.head.start = start + count;
    }
}

impl Single {
    fn open(&mut self, call: Call<Request>, log: u32, claim: Claim, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let kept = self.logs.entry(log).or_default();
        let known = (kept.head.owner, kept.head.epoch);
        let Some(owned) = claim.grant(known, kept.head.epoch + 1) else {
            call.reply(Reply::Replaced { epoch: kept.head.epoch }, ctx);
            return Ok(());
        };
        let opened = Reply::Opened { epoch: owned.1, next: kept.next() };
        if owned == known || self.add(vec![Entry::Owned(log, owned)], ctx)? {
            call.reply(opened, ctx);
        }
        Ok(())
    }

    /// Begins the commits that need not wait.
    fn begin(&mut self, ctx: &mut Ctx<'_, Self>) {
        let due = ctx.now() + self.config.takes;
        for append in self.appends.iter_mut().take(self.config.at_once) {
            append.due.get_or_insert(due);
        }
        ctx.wake_at(Timer::Commit, self.appends.front().and_then(|it| it.due));
    }

    /// Ends the commits that are due, with one sync.
    fn commit(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let now = ctx.now();
        let due = self.appends.iter().take_while(|it| it.due.is_some_and(|due| due <= now));
        // They share one write of the journal, whose size is limited. The others follow at once.
        let sizes = due.clone().map(|it| it.batch.bytes() + OVERHEAD * it.batch.payloads.len());
        let due = due.count().min(fitting(BODY_MAX, sizes));
        let mut entries = Vec::new();
        let mut answers = Vec::new();
        let mut ends = BTreeMap::new();
        let mut producers = BTreeSet::new();
        for Append { call, log, epoch, batch, .. } in self.appends.drain(..due) {
            let Kept { head, .. } = self.logs.entry(log).or_default();
            let last = head.producers.last(batch.producer);
            let known = last.map_or(0, |last| last.number);
            // The same records may have come with two requests. The second one is asked again.
            if !producers.insert((log, batch.producer)) {
                continue;
            }
            if epoch != head.epoch {
                answers.push((call, Reply::Replaced { epoch: head.epoch }));
            } else if let Some(last) = last.filter(|last| batch.first <= last.number) {
                answers.push((call, Reply::Appended { number: last.number, lsn: last.lsn }));
            } else if batch.first == known + 1 {
                let next = ends.entry(log).or_insert(head.next.max(1));
                let first = *next;
                let number = batch.first + batch.payloads.len() as u64 - 1;
                *next += batch.payloads.len() as u64;
                answers.push((call, Reply::Appended { number, lsn: *next - 1 }));
                entries.push(Entry::Added(log, first, batch.records().collect()));
            }
        }
        // If the disk refuses, the replies would be wrong. Whoever asked asks again.
        if entries.is_empty() || self.add(entries, ctx)? {
            for (call, reply) in answers {
                call.reply(reply, ctx);
            }
        }
        self.begin(ctx);
        for component::Request { call, question } in std::mem::take(&mut self.readers) {
            self.serve(call, question, ctx);
        }
        Ok(())
    }

    /// Makes entries durable, unless the disk refuses.
    fn add(&mut self, entries: Vec<Entry>, ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        match self.journal.append_all(&entries, &mut ctx.disk()) {
            Ok(first) => {
                for (number, entry) in (first..).zip(entries) {
                    take(&mut self.logs, &mut self.batches, number, entry);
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

    /// Answers a reader, or lets it wait for the next record.
    fn serve(&mut self, call: Call<Request>, question: Request, ctx: &mut Ctx<'_, Self>) {
        let Action::Read { from, limit } = question.action else { return };
        let Some(kept) = self.logs.get(&question.log) else { return };
        let start = kept.next() - kept.records.len() as u64;
        if from < start {
            call.reply(Reply::Trimmed { start }, ctx);
        } else if from < kept.next() {
            let wanted = kept.records.iter().skip((from - start) as usize).take(limit as usize);
            let count = fitting(ctx.message_bytes_max(), wanted.clone().map(|record| record.payload.len()));
            let records = wanted.take(count).cloned().collect();
            call.reply(Reply::Rows { from, records }, ctx);
        } else {
            self.readers.push(component::Request { call, question });
            if !ctx.timer_is_set(Timer::Idle) {
                ctx.set_timer(Timer::Idle, LONG_POLL);
            }
        }
    }

    /// Forgets the records that all holders have released, and cuts the journal now and then.
    fn trim(&mut self, log: u32, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let kept = self.logs.entry(log).or_default();
        let below = Holder::ALL.iter().map(|holder| kept.released.get(holder).copied().unwrap_or(0)).min();
        kept.forget(below.unwrap_or(0));
        while let Some(first) = self.batches.first_entry()
            && self.logs.get(&first.get().log).is_none_or(|kept| kept.head.start > first.get().lsn)
        {
            first.remove();
        }
        let needed = self.batches.first_key_value().map_or(self.journal.next(), |(entry, _)| *entry);
        // A cut adds an entry, which alone must not cause the next one.
        if needed - self.journal.start() < limit!(ctx, CUT_AFTER, 2) {
            return Ok(());
        }
        let heads = self.logs.iter().map(|(log, kept)| (*log, kept.head.clone())).collect();
        if self.add(vec![Entry::Heads(heads)], ctx)? {
            match self.journal.cut_before(needed, &mut ctx.disk()) {
                Ok(()) | Err(Failure::Refused(_)) => {}
                Err(failure) => return Err(failure.into()),
            }
        }
        Ok(())
    }
}

/// Takes in an entry of the journal.
fn take(logs: &mut BTreeMap<u32, Kept>, batches: &mut BTreeMap<u64, BatchEnd>, number: u64, entry: Entry) {
    match entry {
        Entry::Owned(log, (owner, epoch)) => {
            let head = &mut logs.entry(log).or_default().head;
            head.owner = owner;
            head.epoch = epoch;
        }
        Entry::Added(log, first, records) => {
            let kept = logs.entry(log).or_default();
            assert!(kept.records.is_empty() || kept.next() == first, "a log has no gap");
            for (record, lsn) in records.iter().zip(first..) {
                kept.head.producers.note(record, lsn);
            }
            kept.head.producers.forget(PRODUCERS_MAX);
            kept.head.next = first + records.len() as u64;
            batches.insert(number, BatchEnd { log, lsn: kept.next() - 1 });
            kept.records.extend(records);
        }
        Entry::Heads(heads) => {
            for (log, head) in heads {
                let kept = logs.entry(log).or_default();
                let start = head.start;
                kept.head = head;
                kept.forget(start);
            }
        }
    }
}
