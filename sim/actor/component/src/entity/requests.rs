//! Requests from clients and services. Any node takes them, and relays those for the keys of another.

use super::books::{Entry, Link, Packed, RequestId, packed};
use super::calls::{CallMessage, Origin};
use super::entities::{Entities, Held, chore};
use super::this::{This, name_of};
use super::{Addressed, Arrives, Entity};
use crate::Ctx;
use crate::requests::{ReplyMessage, RequestMessage};
use contract::fact::Meaning;
use contract::report::{Input, is_story};
use contract::{Blob, Message, Payload, ProcessId, mark};
use serde::{Deserialize, Serialize};
use std::fmt;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Where a reply goes. The network must not renumber the address on its way through another node, so it is no `Addr`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Caller {
    id: u64,
    process: u32,
    child: u64,
}

/// A reply on its way back through the node that the caller has asked.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct Relayed<Q: Addressed> {
    caller: Caller,
    answer: Q::Answer,
}

impl<Q: Addressed> Message for Relayed<Q> {
    const NAME: &'static str = Q::RELAYED;
}

impl<Q: Addressed> fmt::Debug for Relayed<Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if is_story(f) {
            return self.answer.fmt(f);
        }
        f.debug_struct("Relayed").field("caller", &self.caller).field("answer", &self.answer).finish()
    }
}

impl<E: Entity, Q: Addressed<Entity = E>> Arrives<E> for RequestMessage<Q> {
    fn arrive(self, all: &mut Entities<E>, from: ProcessId, ctx: &mut Ctx<'_, Entities<E>>) {
        let RequestMessage { id, reply_to, question: request } = self;
        let caller = Caller { id, process: reply_to.process().0, child: reply_to.child() };
        let (key, home) = (packed(request.key()), all.config.home(E::NAME));
        let link = Link::to(E::NAME, &key, home.len());
        if link != all.own_link() {
            chore(String::new, "relays a request", ctx);
            let origin = Origin::Relay { caller, link };
            return ctx.parts().0.send(home[link.node as usize], Box::new(CallMessage { origin, request }));
        }
        if let Some(answer) = all.answer(id, &key, request, from, ctx) {
            let payload = Box::new(ReplyMessage::<Q> { id, answer });
            all.hold(Held { sender: key, to: reply_to.process(), child: reply_to.child(), payload }, ctx);
        }
    }
}

impl<E: Entity, Q: Addressed<Entity = E>> Arrives<E> for Relayed<Q> {
    fn arrive(self, _: &mut Entities<E>, _: ProcessId, ctx: &mut Ctx<'_, Entities<E>>) {
        let Relayed { caller: Caller { id, process, child }, answer } = self;
        chore(String::new, "relays a reply", ctx);
        ctx.parts().0.send_to_child(ProcessId(process), child, Box::new(ReplyMessage::<Q> { id, answer }));
    }
}

impl<E: Entity> Entities<E> {
    pub(super) fn answer_relayed<Q: Addressed<Entity = E>>(
        &mut self,
        caller: Caller,
        request: Q,
        relay: ProcessId,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let key = packed(request.key());
        // Only the relay knows the process of a caller from outside the cluster.
        let from = if ctx.parts().0.in_production() { relay } else { ProcessId(caller.process) };
        if let Some(answer) = self.answer(caller.id, &key, request, from, ctx) {
            let payload: Box<dyn Payload> = Box::new(Relayed::<Q> { caller, answer });
            self.hold(Held { sender: key, to: relay, child: 0, payload }, ctx);
        }
    }

    /// A refusal is remembered too, or a late copy of its request could still take effect.
    fn answer<Q: Addressed<Entity = E>>(
        &mut self,
        id: u64,
        key: &Blob,
        request: Q,
        from: ProcessId,
        ctx: &mut Ctx<'_, Self>,
    ) -> Option<Q::Answer> {
        let id = RequestId { id, scope: xxh3_64_with_seed(key, RequestMessage::<Q>::PROTOCOL.0.into()) };
        if let Some(first) = self.stored.books.replies.get(&id) {
            return repeated(&request, first.as_ref(), ctx);
        }
        if self.stored.identity.is_none() || !Q::IS_QUERY && !self.takes_work() {
            chore(String::new, "cannot take a request now", ctx);
            return None;
        }
        let answer = self.run(key, ctx, |this| handle(this, request, from));
        if !Q::IS_QUERY {
            self.record(key, Entry::Replied(id, Some(Packed::of(Q::ASKED, &answer))), ctx);
        }
        Some(answer)
    }

    pub(super) fn own_link(&self) -> Link {
        Link { entity: const { contract::Protocol::of(E::NAME) }, node: self.config.node, nodes: self.nodes() }
    }

    pub(super) fn journal_id(&self) -> u64 {
        self.stored.identity.map_or(0, |it| it.journal)
    }

    /// Another node's cluster file differs from this one's.
    pub(super) fn note_other_nodes(&self, theirs: u32, ctx: &mut Ctx<'_, Self>) {
        let fact = mark!("entity.nodes_differ", entity = E::NAME, here = self.nodes(), there = theirs);
        ctx.mark(fact.with_meaning(Meaning::Failure));
    }
}

pub(super) fn handle<Q: Addressed>(this: &mut This<'_, Q::Entity>, request: Q, from: ProcessId) -> Q::Answer {
    this.begin(|| Input::Message { from, sender: String::new(), protocol: Q::ASKED, text: format!("{request:-?}") });
    let answer = request.handle(this);
    this.tell(|| format!("replies {answer:-?}"));
    answer
}

/// The first reply to a request, unless its type has changed since.
pub(super) fn repeated<Q: Addressed>(
    request: &Q,
    first: Option<&Packed>,
    ctx: &mut Ctx<'_, Entities<Q::Entity>>,
) -> Option<Q::Answer> {
    chore(|| name_of::<Q::Entity>(request.key()), "repeats its reply", ctx);
    let answer = first.and_then(|reply| reply.try_value().ok());
    if answer.is_none() {
        ctx.mark(mark!("entity.reply_unreadable", request = Q::ASKED).with_meaning(Meaning::Failure));
    }
    answer
}
