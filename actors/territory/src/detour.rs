//! Reaches a host through a manager. Under a partial partition, managers may still hear a host that its clients do not, and
//! then nobody replaces it.
//!
//! After a request to a host has timed out, each further one also goes through a manager, until the host replies directly.
//! Both copies have the same id and get the same kind of reply, so the caller hears whichever reply comes first.

use crate::graph::mix;
use crate::message::{Fetch, Mandate, Read, Request};
use crate::observer::message::Survey;
use component::config::Place;
use component::{Ctx, Question, Reply, RequestMessage, Service, To};
use contract::calls::Retry;
use contract::knobs::Knob;
use contract::plan::{Directory, PlanError};
use contract::{Halt, ProcessId, mark};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A request that a manager passes on to a host.
/// Internal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relayed<Q> {
    /// The host's number.
    pub host: u32,
    /// The request.
    pub question: Q,
}

/// A request that managers pass on.
pub trait Relayable: Question {
    /// The protocol of its [`Relayed`] form.
    const RELAYED: &'static str;
}

impl Relayable for Request {
    const RELAYED: &'static str = "territory.relayed_request/1";
}

impl Relayable for Read {
    const RELAYED: &'static str = "territory.relayed_read/1";
}

impl Relayable for Mandate {
    const RELAYED: &'static str = "territory.relayed_mandate/1";
}

impl Relayable for Survey {
    const RELAYED: &'static str = "territory.relayed_survey/1";
}

impl<Q: Relayable> Question for Relayed<Q> {
    type Answer = Q::Answer;
    const ASKED: &'static str = Q::RELAYED;
    const ANSWERED: &'static str = Q::ANSWERED;
}

/// Sends a service's requests to hosts. By default it knows no manager, and takes no detour.
#[derive(Clone, Debug, Default)]
pub(crate) struct Detours {
    managers: Vec<ProcessId>,
    /// The host of each open request.
    open: BTreeMap<u64, usize>,
    /// The manager that relays to each silent host.
    relays: BTreeMap<usize, ProcessId>,
}

impl Detours {
    /// Sends a request to `hosts[host]`. Its outcome must be passed to [`Detours::observe`].
    pub fn request<Q: Relayable, S: Service<Heard: From<Reply<Q>>>>(
        &mut self,
        hosts: &[To<Q>],
        host: usize,
        question: Q,
        retry: Retry,
        ctx: &mut Ctx<'_, S>,
    ) -> u64 {
        let copy = self.relays.get(&host).map(|manager| (Directory::known(*manager), question.clone()));
        let id = ctx.request(hosts[host], question, retry);
        self.open.insert(id, host);
        if let Some((manager, question)) = copy {
            let (reply_to, question) = (Directory::known(ctx.me()), Relayed { host: host as u32, question });
            ctx.send(manager, RequestMessage { id, reply_to, question });
        }
        id
    }

    /// Learns from the outcome of a request whether its host needs a detour.
    pub fn observe<Q: Relayable, S: Service>(&mut self, reply: &Reply<Q>, ctx: &mut Ctx<'_, S>) {
        let Some(host) = self.open.remove(&reply.id).filter(|_| !self.managers.is_empty()) else { return };
        if reply.answer.is_none() {
            // Not in turn: requests that time out together could then always end at the same broken manager.
            let manager = mix(reply.id) % self.managers.len() as u64;
            self.relays.insert(host, self.managers[manager as usize]);
        } else if reply.from == reply.to.process() {
            self.relays.remove(&host);
        } else {
            ctx.mark(mark!("territory.detour", host = host));
        }
    }
}

/// A service that sends its requests to hosts through [`Detours`].
pub(crate) trait AsksHosts: Service {
    fn detours(&mut self) -> &mut Detours;
}

/// A service that is told the managers, for which its released configuration has no room.
#[derive(Clone, Debug)]
pub(crate) struct WithDetours<S>(S);

pub(crate) struct Settings<C> {
    service: Arc<C>,
    managers: Vec<ProcessId>,
}

impl<C: component::Settings> component::Settings for Settings<C> {
    fn knobs() -> Vec<Knob> {
        C::knobs()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let directory = place.site.directory;
        // A role of that name may run the released `Manager`, so the plan only demands a protocol that it has too.
        let manager = |node| directory.addr("manager", node, "manager").map(|to: To<Fetch>| to.process());
        let managers = (0..directory.count("manager")).map(manager).collect::<Result<_, _>>()?;
        Ok(Settings { service: Arc::new(C::read(place)?), managers })
    }
}

impl<S: AsksHosts> Service for WithDetours<S> {
    type Config = Settings<S::Config>;
    type Heard = S::Heard;
    type Timer = S::Timer;

    fn boot(config: &Arc<Self::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut service = S::boot(&config.service, &mut ctx.lend())?;
        service.detours().managers.clone_from(&config.managers);
        Ok(WithDetours(service))
    }

    fn hear(&mut self, heard: S::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.hear(heard, &mut ctx.lend())
    }

    fn wake(&mut self, timer: S::Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake(timer, &mut ctx.lend())
    }
}
