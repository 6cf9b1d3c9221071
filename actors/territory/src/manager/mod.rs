//! The manager: gives territories to hosts, and moves subgraphs. One of several managers is elected.
//!
//! ```text
//!             lease, election won          all records read
//!   Campaigning -----------------> Reading ----------------> Leading: sends orders, writes one record at a time
//!      ^                                                       |
//!      +------ a record or the election has changed ---------+
//! ```
//!
//! Every write requires that the election is still won and that the record is unchanged, so a former leader changes nothing
//! (T1). Hosts only get orders that follow from committed records, so the next leader can continue from those.
//!
//! [`view::View`] decides which record to write next. This file runs the election and does the I/O.

mod downtime;
mod outages;
mod planted;
mod relay;
mod standby;
mod upgrade;
pub mod view;

use crate::detour::Relayed;
use crate::fact::Fact;
use crate::hubs::message::Barrier;
use crate::message::{
    Duty, Feed, Fetch, Format, FullOrder, Mandate, Ordain, Order, Read, Relocate, Relocated, Report, Request,
    UpgradeOrder,
};
use crate::observer::message::Survey;
use crate::planted::{Defect, Planted};
use component::{Call, Ctx, Reply, Service, To};
use consensus::rcs::client::{self, Client, Ended, Outcome};
use consensus::rcs::message::{self, Done, Operation};
use consensus::rcs::schema::migration::State;
use consensus::rcs::schema::{Found, Guard, Invalid, Migration, Policy, election};
use contract::{Duration, Halt, ProcessId, Time, mark};
use dss::records::Listing;
use standby::{Route, Standby};
use std::collections::BTreeMap;
use std::sync::Arc;
use upgrade::Readers;
use view::{Known, Now, Record, View};

/// The election's name.
const ELECTION: &str = "manager";
const DAY_MS: u64 = 86_400_000;

component::config! {
    /// Configuration of a manager.
    pub struct Config {
        me: String = node(),
        hosts: Vec<To<FullOrder>> = at("territory", "host"),
        sources: Vec<To<Fetch>> = at("territory", "host"),
        peers: Vec<To<Request>> = at("territory", "host"),
        writers: Vec<To<Barrier>> = at("territory", "host"),
        managers: Vec<To<Relocate>> = at("manager", "manager"),
        service: Arc<client::Config> = part(),
        readers: Readers = part(),
        territories: u32 = count(2, 1..=64, "territories; each needs a log (`logs` of the role `rls`)"),
        subgraphs: u32 = count(4, 1..=10_000, "subgraphs of a new graph; an existing graph keeps its number"),
        ttl: Duration = millis(2_000, 500..=600_000, "the leader's lease: how long a crashed manager delays its successor"),
        tell_every: Duration = millis(100, 10..=10_000, "time between two orders to each host"),
        lost_after: Duration = millis(1_500, 100..=600_000, "silence after which a host's territory goes to another one"),
        rise_within: Duration =
            millis(60_000, 1_000..=3_600_000, "how long a host may take to read its territory before another one gets it"),
        resign_after: Duration =
            millis(5_000, 1_000..=600_000, "time after which a leader resigns if it cannot reach most hosts"),
        steady_after: Duration = millis(500, 0..=600_000, "how long a host must have answered before it gets a territory"),
        decay_time: Duration =
            millis(30 * DAY_MS, 1_000..=3_650 * DAY_MS, "length of an outage that halves the weights of a territory"),
        planted: Planted = planted(),
    }
}

impl Config {
    /// The silence after which a host counts as lost. It spans several orders, because single ones may be dropped.
    fn host_timeout(&self) -> Duration {
        self.lost_after.max(4 * self.tell_every)
    }

    fn route(&self) -> Route {
        let managers = self.managers.iter().map(|manager| manager.process()).collect();
        Route { managers, patience: 2 * self.ttl, timeout: self.host_timeout() }
    }
}

