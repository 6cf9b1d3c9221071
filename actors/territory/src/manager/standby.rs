//! Relays an operator's request to the elected manager, which the operator may be unable to reach.
//!
//! A manager that is not elected first refuses, so that the operator tries the others. It relays a request that keeps coming back.

use super::{Heard, Manager};
use crate::message::{Ordain, Relocate, Relocated};
use component::{Call, Ctx, Question, Reply, Request, once};
use contract::plan::Directory;
use contract::{Duration, ProcessId, Time, mark};
use std::collections::BTreeMap;

/// The most refused requests of one kind that are remembered, and the most that are being relayed.
const REQUESTS_MAX: usize = 1_024;

/// A request that only the elected manager serves.
pub(super) trait ForLeader: Question<Answer: PartialEq> {
    /// The reply of a manager that is not elected.
    const REFUSAL: Self::Answer;
    /// The same for each attempt at one request.
    fn key(&self) -> u64;
}

impl ForLeader for Relocate {
    const REFUSAL: Relocated = Relocated::NotElected;

    fn key(&self) -> u64 {
        u64::from(self.subgraph) << 32 | u64::from(self.to)
    }
}

impl ForLeader for Ordain {
    const REFUSAL: Option<u64> = None;

    fn key(&self) -> u64 {
        self.id
    }
}

/// The requests of one kind that came while another manager was elected.
#[derive(Clone, Debug)]
pub(super) struct Standby<Q: Question> {
    /// When each was first refused, by its key.
    refused: BTreeMap<u64, Time>,
    /// The operators who wait, by the id of this manager's own request.
    calls: BTreeMap<u64, Call<Q>>,
}

/// Where and when to relay.
pub(super) struct Route {
    pub managers: Vec<ProcessId>,
    /// For so long, an election may explain that no manager takes a request.
    pub patience: Duration,
    pub timeout: Duration,
}

impl<Q: ForLeader> Standby<Q>
where
    Heard: From<Reply<Q>>,
{
    pub fn new() -> Self {
        Standby { refused: BTreeMap::new(), calls: BTreeMap::new() }
    }

    pub fn refuse_or_relay(&mut self, ask: &Request<Q>, route: &Route, ctx: &mut Ctx<'_, Manager>) {
        if self.refused.len() >= REQUESTS_MAX {
            self.refused.clear();
        }
        let since = *self.refused.entry(ask.question.key()).or_insert(ctx.now());
        // Requests from other managers would go in circles.
        let is_from_operator = !route.managers.contains(&ask.call.from);
        let has_room = self.calls.len() < REQUESTS_MAX && route.managers.len() > 1;
        if !is_from_operator || !has_room || ctx.now().since(since) < route.patience {
            return ask.call.reply(Q::REFUSAL, ctx);
        }
        if self.awaits(ask.call) {
            return;
        }
        let me = ctx.me();
        for manager in route.managers.iter().filter(|manager| **manager != me) {
            let id = ctx.request(Directory::known(*manager), ask.question.clone(), once(route.timeout));
            self.calls.insert(id, ask.call);
        }
    }

    /// Returns the elected manager's reply, or a refusal if none has come.
    pub fn on_reply(&mut self, reply: Reply<Q>, ctx: &mut Ctx<'_, Manager>) {
        let Some(call) = self.calls.remove(&reply.id) else { return };
        if let Some(answer) = reply.answer.filter(|answer| *answer != Q::REFUSAL) {
            ctx.mark(mark!("territory.operator_passed_on"));
            self.refused.remove(&reply.question.key());
            self.calls.retain(|_, other| !is_same(call, *other));
            call.reply(answer, ctx);
        } else if !self.awaits(call) {
            call.reply(Q::REFUSAL, ctx);
        }
    }

    fn awaits(&self, call: Call<Q>) -> bool {
        self.calls.values().any(|other| is_same(call, *other))
    }
}

fn is_same<Q: Question>(one: Call<Q>, other: Call<Q>) -> bool {
    one.from == other.from && one.id == other.id
}
