//! Reaches a host through a manager. Under a partial partition, managers may still hear a host that its clients do not, and
//! then nobody replaces it.
//!
//! After a request to a host has timed out, each further one also goes through a manager, until the host replies directly.
//! Both copies have the same id and get the same kind of reply, so the caller hears whichever reply comes first.

use crate::graph::mix;
use crate::message::{Mandate, Read, Request};
use crate::observer::message::Survey;
use component::config::Place;
use component::{Ctx, Question, Reply, RequestMessage, Service, To};
use contract::calls::Retry;
use contract::knobs::Knob;
use contract::plan::{Directory, PlanError};
use contract::{ProcessId, mark};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A request that a manager passes on to a host.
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

/// The managers through which a service may take a detour. A cluster may have none.
#[derive(Clone, Debug, Default)]
pub struct Managers(Vec<ProcessId>);

impl component::Settings for Managers {
    fn knobs() -> Vec<Knob> {
        Vec::new()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let directory = place.site.directory;
        let manager = |node| directory.addr("manager", node, "manager").map(|to: To<Relayed<Read>>| to.process());
        (0..directory.count("manager")).map(manager).collect::<Result<_, _>>().map(Managers)
    }
}

/// Sends a service's requests to hosts.
#[derive(Clone, Debug)]
pub(crate) struct Detours {
    managers: Vec<ProcessId>,
    /// The host of each open request.
    open: BTreeMap<u64, usize>,
    /// The manager that relays to each silent host.
    relays: BTreeMap<usize, ProcessId>,
}

impl Detours {
    pub fn new(managers: &Managers) -> Self {
        Detours { managers: managers.0.clone(), open: BTreeMap::new(), relays: BTreeMap::new() }
    }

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
