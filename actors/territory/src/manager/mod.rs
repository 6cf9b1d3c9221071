//! The manager: gives territories to hosts, and moves subgraphs. One of several managers is elected.
//!
//! ```text
//!             lease, election won          all records read
//!   Standing --------------------> Reading ----------------> Leading: tells hosts, writes one record at a time
//!      ^                                                       |
//!      +------ a record or the election has changed ---------+
//! ```
//!
//! Every write demands that the election is still won and that the record is unchanged. So whatever a former manager still
//! believes, it changes nothing. What to do next follows from [`view::View`].

mod downtime;
mod outages;
mod planted;
mod role;
pub mod view;

use crate::fact::Fact;
use crate::hubs::message::Barrier;
use crate::message::{Duty, Fetch, Ordain, Order, Relocate, Relocated, Reply, Report, Request};
use crate::planted::{Defect, Planted};
use component::{Answer, Ask, Call, Ctx, Service, To, once};
use consensus::rcs::client::{self, Client, Ended, Outcome};
use consensus::rcs::message::{self, Done, Operation};
use consensus::rcs::schema::migration::State;
use consensus::rcs::schema::{Found, Guard, Invalid, Migration, Policy, election};
use contract::{Duration, Halt, ProcessId, Time, mark};
use dss::records::Listing;
pub(crate) use role::ManagerRole;
use std::collections::BTreeMap;
use std::sync::Arc;
use view::{Known, Now, Record, View};

/// The election's name.
const ELECTION: &str = "manager";

component::config! {
    /// Configuration of a manager.
    pub struct Config {
        me: String = node(),
        hosts: Vec<To<Order>> = at("territory", "host"),
        sources: Vec<To<Fetch>> = at("territory", "host"),
        peers: Vec<To<Request>> = at("territory", "host"),
        writers: Vec<To<Barrier>> = at("territory", "host"),
        service: Arc<client::Config> = part(),
        territories: u32 = count(2, 1..=64, "territories; each needs a log (`logs` of the role `rls`)"),
        subgraphs: u32 = count(4, 1..=10_000, "subgraphs; counts only for a new graph"),
        ttl: Duration = millis(2_000, 500..=600_000, "how long a manager that is gone delays the next one"),
        tell_every: Duration = millis(100, 10..=10_000, "time between two orders to each host"),
        lost_after: Duration = millis(1_500, 100..=600_000, "silence after which a host's territory goes to another one"),
        rise_within: Duration =
            millis(60_000, 1_000..=3_600_000, "how long a host may take to read its territory before another one gets it"),
        resign_after: Duration =
            millis(5_000, 1_000..=600_000, "how long a manager that does not reach most hosts keeps another one from trying"),
        steady_after: Duration = millis(500, 0..=600_000, "how long a host must have answered before it gets a territory"),
        planted: Planted = planted(),
    }
}

impl Config {
    /// Some orders may be lost before a host counts as lost.
    fn host_timeout(&self) -> Duration {
        self.lost_after.max(4 * self.tell_every)
    }
}

component::hears! {
    /// Messages that a manager receives.
    pub enum Heard {
        /// From hosts.
        Reported(Answer<Order>),
        /// From operators.
        Relocate(Ask<Relocate>),
        /// From operators.
        Ordain(Ask<Ordain>),
        /// From hosts that cannot reach another one.
        Fetch(Ask<Fetch>),
        /// From the other one.
        Fetched(Answer<Fetch>),
        /// From hosts that cannot reach the other side of a growth.
        Request(Ask<Request>),
        /// From that side.
        Replied(Answer<Request>),
        /// From egresses that cannot reach their territory's host.
        Barrier(Ask<Barrier>),
        /// From hosts.
        Passed(Answer<Barrier>),
        /// From the routing service.
        Service(Answer<message::Ask>),
    }
}

/// The manager's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Time to stand for election again, or to tell the hosts.
    Next,
    /// Time to renew the lease.
    Renew,
}

