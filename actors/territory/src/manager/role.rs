//! The service of the role `manager`: a [`Manager`], and the messages and settings that its released types have no room for.

use super::downtime::millis;
use super::standby::{Route, Standby};
use super::{Config, Heard, Manager, Timer};
use crate::detour::Relayed;
use crate::hubs::message::{Barrier, Pulse};
use crate::message::{Feed, Fetch, Mandate, Ordain, Order, Read, Relocate, Request};
use crate::observer::message::Survey;
use crate::planted::storage;
use crate::shadow::message::Appraise;
use crate::upgrade::{FORMAT, Format, FullOrder};
use component::config::Place;
use component::{Ctx, Question, Reply, RequestMessage, Service, To, once};
use contract::knobs::Knob;
use contract::plan::{Directory, PlanError};
use contract::{Duration, Halt, ProcessId, Time, mark};
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::sync::Arc;

const DAY_MS: u64 = 86_400_000;
/// The time between two polls for the nodes' formats.
const POLL_EVERY: Duration = Duration::from_secs(2);

component::config! {
    /// Configuration of the role.
    pub(crate) struct Settings {
        manager: Arc<Config> = part(),
        readers: Readers = part(),
        managers: Vec<To<Relocate>> = at("manager", "manager"),
        decay_time: Duration =
            millis(30 * DAY_MS, 1_000..=3_650 * DAY_MS, "length of an outage that halves the weights of a territory"),
        planted: storage::Planted = planted(),
    }
}

impl Settings {
    fn route(&self) -> Route {
        let managers = self.managers.iter().map(|manager| manager.process()).collect();
        Route { managers, patience: 2 * self.manager.ttl, timeout: self.manager.host_timeout() }
    }
}

/// The processes that read territories' logs, with the names of their nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Readers(BTreeMap<ProcessId, String>);

impl Readers {
    fn add<Q: Question>(&mut self, role: &str, process: &str, directory: &Directory) {
        for index in 0..directory.count(role) {
            if let Ok(to) = directory.addr::<RequestMessage<Q>>(role, index, process) {
                self.0.insert(to.process(), format!("{role}-{index}"));
            }
        }
    }
}

impl component::Settings for Readers {
    fn knobs() -> Vec<Knob> {
        Vec::new()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let mut readers = Readers::default();
        readers.add::<FullOrder>("territory", "host", place.site.directory);
        readers.add::<Pulse>("egress", "egress", place.site.directory);
        readers.add::<Appraise>("shadow", "shadow", place.site.directory);
        Ok(readers)
    }
}

component::hears! {
    /// The new messages, then those of [`Heard`].
    pub(crate) enum Input {
        Format(Reply<Format>),
        FullyReported(Reply<FullOrder>),
        Feed(component::Request<Feed>),
        Fed(Reply<Feed>),
        Relocated(Reply<Relocate>),
        Ordained(Reply<Ordain>),
        RelayedRequest(component::Request<Relayed<Request>>),
        RelayedRead(component::Request<Relayed<Read>>),
        RelayedMandate(component::Request<Relayed<Mandate>>),
        RelayedSurvey(component::Request<Relayed<Survey>>),
        Page(Reply<Read>),
        Mandated(Reply<Mandate>),
        Seen(Reply<Survey>),
        Reported(Reply<Order>),
        Relocate(component::Request<Relocate>),
        Ordain(component::Request<Ordain>),
        Fetch(component::Request<Fetch>),
        Fetched(Reply<Fetch>),
        Request(component::Request<Request>),
        Replied(Reply<Request>),
        Barrier(component::Request<Barrier>),
        Passed(Reply<Barrier>),
        Service(Reply<consensus::rcs::message::Ask>),
    }
}

/// The process that the role runs. [`Heard`] and [`Config`] are released and cannot grow, so additions go here.
#[derive(Clone, Debug)]
pub(crate) struct ManagerRole {
    manager: Manager,
    settings: Arc<Settings>,
    polled_at: Option<Time>,
    /// The nodes that have not confirmed the format in the last poll.
    awaited: Readers,
    relocations: Standby<Relocate>,
    policies: Standby<Ordain>,
}

impl Service for ManagerRole {
    type Config = Settings;
    type Heard = Input;
    type Timer = Timer;

    fn boot(config: &Arc<Settings>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Ok(ManagerRole {
            manager: Manager { settings: Some(Arc::clone(config)), ..Manager::boot(&config.manager, &mut ctx.lend())? },
            settings: Arc::clone(config),
            polled_at: None,
            awaited: Readers::default(),
            relocations: Standby::new(),
            policies: Standby::new(),
        })
    }