component::hears! {
    /// Messages that a manager receives.
    pub enum Heard {
        /// From hosts.
        Reported(Reply<FullOrder>),
        /// From hosts, during an upgrade.
        ReportedInUpgrade(Reply<UpgradeOrder>),
        /// From the readers of the logs, during an upgrade.
        Format(Reply<Format>),
        /// From operators.
        Relocate(component::Request<Relocate>),
        /// From operators.
        Ordain(component::Request<Ordain>),
        /// From a migration's destination that cannot reach the source.
        Fetch(component::Request<Fetch>),
        /// The source's reply.
        Fetched(Reply<Fetch>),
        /// From a host that cannot reach a subgraph's host.
        Request(component::Request<Request>),
        /// That host's reply.
        Replied(Reply<Request>),
        /// From egresses that cannot reach their territory's host.
        Barrier(component::Request<Barrier>),
        /// From hosts.
        Passed(Reply<Barrier>),
        /// From an intake that cannot reach a subgraph's host.
        Feed(component::Request<Feed>),
        /// That host's reply.
        Fed(Reply<Feed>),
        /// From another manager, for an operator.
        Relocated(Reply<Relocate>),
        /// From another manager, for an operator.
        Ordained(Reply<Ordain>),
        /// From a client on a [detour](crate::detour).
        RelayedRequest(component::Request<Relayed<Request>>),
        /// From a reader on a detour.
        RelayedRead(component::Request<Relayed<Read>>),
        /// From a client on a detour, to start a saga.
        RelayedMandate(component::Request<Relayed<Mandate>>),
        /// From an observer on a detour.
        RelayedSurvey(component::Request<Relayed<Survey>>),
        /// From a host, for a reader.
        Page(Reply<Read>),
        /// From a host, for a client.
        Mandated(Reply<Mandate>),
        /// From a host, for an observer.
        Seen(Reply<Survey>),
        /// From the routing service.
        Service(Reply<message::Ask>),
    }
}

/// The manager's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Time to campaign again, or to send orders.
    Next,
    /// Time to renew the lease.
    Renew,
}

/// A manager.
#[derive(Clone, Debug)]
pub struct Manager {
    config: Arc<Config>,
    watch: outages::Watch,
    /// The client of the routing service.
    service: Client,
    /// The lease to which its candidacy is tied.
    lease: Option<u64>,
    phase: Phase,
    view: View,
    /// The number of the last round of orders.
    orders: u64,
    /// When a majority of the hosts last counted as reachable, or when this manager began to lead.
    majority_heard_at: Time,
    /// The operators who wait for a migration, by subgraph.
    relocate_calls: BTreeMap<u32, Call<Relocate>>,
    /// The operators who wait for a policy to be in force, by policy id.
    policy_calls: BTreeMap<u64, Call<Ordain>>,
    relays: relay::Relays,
    relocations: Standby<Relocate>,
    policies: Standby<Ordain>,
}

/// A `ticket` identifies the open request to the routing service. A `token` is the fencing token of the election.
#[derive(Clone, Debug)]
enum Phase {
    /// The manager has no lease, and campaigns again at the next timer.
    Paused,
    /// It has asked for a lease, or for the leadership.
    Campaigning { ticket: u64 },
    /// It has won, and reads all records.
    Reading { token: u64, ticket: u64, listing: Listing },
    /// It sends orders and writes records.
    Leading { token: u64, writing: Option<PendingWrite> },
}

#[derive(Clone, Debug)]
struct PendingWrite {
    ticket: u64,
    record: Record,
}

