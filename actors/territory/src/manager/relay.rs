//! Relays requests to hosts. Under a partial partition, a manager often reaches two nodes that cannot reach each other.
//!
//! Every manager relays, elected or not. It sends each request once, and leaves retries to the caller.

use super::Manager;
use crate::detour::{Relayable, Relayed};
use crate::hubs::message::Barrier;
use crate::message::{Feed, Fetch, Reply, Request};
use component::{Call, Ctx, Question, ReplyMessage, Service, To, once};
use contract::plan::Directory;
use contract::{ProcessId, mark};
use std::collections::BTreeMap;

/// The callers of relayed requests, by the id of the manager's own request.
#[derive(Clone, Debug, Default)]
pub(super) struct Relays {
    fetches: BTreeMap<u64, Call<Fetch>>,
    barriers: BTreeMap<u64, Call<Barrier>>,
    pub requests: BTreeMap<u64, Call<Request>>,
    pub feeds: BTreeMap<u64, Call<Feed>>,
    /// Those that [name their host](crate::detour), each with the id of its request.
    detours: BTreeMap<u64, (ProcessId, u64)>,
}

impl Manager {
    pub(super) fn relay_fetch(&mut self, ask: &component::Request<Fetch>, ctx: &mut Ctx<'_, Self>) {
        if let Some(source) = self.config.sources.get(ask.question.host as usize) {
            let id = ctx.request(*source, ask.question, once(self.config.host_timeout()));
            self.relays.fetches.insert(id, ask.call);
        }
    }

    pub(super) fn return_part(&mut self, reply: component::Reply<Fetch>, ctx: &mut Ctx<'_, Self>) {
        if let (Some(call), Some(part)) = (self.relays.fetches.remove(&reply.id), reply.answer) {
            ctx.mark(mark!("territory.passed_on"));
            call.reply(part, ctx);
        }
    }

    /// Asks all hosts. Only the territory's own replies with an LSN.
    pub(super) fn relay_barrier(&mut self, ask: &component::Request<Barrier>, ctx: &mut Ctx<'_, Self>) {
        for host in &self.config.writers {
            let id = ctx.request(*host, ask.question, once(self.config.host_timeout()));
            self.relays.barriers.insert(id, ask.call);
        }
    }

    pub(super) fn return_barrier(&mut self, reply: &component::Reply<Barrier>, ctx: &mut Ctx<'_, Self>) {
        if let (Some(call), Some(lsn)) = (self.relays.barriers.remove(&reply.id), reply.answer.flatten()) {
            ctx.mark(mark!("territory.barrier_passed_on"));
            call.reply(Some(lsn), ctx);
        }
    }

    pub(super) fn relay_request(&mut self, ask: &component::Request<Request>, ctx: &mut Ctx<'_, Self>) {
        for host in self.candidates(ask.question.subgraph) {
            let id = ctx.request(host, ask.question.clone(), once(self.config.host_timeout()));
            self.relays.requests.insert(id, ask.call);
        }
    }

    pub(super) fn relay_feed(&mut self, ask: &component::Request<Feed>, ctx: &mut Ctx<'_, Self>) {
        for host in self.candidates(ask.question.subgraph) {
            let id =
                ctx.request(Directory::known(host.process()), ask.question.clone(), once(self.config.host_timeout()));
            self.relays.feeds.insert(id, ask.call);
        }
    }

    /// Returns the reply to a [`Request`] or a [`Feed`].
    pub(super) fn return_reply<Q: Question<Answer = Reply>>(
        &self,
        call: Option<Call<Q>>,
        reply: Option<Reply>,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let (Some(call), Some(reply)) = (call, reply) else { return };
        // A manager that does not lead may have asked every host, and waits for the one that has the subgraph.
        if self.is_leading() || reply != Reply::Elsewhere {
            call.reply(reply, ctx);
        }
    }

    pub(super) fn relay_to_host<Q: Relayable, S: Service<Heard: From<component::Reply<Q>>>>(
        &mut self,
        component::Request { call, question: Relayed { host, question } }: component::Request<Relayed<Q>>,
        ctx: &mut Ctx<'_, S>,
    ) {
        if let Some(host) = self.config.peers.get(host as usize) {
            let id = ctx.request(Directory::known(host.process()), question, once(self.config.host_timeout()));
            self.relays.detours.insert(id, (call.reply_to().process(), call.id));
        }
    }

    /// Returns the reply to a [`Relayed`] request. Its type is that of the host's own reply, for which the caller waits.
    pub(super) fn return_from_host<Q: Relayable, S: Service>(
        &mut self,
        reply: component::Reply<Q>,
        ctx: &mut Ctx<'_, S>,
    ) {
        if let (Some((caller, id)), Some(answer)) = (self.relays.detours.remove(&reply.id), reply.answer) {
            ctx.send(Directory::known(caller), ReplyMessage::<Q> { id, answer });
        }
    }

    /// Whether the manager has sent this request for a [`Relayed`] one.
    pub(super) fn is_detour(&self, id: u64) -> bool {
        self.relays.detours.contains_key(&id)
    }

    /// The host of a subgraph, or all hosts if this manager does not know it.
    pub(super) fn candidates(&self, subgraph: u32) -> Vec<To<Request>> {
        match self.view.host_of(subgraph).and_then(|host| self.config.peers.get(host as usize)) {
            Some(host) => vec![*host],
            None => self.config.peers.clone(),
        }
    }
}
