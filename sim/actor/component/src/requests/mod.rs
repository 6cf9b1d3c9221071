//! Requests and replies between processes, with retries and deadlines.
//!
//! ```text
//!   sender                                         receiver
//!   ctx.request(to, Transfer { .. }, retry) ----> gets Request<Transfer>
//!     retried until a reply arrives                  request.call.reply(Settled { .. }, ctx), now or later
//!   gets Reply<Transfer> <---------------------------+
//!     its body is `None` when the deadline has passed
//! ```
//!
//! The sender receives at most one reply to a request: late and duplicate ones are dropped. A request may arrive
//! several times, always with the same [`Call::id`], so answering it must be idempotent.

mod hear;

pub use hear::{Hear, Heard, assert_distinct};

use crate::service::{Ctx, Service, Serving};
use contract::calls::Retry;
use contract::plan::Directory;
use contract::report::{is_story, tag};
use contract::{Addr, Context, Duration, Message, Payload, ProcessId, Protocol, Time};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug};
use std::marker::PhantomData;

/// The body of a request. Declare it with [`request!`](crate::request!).
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not declared as a request",
    note = "name its reply and its protocol: `request!({Self} => TheReply = \"component.name/1\");`"
)]
pub trait Question: Clone + Debug + Serialize + DeserializeOwned + Send + 'static {
    /// The type of the reply.
    type Answer: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;
    /// The protocol of the request, with its version.
    const ASKED: &'static str;
    /// The protocol of the reply.
    const ANSWERED: &'static str;
}

/// Names the protocol of a request and its reply: `request!(Transfer => Settled = "bank.transfer/1");`
#[macro_export]
macro_rules! request {
    ($question:ty => $answer:ty = $name:literal) => {
        impl $crate::Question for $question {
            type Answer = $answer;
            const ASKED: &'static str = $name;
            const ANSWERED: &'static str = concat!($name, ".answer");
        }
    };
}

/// The address of a process that answers `Q`.
pub type To<Q> = Addr<RequestMessage<Q>>;

/// A request on the wire.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct RequestMessage<Q: Question> {
    /// The request's id.
    pub id: u64,
    /// Where the reply goes.
    pub reply_to: Addr<ReplyMessage<Q>>,
    /// The request.
    pub question: Q,
}

impl<Q: Question> Message for RequestMessage<Q> {
    const NAME: &'static str = Q::ASKED;
}

/// A story shows the request without its envelope.
impl<Q: Question + Debug> Debug for RequestMessage<Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RequestMessage { id, reply_to, question } = self;
        if is_story(f) {
            return question.fmt(f);
        }
        f.debug_struct("RequestMessage")
            .field("id", id)
            .field("reply_to", reply_to)
            .field("question", question)
            .finish()
    }
}

/// A reply on the wire.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct ReplyMessage<Q: Question> {
    /// The id of the request.
    pub id: u64,
    /// The reply.
    pub answer: Q::Answer,
}

impl<Q: Question> Message for ReplyMessage<Q> {
    const NAME: &'static str = Q::ANSWERED;
}

/// A story shows the reply without its envelope.
impl<Q: Question + Debug> Debug for ReplyMessage<Q>
where
    Q::Answer: Debug,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if is_story(f) {
            return self.answer.fmt(f);
        }
        f.debug_struct("ReplyMessage").field("id", &self.id).field("answer", &self.answer).finish()
    }
}

/// A request from another process.
#[derive(Clone, Debug)]
pub struct Request<Q> {
    /// Where the reply goes. It can be kept and answered later.
    pub call: Call<Q>,
    /// The request.
    pub question: Q,
}

impl<Q> Request<Q> {
    /// What the sender requests.
    pub fn body(&self) -> &Q {
        &self.question
    }
}

/// The return address of a request: plain data, which the actor can keep as long as it needs.
pub struct Call<Q> {
    /// The request's id. A retry has the same id.
    pub id: u64,
    /// The sender.
    pub from: ProcessId,
    reply_to: Addr<AnyReply>,
    request: PhantomData<fn() -> Q>,
}

/// Spares [`Call`] the bound `Q: Question`, with which a missing `request!` is an error wherever the type is named.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum AnyReply {}
contract::message!(AnyReply = "any reply");

fn retyped<A, B: Message>(address: Addr<A>) -> Addr<B> {
    Directory::known(address.process()).of_child(address.child())
}

impl<Q> Debug for Call<Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Call { id, from, reply_to, .. } = self;
        tag(f)?;
        f.debug_struct("Call").field("id", id).field("from", from).field("reply_to", reply_to).finish()
    }
}

// Derives would require `Q: Copy`, which is not necessary.
impl<Q> Clone for Call<Q> {
    fn clone(&self) -> Self {
        *self
    }
}
impl<Q> Copy for Call<Q> {}