impl Service for Manager {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut manager = Manager {
            config: Arc::clone(config),
            watch: outages::Watch::default(),
            service: Client::with_backoff(Arc::clone(&config.service), ctx),
            lease: None,
            phase: Phase::Paused,
            view: View::default(),
            orders: 0,
            majority_heard_at: ctx.now(),
            relocate_calls: BTreeMap::new(),
            policy_calls: BTreeMap::new(),
            relays: relay::Relays::default(),
            relocations: Standby::new(),
            policies: Standby::new(),
        };
        manager.campaign(ctx);
        Ok(manager)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Reported(answer) => self.on_report(answer.to.process(), answer.answer, ctx),
            Heard::ReportedInUpgrade(answer) => self.on_report(answer.to.process(), answer.answer, ctx),
            Heard::Format(reply) => self.watch.upgrade.on_reply(&reply),
            Heard::Relocate(ask) if self.is_leading() => self.on_relocate(ask.call, ask.question, ctx),
            Heard::Relocate(ask) => self.relocations.refuse_or_relay(&ask, &self.config.route(), ctx),
            Heard::Relocated(reply) => self.relocations.on_reply(reply, ctx),
            Heard::Ordain(ask) if self.is_leading() => self.on_policy(ask),
            Heard::Ordain(ask) => self.policies.refuse_or_relay(&ask, &self.config.route(), ctx),
            Heard::Ordained(reply) => self.policies.on_reply(reply, ctx),
            Heard::Fetch(ask) => self.relay_fetch(&ask, ctx),
            Heard::Fetched(reply) => self.return_part(reply, ctx),
            Heard::Barrier(ask) => self.relay_barrier(&ask, ctx),
            Heard::Passed(reply) => self.return_barrier(&reply, ctx),
            Heard::Request(ask) => self.relay_request(&ask, ctx),
            Heard::Replied(reply) if self.is_detour(reply.id) => self.return_from_host(reply, ctx),
            Heard::Replied(Reply { id, answer, .. }) => {
                let call = self.relays.requests.remove(&id);
                self.return_reply(call, answer, ctx);
            }
            Heard::Feed(ask) => self.relay_feed(&ask, ctx),
            Heard::Fed(Reply { id, answer, .. }) => {
                let call = self.relays.feeds.remove(&id);
                self.return_reply(call, answer, ctx);
            }
            Heard::RelayedRequest(ask) => self.relay_to_host(ask, ctx),
            Heard::RelayedRead(ask) => self.relay_to_host(ask, ctx),
            Heard::RelayedMandate(ask) => self.relay_to_host(ask, ctx),
            Heard::RelayedSurvey(ask) => self.relay_to_host(ask, ctx),
            Heard::Page(reply) => self.return_from_host(reply, ctx),
            Heard::Mandated(reply) => self.return_from_host(reply, ctx),
            Heard::Seen(reply) => self.return_from_host(reply, ctx),
            Heard::Service(answer) => {
                if let Some(ended) = self.service.hear(answer, ctx) {
                    self.on_ended(ended, ctx)?;
                }
            }
        }
        self.write_next(ctx)
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Renew => {
                if let Some(lease) = self.lease {
                    self.service.write(Operation::Renew { lease }, 0, ctx);
                    ctx.set_timer(Timer::Renew, self.config.ttl / 3);
                }
            }
            Timer::Next if self.is_leading() => self.send_orders(ctx),
            Timer::Next => self.campaign(ctx),
        }
        self.write_next(ctx)
    }
}

impl Manager {
    fn is_leading(&self) -> bool {
        matches!(self.phase, Phase::Leading { .. })
    }

    /// Notes an operator's migration, unless the subgraph is already wanted elsewhere. The reply follows when it is done.
    fn on_relocate(&mut self, call: Call<Relocate>, Relocate { subgraph, to }: Relocate, ctx: &mut Ctx<'_, Self>) {
        if to < self.config.territories && *self.view.wanted.entry(subgraph).or_insert(to) == to {
            self.relocate_calls.insert(subgraph, call);
        } else {
            call.reply(Relocated::Taken, ctx);
        }
    }

    /// Notes an operator's policy. The reply follows when all territories have adopted it, or one has refused it.
    fn on_policy(&mut self, component::Request { call, question: Ordain { id, rules } }: component::Request<Ordain>) {
        self.policy_calls.insert(id, call);
        let is_stored = self.view.policies.values().any(|found| found.record.id == id);
        if !is_stored {
            self.view.ordained.insert(id, rules);
        }
    }

    /// Asks for the leadership, or first for a lease: the leadership must expire if this manager crashes.
    fn campaign(&mut self, ctx: &mut Ctx<'_, Self>) {
        let operation = match self.lease {
            None => Operation::Grant { ttl_ms: downtime::millis(self.config.ttl) },
            Some(lease) => Operation::Transact(valid(election::stand(ELECTION, &self.config.me, lease))),
        };
        // The reply or its timeout prompts the next step.
        ctx.cancel_timer(Timer::Next);
        self.phase = Phase::Campaigning { ticket: self.service.write(operation, 0, ctx) };
    }

