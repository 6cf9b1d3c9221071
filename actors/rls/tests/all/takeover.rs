//! A takeover of a log in every order of its messages, with a crash at every effect: two bookies, two records.
//!
//! The routing service is its store without replication: one step decides each request, as the real service promises.

use component::{Ctx, Service, To};
use consensus::planted::Planted;
use consensus::rcs::{self, Command, Limits, Store};
use contract::calls::Retry;
use contract::knobs::Knobs;
use contract::plan::{Plan, Population};
use contract::{Duration, Halt, mark};
use kit::Explorer;
use kit::explorer::{Bounds, Explored, Found};
use rls::message::{Action, Batch, Claim, Reply, Request};
use rls::testing::oracles::territory_log::Fact;
use std::sync::Arc;

/// Records that the host appends, all at once.
const RECORDS: u64 = 2;
const RETRY: Retry = Retry { first: Duration::from_secs(1), longest: Duration::from_secs(1), deadline: None };

component::config! {
    /// Configuration of the routing service.
    pub struct ListsConfig {
        planted: Planted = planted(),
    }
}

/// The routing service.
#[derive(Clone, Debug)]
struct Lists {
    store: Store,
}

impl Service for Lists {
    type Config = ListsConfig;
    type Heard = component::Request<rcs::message::Ask>;
    type Timer = ();

    fn boot(config: &Arc<ListsConfig>, _: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(Lists { store: Store::new(Limits::default(), config.planted) })
    }

    fn hear(
        &mut self,
        component::Request { call, question }: Self::Heard,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        if let rcs::message::Ask::Read(read) = &question
            && *read == rls::admin::Lists::first_page()
        {
            call.reply(self.store.read(read), ctx);
        }
        // A standby's read gets no reply: its rounds would multiply the states.
        let rcs::message::Ask::Do { id, operation } = question else { return Ok(()) };
        let applied = self.store.apply(self.store.applied() + 1, &Command::Client { id, operation });
        call.reply(applied.answer.unwrap(), ctx);
        Ok(())
    }
}

component::config! {
    /// Configuration of the host.
    pub struct HostConfig {
        logs: Vec<To<Request>> = at("rls", "log-0"),
    }
}

/// A territory's host. It opens the log at one process and appends; at any time after that it moves to the other process,
/// and sends there what was not acknowledged. In the end it reads the log.
#[derive(Clone, Debug)]
struct Host {
    config: Arc<HostConfig>,
    /// The process that is to have the log.
    at: usize,
    epoch: Option<u64>,
    acked: Vec<u64>,
}

/// The host's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Move,
    Again,
}

impl Service for Host {
    type Config = HostConfig;
    type Heard = component::Reply<Request>;
    type Timer = Timer;

    fn boot(config: &Arc<HostConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.emit(Fact::Reading { log: 0 });
        let host = Host { config: Arc::clone(config), at: 0, epoch: None, acked: Vec::new() };
        host.ask(Action::Open(Claim::New { owner: 1, after: 0 }), ctx);
        Ok(host)
    }

