//! A host of a territory: opens its log and appends records until all are acknowledged.
//!
//! ```text
//!            opened                          not open, or silent
//!   Opening ---------> Open(epoch): appends ---------------------> waits, then opens the log anywhere
//!                         |  now and then, although it has the log: its former server is not told
//!                         +----------------------------------------------------------------------->
//! ```
//!
//! Each lane is a producer with one batch open at a time. After a change of the epoch, a host sends what was not
//! acknowledged again, under the same numbers. It keeps its progress in memory only, so faults must not kill it.

use super::{Servers, payload};
use crate::limits::{ENVELOPE, OVERHEAD};
use crate::message::{Action, Batch, Claim, Reply, Request};
use crate::testing::oracles::territory_log::Fact;
use component::{Backoff, Ctx, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Blob, Duration, Halt, Value, mark};
use std::sync::Arc;

/// Epochs jump by more than this at a restore, and no run has that many takeovers.
const RESTORE_JUMP: u64 = 10_000;

component::config! {
    /// Configuration of a host.
    pub struct Config {
        index: u32 = nth(),
        number: u32 = client(),
        servers: Servers = at("rls", "log"),
        records: u32 = share(),
        rate: Duration = rate(20, 1..=10_000, "batches of records a second that each host appends"),
        lanes: usize = count(4, 1..=64, "batches of a host that are not acknowledged yet, at most"),
        batch: u64 = count(4, 1..=64, "records that are appended together, at most"),
        record_bytes: usize = bytes(64, 8..=4_096, "longest payload of a record"),
        retry: Retry = part(),
        pause: Duration = millis(500, 10..=10_000, "wait before a host opens a log again that it has lost, on average"),
        move_every: Duration = millis(8_000, 100..=600_000, "time after which a host opens its log elsewhere, on average"),
    }
}

/// The host's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Time for the next record.
    Next,
    /// Time to open the log, whether the host has it or not.
    Open,
}

/// One host.
#[derive(Clone, Debug)]
pub struct Host {
    config: Arc<Config>,
    log: u32,
    /// The id by which the log knows this owner.
    id: u64,
    /// Counts on to the next one when a server is silent or has lost the log.
    server: usize,
    /// The server and the epoch, if the host has the log.
    open: Option<(To<Request>, u64)>,
    /// The last epoch in which it had the log, if it does not know of another owner since.
    last: Option<u64>,
    /// The last epoch that it knows of.
    known: u64,
    /// The last epoch in which it had the log, whoever came after.
    sent_in: Option<u64>,
    lanes: Vec<Lane>,
    issued: u32,
    /// How often in a row it did not get the log. Each time it waits for longer, as others may want the log too.
    losses: u32,
    backoff: Backoff,
}

/// A producer.
#[derive(Clone, Debug)]
struct Lane {
    producer: u64,
    /// The number of the next record, or of the first one below.
    number: u64,
    /// The records that are not acknowledged yet: their ids and payloads.
    records: Vec<(u64, Blob)>,
}