/// A manager.
#[derive(Clone, Debug)]
pub struct Manager {
    config: Arc<Config>,
    /// `None` in programs that put this type into a role of their own. They keep the formats of 6e590f6.
    settings: Option<Arc<role::Settings>>,
    watch: outages::Watch,
    service: Client,
    /// 0 for none.
    lease: u64,
    phase: Phase,
    view: View,
    /// How many orders it has given.
    orders: u64,
    /// When it was elected, or most hosts had last answered.
    majority_heard_at: Time,
    /// Operators who wait for a subgraph to be where they want it.
    relocate_calls: BTreeMap<u32, Call<Relocate>>,
    /// Operators who wait for a policy to be in force, by its id.
    policy_calls: BTreeMap<u64, Call<Ordain>>,
    /// Questions that it has passed on, whether it is elected or not.
    passed_on: BTreeMap<u64, Call<Fetch>>,
    /// The same, for growths.
    steps: BTreeMap<u64, Call<Request>>,
    /// The same, for egresses.
    barriers: BTreeMap<u64, Call<Barrier>>,
}

#[derive(Clone, Debug)]
enum Phase {
    /// It waits for a lease or for the election, by that ticket. 0 during a pause.
    Standing(u64),
    /// It has won with that token, and reads all records, by that ticket.
    Reading(u64, u64, Listing),
    /// It leads, and perhaps writes a record, by that ticket.
    Leading(u64, Option<(u64, Record)>),
}

impl Service for Manager {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let service = Client::with_backoff(Arc::clone(&config.service), ctx);
        let (config, view) = (Arc::clone(config), View::default());
        let mut manager = Manager {
            config,
            settings: None,
            watch: outages::Watch::default(),
            service,
            lease: 0,
            phase: Phase::Standing(0),
            view,
            orders: 0,
            majority_heard_at: ctx.now(),
            relocate_calls: BTreeMap::new(),
            policy_calls: BTreeMap::new(),
            passed_on: BTreeMap::new(),
            steps: BTreeMap::new(),
            barriers: BTreeMap::new(),
        };
        manager.campaign(ctx);
        Ok(manager)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Reported(answer) => self.on_report(answer.to.process(), answer.answer, ctx),
            Heard::Relocate(Ask { call, question: Relocate { subgraph, to } }) => {
                let is_leading = matches!(self.phase, Phase::Leading(..));
                if !is_leading {
                    call.answer(Relocated::NotElected, ctx);
                } else if to < self.config.territories && *self.view.wanted.entry(subgraph).or_insert(to) == to {
                    self.relocate_calls.insert(subgraph, call);
                } else {
                    call.answer(Relocated::Taken, ctx);
                }
            }
            Heard::Ordain(Ask { call, question: Ordain { id, rules } }) => {
                if !matches!(self.phase, Phase::Leading(..)) {
                    call.answer(None, ctx);
                } else {
                    self.policy_calls.insert(id, call);
                    if self.view.policies.values().all(|found| found.record.id != id) {
                        self.view.ordained.insert(id, rules);
                    }
                }
            }
            Heard::Fetch(Ask { call, question }) => {
                if let Some(source) = self.config.sources.get(question.host as usize) {
                    self.passed_on.insert(ctx.ask(*source, question, once(self.config.host_timeout())), call);
                }
            }
            Heard::Fetched(Answer { id, answer, .. }) => {
                if let (Some(call), Some(part)) = (self.passed_on.remove(&id), answer) {
                    ctx.mark(mark!("territory.passed_on"));
                    call.answer(part, ctx);
                }
            }
            Heard::Barrier(Ask { call, question }) => {
                for host in &self.config.writers {
                    self.barriers.insert(ctx.ask(*host, question, once(self.config.host_timeout())), call);
                }
            }
            Heard::Passed(Answer { id, answer, .. }) => {
                if let (Some(call), Some(lsn @ Some(_))) = (self.barriers.remove(&id), answer) {
                    ctx.mark(mark!("territory.barrier_passed_on"));
                    call.answer(lsn, ctx);
                }
            }
            Heard::Request(Ask { call, question }) => {
                for host in self.candidates(question.subgraph) {
                    self.steps.insert(ctx.ask(host, question.clone(), once(self.config.host_timeout())), call);
                }
            }
            Heard::Replied(Answer { id, answer, .. }) => {
                let is_sure = matches!(self.phase, Phase::Leading(..));
                let reply = answer.filter(|reply| is_sure || *reply != Reply::Elsewhere);
                if let (Some(call), Some(reply)) = (self.steps.remove(&id), reply) {
                    call.answer(reply, ctx);
                }
            }
            Heard::Service(answer) => {
                if let Some(ended) = self.service.hear(answer, ctx) {
                    self.on_ended(ended, ctx)?;
                }
            }
        }
        self.write_next(ctx)
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match (timer, &self.phase) {
            (Timer::Renew, _) => {
                if self.lease != 0 {
                    self.service.write(Operation::Renew { lease: self.lease }, 0, ctx);
                    ctx.set_timer(Timer::Renew, self.config.ttl / 3);
                }
            }
            (Timer::Next, Phase::Leading(..)) => self.send_orders(ctx),
            (Timer::Next, _) => self.campaign(ctx),
        }
        self.write_next(ctx)
    }
}