    fn hear(
        &mut self,
        component::Reply { question, to, answer, .. }: Self::Heard,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<(), Halt> {
        let is_here = to.process() == self.config.logs[self.at].process();
        match (question.action, answer.unwrap()) {
            (_, Reply::Opened { epoch, next }) => {
                ctx.emit(Fact::Opened { log: 0, epoch, next, again: false });
                if is_here {
                    self.epoch = Some(epoch);
                    self.go_on(ctx);
                }
                if self.at == 0 {
                    ctx.set_timer(Timer::Move, Duration::ZERO);
                }
            }
            (Action::Append { epoch, batch }, Reply::Appended { lsn, .. }) => {
                ctx.emit(Fact::Acked { log: 0, epoch, lsn, record: batch.producer });
                if !self.acked.contains(&batch.producer) {
                    self.acked.push(batch.producer);
                    self.acked.sort_unstable();
                    self.read(1, ctx);
                }
            }
            (_, Reply::Rows { from, records }) => {
                for (lsn, record) in (from..).zip(&records) {
                    ctx.emit(Fact::Shown { log: 0, lsn, record: record.producer });
                }
                match from + records.len() as u64 {
                    next if next <= RECORDS => self.read(next, ctx),
                    _ => ctx.mark(mark!("workload.done")),
                }
            }
            (_, Reply::NotOpen | Reply::Replaced { .. }) if is_here => {
                self.epoch = None;
                ctx.set_timer(Timer::Again, Duration::from_millis(100));
            }
            (_, Reply::NotOpen | Reply::Replaced { .. }) => {}
            (question, answer) => panic!("{question:?} was answered {answer:?}"),
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if timer == Timer::Move {
            (self.at, self.epoch) = (1, None);
        }
        if self.epoch.is_none() {
            self.ask(Action::Open(Claim::New { owner: 1, after: 0 }), ctx);
        }
        Ok(())
    }
}

impl Host {
    /// Asks the process that is to have the log.
    fn ask(&self, action: Action, ctx: &mut Ctx<'_, Self>) {
        ctx.request(self.config.logs[self.at], Request { log: 0, action }, RETRY);
    }

    /// Sends the records that are not acknowledged.
    fn go_on(&self, ctx: &mut Ctx<'_, Self>) {
        for producer in (1..=RECORDS).filter(|producer| !self.acked.contains(producer)) {
            let batch = Batch { producer, first: 1, payloads: vec![vec![producer as u8].into()] };
            self.ask(Action::Append { epoch: self.epoch.unwrap(), batch }, ctx);
        }
        self.read(1, ctx);
    }

    /// Reads the log if it has all records and has moved.
    fn read(&self, from: u64, ctx: &mut Ctx<'_, Self>) {
        if self.at == 1 && self.epoch.is_some() && self.acked.len() as u64 == RECORDS {
            self.ask(Action::Read { from, limit: RECORDS }, ctx);
        }
    }
}

mod lists {
    component::roles! {
        system "rcs": "the routing service as one process" { "member" => super::Lists }
        client "host": "a territory's host" { "host" => super::Host }
    }
}

fn explore(bookies: usize, late: usize, crashes: u32, defects: &[&str]) -> Result<Explored, Box<Found>> {
    let roles = [lists::roles(), rls::roles()].concat();
    let population = |(name, count): (&str, usize)| {
        let role = roles.iter().find(|role| role.name == name).unwrap();
        Population { role, count, knobs: Knobs::defaults(role.knobs) }
    };
    let populations = [("rcs", 1), ("bookie", bookies), ("rls", 2), ("host", 1)].map(population);
    let plan = Plan::build(&populations, &defects.iter().map(|id| (*id).to_owned()).collect(), 0).unwrap();
    let judges = rls::oracles().into_iter().filter(|judge| judge.name == "territory_log").collect();
    let bounds = Bounds { late, crashes, waits: 20 };
    Explorer { plan, judges, from: "rls.opened", crashing: &["bookie", "rls"], bounds }.explore()
}

/// (bookies, late events, crashes)
#[test]
fn no_order_and_no_crash_breaks_a_promise() {
    for (bookies, late, crashes) in [(2, 2, 0), (2, 1, 1)] {
        let explored = explore(bookies, late, crashes, &[]).unwrap_or_else(|found| panic!("{found}"));
        println!("{bookies} bookies, {RECORDS} records, {late} late events, {crashes} crashes: {explored}");
        assert_eq!(explored.unfinished, 0, "the log serves again after each crash");
    }
}

/// With two bookies, a record is committed when both have it, and so the first answer may decide: P28 needs three.
#[cfg(feature = "planted")]
#[test]
fn one_late_event_is_enough_to_find_each_planted_defect() {
    for (defect, bookies) in [("P26", 2), ("P27", 2), ("P28", 3), ("P29", 2), ("P30", 2)] {
        let found = explore(bookies, 1, 0, &[defect]).expect_err(defect);
        let (broken, states) = (found.violation.invariant, found.explored.states);
        println!("{defect} with {bookies} bookies: {broken} broken, found after {states} states");
        assert!(found.events.len() > 10, "{found}");
    }
}
