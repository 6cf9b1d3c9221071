//! Retries, backoff and deadlines for the requests of all components.
//!
//! [`Calls`] tracks outstanding requests, resends them when they are due and gives up at
//! their deadline. It is plain data; the actor owns the timer.

use crate::actor::Actor;
use crate::address::Addr;
use crate::context::Context;
use crate::message::{Inbox, Message};
use crate::time::{Duration, Time};
use std::collections::{BTreeMap, BTreeSet};

/// When to retry a request, and when to give up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retry {
    /// Wait before the second attempt; doubles with each further attempt.
    pub first: Duration,
    /// The longest wait between two attempts.
    pub longest: Duration,
    /// Time after which to give up; `None` retries forever.
    pub deadline: Option<Duration>,
}

impl Retry {
    /// The wait after attempt number `attempt` (from 1): exponential backoff with equal jitter.
    #[inline]
    pub fn wait(&self, attempt: u32, random: u64) -> Duration {
        let doubled = self.first.saturating_mul(1 << attempt.saturating_sub(1).min(16));
        let cap = doubled.min(self.longest).max(Duration::from_nanos(2));
        let half = cap / 2;
        half + Duration::from_nanos(random % (half.as_nanos() as u64 + 1))
    }
}

/// One outstanding request.
#[derive(Clone, Debug)]
pub struct Call<M> {
    /// The receiver.
    pub to: Addr<M>,
    /// The request. Every attempt sends the same bytes, with the same request id.
    pub message: M,
    /// Attempts so far.
    pub attempts: u32,
    next: Time,
    expires: Option<Time>,
}

/// One actor's outstanding requests of one protocol, by request id.
#[derive(Clone, Debug)]
pub struct Calls<K, M> {
    retry: Retry,
    pending: BTreeMap<K, Call<M>>,
    /// The same requests by the time when they are due, so that no event has to look at all of them.
    due: BTreeSet<(Time, K)>,
}

impl<K: Copy + Ord, M: Message> Calls<K, M> {
    /// No outstanding requests.
    pub fn new(retry: Retry) -> Self {
        Calls { retry, pending: BTreeMap::new(), due: BTreeSet::new() }
    }

    /// Sends `message` and remembers it under `id`, replacing an older request with that id.
    pub fn begin<A: Actor>(&mut self, id: K, to: Addr<M>, message: M, ctx: &mut Context<'_, A>) {
        let now = ctx.now();
        let next = now + self.retry.wait(1, ctx.random());
        let expires = self.retry.deadline.map(|deadline| now + deadline);
        ctx.send(to, message.clone());
        self.finish(id);
        self.keep(id, Call { to, message, attempts: 1, next, expires });
    }

    fn keep(&mut self, id: K, call: Call<M>) {
        self.due.insert((call.due(), id));
        self.pending.insert(id, call);
    }

    /// Removes the request that was answered. `None` if it is not outstanding: the reply is late or a duplicate.
    pub fn finish(&mut self, id: K) -> Option<Call<M>> {
        self.pending.remove(&id).inspect(|call| _ = self.due.remove(&(call.due(), id)))
    }

    /// Resends the requests that are due. Removes those past their deadline and returns them.
    pub fn poll<A: Actor>(&mut self, ctx: &mut Context<'_, A>) -> Vec<(K, Call<M>)> {
        let now = ctx.now();
        let mut due: Vec<K> = self.due.iter().take_while(|(due, _)| *due <= now).map(|(_, id)| *id).collect();
        due.sort_unstable();
        let mut expired = Vec::new();
        for id in due {
            let Some(mut call) = self.finish(id) else { continue };
            if call.expires.is_some_and(|expires| expires <= now) {
                expired.push((id, call));
                continue;
            }
            call.attempts += 1;
            call.next = now + self.retry.wait(call.attempts, ctx.random());
            ctx.send(call.to, call.message.clone());
            self.keep(id, call);
        }
        expired
    }

    /// When [`Calls::poll`] should next be called; `None` while nothing is outstanding.
    pub fn next_due(&self) -> Option<Time> {
        self.due.first().map(|(due, _)| *due)
    }

    /// Sets `timer` for the next poll, or cancels it if nothing is outstanding.
    pub fn schedule<A: Actor>(&self, timer: A::Timer, ctx: &mut Context<'_, A>)
    where
        A::Inbox: Inbox,
    {
        ctx.wake_at(timer, self.next_due());
    }

    /// The number of outstanding requests.
    pub fn len(&self) -> usize {
        self.pending.len()
    }

    /// Whether nothing is outstanding.
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// The outstanding ids, in order.
    pub fn ids(&self) -> impl Iterator<Item = K> + '_ {
        self.pending.keys().copied()
    }
}

impl<M> Call<M> {
    fn due(&self) -> Time {
        self.expires.map_or(self.next, |expires| expires.min(self.next))
    }
}
