//! The host of a territory. Everything is in the log and in the snapshot store; its disk has only spare copies of snapshots.
//!
//! ```text
//!            an order           has the log          snapshot loaded           log read
//!   without ---------> Fencing ------------> Loading ----------------> Replaying ---------> up
//!      ^                                                                                      |
//!      +------- another order, or another host has the log now -----------------------------+
//! ```

mod applying;
mod auditing;
mod migration;
mod planted;
mod reading;
mod recovery;
mod refilling;
mod requests;
mod role;
mod sagas;
mod snapshots;
mod spare;

use crate::event::Event;
use crate::hubs::message::Barrier;
use crate::limits::Limits;
use crate::locator::Locator;
use crate::message::{self, Duty, Fetch, Inspect, Mandate, Mandated, Order, Read, Reply, Report, Request, Status};
pub use crate::naming::name;
use crate::observer::message::Survey;
use crate::planted::{Defect, Planted, storage};
use crate::policy::Rules;
use crate::shadow::message::Reflect;
use crate::shadow::mirror::Mirror;
use crate::state::{State, Subgraph};
use component::{Answer, Ask, Backoff, Call, Ctx, Service, To};
use contract::{Duration, Halt, Time, mark};
use dss::access::{self, Access, Transfer};
use dss::upload::Upload;
use migration::{Pull, SourceCopy};
use recovery::Phase;
use requests::Waiter;
use rls::client::{self, Client};
pub(crate) use role::HostRole;
use role::Mode;
use sagas::Saga;
use snapshots::{Capture, Retained};
use std::collections::BTreeMap;
use std::sync::Arc;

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
            millis(10_000, 100..=600_000, "how long a growth waits for its other side, before it fails"),
        window: u32 = count(1_000, 4..=5_000, "changes of a subgraph by which repeated ones are recognised"),
        snapshot_entries: u64 = count(1_000, 4..=1_000_000, "log entries between two snapshots; more beyond 2 million edges"),
        part_pieces: usize = count(16, 1..=64, "pages of a graph in a part of a snapshot"),
        page_edges: usize = count(2_000, 1..=20_000, "edges in an answer to a reader"),
        published: bool = flag(false, "an egress publishes the territories, and says what it still needs of their logs"),
        again_after: Duration =
            millis(200, 10..=60_000, "time until a failed upload or recovery is started over, on average"),
        planted: Planted = planted(),
    }
}

component::hears! {
    /// Messages that a host receives.
    pub enum Heard {
        /// From those who want an edge to grow.
        Mandate(Ask<Mandate>),
        /// From the other sides of growths.
        Replied(Answer<Request>),
        /// From the manager.
        Order(Ask<Order>),
        /// From clients.
        Request(Ask<Request>),
        /// From readers.
        Read(Ask<Read>),
        /// From operators.
        Inspect(Ask<Inspect>),
        /// From an egress.
        Barrier(Ask<Barrier>),
        /// From a shadow.
        Reflect(Ask<Reflect>),
        /// From an observer.
        Survey(Ask<Survey>),
        /// From other hosts.
        Fetch(Ask<Fetch>),
        /// From other hosts.
        Fetched(Answer<Fetch>),
        /// From logs.
        Log(Answer<rls::message::Request>),
        /// From the routing service.
        Service(Answer<consensus::rcs::message::Ask>),
        /// From the object store.
        Objects(Answer<dss::objects::Ask>),
    }
}

/// A host.
#[derive(Clone, Debug)]
pub struct Host {
    config: Arc<Config>,
    incarnation: u64,
    /// The election of the last manager that it has heard, and the number of its last order.
    heard: (u64, u64),
    seat: Option<Seat>,
    /// What reaches the stores, while no territory uses it.
    access: Option<Access>,
    retained: Option<Retained>,
    refiller: refilling::Refiller,
    planted: storage::Planted,
}

