//! The host of a territory. Everything is in the log and in the snapshot store; its disk has only spare copies of snapshots.
//!
//! ```text
//!            an order           has the log          snapshot loaded           log read
//!   idle ------------> Fencing ------------> Loading ----------------> Replaying ---------> up
//!      ^                                                                                      |
//!      +------- another order, or another host has the log now -----------------------------+
//! ```
//!
//! [`Host`] follows the manager's orders and dispatches messages. While it has a territory, it has a `Seat`, to which each
//! file adds one protocol. Read `recovery`, `requests` and `applying` first.

mod applying;
mod auditing;
mod migration;
mod planted;
mod reading;
mod recovery;
mod refilling;
mod requests;
mod sagas;
mod snapshots;
mod spare;

pub use spare::verify_spares;

use crate::decay::Rounding;
use crate::entry::Entry;
use crate::event::Event;
use crate::hubs::message::Barrier;
use crate::limits::Limits;
use crate::message::{
    self, Duty, FORMAT, Feed, Fetch, Format, FullOrder, Inspect, Mandate, Mandated, Order, Read, Reply, Report,
    Request, Status, UpgradeOrder,
};
pub use crate::naming::name;
use crate::observer::message::Survey;
use crate::planted::{Defect, Planted};
use crate::policy::Rules;
use crate::shadow::message::Reflect;
use crate::state::{State, Subgraph};
use component::{Ctx, Service, To};
use contract::{Duration, Halt, Time, mark};
use dss::access::{self, Access, Transfer};
use recovery::{Phase, Recovery, Retained};
use rls::client::{self, Client};
use std::num::NonZeroU64;
use std::sync::Arc;

/// A rule that changes no weight, and that readers of 0.1.2 know.
const NO_DECAY: Rounding = Rounding::Timed { decay_ms: NonZeroU64::MAX };