impl<Q: Question> Call<Q> {
    /// Sends the reply. If the request arrives again, it may be answered again.
    #[doc(alias = "respond")]
    pub fn reply<S: Service>(self, reply: Q::Answer, ctx: &mut Ctx<'_, S>) {
        ctx.send(self.reply_to(), ReplyMessage { id: self.id, answer: reply });
    }

    /// Where the reply goes.
    pub fn reply_to(self) -> Addr<ReplyMessage<Q>> {
        retyped(self.reply_to)
    }

    /// Lets a child, or another process of the same node, answer in place of this one.
    pub fn pass_on<S: Service>(self, to: To<Q>, question: Q, ctx: &mut Ctx<'_, S>) {
        ctx.send(to, RequestMessage { id: self.id, reply_to: self.reply_to(), question });
    }
}

/// A policy without retries: sends once and gives up after `timeout`.
pub fn once(timeout: Duration) -> Retry {
    // The wait before a retry is drawn from the upper half of its range, so the deadline always comes first.
    Retry { first: 2 * timeout, longest: 2 * timeout, deadline: Some(timeout) }
}

/// The outcome of a request that this service sent.
#[derive(Clone, Debug)]
#[doc(alias = "Response")]
pub struct Reply<Q: Question> {
    /// As returned by [`Ctx::request`].
    pub id: u64,
    /// The request.
    pub question: Q,
    /// The receiver of the request.
    pub to: To<Q>,
    /// The process that replied. Differs from `to` if the request was first sent to another process, which answered late.
    pub from: ProcessId,
    /// The reply; `None` when the deadline has passed without one.
    pub answer: Option<Q::Answer>,
}

impl<Q: Question> Reply<Q> {
    /// The request that this is the outcome of.
    pub fn request(&self) -> &Q {
        &self.question
    }

    /// What the receiver replied; `None` when the deadline has passed without a reply.
    pub fn body(&self) -> Option<&Q::Answer> {
        self.answer.as_ref()
    }
}

/// The open requests of one process.
#[derive(Clone, Default)]
pub struct OpenRequests {
    open: BTreeMap<Key, Open>,
    last_id: u64,
    /// No request is due before this.
    soonest: Option<Time>,
    /// All requests by [`Open::due`], or none: it is filled when there are more than [`FEW`].
    schedule: BTreeSet<(Time, Key)>,
}

/// Up to this many requests, looking at all of them is faster than keeping them in order.
const FEW: usize = 64;

/// The protocol of a request's reply, and its id.
type Key = (Protocol, u64);

impl Debug for OpenRequests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenRequests").field("open", &self.open).field("last_id", &self.last_id).finish()
    }
}

/// A request that waits for its reply.
#[derive(Clone, Debug)]
struct Open {
    to: ProcessId,
    child: u64,
    asked: Box<dyn Payload>,
    retry: Retry,
    attempts: u32,
    next: Time,
    expires: Option<Time>,
}

/// A request whose deadline has passed.
#[derive(Clone, Debug)]
pub struct Overdue {
    protocol: Protocol,
    id: u64,
    open: Open,
}

impl Open {
    fn due(&self) -> Time {
        self.expires.map_or(self.next, |expires| expires.min(self.next))
    }

    fn end<Q: Question>(self, id: u64, answer: Option<Q::Answer>) -> Reply<Q> {
        let asked = self.asked.into_any().downcast::<RequestMessage<Q>>();
        let Ok(asked) = asked else { unreachable!("the protocol of an answer has one question") };
        Reply {
            id,
            question: asked.question,
            to: Directory::known(self.to).of_child(self.child),
            from: self.to,
            answer,
        }
    }
}

impl OpenRequests {
    /// No requests yet. `first` is random, so that replies to an earlier incarnation match no request of this one.
    pub(crate) fn starting_at(first: u64) -> OpenRequests {
        OpenRequests { last_id: first, ..OpenRequests::default() }
    }

    /// The map of open requests, for reports.
    pub(crate) fn reported(&self) -> &dyn Debug {
        &self.open
    }

    pub(crate) fn new_id(&mut self) -> u64 {
        self.last_id = self.last_id.wrapping_add(1);
        self.last_id
    }

    /// Registers an open request, and returns the message to send.
    pub(crate) fn begin<S: Service, Q: Question>(
        &mut self,
        id: u64,
        to: To<Q>,
        question: Q,
        retry: Retry,
        ctx: &mut Context<'_, Serving<S>>,
    ) -> RequestMessage<Q> {
        let asked =
            RequestMessage { id, reply_to: Directory::known(ctx.me()).of_child(ctx.parts().0.child()), question };
        let now = ctx.now();
        let next = now + retry.wait(1, ctx.random());
        let expires = retry.deadline.map(|deadline| now + deadline);
        let open = Open {
            to: to.process(),
            child: to.child(),
            asked: Box::new(asked.clone()),
            retry,
            attempts: 1,
            next,
            expires,
        };
        self.insert((ReplyMessage::<Q>::PROTOCOL, id), open);
        asked
    }

