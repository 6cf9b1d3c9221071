//! Services: actors that handle requests, replies and messages in one place.

use crate::facts::Facts;
use crate::family::Supervision;
use crate::requests::{Heard, OpenRequests, Question, Reply, To, once};
use contract::actor::Handlers;
use contract::calls::Retry;
use contract::message::{Description, Refused};
use contract::report::{Parts, ProcessEvent};
use contract::{Actor, Context, Duration, Halt, Inbox, Payload, ProcessId, Protocol, Time};
use std::fmt;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// A process: plain data with handlers. Each handler runs to completion before the next one.
#[doc(alias = "Actor")]
pub trait Service: Clone + fmt::Debug + Send + Sized + 'static {
    /// Its configuration, from the scenario or the node's configuration file; see [`config!`](crate::config!).
    type Config: Send + Sync + 'static;
    /// Everything that it can receive; see [`hears!`](crate::hears!).
    type Heard: Heard;
    /// Its timers, by name; setting one replaces it.
    type Timer: Copy + Ord + fmt::Debug + Send + 'static;

    /// Whether the service only drives a client, so that stories leave its bookkeeping out.
    #[doc(hidden)]
    const IS_CLIENT_DRIVER: bool = false;

    /// How it supervises its children. A service that has none leaves this out; see [`family`](crate::family).
    fn supervision(config: &Self::Config) -> Option<Supervision> {
        let _ = config;
        None
    }

    /// Called at the first start and at every restart. Recovery from disk happens here.
    fn boot(config: &Arc<Self::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt>;

    /// Handles a request, a reply or a message.
    #[doc(alias("handle", "on_message"))]
    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt>;

    /// Handles a timer that was set and neither replaced nor cancelled. A service that sets none leaves this out.
    /// One that sets a timer does not compile without it:
    ///
    /// ```compile_fail,E0080
    /// # use component::{Ctx, Service, Serving, Stopping, contract::{Duration, Halt, cell::blueprint}};
    /// # use std::sync::Arc;
    /// # #[derive(Clone, Debug)]
    /// # struct Sleeper;
    /// # component::hears! { enum Heard { Stopping(Stopping) } }
    /// impl Service for Sleeper {
    /// #   type Config = ();
    /// #   type Heard = Heard;
    /// #   type Timer = ();
    /// #   fn hear(&mut self, _: Heard, _: &mut Ctx<'_, Self>) -> Result<(), Halt> { Ok(()) }
    ///     fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
    ///         ctx.set_timer((), Duration::ZERO);
    ///         Ok(Sleeper)
    ///     }
    /// }
    /// # blueprint::<Serving<Sleeper>>(Arc::new(()));
    /// ```
    #[doc(alias = "on_timer")]
    fn wake(&mut self, timer: Self::Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let _ = (timer, ctx);
        // Only the methods that set a timer name `wake`, so this is compiled only for a service that calls one.
        // The condition is never true. It mentions `Self` so that it is evaluated for each such service, not here.
        const { assert!(size_of::<Self>() == usize::MAX, "this service sets a timer: add `fn wake` to its `impl Service`") }
        unreachable!("the program would not have compiled")
    }
}

/// [`Service::wake`], once a timer has been set.
type Wake<S> = Option<fn(&mut S, <S as Service>::Timer, &mut Ctx<'_, S>) -> Result<(), Halt>>;

/// A service's access to the outside world: the contract's [`Context`], and requests with retries.
pub struct Ctx<'c, S: Service> {
    context: Context<'c, Serving<S>>,
    asking: &'c mut OpenRequests,
    /// `None` for a service inside another.
    wake: Option<&'c mut Wake<S>>,
}

impl<'c, S: Service> Deref for Ctx<'c, S> {
    type Target = Context<'c, Serving<S>>;
    fn deref(&self) -> &Self::Target {
        &self.context
    }
}

impl<S: Service> DerefMut for Ctx<'_, S> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.context
    }
}

