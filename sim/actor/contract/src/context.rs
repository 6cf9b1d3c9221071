//! Everything an actor can do and observe.

use crate::actor::Actor;
use crate::address::{Addr, Pid, ProcessId};
use crate::disk::Disk;
use crate::fact::Fact;
use crate::history;
use crate::host::{Host, Identity, Liveness};
use crate::limit::Limit;
use crate::message::Message;
use crate::time::{Duration, Time, Wall, nanos};
use crate::timer::Timers;

/// A handler's access to its host, for as long as the handler runs.
pub struct Context<'c, A: Actor> {
    host: &'c mut dyn Host,
    timers: &'c mut Timers<A::Timer>,
}

impl<'c, A: Actor> Context<'c, A> {
    /// Creates the context for one event of one process. Only hosts need this.
    pub fn new(host: &'c mut dyn Host, timers: &'c mut Timers<A::Timer>) -> Self {
        Context { host, timers }
    }

    /// The parts of the context, for layers that build a context of their own.
    pub fn parts(&mut self) -> (&mut dyn Host, &mut Timers<A::Timer>) {
        (&mut *self.host, &mut *self.timers)
    }

    /// This process.
    pub fn me(&self) -> ProcessId {
        self.host.me()
    }

    /// The address at which this actor accepts `M`; checked by the compiler.
    ///
    /// ```
    /// # contract::inbox! { pub enum Inbox { Greeted(Hello) } }
    /// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Hello;
    /// # contract::message!(Hello = "doc.hello/1");
    /// fn own_address<A: contract::Actor<Inbox = Inbox>>(ctx: &contract::Context<'_, A>) -> contract::Addr<Hello> {
    ///     ctx.addr()
    /// }
    /// ```
    /// An actor whose inbox has no such variant cannot give out the address:
    /// ```compile_fail,E0277
    /// # contract::inbox! { pub enum Inbox { Greeted(Hello) } }
    /// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Hello;
    /// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Bye;
    /// # contract::message!(Hello = "doc.hello/1");
    /// # contract::message!(Bye = "doc.bye/1");
    /// fn own_address<A: contract::Actor<Inbox = Inbox>>(ctx: &contract::Context<'_, A>) -> contract::Addr<Bye> {
    ///     ctx.addr()
    /// }
    /// ```
    pub fn addr<M: Message>(&self) -> Addr<M>
    where
        A::Inbox: From<M>,
    {
        Addr::new(self.host.me())
    }

    /// The node's monotonic clock.
    pub fn now(&self) -> Time {
        self.host.now()
    }

    /// The node's wall clock; it may jump.
    pub fn wall(&self) -> Wall {
        self.host.wall()
    }

    /// 64 random bits from this process's own stream.
    pub fn random(&mut self) -> u64 {
        self.host.random()
    }

    /// A uniform random number below `bound`, which must not be zero (Lemire's multiply-shift,
    /// with a bias below 2^-32 for small bounds).
    pub fn random_below(&mut self, bound: u64) -> u64 {
        assert!(bound > 0, "no number lies below zero");
        self.host.random_below(bound)
    }

    /// A uniform duration in `from..=to`.
    pub fn random_between(&mut self, from: Duration, to: Duration) -> Duration {
        assert!(from <= to, "an interval ends after it starts");
        from + Duration::from_nanos(self.random_below(nanos(to - from).saturating_add(1).max(1)))
    }