impl Service for Host {
    type Config = Config;
    type Heard = component::Reply<Request>;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let lane = |_| Lane { producer: ctx.random(), number: 1, records: Vec::new() };
        let lanes = (0..config.lanes).map(lane).collect();
        let id = ctx.random();
        let server = ctx.random_below(config.servers.nodes.len() as u64) as usize;
        let (config, log) = (Arc::clone(config), config.servers.log_of(config.index));
        let mut host = Host {
            config,
            log,
            id,
            server,
            open: None,
            last: None,
            known: 0,
            sent_in: None,
            lanes,
            issued: 0,
            losses: 0,
            backoff: Backoff::default(),
        };
        host.open(ctx);
        host.go_on(ctx);
        Ok(host)
    }

    fn hear(&mut self, answer: component::Reply<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.backoff.observe(&answer, ctx.now());
        let component::Reply { question, to, answer, .. } = answer;
        match (question.action, answer) {
            (Action::Open(claim), Some(Reply::Opened { epoch, next })) => {
                let again = matches!(claim, Claim::Again { .. });
                ctx.emit(Fact::Opened { log: self.log, epoch, next, again });
                self.open = Some((to, epoch));
                self.last = Some(epoch);
                self.losses = 0;
                if self.sent_in.replace(epoch).is_some_and(|before| epoch > before + RESTORE_JUMP) {
                    self.start_afresh(ctx);
                }
                for lane in 0..self.lanes.len() {
                    self.append(lane, ctx);
                }
                self.open_later(self.config.move_every, ctx);
            }
            (Action::Open(Claim::New { .. }), Some(Reply::Replaced { epoch })) if epoch > self.known => {
                self.known = epoch;
                self.open(ctx);
            }
            (Action::Open(_), answer) => {
                self.server += 1;
                self.losses += u32::from(answer.is_some());
                self.last = self.last.filter(|_| !matches!(answer, Some(Reply::Replaced { .. })));
                self.open_later(self.config.pause * (1 << self.losses.min(5)), ctx);
            }
            (Action::Append { epoch, batch }, answer) => self.on_appended(epoch, batch, answer, ctx),
            (action, answer) => panic!("a host asked {action:?} and got {answer:?}"),
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Open if self.has_work() => self.open(ctx),
            Timer::Open => {}
            Timer::Next => {
                let free = self.lanes.iter().position(|lane| lane.records.is_empty());
                if let Some(lane) = free.filter(|_| self.has_more()) {
                    self.take(lane, ctx);
                    self.append(lane, ctx);
                }
                self.go_on(ctx);
            }
        }
        Ok(())
    }
}

impl Host {
    fn has_more(&self) -> bool {
        self.issued < self.config.records
    }

    fn has_work(&self) -> bool {
        self.has_more() || self.lanes.iter().any(|lane| !lane.records.is_empty())
    }

    /// Sets the timer for the next record, or reports that the host is done.
    fn go_on(&self, ctx: &mut Ctx<'_, Self>) {
        if self.has_more() {
            if !ctx.timer_is_set(Timer::Next) {
                ctx.set_timer_about(Timer::Next, self.config.rate);
            }
        } else if !self.has_work() {
            ctx.mark(mark!("workload.done", client = self.config.index));
        }
    }

    fn open(&mut self, ctx: &mut Ctx<'_, Self>) {
        let nodes = &self.config.servers.nodes;
        if self.open.take().is_some() {
            self.server = ctx.random_below(nodes.len() as u64) as usize;
            self.last = None;
        }
        let new = Claim::New { owner: self.id, after: self.known };
        let claim = self.last.map_or(new, |epoch| Claim::Again { owner: self.id, epoch });
        let open = Request { log: self.log, action: Action::Open(claim) };
        ctx.request(nodes[self.server % nodes.len()], open, self.backoff.retry(self.config.retry, ctx.now()));
    }

    fn open_later(&self, pause: Duration, ctx: &mut Ctx<'_, Self>) {
        ctx.set_timer_about(Timer::Open, pause);
    }

    /// A restored log does not know the latest numbers of the producers, so their records cannot be sent again.
    fn start_afresh(&mut self, ctx: &mut Ctx<'_, Self>) {
        let had_work = self.has_work();
        for lane in &mut self.lanes {
            lane.producer = ctx.random();
            lane.number = 1;
            for (id, _) in lane.records.drain(..) {
                ctx.complete(Done { id, outcome: Outcome::Unknown, output: Value::from("restored") });
            }
        }
        if had_work {
            self.go_on(ctx);
        }
    }