impl Manager {
    /// The hosts that may have a subgraph. A manager that is not elected may not know which; all but that one refuse.
    fn candidates(&self, subgraph: u32) -> Vec<To<Request>> {
        let known = self.view.host_of(subgraph).and_then(|host| self.config.peers.get(host as usize));
        known.map_or(&self.config.peers[..], std::slice::from_ref).to_vec()
    }

    /// Asks for a lease, or for the election.
    fn campaign(&mut self, ctx: &mut Ctx<'_, Self>) {
        let ttl_ms = u64::try_from(self.config.ttl.as_millis()).unwrap_or(u64::MAX);
        let operation = match self.lease {
            0 => Operation::Grant { ttl_ms },
            lease => Operation::Transact(valid(election::stand(ELECTION, &self.config.me, lease))),
        };
        // The answer comes, or its deadline.
        ctx.cancel_timer(Timer::Next);
        self.phase = Phase::Standing(self.service.write(operation, 0, ctx));
    }

    fn on_ended(&mut self, Ended { ticket, outcome, .. }: Ended, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let answer = if let Outcome::Answered(answer) = outcome { Some(answer) } else { None };
        if self.watch.awaits(ticket) {
            self.watch.on_saved(answer.as_ref());
            return Ok(());
        }
        if self.config.planted.has(Defect::AssumesElection) {
            return self.on_answer(ticket, answer, ctx);
        }
        if matches!(answer, Some(message::Answer::Refused(message::Refusal::NoLease))) {
            (self.lease, self.phase) = (0, Phase::Standing(0));
            ctx.set_timer_about(Timer::Next, self.config.tell_every);
            return Ok(());
        }
        self.on_answer(ticket, answer, ctx)
    }