impl<S: Service> Ctx<'_, S> {
    /// Sends a request and retries as `retry` says. The service receives the reply, or the timeout, as a [`Reply`].
    /// Returns the request's id.
    pub fn request<Q: Question>(&mut self, to: To<Q>, request: Q, retry: Retry) -> u64
    where
        S::Heard: From<Reply<Q>>,
    {
        let id = self.asking.new_id();
        let asked = self.asking.begin(id, to, request, retry, &mut self.context);
        self.context.send(to, asked);
        id
    }

    /// Sends a request under an id that outlives this process, so that the receiver recognises it when it is repeated
    /// after a restart. If that request is still open, its retries and its deadline begin anew.
    ///
    /// # Panics
    /// If a request of this type and id is open to another receiver, because a reply could not say which one it answers.
    /// To turn to another receiver, call [`Ctx::forget`] first.
    #[track_caller]
    pub fn request_with_id<Q: Question>(&mut self, id: u64, to: To<Q>, request: Q, retry: Retry)
    where
        S::Heard: From<Reply<Q>>,
    {
        assert!(
            !self.asking.is_open_elsewhere(id, to),
            "a request `{}` with the id {id} is still open to another receiver: give each its own id, or cancel the \
             first with `ctx.forget`",
            Q::ASKED
        );
        let asked = self.asking.begin(id, to, request, retry, &mut self.context);
        self.context.send(to, asked);
    }

    /// Waits up to `timeout` for another reply to a request, without sending it again.
    pub fn wait_on<Q: Question>(&mut self, id: u64, to: To<Q>, question: Q, timeout: Duration)
    where
        S::Heard: From<Reply<Q>>,
    {
        self.asking.begin(id, to, question, once(timeout), &mut self.context);
    }

    /// The context for a service that runs inside this one. Replies reach it only if this one can receive them.
    #[doc(hidden)]
    pub fn lend<T: Service<Timer = S::Timer>>(&mut self) -> Ctx<'_, T> {
        self.expect_timer();
        let (host, timers) = self.context.parts();
        Ctx { context: Context::new(host, timers), asking: self.asking, wake: None }
    }

    #[inline]
    fn expect_timer(&mut self) {
        if let Some(wake) = &mut self.wake {
            **wake = Some(S::wake);
        }
    }

    /// Cancels a request; returns whether it was open.
    pub fn forget<Q: Question>(&mut self, id: u64) -> bool {
        self.asking.forget::<Q>(id)
    }

    /// How many requests of that kind are open.
    pub fn open<Q: Question>(&self) -> usize {
        self.asking.count::<Q>()
    }

    /// Sets `timer` to fire once after `after`, replacing an earlier setting.
    pub fn set_timer(&mut self, timer: S::Timer, after: Duration) {
        self.expect_timer();
        self.context.set_timer(Due::Own(timer), after);
    }

    /// Sets `timer` to fire after a time that is `average` on average: drawn from half of that to half more.
    pub fn set_timer_about(&mut self, timer: S::Timer, average: Duration) {
        let after = self.context.random_between(average / 2, average + average / 2);
        self.set_timer(timer, after);
    }

    /// Sets `timer` to fire at `at`, replacing an earlier setting; cancels it if `at` is `None`.
    pub fn wake_at(&mut self, timer: S::Timer, at: impl Into<Option<Time>>) {
        self.expect_timer();
        self.context.wake_at(Due::Own(timer), at);
    }

    /// Stops `timer`; nothing happens if it is not set.
    pub fn cancel_timer(&mut self, timer: S::Timer) {
        self.context.cancel_timer(Due::Own(timer));
    }

    /// Whether `timer` is set.
    pub fn timer_is_set(&self, timer: S::Timer) -> bool {
        self.context.timer_is_set(Due::Own(timer))
    }

    /// Emits a fact for oracles, the debugger and the report.
    #[doc(alias = "mark")]
    pub fn emit<F: Facts>(&mut self, fact: F) {
        self.context.mark(fact.into_fact());
    }
}

/// The actor that runs a service.
#[derive(Clone)]
pub struct Serving<S: Service> {
    /// The service itself.
    pub service: S,
    asking: OpenRequests,
    /// When the timer for open requests fires, if it is set.
    awake_at: Option<Time>,
    wake: Wake<S>,
}

/// A timer of the service, or of its requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Due<T> {
    /// The service's own.
    Own(T),
    /// The timer for retries and deadlines of requests.
    Questions,
}

/// A message that some variant of `H` accepts.
#[derive(Clone)]
pub struct Arrived<H> {
    payload: Box<dyn Payload>,
    accepted: PhantomData<fn() -> H>,
}

impl<H> fmt::Debug for Arrived<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.payload.fmt(f)
    }
}