    /// Makes up the next records of a lane.
    fn take(&mut self, lane: usize, ctx: &mut Ctx<'_, Self>) {
        let left = u64::from(self.config.records - self.issued);
        // Records may be too long for the log, but the request must reach it.
        let mut room = ctx.message_bytes_max().saturating_sub(ENVELOPE);
        for _ in 0..=ctx.random_below(self.config.batch.min(left)) {
            let Some(most) = room.checked_sub(OVERHEAD) else { break };
            self.issued += 1;
            let id = (u64::from(self.config.number) << 32) | u64::from(self.issued);
            let bytes = most.min(1 + ctx.random_below(self.config.record_bytes as u64) as usize);
            room = most - bytes;
            ctx.invoke(Op { id, action: "append", input: Value::from(id) });
            self.lanes[lane].records.push((id, payload(id, bytes)));
        }
    }

    /// Sends a lane's records, if there are any and the log is open.
    fn append(&self, lane: usize, ctx: &mut Ctx<'_, Self>) {
        let Lane { producer, number, records } = &self.lanes[lane];
        let Some((server, epoch)) = self.open.filter(|_| !records.is_empty()) else { return };
        let payloads = records.iter().map(|(_, payload)| payload.clone()).collect();
        let batch = Batch { producer: *producer, first: *number, payloads };
        ctx.request(
            server,
            Request { log: self.log, action: Action::Append { epoch, batch } },
            self.backoff.retry(self.config.retry, ctx.now()),
        );
    }

    /// Sends what a former process of the log had not committed, as another producer: other lanes may have appended in
    /// between, and each batch must be in one piece for its reply to say where it is.
    fn append_rest(&mut self, lane: usize, ctx: &mut Ctx<'_, Self>) {
        if !self.lanes[lane].records.is_empty() {
            ctx.mark(mark!("rls.batch_torn"));
            (self.lanes[lane].producer, self.lanes[lane].number) = (ctx.random(), 1);
            self.append(lane, ctx);
        }
    }

    fn on_appended(&mut self, epoch: u64, batch: Batch, answer: Option<Reply>, ctx: &mut Ctx<'_, Self>) {
        let is_it = |lane: &Lane| (lane.producer, lane.number) == (batch.producer, batch.first);
        let lane = self.lanes.iter().position(is_it).filter(|lane| !self.lanes[*lane].records.is_empty());
        match (answer, lane) {
            // A reply to a request that was sent again later.
            (Some(Reply::Appended { number, .. }), _) if Some(number) > batch.last() => {}
            (Some(Reply::Appended { number, lsn }), lane) => {
                for record in batch.records().take_while(|record| record.number <= number) {
                    let lsn = lsn - (number - record.number);
                    ctx.emit(Fact::Acked { log: self.log, epoch, lsn, record: super::identify(&record) });
                    if let Some(lane) = lane {
                        let (id, _) = self.lanes[lane].records.remove(0);
                        self.lanes[lane].number += 1;
                        ctx.complete(Done { id, outcome: Outcome::Ok, output: Value::from(lsn) });
                    }
                }
                if let Some(lane) = lane {
                    self.append_rest(lane, ctx);
                    self.go_on(ctx);
                }
            }
            // A reply to an earlier request about records that are now acknowledged.
            (_, None) => {}
            // They were sent again since, perhaps to a process with a higher limit.
            (Some(Reply::TooLong { .. }), _) if self.sent_in != Some(epoch) => {}
            (Some(Reply::TooLong { .. }), Some(lane)) => {
                let refused = std::mem::take(&mut self.lanes[lane].records);
                // Their numbers may come back in a reply to an earlier request.
                (self.lanes[lane].producer, self.lanes[lane].number) = (ctx.random(), 1);
                for (id, _) in refused {
                    ctx.emit(Fact::Refused { log: self.log, record: id });
                    ctx.complete(Done { id, outcome: Outcome::Failed, output: Value::from("too long") });
                }
                self.go_on(ctx);
            }
            (None | Some(Reply::NotOpen), Some(_)) if self.open.is_some_and(|(_, now)| now == epoch) => {
                self.open = None;
                self.server += 1;
                self.open_later(self.config.pause, ctx);
            }
            (None | Some(Reply::NotOpen), Some(_)) => {}
            (Some(answer), Some(lane)) => panic!("{:?} was answered {answer:?}", self.lanes[lane]),
        }
    }
}
