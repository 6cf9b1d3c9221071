//! Tries another log beside the host of a territory: runs each write there too, and throws the result away.
//!
//! ```text
//!  clients --> host --> log ----- entries -----> the shadow's own copy of the territory
//!               |                                      | fork
//!               +------ the same requests ------> write: check it, append it to a log of its own there, apply it. Forget it.
//! ```
//!
//! The copy follows from the territory's log alone, so nothing that is tried can leave a trace (**W1**). From the durations follows
//! a verdict: whether the territory may move to the other log.

pub mod figures;
pub mod message;
pub mod mirror;
mod planted;

use crate::event::{Change, Event};
use crate::fact::Fact;
use crate::follower::{self, Follower};
use crate::loading::Loaded;
use crate::message::{FORMAT, Format};
use crate::planted::{Defect, Planted};
use crate::state::Subgraph;
use component::{Call, Ctx, Service, To, once};
use contract::calls::Retry;
use contract::{Duration, Halt, Time, limit};
use figures::{Figures, Limits};
use message::{Appraisal, Appraise, Flaw, Reflect, Reflected};
use rls::client::{self, Client};
use rls::message::{Action, Holder, Reply, Request};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// A log may forget its entries after so many.
const RELEASE_AFTER: u64 = 100;
/// So many writes are tried alone or on all logs at once, before the next ones are tried as they come.
const CROWDS: u64 = 60;
/// How long the write may take that precedes an approval. Clients wait for a second.
const PROBE_TIMEOUT: Duration = Duration::from_millis(700);

component::config! {
    /// Configuration of a shadow.
    pub struct Config {
        territory: u32 = index(),
        follower: Arc<follower::Config> = part(),
        hosts: Vec<To<Reflect>> = at("territory", "host"),
        other: Vec<To<Request>> = at("candidate", "log-0"),
        retry: Retry = part(),
        again_after: Duration = millis(200, 10..=60_000, "average wait before a failed snapshot load is retried"),
        writes: usize = count(1_000, 50..=100_000, "number of recent writes on which the verdict is based"),
        crowd: u32 = count(16, 2..=32, "logs that are written at once, to see whether writes wait for each other"),
        slower: u64 =
            count(150, 100..=1_000, "limit for the candidate log's latencies, in percent of the current log's"),
        crowded: u64 =
            count(250, 110..=10_000, "limit for the candidate log's latency under concurrent writes, in percent of a single write's"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that a shadow receives.
    pub enum Heard {
        /// From hosts.
        Reflected(component::Reply<Reflect>),
        /// From those who think of moving.
        Appraise(component::Request<Appraise>),
        /// From both logs.
        Log(component::Reply<Request>),
        /// From a manager of 0.1.2.
        Format(component::Request<Format>),
        /// From the routing service.
        Service(component::Reply<consensus::rcs::message::Ask>),
        /// From the object store.
        Objects(component::Reply<dss::objects::Ask>),
    }
}

/// A shadow.
#[derive(Clone, Debug)]
pub struct Shadow {
    config: Arc<Config>,
    follower: Follower,
    /// The host that has the territory, or the one that is asked next.
    host: usize,
    /// The first one gets all writes. The others only get those that are tried at once.
    lanes: Vec<Lane>,
    figures: Figures,
    /// How many writes were tried since the first one of this round.
    seen: u64,
    /// The open reads, by request id.
    reads: BTreeMap<u64, TimedRead>,
    /// Which process has the territory's log.
    log: usize,
    /// The latest write, with its subgraph.
    last_write: Option<(u32, Change)>,
    /// The requests for a verdict that wait for a write of kind [`Kind::Probe`].
    waiting: Vec<Call<Appraise>>,
}

/// A log on the other side, which belongs to this shadow.
#[derive(Clone, Debug)]
struct Lane {
    number: u32,
    log: Client,
    /// The writes that are appended, and not durable yet.
    trials: VecDeque<Trial>,
    last_lsn: u64,
    /// The first entry that has not been released.
    first_lsn: u64,
}

/// A read whose latency is being measured.
#[derive(Clone, Copy, Debug)]
struct TimedRead {
    began: Time,
    is_other: bool,
}

/// A write that is being tried.
#[derive(Clone, Debug)]
struct Trial {
    began: Time,
    subgraph: u32,
    /// The subgraph when it began.
    fork: Subgraph,
    change: Change,
    kind: Kind,
}

/// Why a write is tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// It has come just now.
    Paced,
    /// Nothing else is written.
    Alone,
    /// All logs get it at once.
    Crowd,
    /// It shows that the log still works, which old durations do not.
    Probe,
}

/// The shadow's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The snapshot could not be read.
    Load,
    /// No host was found.
    Seek,
    /// The other log has not taken the probe.
    Probe,
}