    /// Handles a reply of the routing service, or a timeout.
    fn on_ended(&mut self, ended: Ended, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let reply = if let Outcome::Answered(reply) = ended.outcome { Some(reply) } else { None };
        if self.watch.awaits(ended.ticket) {
            self.watch.on_saved(reply.as_ref());
            return Ok(());
        }
        if self.config.planted.has(Defect::AssumesElection) {
            return self.on_reply(ended.ticket, reply, ctx);
        }
        if matches!(reply, Some(message::Answer::Refused(message::Refusal::NoLease))) {
            self.lease = None;
            self.phase = Phase::Paused;
            ctx.set_timer_about(Timer::Next, self.config.tell_every);
            return Ok(());
        }
        self.on_reply(ended.ticket, reply, ctx)
    }

    /// Continues the current phase, if it waits for the request with the ticket `ended`.
    fn on_reply(&mut self, ended: u64, reply: Option<message::Answer>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match (&mut self.phase, reply) {
            (Phase::Campaigning { ticket }, reply) if *ticket == ended => self.on_campaigned(reply, ctx),
            (Phase::Reading { token, ticket, listing }, Some(message::Answer::Range(page))) if *ticket == ended => {
                let is_complete = listing.take(page);
                if is_complete {
                    let token = *token;
                    let rows = std::mem::take(&mut listing.rows);
                    self.lead(token, &rows, ctx)?;
                } else {
                    *ticket = self.service.read(listing.next(), ctx);
                }
            }
            (Phase::Reading { ticket, .. }, _) if *ticket == ended => self.campaign(ctx),
            (Phase::Leading { token, writing }, reply) => {
                let Some(write) = writing.take_if(|write| write.ticket == ended) else { return Ok(()) };
                if let Some(message::Answer::Done { revision, done: Done::Transacted { held: true, .. } }) = reply {
                    ctx.emit(Fact::Managed { token: *token, revision });
                    self.on_written(write.record, revision, ctx);
                } else {
                    // The write has lost against another one, or its outcome is unknown. Either way the view may be stale.
                    self.campaign(ctx);
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn on_campaigned(&mut self, reply: Option<message::Answer>, ctx: &mut Ctx<'_, Self>) {
        let Some(reply) = reply else { return self.campaign(ctx) };
        if let message::Answer::Done { done: Done::Granted { lease, .. }, .. } = reply {
            self.lease = Some(lease);
            ctx.set_timer(Timer::Renew, self.config.ttl / 3);
            return self.campaign(ctx);
        }
        match election::standing(&reply) {
            Ok(election::Standing::Won { token }) => self.read(token, ctx),
            // The winner is this manager, from an earlier attempt.
            Ok(election::Standing::Lost(winner)) if Some(winner.lease) == self.lease => self.read(winner.created, ctx),
            _ => ctx.set_timer_about(Timer::Next, self.config.tell_every * 2),
        }
    }

    /// Takes a committed record into the view, and tells the hosts at once.
    fn on_written(&mut self, record: Record, revision: u64, ctx: &mut Ctx<'_, Self>) {
        // Migrations and posts need their former record, so the view changes afterwards.
        match &record {
            Record::Migration(subgraph, migration) | Record::Flip(subgraph, migration, _) => {
                let before = self.view.migrations.get(subgraph).map(|found| found.record.state);
                emit_migration(*subgraph, migration, before, revision, ctx);
            }
            Record::Policy(Policy { epoch, rules, quarantined: false, .. }) => {
                ctx.emit(Fact::Ordained { epoch: *epoch, rules: rules.clone() });
            }
            Record::Post(territory, post) => self.watch_appointment(*territory, post.epoch, ctx),
            Record::Policy(_) | Record::Route(..) => {}
        }
        self.view.wrote(record, revision);
        self.send_orders(ctx);
    }

    /// Forgets the territories beyond the setting, unless that would leave a subgraph without a host.
    fn retire_territories(&mut self) -> Result<(), Halt> {
        let wanted = self.config.territories;
        let used = self.view.territories_in_use();
        if used > wanted {
            return Err(Halt::new(format!(
                "`territories` is {wanted}, but the graph uses {used}: set it back to {used}, and migrate the subgraphs first"
            )));
        }
        self.view.posts.retain(|territory, _| *territory < wanted);
        Ok(())
    }

    /// Starts to read all records. This must follow the election: until then, a former leader could change them.
    fn read(&mut self, token: u64, ctx: &mut Ctx<'_, Self>) {
        let listing = view::listing();
        let ticket = self.service.read(listing.next(), ctx);
        // The new view forgets unwritten policies. Their operators retry.
        self.policy_calls.clear();
        self.view = View { hosts: std::mem::take(&mut self.view.hosts), ..View::default() };
        self.phase = Phase::Reading { token, ticket, listing };
    }

    fn lead(&mut self, token: u64, rows: &[message::Row], ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.view.learn(rows);
        self.retire_territories()?;
        self.begin_watch(token, rows, ctx.now())?;
        ctx.mark(mark!("territory.manager", token = token));
        self.majority_heard_at = ctx.now();
        self.phase = Phase::Leading { token, writing: None };
        self.view.hosts.resize(self.config.hosts.len(), Known::default());
        for (subgraph, Found { record, modified }) in &self.view.migrations {
            emit_migration(*subgraph, record, None, *modified, ctx);
        }
        self.send_orders(ctx);
        Ok(())
    }

    /// Lets another manager try, which may reach more hosts: the network can be cut between some nodes only.
    fn resign(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("territory.manager_resigned"));
        self.watch.has_resigned = true;
        if let Some(lease) = self.lease.take() {
            self.service.write(Operation::Revoke { lease }, 0, ctx);
        }
        ctx.cancel_timer(Timer::Renew);
        self.phase = Phase::Paused;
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

    /// Sends each host its whole duty, so that a lost order needs no retry. The replies are the hosts' heartbeats.
    fn send_orders(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Phase::Leading { token, .. } = self.phase else { return };
        let now = self.now(ctx);
        let reachable = self.view.hosts.iter().filter(|known| known.was_heard_within(now.lost_after, now.time));
        if 2 * reachable.count() > self.config.hosts.len() {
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
        let has_restarted = known.report.incarnation != report.incarnation;
        if has_restarted || !known.was_heard_within(self.config.host_timeout(), now) {
            known.steady = now;
        }
        let is_same_seat = !has_restarted && known.report.serves == report.serves;
        // Replies may overtake each other, and a seat's logged outage only rises.
        if is_same_seat && report.outage < known.report.outage {
            return;
        }
        if report.is_up || !is_same_seat {
            known.well = now;
        }
        known.report = report;
        known.heard = Some((now, view::millis(ctx.wall())));
    }

    /// Replies to operators whose requests are done, and writes the next record. Writes go one at a time, because each is
    /// decided from the view after the last.
    fn write_next(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Phase::Leading { token, writing: None } = self.phase else { return Ok(()) };
        // The format is stored before the first post, or a manager of 0.1.2 could take a new graph for an older one.
        if self.view.posts.is_empty() && self.watch.owes_format() {
            return Ok(());
        }
        for subgraph in self.view.settle() {
            if let Some(call) = self.relocate_calls.remove(&subgraph) {
                call.reply(Relocated::Done, ctx);
            }
        }
        for (id, epoch) in self.view.followed(&self.now(ctx)) {
            if let Some(call) = self.policy_calls.remove(&id) {
                call.reply(Some(epoch), ctx);
            }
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
        self.phase = Phase::Leading { token, writing: Some(PendingWrite { ticket, record }) };
        Ok(())
    }
}

fn emit_migration(
    subgraph: u32,
    migration: &Migration,
    before: Option<State>,
    revision: u64,
    ctx: &mut Ctx<'_, Manager>,
) {
    let Migration { migration_epoch: epoch, state, .. } = migration;
    let state = format!("{state:?}");
    let before = before.map(|before| format!("{before:?}"));
    ctx.emit(Fact::Moving { subgraph, epoch: *epoch, state, before, revision });
}

/// Unwraps a key that was built from the constant [`ELECTION`].
fn valid<T>(result: Result<T, Invalid>) -> T {
    result.unwrap_or_else(|why| unreachable!("the name is legal: {why}"))
}