    /// Sends `message`. It may be lost, duplicated, delayed and reordered; see [`crate::calls`].
    ///
    /// ```
    /// # use contract::{Actor, Addr, Context};
    /// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Hello;
    /// # contract::message!(Hello = "doc.hello/1");
    /// fn greet<A: Actor>(to: Addr<Hello>, ctx: &mut Context<'_, A>) {
    ///     ctx.send(to, Hello);
    /// }
    /// ```
    /// A message that the receiver does not accept does not compile:
    /// ```compile_fail,E0308
    /// # use contract::{Actor, Addr, Context};
    /// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Hello;
    /// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize)] pub struct Bye;
    /// # contract::message!(Hello = "doc.hello/1");
    /// # contract::message!(Bye = "doc.bye/1");
    /// fn greet<A: Actor>(to: Addr<Hello>, ctx: &mut Context<'_, A>) {
    ///     ctx.send(to, Bye);
    /// }
    /// ```
    pub fn send<M: Message>(&mut self, to: Addr<M>, message: M) {
        match to.child() {
            0 => self.host.send(to.process(), Box::new(message)),
            child => self.host.send_to_child(to.process(), child, Box::new(message)),
        }
    }

    /// The size of the largest encoded message between two nodes; a larger one is dropped. Bound batches and pages by
    /// this rather than by a constant, so that a scenario can lower it.
    pub fn message_bytes_max(&self) -> usize {
        self.host.message_bytes_max()
    }

    /// Sets `timer` to fire once after `after`, replacing an earlier setting.
    pub fn set_timer(&mut self, timer: A::Timer, after: Duration) {
        let alarm = self.timers.set(timer);
        self.host.arm(alarm, after);
    }

    /// Sets `timer` to fire at `due`, replacing an earlier setting. `None` cancels it.
    ///
    /// A timer that is already due keeps its place in the queue of events, even if `due` is
    /// later, and then fires early. With [`Context::set_timer`], a process that sets its timer in
    /// every handler and always has another event waiting would never see it fire.
    pub fn wake_at(&mut self, timer: A::Timer, due: impl Into<Option<Time>>) {
        let Some(due) = due.into() else { return self.cancel_timer(timer) };
        let now = self.now();
        if let Some(alarm) = self.timers.set_at(timer, due, now) {
            // At least a microsecond: if a host's clock rounds and fires the timer early, the actor must
            // not spin on the rest.
            self.host.arm(alarm, due.since(now).max(Duration::from_micros(1)));
        }
    }

    /// Cancels `timer`. Does nothing if it is not set.
    pub fn cancel_timer(&mut self, timer: A::Timer) {
        self.timers.cancel(timer);
    }

    /// Whether `timer` is set.
    pub fn timer_is_set(&self, timer: A::Timer) -> bool {
        self.timers.is_set(timer)
    }

    /// The disk. Calls block; in the simulator they take virtual time.
    pub fn disk(&mut self) -> Disk<'_> {
        Disk::new(self.host.storage())
    }

    /// How the operating system identifies this incarnation.
    pub fn identity(&self) -> Identity {
        self.host.identity()
    }

    /// Whether a process on this node is running.
    pub fn liveness(&self, pid: Pid) -> Liveness {
        self.host.liveness(pid)
    }

    /// Reports a fact to oracles and coverage; see [`mark!`](crate::mark!).
    pub fn mark(&mut self, fact: Fact) {
        self.host.mark(fact);
    }

    /// Records that a client operation begins; see [`history`].
    pub fn invoke(&mut self, op: history::Op) {
        self.host.mark(op.into_fact());
    }

    /// Records how a client operation ended; see [`history`].
    pub fn complete(&mut self, done: history::Done) {
        self.host.mark(done.into_fact());
    }

    /// Whether to take a rare but legal path at `site` (FoundationDB's BUGGIFY): a smaller batch,
    /// an early timeout, a minimal quorum. Always `false` on a real host.
    pub fn choose(&mut self, site: &'static str) -> bool {
        self.host.choose(site)
    }

    /// The value of the limit `name` in this run: `usual` on a real host, and as low as `least` in some seeds. See
    /// [`limit!`](crate::limit!).
    pub fn limit<T: Limit>(&mut self, name: &'static str, least: T, usual: T) -> T {
        let units = self.host.limit(name, least.to_units(), usual.to_units());
        // The conversion saturates, and production must get exactly its constant.
        if units == usual.to_units() { usual } else { T::from_units(units) }
    }
}