    fn insert(&mut self, key: Key, open: Open) {
        let due = open.due();
        self.soonest = Some(self.soonest.map_or(due, |soonest| soonest.min(due)));
        let replaced = self.open.insert(key, open);
        if !self.schedule.is_empty() {
            if let Some(replaced) = replaced {
                self.schedule.remove(&(replaced.due(), key));
            }
            self.schedule.insert((due, key));
        } else if self.open.len() > FEW {
            self.schedule = self.open.iter().map(|(key, open)| (open.due(), *key)).collect();
        }
    }

    fn remove(&mut self, key: Key) -> Option<Open> {
        let open = self.open.remove(&key)?;
        if !self.schedule.is_empty() {
            self.schedule.remove(&(open.due(), key));
        }
        Some(open)
    }

    /// Drops a request; returns whether it was open.
    pub(crate) fn forget<Q: Question>(&mut self, id: u64) -> bool {
        self.remove((ReplyMessage::<Q>::PROTOCOL, id)).is_some()
    }

    /// Whether a request with this id waits for another receiver than `to`.
    pub(crate) fn is_open_elsewhere<Q: Question>(&self, id: u64, to: To<Q>) -> bool {
        let open = self.open.get(&(ReplyMessage::<Q>::PROTOCOL, id));
        open.is_some_and(|open| (open.to, open.child) != (to.process(), to.child()))
    }

    pub(crate) fn count<Q: Question>(&self) -> usize {
        self.open.range((ReplyMessage::<Q>::PROTOCOL, 0)..=(ReplyMessage::<Q>::PROTOCOL, u64::MAX)).count()
    }

    /// When the next request is due for a retry or to be given up, if that is before `awake_at`.
    #[inline]
    pub(crate) fn due_before(&mut self, awake_at: Option<Time>) -> Option<Time> {
        let is_before = |due: &Time| awake_at.is_none_or(|at| *due < at);
        self.soonest.filter(is_before)?;
        self.soonest = self.schedule.first().map(|(due, _)| *due).or_else(|| self.open.values().map(Open::due).min());
        self.soonest.filter(is_before)
    }

    /// Whether no request is open.
    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// The requests whose `moment` has come, the greatest key first. No moment may be before [`Open::due`].
    ///
    /// Not generic, or each service would compile a sort of its own.
    fn due(&self, now: Time, moment: fn(&Open) -> Option<Time>) -> Vec<Key> {
        let wanted = |open: &Open| moment(open).is_some_and(|moment| moment <= now);
        if self.schedule.is_empty() {
            return self.open.iter().filter(|(_, open)| wanted(open)).map(|(key, _)| *key).rev().collect();
        }
        let due = self.schedule.iter().take_while(|(due, _)| *due <= now).map(|(_, key)| *key);
        let mut keys: Vec<Key> = due.filter(|key| wanted(&self.open[key])).collect();
        keys.sort_unstable_by(|a, b| b.cmp(a));
        keys
    }

    /// Gives up one request whose deadline has passed at `now`. `late` keeps the others for the next call.
    pub(crate) fn give_up(&mut self, now: Time, late: &mut Vec<Key>) -> Option<Overdue> {
        let is_late = |open: &Open| open.expires.is_some_and(|expires| expires <= now);
        loop {
            if late.is_empty() {
                *late = self.due(now, |open| open.expires);
            }
            let key @ (protocol, id) = late.pop()?;
            // A handler may have dropped it meanwhile, or asked it anew.
            if self.open.get(&key).is_some_and(is_late) {
                return Some(Overdue { protocol, id, open: self.remove(key)? });
            }
        }
    }

    /// Sends the retries that are due.
    pub(crate) fn repeat<S: Service>(&mut self, ctx: &mut Context<'_, Serving<S>>) {
        let now = ctx.now();
        for key in self.due(now, |open| Some(open.next)).into_iter().rev() {
            let Some(open) = self.open.get_mut(&key) else { unreachable!("only open questions are scheduled") };
            let was_due = open.due();
            open.attempts += 1;
            open.next = now + open.retry.wait(open.attempts, ctx.random());
            if self.schedule.remove(&(was_due, key)) {
                self.schedule.insert((open.due(), key));
            }
            ctx.parts().0.send_to_child(open.to, open.child, open.asked.clone());
        }
    }
}
