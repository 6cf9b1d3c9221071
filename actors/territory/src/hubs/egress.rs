//! Publishes what happens in a territory, entry by entry, beside its host.
//!
//! ```text
//!              last record        snapshot loaded          entry, entry ...
//!   Finding --------------> Loading ------------> Following ---------------> one batch after the other to the stream
//! ```
//!
//! The stream itself says how far it is: its last record names the entry. If the egress is lost, the next one reads the newest
//! snapshot and goes on after that entry. If the snapshot is newer, the readers are told which versions they have missed.

mod backlog;
mod planted;

use crate::decay::Rounding;
use crate::entry::Entry;
use crate::event::Event;
use crate::fact::Fact;
use crate::follower::{self, Follower};
use crate::graph::Edge;
use crate::hubs::message::{Barrier, Consume, Publish, Pulse, Record, What};
use crate::limits::Limits;
use crate::loading::Loaded;
use crate::locator::HOST_TIMEOUT_MAX;
use crate::message::{FORMAT, Format};
use crate::planted::{Defect, Planted};
use crate::state::{State, Subgraph};
use backlog::Backlog;
use component::{Backoff, Ctx, Reply, Request, Service, To, once};
use contract::calls::Retry;
use contract::{Blob, Duration, Halt, Time, codec, limit};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// Records of a batch, at most.
const BATCH: usize = 100;
/// Bytes after which a batch ends.
const BATCH_BYTES: usize = 100_000;
/// The memory of a queued record, apart from its encoding.
const RECORD_OVERHEAD_BYTES: usize = 48;
/// The time after which an idle egress repeats its release.
const RELEASE_EVERY: Duration = Duration::from_secs(10);