impl Service for Shadow {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let other = client::Config { nodes: config.other.clone(), ..(*config.follower.log).clone() };
        let other = Arc::new(other);
        let first = config.territory * config.crowd;
        let lanes = (first..first + config.crowd).map(|number| Lane::open(&other, number, ctx)).collect();
        let mut follower = Follower::new(&config.follower, config.territory, ctx);
        follower.start(ctx);
        let shadow = Shadow {
            config: Arc::clone(config),
            follower,
            host: 0,
            lanes,
            figures: Figures::default(),
            seen: 0,
            reads: BTreeMap::new(),
            log: 0,
            last_write: None,
            waiting: Vec::new(),
        };
        shadow.reflect(ctx);
        Ok(shadow)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Format(ask) => ask.call.reply(FORMAT, ctx),
            Heard::Reflected(component::Reply { answer, .. }) => {
                if let Some(all) = answer.flatten() {
                    for reflected in all {
                        self.on_reflected(reflected, ctx);
                    }
                    self.reflect(ctx);
                } else {
                    self.host = (self.host + 1) % self.config.hosts.len();
                    ctx.set_timer_about(Timer::Seek, self.config.again_after / 10);
                }
            }
            Heard::Appraise(component::Request { call, .. }) => self.on_appraise(call, ctx),
            Heard::Log(answer) => self.on_log(answer, ctx)?,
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
            Timer::Seek => self.reflect(ctx),
            Timer::Probe => self.answer(Appraisal { verdict: Some(Err(Flaw::Silent)), ..self.appraise() }, ctx),
        }
        Ok(())
    }
}

impl Lane {
    fn open(other: &Arc<client::Config>, number: u32, ctx: &mut Ctx<'_, Shadow>) -> Lane {
        Lane {
            number,
            log: Client::take_over(Arc::clone(other), number, ctx),
            trials: VecDeque::new(),
            last_lsn: 0,
            first_lsn: 0,
        }
    }

    /// Appends the entry that the host appends, too.
    fn append(&mut self, trial: Trial, entry: &[u8], ctx: &mut Ctx<'_, Shadow>) {
        self.trials.push_back(trial);
        self.log.append(entry.to_vec(), ctx);
    }
}

impl Shadow {
    /// Asks for the next requests.
    fn reflect(&self, ctx: &mut Ctx<'_, Self>) {
        let question = Reflect { territory: self.config.territory };
        ctx.request(self.config.hosts[self.host], question, once(2 * self.config.retry.longest));
    }

    fn on_loaded(&self, loaded: Option<Loaded>, ctx: &mut Ctx<'_, Self>) {
        if loaded == Some(Loaded::Failed) {
            ctx.set_timer_about(Timer::Load, self.config.again_after);
        }
    }

    fn on_reflected(&mut self, reflected: Reflected, ctx: &mut Ctx<'_, Self>) {
        match reflected {
            // Both logs are compared by the same writes.
            Reflected::Answered(micros) if self.seen < self.config.writes as u64 => {
                self.figures.write.0.add(Duration::from_micros(micros), self.config.writes);
            }
            Reflected::Answered(_) => {}
            Reflected::Read => self.read(ctx),
            Reflected::Write(subgraph, change) => {
                // The host has checked it, too. Its subgraph may be one that the copy does not have yet.
                let Ok(change) = self.follower.state.admit(change) else { return };
                if !self.follower.state.subgraphs.contains_key(&subgraph) {
                    return;
                }
                self.next(subgraph, &change, ctx);
                self.last_write = Some((subgraph, change));
            }
        }
    }