    fn on_answer(&mut self, ticket: u64, answer: Option<message::Answer>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match (&mut self.phase, answer) {
            (Phase::Standing(open), answer) if *open == ticket => match answer {
                Some(message::Answer::Done { done: Done::Granted { lease, .. }, .. }) => {
                    self.lease = lease;
                    ctx.set_timer(Timer::Renew, self.config.ttl / 3);
                    self.campaign(ctx);
                }
                Some(answer) => match election::standing(&answer) {
                    Ok(election::Standing::Won { token }) => self.read(token, ctx),
                    // It has won before, and did not hear of it.
                    Ok(election::Standing::Lost(winner)) if winner.lease == self.lease => {
                        self.read(winner.created, ctx);
                    }
                    _ => ctx.set_timer_about(Timer::Next, self.config.tell_every * 2),
                },
                None => self.campaign(ctx),
            },
            (Phase::Reading(token, open, listing), Some(message::Answer::Range(page))) if *open == ticket => {
                if listing.take(page) {
                    self.view.learn(&listing.rows);
                    let (token, rows) = (*token, std::mem::take(&mut listing.rows));
                    self.retire_territories()?;
                    self.begin_watch(token, &rows, ctx.now())?;
                    self.lead(token, ctx);
                } else {
                    *open = self.service.read(listing.next(), ctx);
                }
            }
            (Phase::Reading(_, open, _), _) if *open == ticket => self.campaign(ctx),
            (Phase::Leading(token, open), answer) => {
                let Some((_, record)) = open.take_if(|(open, _)| *open == ticket) else { return Ok(()) };
                match answer {
                    Some(message::Answer::Done { revision, done: Done::Transacted { held: true, .. } }) => {
                        let token = *token;
                        ctx.state(Fact::Managed { token, revision });
                        if let Record::Migration(subgraph, migration) | Record::Flip(subgraph, migration, _) = &record {
                            let before = self.view.migrations.get(subgraph).map(|found| found.record.state);
                            mark_migration(*subgraph, migration, before, revision, ctx);
                        }
                        if let Record::Policy(Policy { epoch, rules, quarantined: false, .. }) = &record {
                            ctx.state(Fact::Ordained { epoch: *epoch, rules: rules.clone() });
                        }
                        if let Record::Post(territory, post) = &record {
                            self.watch_appointment(*territory, post.epoch, ctx);
                        }
                        self.view.wrote(record, revision);
                        self.send_orders(ctx);
                    }
                    // Another manager, or an earlier copy of this request, has written.
                    _ => self.campaign(ctx),
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Forgets the territories beyond the setting, unless that would leave a subgraph without a host.
    fn retire_territories(&mut self) -> Result<(), Halt> {
        let (wanted, used) = (self.config.territories, self.view.territories_in_use());
        if used > wanted {
            return Err(Halt::new(format!(
                "`territories` is {wanted}, but the graph uses {used}: set it back to {used}, and migrate the subgraphs first"
            )));
        }
        self.view.posts.retain(|territory, _| *territory < wanted);
        Ok(())
    }

    /// Reads all records, which former managers may have changed until now.
    fn read(&mut self, token: u64, ctx: &mut Ctx<'_, Self>) {
        let listing = view::listing();
        let open = self.service.read(listing.next(), ctx);
        // They ask again.
        self.policy_calls.clear();
        self.view = View { hosts: std::mem::take(&mut self.view.hosts), ..View::default() };
        self.phase = Phase::Reading(token, open, listing);
    }

    fn lead(&mut self, token: u64, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("territory.manager", token = token));
        self.majority_heard_at = ctx.now();
        self.phase = Phase::Leading(token, None);
        self.view.hosts.resize(self.config.hosts.len(), Known::default());
        for (subgraph, Found { record, modified }) in &self.view.migrations {
            mark_migration(*subgraph, record, None, *modified, ctx);
        }
        self.send_orders(ctx);
    }

    /// Lets another manager try, which may reach more hosts: the network can be cut between some nodes only.
    fn resign(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("territory.manager_resigned"));
        self.watch.has_resigned = true;
        self.service.write(Operation::Revoke { lease: self.lease }, 0, ctx);
        ctx.cancel_timer(Timer::Renew);
        (self.lease, self.phase) = (0, Phase::Standing(0));
        ctx.set_timer(Timer::Next, self.config.resign_after / 2);
    }

    fn now(&self, ctx: &Ctx<'_, Self>) -> Now {
        let config = &self.config;
        Now {
            time: ctx.now(),
            wall: ctx.wall(),
            size: (config.territories, config.subgraphs),
            lost_after: config.host_timeout(),
            rise_within: config.rise_within,
            steady_after: config.steady_after,
            planted: config.planted,
        }
    }

    /// Tells each host what it is to do.
    fn send_orders(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Phase::Leading(token, _) = self.phase else { return };
        let now = self.now(ctx);
        let answers = |known: &&Known| known.heard.is_some_and(|(heard, _)| now.time.since(heard) < now.lost_after);
        if 2 * self.view.hosts.iter().filter(answers).count() > self.config.hosts.len() {
            self.majority_heard_at = now.time;
        } else if now.time.since(self.majority_heard_at) > self.config.resign_after {
            return self.resign(ctx);
        }
        self.keep_watch(ctx);
        self.orders += 1;
        for (host, to) in self.config.hosts.iter().enumerate() {
            let duty = self.view.duty(host as u32, &now).map(|duty| Duty { outage: self.measured(&duty), ..duty });
            self.send_order(*to, Order { token, number: self.orders, duty }, ctx);
        }
        ctx.set_timer_about(Timer::Next, self.config.tell_every);
    }

    fn on_report(&mut self, from: ProcessId, report: Option<Report>, ctx: &mut Ctx<'_, Self>) {
        let host = self.config.hosts.iter().position(|host| host.process() == from);
        let (Some(host), Some(report)) = (host, report) else { return };
        self.watch_report(&report, ctx.now());
        let Some(known) = self.view.hosts.get_mut(host) else { return };
        let now = ctx.now();
        let is_steady = known.heard.is_some_and(|(heard, _)| now.since(heard) < self.config.host_timeout());
        if !is_steady || known.report.incarnation != report.incarnation {
            known.steady = now;
        }
        // Answers may overtake each other.
        let which = |report: &Report| (report.incarnation, report.serves);
        let is_old = |known: &Report| which(known) == which(&report) && known.outage > report.outage;
        if !is_old(&known.report) {
            if report.is_up || report.serves != known.report.serves || report.incarnation != known.report.incarnation {
                known.well = now;
            }
            (known.report, known.heard) = (report, Some((now, view::millis(ctx.wall()))));
        }
    }

    /// Writes the next record, if there is one to write.
    fn write_next(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Phase::Leading(token, None) = self.phase else { return Ok(()) };
        // Otherwise the next manager could take a new graph for that of an older release.
        if self.view.posts.is_empty() && self.watch.owes_format() {
            return Ok(());
        }
        for subgraph in self.view.settle() {
            self.relocate_calls.remove(&subgraph).into_iter().for_each(|call| call.answer(Relocated::Done, ctx));
        }
        for (id, epoch) in self.view.followed(&self.now(ctx)) {
            self.policy_calls.remove(&id).into_iter().for_each(|call| call.answer(Some(epoch), ctx));
        }
        let next = self.view.next(&self.now(ctx)).map_err(|why| Halt::new(why.to_string()))?;
        let Some((record, transaction)) = next else { return Ok(()) };
        let mut transaction = if self.config.planted.has(Defect::AssumesElection) {
            transaction
        } else {
            valid(Guard::new(ELECTION, token)).over(transaction)
        };
        if self.config.planted.has(Defect::BlindRouteFlip) && matches!(record, Record::Flip(..)) {
            transaction.compare.clear();
        }
        let ticket = self.service.write(Operation::Transact(transaction), 0, ctx);
        self.phase = Phase::Leading(token, Some((ticket, record)));
        Ok(())
    }
}

fn mark_migration(
    subgraph: u32,
    migration: &Migration,
    before: Option<State>,
    revision: u64,
    ctx: &mut Ctx<'_, Manager>,
) {
    let Migration { migration_epoch: epoch, state, .. } = migration;
    let (state, before) = (format!("{state:?}"), before.map(|before| format!("{before:?}")));
    ctx.state(Fact::Moving { subgraph, epoch: *epoch, state, before, revision });
}

/// The names here can be part of a key.
fn valid<T>(result: Result<T, Invalid>) -> T {
    result.unwrap_or_else(|why| unreachable!("the name is legal: {why}"))
}
