//! Calls between entities.
//!
//! A process numbers its calls to each other one, and repeats them until they are answered. The receiver runs them in that
//! order, so one number tells it which it has had. It keeps a reply until a later call says that the reply has been stored.

use super::books::{Entry, Link, Packed, Pending, packed};
use super::entities::{Entities, Held, Tick, chore};
use super::requests::{Caller, handle, repeated};
use super::this::name_of;
use super::{Addressed, Arrives, Entity, Hears, Kind, Part};
use crate::Ctx;
use contract::calls::Retry;
use contract::report::{Input, is_story};
use contract::{Duration, Message, Payload, ProcessId, Time};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

/// The most calls on a link that are under way.
const WINDOW: u64 = 256;
const RETRY: Retry = Retry { first: Duration::from_millis(400), longest: Duration::from_secs(2), deadline: None };

/// Who waits for the reply to a [`CallMessage`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Origin {
    /// The caller has stored the replies before `floor`.
    Entity {
        call: CallId,
        floor: u64,
    },
    Relay {
        caller: Caller,
        link: Link,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct CallId {
    journal: u64,
    link: Link,
    number: u64,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct CallMessage<Q: Addressed> {
    pub origin: Origin,
    pub request: Q,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub(super) struct ResultMessage<Q: Addressed> {
    call: CallId,
    answer: Q::Answer,
}

/// Makes the message for a stored call.
pub(super) type Wrap = fn(Origin, &Packed) -> Box<dyn Payload>;
type Early = BTreeMap<CallId, (ProcessId, Box<dyn Payload>)>;

/// What a restart forgets about calls.
#[derive(Clone, Default)]
pub(super) struct Traffic {
    links: BTreeMap<Link, Progress>,
    /// The calls, and the results, that have overtaken an earlier one. Each has its sender.
    early_calls: Early,
    early_results: Early,
    is_catching_up: bool,
}

#[derive(Clone, Default)]
struct Progress {
    /// The calls that were under way at the last commit.
    sent: Range<u64>,
    attempts: u32,
    repeat_at: Option<Time>,
}

/// The name of the entities that a stored call goes to, and how to make its message.
pub(super) fn callee<E: Entity>(call: &Packed) -> (&'static str, Wrap) {
    match Part::<E>::of_pending(call.kind).map(|part| &part.kind) {
        Some(&Kind::Call(name, message)) => (name, message),
        _ => unreachable!("a recovery refuses a call that this build cannot make"),
    }
}

impl<E: Entity> Entities<E> {
    /// Everything must be durable.
    pub(super) fn send_new_calls(&mut self, ctx: &mut Ctx<'_, Self>) {
        for link in Vec::from_iter(self.stored.books.outboxes.keys().copied()) {
            let (outbox, progress) = (&self.stored.books.outboxes[&link], self.traffic.links.entry(link).or_default());
            let window = outbox.first..outbox.end().min(outbox.first + WINDOW);
            let new = progress.sent.end.max(window.start)..window.end;
            if window.start > progress.sent.start || progress.repeat_at.is_none() {
                progress.attempts = 1;
                progress.repeat_at = (!window.is_empty()).then(|| ctx.now() + RETRY.first);
            }
            progress.sent = window;
            self.send_calls(link, new, ctx);
        }
        self.await_repetition(ctx);
    }

    pub(super) fn repeat_calls(&mut self, ctx: &mut Ctx<'_, Self>) {
        chore(String::new, "repeats its calls", ctx);
        let now = ctx.now();
        for link in Vec::from_iter(self.traffic.links.keys().copied()) {
            let progress = self.traffic.links.entry(link).or_default();
            if progress.repeat_at.is_some_and(|at| at <= now) {
                progress.attempts += 1;
                progress.repeat_at = Some(now + RETRY.wait(progress.attempts, ctx.random()));
                let sent = progress.sent.clone();
                self.send_calls(link, sent, ctx);
            }
        }
        self.await_repetition(ctx);
    }

    /// If the timer fires too early, it is set again.
    fn await_repetition(&self, ctx: &mut Ctx<'_, Self>) {
        if let Some(at) = self.traffic.links.values().filter_map(|it| it.repeat_at).min()
            && !ctx.timer_is_set(Tick::Calls)
        {
            ctx.wake_at(Tick::Calls, at.min(ctx.now() + RETRY.first));
        }
    }

    fn send_calls(&self, link: Link, numbers: Range<u64>, ctx: &mut Ctx<'_, Self>) {
        // The outbox may be further, but a crash would undo that.
        let (journal, floor) = (self.journal_id(), self.traffic.links[&link].sent.start);
        for number in numbers {
            let Some(Pending { key, packed }) = self.stored.books.outboxes[&link].get(number) else { continue };
            let (name, message) = callee::<E>(packed);
            let payload = message(Origin::Entity { call: CallId { journal, link, number }, floor }, packed);
            self.send(
                Held { sender: key.clone(), to: self.config.home(name)[link.node as usize], child: 0, payload },
                ctx,
            );
        }
    }

    /// Handles the messages that had overtaken the call `done`, or its result.
    fn catch_up(&mut self, done: CallId, early: fn(&mut Traffic) -> &mut Early, ctx: &mut Ctx<'_, Self>) {
        // Each of them would otherwise handle the next, ever deeper in the stack.
        if std::mem::replace(&mut self.traffic.is_catching_up, true) {
            return;
        }
        early(&mut self.traffic).extract_if(CallId { number: 0, ..done }..=done, |_, _| true).for_each(drop);
        for number in done.number + 1.. {
            let Some((from, payload)) = early(&mut self.traffic).remove(&CallId { number, ..done }) else { break };
            self.dispatch(from, payload, ctx);
        }
        self.traffic.is_catching_up = false;
    }

    fn take_call<Q: Addressed<Entity = E>>(
        &mut self,
        (call, floor): (CallId, u64),
        request: Q,
        from: ProcessId,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let (key, caller) = (packed(request.key()), call.journal);
        let inbox = self.stored.books.inboxes.get(&caller);
        let (first, next) = inbox.map_or((0, 0), |inbox| (inbox.first, inbox.end()));
        // Only if this node has lost its disk can the caller be further.
        let next = next.max(floor);
        let answer = if call.number < next {
            inbox.and_then(|inbox| inbox.get(call.number)).and_then(|reply| repeated(&request, reply.as_ref(), ctx))
        } else if call.number == next && self.takes_work() {
            if floor > first {
                self.record(&key, Entry::Floor { caller, floor }, ctx);
            }
            let answer = self.run(&key, ctx, |this| handle(this, request, from));
            self.record(&key, Entry::Took { caller, reply: Some(Packed::of(Q::ASKED, &answer)) }, ctx);
            Some(answer)
        } else {
            chore(|| name_of::<E>(request.key()), "keeps a call for later", ctx);
            if call.number - next < WINDOW {
                let message = CallMessage { origin: Origin::Entity { call, floor }, request };
                self.traffic.early_calls.insert(call, (from, Box::new(message)));
            }
            None
        };
        if let Some(answer) = answer {
            self.hold(
                Held { sender: key, to: from, child: 0, payload: Box::new(ResultMessage::<Q> { call, answer }) },
                ctx,
            );
            if call.number == next {
                self.catch_up(call, |traffic| &mut traffic.early_calls, ctx);
            }
        }
    }
}

impl<E: Entity, Q: Addressed<Entity = E>> Arrives<E> for CallMessage<Q> {
    fn arrive(self, all: &mut Entities<E>, from: ProcessId, ctx: &mut Ctx<'_, Entities<E>>) {
        match self.origin {
            Origin::Entity { call: CallId { link, .. }, .. } | Origin::Relay { link, .. } if link != all.own_link() => {
                all.note_other_nodes(link.nodes, ctx);
            }
            Origin::Entity { call, floor } => all.take_call((call, floor), self.request, from, ctx),
            Origin::Relay { caller, .. } => all.answer_relayed(caller, self.request, from, ctx),
        }
    }
}

impl<E: Hears<Q>, Q: Addressed> Arrives<E> for ResultMessage<Q> {
    fn arrive(self, all: &mut Entities<E>, from: ProcessId, ctx: &mut Ctx<'_, Entities<E>>) {
        let call = self.call;
        let outbox = all.stored.books.outboxes.get(&call.link).filter(|_| call.journal == all.journal_id());
        let open = outbox.and_then(|outbox| Some((outbox.first, outbox.get(call.number)?.clone())));
        let Some((first, Pending { key, packed })) = open.filter(|(_, it)| it.packed.is(Q::ASKED)) else {
            return chore(String::new, "ignores a repeated reply", ctx);
        };
        if call.number > first || !all.takes_work() {
            all.traffic.early_results.insert(call, (from, Box::new(self)));
            return chore(String::new, "keeps a reply for later", ctx);
        }
        all.run(&key, ctx, |this| {
            let (request, answer) = (packed.value::<Q>(), self.answer);
            let sender = || name_of::<Q::Entity>(request.key());
            let text = || format!("{answer:-?} (reply to {request:-?})");
            this.begin(|| Input::Message { from, sender: sender(), protocol: Q::RESULT, text: text() });
            E::hear(this, request, answer);
        });
        all.record(&key, Entry::Answered(call.link), ctx);
        all.catch_up(call, |traffic| &mut traffic.early_results, ctx);
    }
}

impl<Q: Addressed> Message for CallMessage<Q> {
    const NAME: &'static str = Q::CALL;
}

impl<Q: Addressed> Message for ResultMessage<Q> {
    const NAME: &'static str = Q::RESULT;
}

/// A story shows the request without its envelope.
impl<Q: Addressed> fmt::Debug for CallMessage<Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if is_story(f) {
            return self.request.fmt(f);
        }
        f.debug_struct("CallMessage").field("origin", &self.origin).field("request", &self.request).finish()
    }
}

/// A story shows the reply without its envelope.
impl<Q: Addressed> fmt::Debug for ResultMessage<Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if is_story(f) {
            return self.answer.fmt(f);
        }
        f.debug_struct("ResultMessage").field("call", &self.call).field("answer", &self.answer).finish()
    }
}