    /// First tries so many writes as they come. Then some alone and some on all logs at once, and nothing beside them. Then the
    /// next ones as they come.
    fn next(&mut self, subgraph: u32, change: &Change, ctx: &mut Ctx<'_, Self>) {
        let writes = self.config.writes as u64;
        let all = self.lanes.len();
        if self.seen < writes {
            self.seen += 1;
            return self.attempt(0..1, Kind::Paced, subgraph, change, ctx);
        }
        if self.lanes.iter().any(|lane| !lane.trials.is_empty()) {
            return;
        }
        self.seen = if self.seen < writes + CROWDS { self.seen + 1 } else { 0 };
        let (lanes, kind) = if self.seen.is_multiple_of(2) { (0..1, Kind::Alone) } else { (0..all, Kind::Crowd) };
        self.attempt(lanes, kind, subgraph, change, ctx);
    }

    /// Begins a write on some logs.
    fn attempt(
        &mut self,
        lanes: std::ops::Range<usize>,
        kind: Kind,
        subgraph: u32,
        change: &Change,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let Some(fork) = self.follower.state.subgraphs.get(&subgraph) else { return };
        let entry = Event::Changed(subgraph, change.clone()).encode();
        for lane in &mut self.lanes[lanes] {
            let trial = Trial { began: ctx.now(), subgraph, fork: fork.clone(), change: change.clone(), kind };
            lane.append(trial, &entry, ctx);
        }
    }

    fn on_log(&mut self, answer: component::Reply<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Some(TimedRead { began, is_other }) = self.reads.remove(&answer.id) {
            self.on_read(began, is_other, answer.answer, ctx);
        } else if let Some(lane) = self.lanes.iter().position(|lane| lane.log.asked(answer.id)) {
            for event in self.lanes[lane].log.hear(answer, ctx) {
                self.on_event(lane, event, ctx)?;
            }
        } else {
            for (lsn, entry) in self.follower.hear_entries(answer, ctx)? {
                ctx.mark(entry.fact(self.config.territory, lsn));
                let changed = if let Event::Changed(subgraph, _) = entry.event { Some(subgraph) } else { None };
                self.follower.state.apply_entry(lsn, entry, self.config.planted);
                if let Some(subgraph) = changed {
                    self.emit_subgraph(subgraph, ctx);
                }
            }
        }
        Ok(())
    }

    fn on_event(&mut self, lane: usize, event: client::Event, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let other = &mut self.lanes[lane];
        match event {
            // What an earlier start has tried does not matter.
            client::Event::Held { next } => {
                other.last_lsn = next - 1;
                other.first_lsn = next;
                other.log.read_from(next, ctx);
            }
            client::Event::Record { lsn, .. } => {
                other.last_lsn = lsn;
                if lsn - other.first_lsn >= limit!(ctx, RELEASE_AFTER, 2) {
                    other.log.release(&Holder::ALL, lsn, ctx);
                    other.first_lsn = lsn;
                }
                if let Some(trial) = other.trials.pop_front() {
                    self.end(trial, ctx);
                }
            }
            client::Event::Ready => {}
            // Another start of this shadow. The later one stays.
            client::Event::Replaced | client::Event::Trimmed(_) => {
                return Err(Halt::new("another shadow tries the same log: this one begins again"));
            }
            client::Event::TooLong(_) => {
                return Err(Halt::new("the other log takes only shorter entries: the territory cannot move there"));
            }
            client::Event::Refused(reply) => {
                return Err(Halt::new(format!("the other log has too few logs: {reply:?}")));
            }
        }
        Ok(())
    }