/// A territory in a host.
#[derive(Clone, Debug)]
struct Seat {
    config: Arc<Config>,
    duty: Duty,
    /// The order that said so: the election, and its number.
    order: (u64, u64),
    mode: Mode,
    planted: storage::Planted,
    log: Client,
    state: State,
    access: Access,
    phase: Phase,
    is_up: bool,
    /// The snapshot that is being taken, the entries of the last two, and when the last one was due.
    upload: Option<Box<Upload<Capture>>>,
    covered: [u64; 2],
    saved: u64,
    /// The copy of that snapshot for its own disk.
    spare: Option<(Capture, spare::SpareWriter)>,
    auditor: auditing::Auditor,
    /// When the steps of its recovery ended; the first one is its start.
    steps: Vec<Time>,
    /// The LSN and the outage epoch when the host began to serve.
    began: (u64, u64),
    /// Who waits for a change, by its id.
    calls: BTreeMap<u64, Waiter>,
    /// Who waits for the end of the log, by the entry's id.
    barriers: BTreeMap<u64, Ask<Barrier>>,
    /// The node of the logs that the last migration read from.
    tail_node: usize,
    /// Requests for subgraphs that are about to join.
    queue: Vec<Ask<Request>>,
    /// Subgraphs as the last reader of each began to read them.
    reads: BTreeMap<u32, Subgraph>,
    /// The last policy that it has written to the log.
    ruled: u64,
    /// Who waits for an edge to grow, by the growth.
    mandates: BTreeMap<u64, Call<Mandate>>,
    talks: BTreeMap<u64, Saga>,
    /// Requests for a shadow.
    mirror: Mirror,
    /// Where the other sides are.
    locator: Locator,
    copies: BTreeMap<u32, SourceCopy>,
    /// By subgraph and the migration's epoch.
    pulls: BTreeMap<(u32, u64), Pull>,
    /// How each host is asked: directly (0), or through which manager. After a silence, it is the next way.
    ways: BTreeMap<u32, usize>,
    fetch_backoff: Backoff,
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
            heard: (0, 0),
            seat: None,
            access,
            retained: None,
            refiller: refilling::Refiller::new(Access::new(&config.access, ctx)),
            planted: storage::Planted::default(),
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Order(Ask { call, question }) => call.answer(self.on_order(question, Mode::Released, ctx), ctx),
            Heard::Service(answer) if self.refiller.access.awaits(answer.id) => {
                let reply = self.refiller.access.hear_service(answer, ctx);
                self.refiller.hear(reply, ctx);
            }
            Heard::Objects(answer) if self.refiller.access.awaits(answer.id) => {
                let reply = self.refiller.access.hear_objects(answer);
                self.refiller.hear(reply, ctx);
            }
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
    /// Handles a message for its territory.
    fn hear_seated(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(seat) = &mut self.seat else { return self.hear_idle(heard, ctx) };
        match heard {
            Heard::Order(_) => unreachable!("`hear` takes orders"),
            Heard::Request(ask) => seat.on_request(ask, ctx),
            Heard::Mandate(ask) => seat.on_mandate(ask, ctx),
            Heard::Replied(answer) => seat.on_replied(answer, ctx),
            Heard::Read(Ask { call, question }) => {
                // The reader asks again.
                if seat.is_up {
                    seat.mirror.read(ctx);
                    call.answer(seat.read(question, Limits::of(ctx)), ctx);
                }
            }
            Heard::Inspect(Ask { call, .. }) => {
                call.answer(self.status(ctx.now()), ctx);
                return Ok(());
            }
            Heard::Barrier(ask) => seat.on_barrier(ask, ctx),
            Heard::Reflect(Ask { call, question: Reflect { territory } }) => {
                if territory == seat.duty.territory {
                    seat.mirror.on_reflect(call, ctx);
                } else {
                    call.answer(None, ctx);
                }
            }
            Heard::Survey(Ask { call, question }) => {
                // The observer asks again. A host that does not reach its log may have been replaced.
                if seat.is_up && !seat.log.is_lost(ctx.now()) {
                    call.answer(Some(seat.survey(&question, Limits::of(ctx))), ctx);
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

    /// Handles a message while it has no territory.
    fn hear_idle(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Order(_) => unreachable!("`hear` takes orders"),
            Heard::Request(Ask { call, .. }) => call.answer(Reply::Elsewhere, ctx),
            Heard::Mandate(Ask { call, .. }) => call.answer(Mandated::Elsewhere, ctx),
            Heard::Read(Ask { call, .. }) => call.answer(None, ctx),
            Heard::Barrier(Ask { call, .. }) => call.answer(None, ctx),
            Heard::Reflect(Ask { call, .. }) => call.answer(None, ctx),
            Heard::Survey(Ask { call, .. }) => call.answer(None, ctx),
            Heard::Inspect(Ask { call, .. }) => call.answer(self.status(ctx.now()), ctx),
            // A former territory had asked. The client of the routing service needs its sessions again.
            Heard::Service(answer) => _ = self.access.as_mut().and_then(|access| access.hear_service(answer, ctx)),
            Heard::Fetch(_) | Heard::Fetched(_) | Heard::Replied(_) | Heard::Log(_) | Heard::Objects(_) => {}
        }
        Ok(())
    }

    fn on_order(&mut self, order: Order, mode: Mode, ctx: &mut Ctx<'_, Self>) -> Report {
        self.obey(order, mode, ctx);
        self.refiller.poll(self.seat.as_ref().filter(|seat| seat.is_up).map(|seat| seat.duty.territory), ctx);
        self.report(ctx.now())
    }

    fn obey(&mut self, Order { token, number, duty }: Order, mode: Mode, ctx: &mut Ctx<'_, Self>) {
        if (token, number) < self.heard {
            if self.config.planted.has(Defect::AdoptsOlderPolicy) {
                planted::heed_old_order(self, duty.as_ref(), ctx);
            }
            return ctx.mark(mark!("territory.old_order"));
        }
        self.heard = (token, number);
        let duty = duty.filter(|duty| duty.incarnation == self.incarnation);
        let which = |duty: &Duty| (duty.territory, duty.epoch);
        if self.seat.as_ref().map(|seat| which(&seat.duty)) != duty.as_ref().map(which) {
            self.leave(ctx);
            if let Some(duty) = duty
                && let Some(access) = self.access.take()
            {
                self.seat = Some(Seat::take(self, duty, mode, access, ctx));
            }
        } else if let (Some(seat), Some(duty)) = (&mut self.seat, duty) {
            (seat.duty, seat.order, seat.mode) = (duty, self.heard, mode);
            seat.obey(ctx);
        }
    }

    fn report(&self, now: Time) -> Report {
        let (token, incarnation) = (self.heard.0, self.incarnation);
        let Some(seat) = &self.seat else { return Report { token, incarnation, ..Report::default() } };
        let serves = Some((seat.duty.territory, seat.duty.epoch));
        // Without its log it can do nothing, and another host may reach it.
        let is_up = seat.is_up && !seat.log.is_lost(now);
        let (policies, policy) = (&seat.duty.policies, seat.state.policies.epoch());
        let refused = policies.iter().filter(|(_, text)| Rules::read(text).is_err()).map(|(epoch, _)| *epoch).collect();
        let outage = seat.state.outage;
        Report { token, incarnation, serves, is_up, outage, policy, refused, moves: seat.progress() }
    }

    fn status(&self, now: Time) -> Status {
        let report = self.report(now);
        let Some(seat) = &self.seat else { return Status { report, ..Status::default() } };
        let phase = match seat.phase {
            Phase::Fencing => message::Phase::Fencing,
            Phase::Loading(_) => message::Phase::Loading,
            Phase::Replaying(_) => message::Phase::Replaying,
            Phase::Complete => message::Phase::Up,
        };
        let subgraph = |(number, it): (&u32, &Subgraph)| (*number, it.head.version, it.graph.count() as u64);
        let subgraphs = seat.state.subgraphs.iter().map(subgraph).collect();
        Status { report, phase, steps_ms: seat.steps_ms(), lsn: (seat.state.lsn, seat.covered[1]), subgraphs }
    }

    fn leave(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let Some(seat) = self.seat.take() {
            ctx.mark(mark!("territory.gone", territory = seat.duty.territory));
            seat.log.close(ctx);
            seat.auditor.access.close(ctx);
            seat.pulls.values().for_each(|pull| pull.close(ctx));
            ctx.cancel_timer(());
            self.access = Some(seat.access);
            if matches!(seat.phase, Phase::Replaying(_) | Phase::Complete) {
                self.retained = Some(Retained { territory: seat.duty.territory, state: seat.state });
            }
        }
    }
}

impl Seat {
    fn take(host: &Host, duty: Duty, mode: Mode, access: Access, ctx: &mut Ctx<'_, Host>) -> Self {
        let config = &host.config;
        Seat {
            log: Client::take_over(Arc::clone(&config.log), duty.territory, ctx),
            access,
            config: Arc::clone(config),
            duty,
            order: host.heard,
            mode,
            planted: host.planted,
            state: State::default(),
            phase: Phase::Fencing,
            is_up: false,
            upload: None,
            covered: [0; 2],
            saved: 0,
            spare: None,
            auditor: auditing::Auditor::new(Access::new(&config.access, ctx)),
            steps: vec![ctx.now()],
            began: (0, 0),
            calls: BTreeMap::new(),
            barriers: BTreeMap::new(),
            tail_node: 0,
            queue: Vec::new(),
            reads: BTreeMap::new(),
            ruled: 0,
            mandates: BTreeMap::new(),
            talks: BTreeMap::new(),
            mirror: Mirror::default(),
            locator: Locator::default(),
            copies: BTreeMap::new(),
            pulls: BTreeMap::new(),
            ways: BTreeMap::new(),
            fetch_backoff: Backoff::default(),
        }
    }

    /// Does what the manager wants and the log does not say yet. Repeated entries have no effect.
    fn obey(&mut self, ctx: &mut Ctx<'_, Host>) {
        if !self.is_up {
            return;
        }
        if let Some(outage) = self.duty.outage.filter(|outage| outage.epoch > self.state.outage) {
            self.log.append(self.mode.entry(outage).encode(), ctx);
        }
        let is_known = |state: &State, subgraph: &u32| {
            state.subgraphs.contains_key(subgraph)
                || state.incoming.contains_key(subgraph)
                || state.moved.contains_key(subgraph)
        };
        for subgraph in self.duty.founds.clone() {
            if !is_known(&self.state, &subgraph) {
                self.append(&Event::Founded { subgraph, window: self.config.window }, ctx);
            }
        }
        self.adopt_policy(&self.duty.policies.clone(), ctx);
        self.advance_migrations(ctx);
        self.advance_sagas(ctx);
    }

    /// Takes over the newest policy that it can read.
    fn adopt_policy(&mut self, policies: &[(u64, String)], ctx: &mut Ctx<'_, Host>) {
        let readable = policies.iter().rev().find_map(|(epoch, text)| Some((*epoch, Rules::read(text).ok()?)));
        if self.config.planted.has(Defect::AdoptsOlderPolicy) {
            return planted::adopt_any(self, readable, ctx);
        }
        let known = self.ruled.max(self.state.policies.epoch());
        if let Some((epoch, rules)) = readable.filter(|(epoch, _)| *epoch > known) {
            self.ruled = epoch;
            self.append(&Event::Ruled(epoch, rules), ctx);
        }
    }

    fn append(&mut self, event: &Event, ctx: &mut Ctx<'_, Host>) {
        self.log.append(event.encode(), ctx);
    }
}