impl<H: Heard> Inbox for Arrived<H> {
    fn from_payload(payload: Box<dyn Payload>) -> Result<Self, Refused> {
        if H::accepts(payload.protocol()) {
            Ok(Arrived { payload, accepted: PhantomData })
        } else {
            Err(Refused::UnknownProtocol(payload.protocol()))
        }
    }
    fn from_bytes(protocol: Protocol, bytes: &[u8]) -> Result<Self, Refused> {
        Ok(Arrived { payload: H::decode(protocol, bytes)?, accepted: PhantomData })
    }
    fn accepts(protocol: Protocol) -> bool {
        H::accepts(protocol)
    }
    fn describe(protocol: Protocol) -> Option<Description> {
        H::describe(protocol)
    }
}

/// Borrows the context again, for one handler.
fn again<'a, S: Service>(ctx: &'a mut Context<'_, Serving<S>>) -> Context<'a, Serving<S>> {
    let (host, timers) = ctx.parts();
    Context::new(host, timers)
}

impl<S: Service> Serving<S> {
    /// Runs a handler of the service, then sets the timer for the requests that are open.
    fn run(
        &mut self,
        ctx: &mut Context<'_, Self>,
        handler: impl FnOnce(&mut S, &mut Ctx<'_, S>) -> Result<(), Halt>,
    ) -> Result<(), Halt> {
        let wake = Some(&mut self.wake);
        handler(&mut self.service, &mut Ctx { context: again(ctx), asking: &mut self.asking, wake })?;
        self.schedule(ctx);
        Ok(())
    }

    /// Sets the timer for open requests. If it fires too early, it is simply set again.
    fn schedule(&mut self, ctx: &mut Context<'_, Self>) {
        if let Some(due) = self.asking.due_before(self.awake_at) {
            ctx.wake_at(Due::Questions, due);
            self.awake_at = Some(due);
        }
    }
}

impl<S: Service> Actor for Serving<S> {
    type Config = Arc<S::Config>;
    type Inbox = Arrived<S::Heard>;
    type Timer = Due<S::Timer>;

    fn boot(config: &Self::Config, ctx: &mut Context<'_, Self>) -> Result<Self, Halt> {
        let (mut asking, mut wake) = (OpenRequests::starting_at(ctx.random()), None);
        let service = S::boot(config, &mut Ctx { context: again(ctx), asking: &mut asking, wake: Some(&mut wake) })?;
        let mut serving = Serving { service, asking, awake_at: None, wake };
        serving.schedule(ctx);
        Ok(serving)
    }

    fn on_message(&mut self, from: ProcessId, arrived: Self::Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match S::Heard::hear(arrived.payload, from, &mut self.asking) {
            Some(heard) => self.run(ctx, |service, ctx| service.hear(heard, ctx)),
            // A late or duplicate reply.
            None => Ok(()),
        }
    }

    fn on_timer(&mut self, timer: Self::Timer, ctx: &mut Context<'_, Self>) -> Result<(), Halt> {
        match timer {
            Due::Own(timer) => {
                let Some(wake) = self.wake else { unreachable!("its context has set the timer {timer:?}") };
                self.run(ctx, |service, ctx| wake(service, timer, ctx))
            }
            Due::Questions => {
                // One at a time: the handler may still count or drop the overdue requests that follow.
                let now = ctx.now();
                let mut late = Vec::new();
                while let Some(overdue) = self.asking.give_up(now, &mut late) {
                    ctx.parts().0.narrate_event(&|| ProcessEvent::RequestExpired);
                    self.run(ctx, |service, ctx| service.hear(S::Heard::overdue(overdue), ctx))?;
                }
                self.asking.repeat(ctx);
                self.awake_at = None;
                self.schedule(ctx);
                Ok(())
            }
        }
    }

    fn reported_parts(actor: &Self) -> Parts<'_> {
        Parts { state: &actor.service, requests: Some(actor.asking.reported()), is_driver: S::IS_CLIENT_DRIVER }
    }

    fn reported_timer(timer: &Self::Timer) -> Option<&dyn fmt::Debug> {
        match timer {
            Due::Own(name) => Some(name),
            Due::Questions => None,
        }
    }

    fn handler_addresses(actor: &Self) -> Handlers {
        let hear = S::hear as *const ();
        Handlers::at(S::boot as *const (), hear, actor.wake.map_or(hear, |wake| wake as *const ()))
    }
}

/// Shows the service first, because its open requests are seldom of interest.
impl<S: Service> fmt::Debug for Serving<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.service.fmt(f)?;
        if !self.asking.is_empty() {
            f.write_str("\n")?;
            self.asking.fmt(f)?;
        }
        Ok(())
    }
}