    /// A write is durable: applies it to its fork, as a host would, and forgets that.
    fn end(&mut self, trial: Trial, ctx: &mut Ctx<'_, Self>) {
        let Trial { began, subgraph, mut fork, change, kind } = trial;
        if kind != Kind::Probe {
            fork.change(&change, self.config.planted);
        }
        if self.config.planted.has(Defect::ShadowLeaksId) {
            planted::leak_id(&mut self.follower.state, subgraph, change.id);
        }
        let took = ctx.now().since(began);
        let most = self.config.writes;
        match kind {
            Kind::Paced => self.figures.write.1.add(took, most),
            Kind::Alone => self.figures.crowd.0.add(took, most),
            Kind::Crowd => self.figures.crowd.1.add(took, most),
            Kind::Probe => self.answer(self.appraise(), ctx),
        }
        self.emit_subgraph(subgraph, ctx);
    }

    fn emit_subgraph(&self, subgraph: u32, ctx: &mut Ctx<'_, Self>) {
        let state = &self.follower.state;
        let Some(found) = state.subgraphs.get(&subgraph) else { return };
        ctx.emit(Fact::Shadowed {
            territory: self.config.territory,
            lsn: state.lsn,
            subgraph,
            version: found.head.version,
            digest: found.graph.digest(),
        });
    }

    /// Reads the last entry back from both logs. A host needs that when it takes a territory over.
    fn read(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Lane { number, first_lsn, last_lsn, .. } = self.lanes[0];
        let here = &self.config.follower.log.nodes;
        if !self.reads.is_empty() || last_lsn < first_lsn || self.follower.state.lsn == 0 {
            return;
        }
        let there = (self.config.other[0], number, last_lsn, true);
        let here = (here[self.log % here.len()], self.config.territory, self.follower.state.lsn, false);
        for (node, log, from, is_other) in [there, here] {
            let request = Request { log, action: Action::Read { from, limit: 1 } };
            let question = ctx.request(node, request, once(self.config.retry.longest));
            self.reads.insert(question, TimedRead { began: ctx.now(), is_other });
        }
    }

    fn on_read(&mut self, began: Time, is_other: bool, answer: Option<Reply>, ctx: &Ctx<'_, Self>) {
        let (here, other) = &mut self.figures.read;
        match answer {
            Some(Reply::Rows { records, .. }) if !records.is_empty() => {
                let figures = if is_other { other } else { here };
                figures.add(ctx.now().since(began), self.config.writes);
            }
            // Another process has the log.
            _ if !is_other => self.log += 1,
            _ => {}
        }
    }

    /// Only an approval waits for the probe.
    fn on_appraise(&mut self, call: Call<Appraise>, ctx: &mut Ctx<'_, Self>) {
        let appraisal = self.appraise();
        let Some((subgraph, change)) = self.last_write.clone().filter(|_| appraisal.verdict == Some(Ok(()))) else {
            return call.reply(appraisal, ctx);
        };
        if self.lanes[0].trials.iter().all(|trial| trial.kind != Kind::Probe) {
            let fork = Subgraph::default();
            let entry = Event::Changed(subgraph, change.clone()).encode();
            self.lanes[0].append(Trial { began: ctx.now(), subgraph, fork, change, kind: Kind::Probe }, &entry, ctx);
        }
        self.waiting.push(call);
        if !ctx.timer_is_set(Timer::Probe) {
            ctx.set_timer(Timer::Probe, PROBE_TIMEOUT);
        }
    }

    fn answer(&mut self, appraisal: Appraisal, ctx: &mut Ctx<'_, Self>) {
        ctx.cancel_timer(Timer::Probe);
        for call in std::mem::take(&mut self.waiting) {
            call.reply(appraisal, ctx);
        }
    }

    fn appraise(&self) -> Appraisal {
        let Config { territory, writes, slower, crowded, .. } = *self.config;
        let Figures { write, read, crowd } = &self.figures;
        let count = write.0.count().min(write.1.count());
        let waiting = self.lanes[0].trials.len() as u64;
        let is_ready = count == writes as u64 && crowd.0.count() >= CROWDS / 2 && crowd.1.count() >= CROWDS / 2;
        let verdict = is_ready.then(|| self.figures.verdict(Limits { slower, crowded }, waiting));
        let both = |pair: &(figures::Sample, figures::Sample)| (pair.0.spread(), pair.1.spread());
        let write = both(write);
        let read = both(read);
        let crowd = both(crowd);
        Appraisal { territory, writes: (count, writes as u64), write, read, crowd, verdict }
    }
}