component::config! {
    /// Configuration of an egress.
    pub struct Config {
        territory: u32 = index(),
        follower: Arc<follower::Config> = part(),
        stream: To<Publish> = at("stream", "broker"),
        end: To<Consume> = at("stream", "broker"),
        hosts: Vec<To<Barrier>> = at("territory", "host"),
        managers: Vec<To<Barrier>> = at("manager", "manager"),
        retry: Retry = part(),
        again_after: Duration = millis(200, 10..=60_000, "average wait before a failed snapshot load is retried"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that an egress receives.
    pub enum Heard {
        /// From the stream.
        Published(Reply<Publish>),
        /// From the stream.
        End(Reply<Consume>),
        /// From proxies.
        Pulse(Request<Pulse>),
        /// From hosts.
        Passed(Reply<Barrier>),
        /// From logs.
        Log(Reply<rls::message::Request>),
        /// From a manager of 0.1.2.
        Format(Request<Format>),
        /// From the routing service.
        Service(Reply<consensus::rcs::message::Ask>),
        /// From the object store.
        Objects(Reply<dss::objects::Ask>),
    }
}

/// An egress.
#[derive(Clone, Debug)]
pub struct Egress {
    config: Arc<Config>,
    follower: Follower,
    /// The last entry whose news are in the stream, on their way, or waiting.
    queued_lsn: u64,
    /// Records that are to be published, with their entries.
    queue: VecDeque<QueuedRecord>,
    /// The memory of those records.
    queue_bytes: usize,
    /// Set while the news of some entries that were read are not in the queue, because it was full.
    backlog: Option<Backlog>,
    /// The number of the next record in the stream.
    next: u64,
    /// Batches on their way, by request: the last entry of each.
    sending: BTreeMap<u64, u64>,
    /// The process to ask for a barrier: the hosts in turn, then the managers, who may reach a host that it does not.
    host: usize,
    /// The pulses that arrived after the open barrier was requested. They need the next one.
    new: Vec<Request<Pulse>>,
    barrier: Option<OpenBarrier>,
    /// The pulses whose barrier is in the log, and has yet to be read.
    due: Vec<DuePulse>,
    /// For barriers, each of which is a new entry of the log.
    backoff: Backoff,
    /// The last entry that it has released, and when it last told the log.
    released: Option<(u64, Time)>,
}

#[derive(Clone, Debug)]
struct QueuedRecord {
    lsn: u64,
    bytes: Blob,
}

impl QueuedRecord {
    fn weight(&self) -> usize {
        RECORD_OVERHEAD_BYTES + self.bytes.len()
    }
}

/// A request for a barrier, and the pulses that it serves.
#[derive(Clone, Debug)]
struct OpenBarrier {
    request: u64,
    pulses: Vec<Request<Pulse>>,
}

#[derive(Clone, Debug)]
struct DuePulse {
    barrier_lsn: u64,
    pulse: Request<Pulse>,
}

/// The egress's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The snapshot could not be read.
    Load,
    /// No host was found.
    Seek,
}

impl Service for Egress {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let (config, follower) = (Arc::clone(config), Follower::new(&config.follower, config.territory, ctx));
        let last = Consume { partition: config.territory, from: None };
        ctx.request(config.end, last, Retry { deadline: None, ..config.retry });
        Ok(Egress {
            config,
            follower,
            queued_lsn: 0,
            queue: VecDeque::new(),
            queue_bytes: 0,
            backlog: None,
            next: 0,
            sending: BTreeMap::new(),
            host: 0,
            new: Vec::new(),
            barrier: None,
            due: Vec::new(),
            backoff: Backoff::up_to(HOST_TIMEOUT_MAX),
            released: None,
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Format(ask) => ask.call.reply(FORMAT, ctx),
            Heard::End(Reply { answer, .. }) => {
                let end = answer.unwrap_or_default();
                self.next = end.next();
                let last = end.records.last().and_then(|record| codec::decode::<Record>(record).ok());
                self.queued_lsn = last.map_or(0, |record| record.lsn);
                // The start before this one may have been lost before it heard that.
                if self.queued_lsn > 0 {
                    ctx.emit(Fact::Published { territory: self.config.territory, lsn: self.queued_lsn });
                }
                self.follower.start(ctx);
            }
            Heard::Published(answer) => self.on_published(answer, ctx)?,
            Heard::Pulse(ask) => {
                let Request { call, .. } = &ask;
                self.new.retain(|it| (it.call.from, it.call.id) != (call.from, call.id));
                self.new.push(ask);
                self.ask_host(ctx);
            }
            Heard::Passed(answer) => self.on_passed(answer, ctx),
            Heard::Log(answer) if self.backlog.as_ref().is_some_and(|backlog| backlog.asked(answer.id)) => {
                self.on_backlog_read(answer, ctx)?;
            }
            Heard::Log(answer) => {
                for (lsn, entry) in self.follower.hear_entries(answer, ctx)? {
                    self.apply(lsn, entry, ctx);
                }
                self.publish(ctx);
                self.answer_due(ctx);
                self.repeat_release(ctx);
            }
            Heard::Service(answer) => {
                let loaded = self.follower.hear_service(answer, ctx)?;
                self.on_loaded(loaded, ctx);
            }
            Heard::Objects(answer) => {
                let loaded = self.follower.hear_objects(answer, ctx)?;
                self.on_loaded(loaded, ctx);
            }
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Load => self.follower.start(ctx),
            Timer::Seek => self.ask_host(ctx),
        }
        Ok(())
    }
}

impl Egress {
    fn on_loaded(&mut self, loaded: Option<Loaded>, ctx: &mut Ctx<'_, Self>) {
        match loaded {
            None => {}
            Some(Loaded::Failed) => ctx.set_timer_about(Timer::Load, self.config.again_after),
            Some(Loaded::Until(lsn)) => {
                self.end_backlog(ctx);
                if lsn > self.queued_lsn {
                    let stands = |(subgraph, it): (&u32, &Subgraph)| (*subgraph, it.head.version, What::Stands);
                    let news = self.follower.state.subgraphs.iter().map(stands).collect();
                    self.enqueue(&Record { lsn, news });
                } else if self.queued_lsn > 0 {
                    self.release(self.queued_lsn, ctx);
                }
                self.publish(ctx);
            }
        }
    }

    fn apply(&mut self, lsn: u64, entry: Entry, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(entry.fact(self.config.territory, lsn));
        self.begin_backlog_if_full(ctx);
        let news = follow(&mut self.follower.state, lsn, entry, self.config.planted);
        if !news.is_empty() && lsn > self.queued_lsn && self.backlog.is_none() {
            self.enqueue(&Record { lsn, news });
        }
    }

    fn enqueue(&mut self, record: &Record) {
        // Numbers have an encoding, and a record is not longer than its entry, apart from a few numbers for each subgraph.
        let bytes = codec::encode(record).unwrap_or_else(|why| unreachable!("a record is encoded: {why}"));
        let queued = QueuedRecord { lsn: record.lsn, bytes: bytes.into() };
        self.queue_bytes += queued.weight();
        self.queue.push_back(queued);
        self.queued_lsn = record.lsn;
    }

    /// Sends the next batch, if none is on its way: if two were, and the first one was lost with this egress, the next one
    /// would go on after the second.
    fn publish(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.config.planted.has(Defect::PublishesOnce) || self.config.planted.has(Defect::OverlappingBatches) {
            return planted::publish_unnumbered(self, ctx);
        }
        if self.queue.is_empty() || !self.sending.is_empty() {
            return;
        }
        let (batch, last) = self.take_batch(ctx);
        let retry = Retry { deadline: None, ..self.config.retry };
        self.sending.insert(ctx.request(self.config.stream, batch, retry), last);
        if self.config.planted.has(Defect::ReleasesUnpublished) {
            self.release(last, ctx);
        }
    }

    /// Takes the next batch from the queue, with the entry of its last record.
    fn take_batch(&mut self, ctx: &mut Ctx<'_, Self>) -> (Publish, u64) {
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut last = 0;
        let lengths = self.queue.iter().take(limit!(ctx, BATCH, 2)).map(|record| record.bytes.len());
        let fitting = Limits::of(ctx).batch_len(lengths);
        while records.len() < fitting
            && bytes < BATCH_BYTES
            && let Some(record) = self.queue.pop_front()
        {
            bytes += record.bytes.len();
            self.queue_bytes -= record.weight();
            last = record.lsn;
            records.push(record.bytes);
        }
        let first = Some(self.next);
        self.next += records.len() as u64;
        (Publish { partition: self.config.territory, first, records }, last)
    }

    fn on_published(&mut self, Reply { id, answer, .. }: Reply<Publish>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(lsn) = self.sending.remove(&id) else { return Ok(()) };
        if answer == Some(false) {
            return Err(Halt::new(
                "what an earlier start had sent to the stream has arrived only now: the next start goes on after it",
            ));
        }
        ctx.emit(Fact::Published { territory: self.config.territory, lsn });
        self.publish(ctx);
        self.read_backlog(ctx);
        if self.sending.is_empty() {
            self.release(lsn, ctx);
        }
        Ok(())
    }

    /// Lets the log forget what is in the stream.
    fn release(&mut self, lsn: u64, ctx: &mut Ctx<'_, Self>) {
        ctx.emit(Fact::Checkpoint { territory: self.config.territory, lsn });
        self.follower.release(lsn + 1, ctx);
        self.released = Some((lsn, ctx.now()));
    }

    /// The log's process does not store a release, and full bookies prevent the entries that would lead to the next one.
    fn repeat_release(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let Some((lsn, at)) = &mut self.released
            && ctx.now().since(*at) >= RELEASE_EVERY
        {
            *at = ctx.now();
            self.follower.release(*lsn + 1, ctx);
        }
    }

    /// Asks the host for the end of the log, for all proxies that have asked since the last time.
    fn ask_host(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.barrier.is_some() || self.new.is_empty() || ctx.timer_is_set(Timer::Seek) {
            return;
        }
        let Config { territory, ref hosts, ref managers, .. } = *self.config;
        let host = *hosts.get(self.host).unwrap_or_else(|| &managers[self.host - hosts.len()]);
        let request =
            ctx.request(host, Barrier { territory }, once(self.backoff.timeout(self.config.retry.longest, ctx.now())));
        self.barrier = Some(OpenBarrier { request, pulses: std::mem::take(&mut self.new) });
    }

    fn on_passed(&mut self, Reply { id, answer, .. }: Reply<Barrier>, ctx: &mut Ctx<'_, Self>) {
        let Some(barrier) = self.barrier.take_if(|barrier| barrier.request == id) else { return };
        if answer.is_none() {
            self.backoff.timed_out(ctx.now());
        }
        if let Some(lsn) = answer.flatten() {
            self.due.extend(barrier.pulses.into_iter().map(|pulse| DuePulse { barrier_lsn: lsn, pulse }));
            self.answer_due(ctx);
        } else {
            // The proxies ask again if they still want to know.
            self.host = (self.host + 1) % (self.config.hosts.len() + self.config.managers.len());
            ctx.set_timer_about(Timer::Seek, self.config.again_after / 10);
        }
        self.ask_host(ctx);
    }

    fn answer_due(&mut self, ctx: &mut Ctx<'_, Self>) {
        let state = &self.follower.state;
        for DuePulse { pulse, .. } in self.due.extract_if(.., |due| due.barrier_lsn <= state.lsn) {
            let version = |it: &u32| Some((*it, state.subgraphs.get(it)?.head.version));
            pulse.call.reply(pulse.question.subgraphs.iter().filter_map(version).collect(), ctx);
        }
    }
}

/// Applies an entry, and returns what it has changed.
fn follow(state: &mut State, lsn: u64, entry: Entry, planted: Planted) -> Vec<(u32, u64, What)> {
    let version = |state: &State, subgraph: u32| state.subgraphs.get(&subgraph).map(|it| it.head.version);
    match entry.event {
        Event::Changed(subgraph, ref change) => {
            let ends: BTreeSet<(u32, u32)> = change.edits.iter().map(|edit| (edit.from, edit.to)).collect();
            let before = version(state, subgraph);
            state.apply_entry(lsn, entry, planted);
            let Some(found) = state.subgraphs.get(&subgraph) else { return Vec::new() };
            if before == Some(found.head.version) {
                return Vec::new();
            }
            let edge = |(from, to)| Edge { from, to, weight: found.graph.weight(from, to) };
            vec![(subgraph, found.head.version, What::Changed(ends.into_iter().map(edge).collect()))]
        }
        Event::Recovered(outage) => {
            let before = state.outage;
            // Consumers round `Decayed` down. For any other rule they must fetch the weights.
            let what = if entry.rounding == Rounding::Down { What::Decayed(outage) } else { What::Stands };
            state.apply_entry(lsn, entry, planted);
            let decayed = |(subgraph, it): (&u32, &Subgraph)| (*subgraph, it.head.version, what.clone());
            if before == state.outage { Vec::new() } else { state.subgraphs.iter().map(decayed).collect() }
        }
        Event::Founded { subgraph, .. } | Event::Joined(subgraph, _) => {
            let before = version(state, subgraph);
            state.apply_entry(lsn, entry, planted);
            let after = version(state, subgraph).filter(|_| before.is_none());
            after.map(|version| (subgraph, version, What::Stands)).into_iter().collect()
        }
        _ => {
            state.apply_entry(lsn, entry, planted);
            Vec::new()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::follow;
    use crate::entry::Entry;
    use crate::event::{Change, Edit, Event, Outage, Weight};
    use crate::graph::Edge;
    use crate::hubs::message::What;
    use crate::planted::Planted;
    use crate::state::State;

    #[test]
    fn each_version_is_told_once() {
        let mut state = State::default();
        let mut lsn = 0;
        let mut next = |event: Event| {
            lsn += 1;
            follow(&mut state, lsn, event.into(), Planted::default())
        };
        assert_eq!(next(Event::Founded { subgraph: 7, window: 9 }), [(7, 0, What::Stands)]);
        let edits = [2, 3].map(|weight| Edit { from: 1, to: 2, weight: Weight::Add(weight) }).to_vec();
        let change = Event::Changed(7, Change { id: 5, since: 0, edits, step: None });
        assert_eq!(next(change.clone()), [(7, 1, What::Changed(vec![Edge { from: 1, to: 2, weight: 5 }]))]);
        assert_eq!(next(change), []);
        let outage = Outage { epoch: 2, lost_ms: 0, back_ms: 60_000 };
        assert_eq!(next(Event::Recovered(outage)), [(7, 2, What::Decayed(outage))]);
        assert_eq!(next(Event::Recovered(outage)), []);
        assert_eq!(next(Event::Founded { subgraph: 7, window: 9 }), []);
        assert_eq!(next(Event::Left(7, 1)), []);
    }

    #[test]
    fn consumers_refetch_after_stochastic_decay() {
        let mut state = State::default();
        state.apply(1, Event::Founded { subgraph: 7, window: 9 }, Planted::default());
        let entry = Entry::recovered(Outage { epoch: 2, lost_ms: 0, back_ms: 3_000 });
        assert_eq!(follow(&mut state, 2, entry, Planted::default()), [(7, 1, What::Stands)]);
    }
}