component::config! {
    /// Configuration of a host.
    pub struct Config {
        log: Arc<client::Config> = part(),
        access: Arc<access::Config> = part(),
        transfer: Arc<Transfer> = part(),
        peers: Vec<To<Fetch>> = at("territory", "host"),
        managers: Vec<To<Fetch>> = at("manager", "manager"),
        others: Vec<To<Request>> = at("territory", "host"),
        passers: Vec<To<Request>> = at("manager", "manager"),
        grow_within: Duration =
            millis(10_000, 100..=600_000, "how long a saga waits for its destination before it aborts"),
        window: u32 = count(1_000, 4..=5_000, "recent changes whose ids a subgraph remembers, to recognise retries"),
        snapshot_entries: u64 = count(1_000, 4..=1_000_000, "log entries between two snapshots; more beyond 2 million edges"),
        part_pieces: usize = count(16, 1..=64, "pages of a graph in a part of a snapshot"),
        page_edges: usize = count(2_000, 1..=20_000, "most edges in a reply to a reader"),
        published: bool = flag(false, "keeps log entries until an egress has published them"),
        egresses: u32 = nodes_of("egress"),
        again_after: Duration =
            millis(200, 10..=60_000, "time until a failed upload or recovery is started over, on average"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that a host receives.
    pub enum Heard {
        /// A client starts a saga.
        Mandate(component::Request<Mandate>),
        /// The host of a saga's destination replies.
        Replied(component::Reply<Request>),
        /// From the manager.
        Order(component::Request<FullOrder>),
        /// From a manager of 0.1.2, or one that waits for replies to [`Format`].
        UpgradeOrder(component::Request<UpgradeOrder>),
        /// From a manager of 0.1.2 that still waits for replies to [`Format`].
        BareOrder(component::Request<Order>),
        /// From a manager, during an upgrade.
        Format(component::Request<Format>),
        /// From intakes.
        Feed(component::Request<Feed>),
        /// From clients.
        Request(component::Request<Request>),
        /// From readers.
        Read(component::Request<Read>),
        /// From operators.
        Inspect(component::Request<Inspect>),
        /// From an egress.
        Barrier(component::Request<Barrier>),
        /// From a shadow.
        Reflect(component::Request<Reflect>),
        /// From an observer.
        Survey(component::Request<Survey>),
        /// A migration's destination requests a part of the subgraph.
        Fetch(component::Request<Fetch>),
        /// A migration's source replies.
        Fetched(component::Reply<Fetch>),
        /// From the territory's log, or from the log of a migration's source.
        Log(component::Reply<rls::message::Request>),
        /// From the routing service.
        Service(component::Reply<consensus::rcs::message::Ask>),
        /// From the object store.
        Objects(component::Reply<dss::objects::Ask>),
    }
}

/// A server for at most one territory at a time.
#[derive(Clone, Debug)]
pub struct Host {
    config: Arc<Config>,
    /// Drawn at each start, so that a restarted host ignores the duty of its former process.
    incarnation: u64,
    newest_order: OrderId,
    /// `None` while the host is idle.
    seat: Option<Seat>,
    /// The client of the snapshot store. A seat takes it and gives it back, so that its sessions are reused.
    access: Option<Access>,
    retained: Option<Retained>,
    refiller: refilling::Refiller,
}

/// Identifies a manager's order. Later orders are greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct OrderId {
    /// The fencing token of the manager's election.
    token: u64,
    number: u64,
}

/// A host's state for one epoch of one territory.
#[derive(Clone, Debug)]
struct Seat {
    config: Arc<Config>,

    /// The manager's newest order, which also set `duty` and `rounding`.
    order: OrderId,
    duty: Duty,
    rounding: Rounding,
    /// The epoch of the last policy that was appended to the log. Its entry may not be committed yet.
    appended_policy: u64,

    log: Client,
    /// The fold of the log's committed entries.
    state: State,
    /// The client of the snapshot store: it loads one snapshot, then uploads the next ones.
    access: Access,

    recovery: Recovery,
    clients: requests::Clients,
    snapshots: snapshots::Snapshots,
    auditor: auditing::Auditor,
    migrations: migration::Migrations,
    sagas: sagas::Sagas,
}

impl Service for Host {
    type Config = Config;
    type Heard = Heard;
    /// The end of a pause, or time for an audit.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let access = Some(Access::new(&config.access, ctx));
        Ok(Host {
            config: Arc::clone(config),
            incarnation: ctx.random(),
            newest_order: OrderId::default(),
            seat: None,
            access,
            retained: None,
            refiller: refilling::Refiller::new(Access::new(&config.access, ctx)),
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Order(component::Request { call, question: FullOrder { order, decay_ms } }) => {
                call.reply(self.on_order(order, Rounding::KeepingEdges { decay_ms }, ctx), ctx);
            }
            Heard::UpgradeOrder(ask) => ask.call.reply(self.on_order(ask.question.0.order, NO_DECAY, ctx), ctx),
            Heard::BareOrder(ask) => ask.call.reply(self.on_order(ask.question, NO_DECAY, ctx), ctx),
            Heard::Format(ask) => ask.call.reply(FORMAT, ctx),
            Heard::Feed(ask) => match &mut self.seat {
                Some(seat) => seat.on_feed(ask, ctx),
                None => ask.call.reply(Reply::Elsewhere, ctx),
            },
            Heard::Inspect(component::Request { call, .. }) => call.reply(self.status(ctx.now()), ctx),
            Heard::Service(answer) if self.refiller.access.awaits(answer.id) => {
                let reply = self.refiller.access.hear_service(answer, ctx);
                self.refiller.hear(reply, ctx);
            }
            Heard::Objects(answer) if self.refiller.access.awaits(answer.id) => {
                let reply = self.refiller.access.hear_objects(answer);
                self.refiller.hear(reply, ctx);
            }
            heard if self.seat.is_none() => self.hear_idle(heard, ctx),
            heard => self.hear_seated(heard, ctx)?,
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Some(seat) = &mut self.seat {
            seat.on_timer(ctx);
        }
        Ok(())
    }
}

impl Host {
    /// Handles a message while the host has a territory.
    fn hear_seated(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(seat) = &mut self.seat else { return Ok(()) };
        match heard {
            Heard::Order(_)
            | Heard::UpgradeOrder(_)
            | Heard::BareOrder(_)
            | Heard::Format(_)
            | Heard::Feed(_)
            | Heard::Inspect(_) => {
                unreachable!("`hear` takes these")
            }
            Heard::Request(ask) => seat.on_request(ask, ctx),
            Heard::Mandate(ask) => seat.on_mandate(ask, ctx),
            Heard::Replied(answer) => seat.on_replied(answer, ctx),
            Heard::Read(component::Request { call, question }) => {
                // A recovering host stays silent, and the reader retries.
                if seat.is_up() {
                    seat.clients.mirror.read(ctx);
                    call.reply(seat.read(question, Limits::of(ctx)), ctx);
                }
            }
            Heard::Barrier(ask) => seat.on_barrier(ask, ctx),
            Heard::Reflect(component::Request { call, question: Reflect { territory } }) => {
                if territory == seat.duty.territory {
                    seat.clients.mirror.on_reflect(call, ctx);
                } else {
                    call.reply(None, ctx);
                }
            }
            Heard::Survey(component::Request { call, question }) => {
                // A host that cannot reach its log may have been replaced, so it must not call its subgraphs current.
                if seat.is_up() && !seat.log.is_lost(ctx.now()) {
                    call.reply(Some(seat.survey(&question, Limits::of(ctx))), ctx);
                }
            }
            Heard::Fetch(ask) => seat.on_fetch(ask, ctx),
            Heard::Fetched(answer) => seat.on_fetched(answer, ctx),
            Heard::Log(answer) => {
                if let Some(answer) = seat.on_tail(answer, ctx)? {
                    let events = seat.log.hear(answer, ctx);
                    if !seat.on_log_events(events, ctx)? {
                        self.leave(ctx);
                        return Ok(());
                    }
                }
            }
            Heard::Service(answer) if seat.auditor.access.awaits(answer.id) => {
                let reply = seat.auditor.access.hear_service(answer, ctx);
                seat.on_audit(reply, ctx);
            }
            Heard::Objects(answer) if seat.auditor.access.awaits(answer.id) => {
                let reply = seat.auditor.access.hear_objects(answer);
                seat.on_audit(reply, ctx);
            }
            Heard::Service(answer) => {
                let reply = seat.access.hear_service(answer, ctx);
                seat.on_store(reply, &mut self.retained, ctx)?;
            }
            Heard::Objects(answer) => {
                let reply = seat.access.hear_objects(answer);
                seat.on_store(reply, &mut self.retained, ctx)?;
            }
        }
        seat.snapshot_if_due(ctx);
        Ok(())
    }

    /// Handles a message while the host has no territory: sends clients elsewhere, and drops late replies.
    fn hear_idle(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) {
        match heard {
            Heard::Order(_)
            | Heard::UpgradeOrder(_)
            | Heard::BareOrder(_)
            | Heard::Format(_)
            | Heard::Feed(_)
            | Heard::Inspect(_) => {
                unreachable!("`hear` takes these")
            }
            Heard::Request(component::Request { call, .. }) => call.reply(Reply::Elsewhere, ctx),
            Heard::Mandate(component::Request { call, .. }) => call.reply(Mandated::Elsewhere, ctx),
            Heard::Read(component::Request { call, .. }) => call.reply(None, ctx),
            Heard::Barrier(component::Request { call, .. }) => call.reply(None, ctx),
            Heard::Reflect(component::Request { call, .. }) => call.reply(None, ctx),
            Heard::Survey(component::Request { call, .. }) => call.reply(None, ctx),
            // A former seat sent the request. The reply frees its session.
            Heard::Service(answer) => {
                if let Some(access) = &mut self.access {
                    access.hear_service(answer, ctx);
                }
            }
            Heard::Fetch(_) | Heard::Fetched(_) | Heard::Replied(_) | Heard::Log(_) | Heard::Objects(_) => {}
        }
    }

    fn on_order(&mut self, order: Order, rounding: Rounding, ctx: &mut Ctx<'_, Self>) -> Report {
        self.obey(order, rounding, ctx);
        // Orders arrive regularly, also at idle hosts, so the refiller needs no timer.
        let served = self.seat.as_ref().filter(|seat| seat.is_up()).map(|seat| seat.duty.territory);
        self.refiller.poll(served, ctx);
        self.report(ctx.now())
    }

    fn obey(&mut self, Order { token, number, duty }: Order, rounding: Rounding, ctx: &mut Ctx<'_, Self>) {
        let order = OrderId { token, number };
        if order < self.newest_order {
            if self.config.planted.has(Defect::AdoptsOlderPolicy) {
                planted::heed_old_order(self, duty.as_ref(), ctx);
            }
            return ctx.mark(mark!("territory.old_order"));
        }
        self.newest_order = order;
        let duty = duty.filter(|duty| duty.incarnation == self.incarnation);
        match (&mut self.seat, duty) {
            (Some(seat), Some(duty)) if seat.duty.territory == duty.territory && seat.duty.epoch == duty.epoch => {
                seat.order = order;
                seat.duty = duty;
                seat.rounding = rounding;
                seat.obey(ctx);
            }
            // A new epoch of the same territory needs a recovery too: another host may have written in between.
            (_, duty) => {
                self.leave(ctx);
                if let Some(duty) = duty
                    && let Some(access) = self.access.take()
                {
                    self.seat = Some(Seat::take(self, duty, rounding, access, ctx));
                }
            }
        }
    }

    fn report(&self, now: Time) -> Report {
        let idle = Report { token: self.newest_order.token, incarnation: self.incarnation, ..Report::default() };
        let Some(seat) = &self.seat else { return idle };
        let unreadable = seat.duty.policies.iter().filter(|(_, text)| Rules::read(text).is_err());
        Report {
            serves: Some((seat.duty.territory, seat.duty.epoch)),
            // A host without its log is useless, and the manager may find one that reaches the log.
            is_up: seat.is_up() && !seat.log.is_lost(now),
            outage: seat.state.outage,
            policy: seat.state.policies.epoch(),
            refused: unreadable.map(|(epoch, _)| *epoch).collect(),
            moves: seat.progress(),
            ..idle
        }
    }

    fn status(&self, now: Time) -> Status {
        let report = self.report(now);
        let Some(seat) = &self.seat else { return Status { report, ..Status::default() } };
        let phase = match seat.recovery.phase {
            Phase::Fencing => message::Phase::Fencing,
            Phase::Loading(_) => message::Phase::Loading,
            Phase::Replaying(_) => message::Phase::Replaying,
            Phase::Complete => message::Phase::Up,
        };
        let subgraph = |(number, it): (&u32, &Subgraph)| (*number, it.head.version, it.graph.count() as u64);
        let subgraphs = seat.state.subgraphs.iter().map(subgraph).collect();
        Status {
            report,
            phase,
            steps_ms: seat.recovery.steps_ms(),
            lsn: (seat.state.lsn, seat.snapshots.newest_lsn),
            subgraphs,
        }
    }

    /// Gives up the territory. Clients that still wait get no reply, and retry at the next host.
    fn leave(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(seat) = self.seat.take() else { return };
        ctx.mark(mark!("territory.gone", territory = seat.duty.territory));
        seat.log.close(ctx);
        seat.auditor.access.close(ctx);
        seat.migrations.close(ctx);
        ctx.cancel_timer(());
        self.access = Some(seat.access);
        // In earlier phases, the state has at most a part of a snapshot.
        if matches!(seat.recovery.phase, Phase::Replaying(_) | Phase::Complete) {
            self.retained = Some(Retained { territory: seat.duty.territory, state: seat.state });
        }
    }
}

impl Seat {
    /// Starts the recovery of a territory by fencing its log.
    fn take(host: &Host, duty: Duty, rounding: Rounding, access: Access, ctx: &mut Ctx<'_, Host>) -> Self {
        let config = &host.config;
        Seat {
            log: Client::take_over(Arc::clone(&config.log), duty.territory, ctx),
            access,
            config: Arc::clone(config),
            duty,
            order: host.newest_order,
            rounding,
            state: State::default(),
            appended_policy: 0,
            auditor: auditing::Auditor::new(Access::new(&config.access, ctx)),
            recovery: Recovery::new(ctx.now()),
            clients: requests::Clients::default(),
            snapshots: snapshots::Snapshots::default(),
            migrations: migration::Migrations::default(),
            sagas: sagas::Sagas::default(),
        }
    }

    /// Appends the entries that the duty calls for and the state lacks. The next order may arrive before they are
    /// committed, so each of them is harmless if repeated.
    fn obey(&mut self, ctx: &mut Ctx<'_, Host>) {
        if !self.is_up() {
            return;
        }
        if let Some(outage) = self.duty.outage.filter(|outage| outage.epoch > self.state.outage) {
            self.log.append(Entry { rounding: self.rounding, ..Entry::recovered(outage) }.encode(), ctx);
        }
        for &subgraph in &self.duty.founds {
            if !self.state.knows(subgraph) {
                self.log.append(Event::Founded { subgraph, window: self.config.window }.encode(), ctx);
            }
        }
        self.adopt_policy(&self.duty.policies.clone(), ctx);
        self.advance_migrations(ctx);
        self.advance_sagas(ctx);
    }

    /// Appends the newest readable policy, unless that one or a later one is in the log already (PE1, PE3).
    fn adopt_policy(&mut self, policies: &[(u64, String)], ctx: &mut Ctx<'_, Host>) {
        let readable = policies.iter().rev().find_map(|(epoch, text)| Some((*epoch, Rules::read(text).ok()?)));
        if self.config.planted.has(Defect::AdoptsOlderPolicy) {
            return planted::adopt_any(self, readable, ctx);
        }
        let known = self.appended_policy.max(self.state.policies.epoch());
        if let Some((epoch, rules)) = readable.filter(|(epoch, _)| *epoch > known) {
            self.appended_policy = epoch;
            self.append(&Event::Ruled(epoch, rules), ctx);
        }
    }

    fn append(&mut self, event: &Event, ctx: &mut Ctx<'_, Host>) {
        self.log.append(event.encode(), ctx);
    }
}