    fn hear(&mut self, input: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let is_standby = !self.manager.is_leading();
        let is_detour = matches!(&input, Input::Replied(reply) if self.manager.is_detour(reply.id));
        let mut forward = |heard| self.manager.hear(heard, &mut ctx.lend());
        match input {
            Input::Format(answer) => self.on_format(&answer, ctx),
            Input::FullyReported(Reply { to, answer, .. }) => {
                self.manager.on_report(to.process(), answer, &mut ctx.lend());
                self.manager.write_next(&mut ctx.lend())?;
            }
            Input::Feed(component::Request { call, question }) => {
                for host in self.manager.candidates(question.subgraph) {
                    let retry = once(self.settings.manager.host_timeout());
                    let id = ctx.request(Directory::known(host.process()), question.clone(), retry);
                    self.manager.relays.feeds.insert(id, call);
                }
            }
            Input::Fed(Reply { id, answer, .. }) => {
                let call = self.manager.relays.feeds.remove(&id);
                self.manager.return_reply(call, answer, &mut ctx.lend());
            }
            Input::Relocate(ask) if is_standby => self.relocations.refuse_or_relay(&ask, &self.settings.route(), ctx),
            Input::Ordain(ask) if is_standby => self.policies.refuse_or_relay(&ask, &self.settings.route(), ctx),
            Input::Relocated(reply) => self.relocations.on_reply(reply, ctx),
            Input::Ordained(reply) => self.policies.on_reply(reply, ctx),
            Input::RelayedRequest(ask) => self.manager.relay_to_host(ask, ctx),
            Input::RelayedRead(ask) => self.manager.relay_to_host(ask, ctx),
            Input::RelayedMandate(ask) => self.manager.relay_to_host(ask, ctx),
            Input::RelayedSurvey(ask) => self.manager.relay_to_host(ask, ctx),
            Input::Replied(reply) if is_detour => self.manager.return_from_host(reply, ctx),
            Input::Page(reply) => self.manager.return_from_host(reply, ctx),
            Input::Mandated(reply) => self.manager.return_from_host(reply, ctx),
            Input::Seen(reply) => self.manager.return_from_host(reply, ctx),
            Input::Reported(it) => forward(Heard::Reported(it))?,
            Input::Relocate(it) => forward(it.into())?,
            Input::Ordain(it) => forward(it.into())?,
            Input::Fetch(it) => forward(it.into())?,
            Input::Fetched(it) => forward(it.into())?,
            Input::Request(it) => forward(it.into())?,
            Input::Replied(it) => forward(it.into())?,
            Input::Barrier(it) => forward(it.into())?,
            Input::Passed(it) => forward(it.into())?,
            Input::Service(it) => forward(it.into())?,
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.poll(ctx);
        self.manager.wake(timer, &mut ctx.lend())
    }
}

impl ManagerRole {
    /// Asks all nodes each time, since one that has replied before may have gone back to its old program.
    fn poll(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.manager.is_leading() || !self.manager.is_upgrading() {
            if self.polled_at.take().is_some() {
                self.awaited.0.clear();
                self.mark_awaited(ctx);
            }
            return;
        }
        if ctx.open::<Format>() > 0 || self.polled_at.is_some_and(|at| ctx.now().since(at) < POLL_EVERY) {
            return;
        }
        self.mark_awaited(ctx);
        self.polled_at = Some(ctx.now());
        self.awaited = self.settings.readers.clone();
        for process in self.awaited.0.keys() {
            ctx.request(Directory::known(*process), Format, once(POLL_EVERY));
        }
    }

    fn mark_awaited(&self, ctx: &mut Ctx<'_, Self>) {
        let nodes: Vec<&str> = self.awaited.0.values().map(String::as_str).collect();
        ctx.mark(mark!("territory.upgrade_awaits", count = nodes.len(), nodes = nodes.join(" ")));
    }

    fn on_format(&mut self, Reply { to, answer, .. }: &Reply<Format>, ctx: &mut Ctx<'_, Self>) {
        if *answer >= Some(FORMAT) && self.awaited.0.remove(&to.process()).is_some() && self.awaited.0.is_empty() {
            self.manager.watch.format = self.manager.watch.format.max(FORMAT);
            ctx.mark(mark!("territory.upgraded"));
        }
    }
}

impl Manager {
    /// Whether some node may not read the current format.
    pub(super) fn is_upgrading(&self) -> bool {
        self.settings.is_some() && self.watch.format < FORMAT
    }

    pub(super) fn send_order(&self, to: To<Order>, order: Order, ctx: &mut Ctx<'_, Self>) {
        let retry = once(self.config.host_timeout());
        if let Some(settings) = self.settings.as_ref().filter(|_| !self.is_upgrading()) {
            let decay_ms = NonZeroU64::new(millis(settings.decay_time)).unwrap_or(NonZeroU64::MIN);
            ctx.lend::<ManagerRole>().ask(Directory::known(to.process()), FullOrder { order, decay_ms }, retry);
        } else {
            ctx.request(to, order, retry);
        }
    }
}
