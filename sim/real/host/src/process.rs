//! One process as an actix actor on its own arbiter, and the contract's [`Host`] that it sees.
//!
//! The actor's handlers run to completion on the arbiter's thread, which may block in the disk without
//! stopping anybody else. A message that the inbox refuses is counted and marked; a halt or a panic ends
//! the process, and nothing more of it runs.

use crate::alarms::Alarms;
use crate::facts::FactSink;
use crate::handle::{Outlet, ProcessHandle};
use crate::machine::MACHINE;
use crate::storage::DirStorage;
use crate::vitals::{Vitals, Waiting};
use crate::{clock, identity};
use actix::prelude::{Actor, ActorFutureExt, AsyncContext, Context, Handler, Message, SpawnHandle};
use contract::cell::{Blueprint, Cell, Stop};
use contract::disk::Storage;
use contract::host::{Host, Identity, Liveness};
use contract::mark;
use contract::timer::Alarm;
use contract::{Duration, Fact, Halt, Observed, Payload, Pid, ProcessId, Protocol, Time, Wall};
use net::stats::{Count, Stats};
use net::{Content, Delivery, Mailbox, Router, Trace};
use rand_chacha::ChaCha8Rng;
use rand_core::Rng;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::mpsc::UnboundedSender;

/// How a process ended by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    /// It was asked to stop, and did so between two events.
    Stopped,
    /// It could not go on.
    Halted(Halt),
    /// An assertion of its own failed.
    Panicked(String),
}

/// The system calls of one process incarnation.
pub(crate) struct ProcessHost {
    pub(crate) me: ProcessId,
    pub(crate) incarnation: u32,
    pub(crate) identity: Identity,
    pub(crate) router: Arc<Router>,
    pub(crate) outlet: Option<Outlet>,
    pub(crate) storage: DirStorage,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) facts: Box<dyn FactSink>,
    pub(crate) stats: Arc<Stats>,
    pub(crate) alarms: Alarms,
    /// The request that caused the current event, if it is followed.
    pub(crate) trace: Option<Trace>,
}

impl Host for ProcessHost {
    fn me(&self) -> ProcessId {
        self.me
    }
    fn identity(&self) -> Identity {
        self.identity
    }
    fn liveness(&self, pid: Pid) -> Liveness {
        identity::liveness(pid)
    }
    fn now(&self) -> Time {
        MACHINE.now()
    }
    fn wall(&self) -> Wall {
        MACHINE.wall()
    }
    fn random(&mut self) -> u64 {
        self.rng.next_u64()
    }
    fn send(&mut self, to: ProcessId, payload: Box<dyn Payload>) {
        if let (ProcessHandle::OUTSIDE, Some(outlet)) = (to, &self.outlet) {
            return outlet(payload);
        }
        if self.trace.is_some() {
            self.mark(mark!("system.sent", to = to.0, message = payload.name()));
        }
        let protocol = payload.name();
        if let Err(unsendable) = self.router.send(self.me, to, payload, self.trace) {
            self.mark(mark!("system.unsendable", to = to.0, why = unsendable.0, protocol = protocol));
        }
    }
    fn arm(&mut self, alarm: Alarm, after: Duration) {
        self.alarms.arm(alarm, MACHINE.now() + after);
    }
    fn storage(&mut self) -> &mut dyn Storage {
        &mut self.storage
    }
    fn mark(&mut self, fact: Fact) {
        let at = clock::monotonic();
        self.facts.state(&Observed { at, process: self.me, incarnation: self.incarnation, event: 0, mark: fact });
    }
    fn choose(&mut self, _site: &'static str) -> bool {
        false
    }
    fn in_production(&self) -> bool {
        true
    }
}

/// The actix actor around one process.
pub(crate) struct ProcessActor {
    host: ProcessHost,
    state: State,
    wake: Option<(Time, SpawnHandle)>,
    exits: UnboundedSender<(ProcessId, Exit)>,
    mailbox: usize,
}

enum State {
    /// Booted by whichever comes first: [`Boot`] or a message of a neighbour that booted earlier.
    NotBooted(Arc<dyn Blueprint>),
    Running(Box<dyn Cell>),
    Gone,
}

/// Starts the process, after its whole node has been set up.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Boot;

/// Ends the process between two events.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Quit;

/// A message for the process.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Deliver(Delivery, Waiting);

impl Actor for ProcessActor {
    type Context = Context<Self>;
    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.set_mailbox_capacity(self.mailbox);
    }
}

impl Handler<Boot> for ProcessActor {
    type Result = ();
    fn handle(&mut self, _: Boot, ctx: &mut Context<Self>) {
        self.boot();
        self.settle(ctx);
    }
}

impl Handler<Quit> for ProcessActor {
    type Result = ();
    fn handle(&mut self, _: Quit, ctx: &mut Context<Self>) {
        if !matches!(self.state, State::Gone) {
            self.exit(Exit::Stopped);
        }
        self.settle(ctx);
    }
}

impl Handler<Deliver> for ProcessActor {
    type Result = ();
    fn handle(&mut self, Deliver(Delivery { from, trace, content }, _waiting): Deliver, ctx: &mut Context<Self>) {
        self.boot();
        MACHINE.compute();
        // Everything that is logged in the span shows the request.
        let span = trace.map(|trace| tracing::info_span!("request", %trace).entered());
        self.host.trace = trace;
        self.run(from, |cell, host| match content {
            Content::Value(payload) => cell.deliver(from, payload, host),
            Content::Bytes { protocol, body, layout } => {
                let handled = cell.deliver_checked(from, (protocol, &body), layout.as_deref(), host);
                if let Err(Stop::Refused(refused)) = &handled {
                    host.router.refuse(host.me, from, (protocol, &body), refused.to_string());
                }
                handled
            }
        });
        self.host.trace = None;
        drop(span);
        self.settle(ctx);
    }
}

impl ProcessActor {
    pub(crate) fn new(
        host: ProcessHost,
        blueprint: Arc<dyn Blueprint>,
        mailbox: usize,
        exits: UnboundedSender<(ProcessId, Exit)>,
    ) -> Self {
        ProcessActor { host, state: State::NotBooted(blueprint), wake: None, exits, mailbox }
    }

    /// Runs the actor's recovery, once.
    fn boot(&mut self) {
        let State::NotBooted(blueprint) = &self.state else { return };
        let blueprint = Arc::clone(blueprint);
        self.host.mark(mark!("system.boot", pid = self.host.identity.pid.0));
        let host = &mut self.host;
        match catch_unwind(AssertUnwindSafe(|| blueprint.boot(host))) {
            Ok(Ok(cell)) => {
                self.state = State::Running(cell);
                self.host.storage.vitals().set_running(true);
            }
            Ok(Err(halt)) => self.exit(Exit::Halted(halt)),
            Err(panic) => self.exit(Exit::Panicked(panic_text(&*panic))),
        }
    }

    /// Runs one handler. After a panic the state is never looked at again, which is what unwind safety asks.
    fn run(
        &mut self,
        from: ProcessId,
        handler: impl FnOnce(&mut (dyn Cell + 'static), &mut ProcessHost) -> Result<(), Stop>,
    ) {
        let State::Running(cell) = &mut self.state else { return };
        let host = &mut self.host;
        match catch_unwind(AssertUnwindSafe(|| handler(&mut **cell, host))) {
            Ok(Ok(())) => {}
            Ok(Err(Stop::Refused(refused))) => {
                host.stats.add(Count::Refused, 1);
                host.mark(mark!("system.refused", from = from.0, why = refused.to_string()));
            }
            Ok(Err(Stop::Halt(halt))) => self.exit(Exit::Halted(halt)),
            Err(panic) => self.exit(Exit::Panicked(panic_text(&*panic))),
        }
    }

    /// After each event: emits facts for failed disk calls, and schedules the wake-up for the next alarm.
    fn settle(&mut self, ctx: &mut Context<Self>) {
        self.state_disk_errors();
        let next = if matches!(self.state, State::Running(_)) { self.host.alarms.next() } else { None };
        if self.wake.map(|(at, _)| at) == next {
            return;
        }
        if let Some((_, handle)) = self.wake.take() {
            ctx.cancel_future(handle);
        }
        self.wake = next.map(|at| {
            let wait = at.since(MACHINE.now());
            // The runtime rounds waits up to the next millisecond. What is due now comes right after the messages that have
            // arrived.
            if wait.is_zero() {
                let now = actix::fut::ready(()).map(|(), it: &mut Self, ctx: &mut Context<Self>| it.on_wake(ctx));
                return (at, ctx.spawn(now));
            }
            (at, ctx.run_later(wait, Self::on_wake))
        });
    }

    /// Fires what is due now; what a handler arms meanwhile, however short, waits for the next turn.
    fn on_wake(&mut self, ctx: &mut Context<Self>) {
        self.wake = None;
        for alarm in self.host.alarms.take_due(MACHINE.now()) {
            let me = self.host.me;
            self.run(me, |cell, host| cell.fire(alarm, host).map(|_fired| ()));
        }
        self.settle(ctx);
    }

    fn state_disk_errors(&mut self) {
        for (error, calls) in self.host.storage.take_faults() {
            self.host.mark(mark!("system.disk_error", error = error.to_string(), calls = calls));
        }
        for (error, calls) in self.host.storage.take_injected() {
            self.host.mark(mark!("system.disk_error", error = error.to_string(), calls = calls, injected = true));
        }
    }

    fn exit(&mut self, exit: Exit) {
        assert!(!matches!(self.state, State::Gone), "a process ends once");
        self.state = State::Gone;
        self.state_disk_errors();
        self.host.storage.vitals().set_running(false);
        match &exit {
            Exit::Stopped => {}
            Exit::Halted(halt) => self.host.mark(halt.to_fact()),
            Exit::Panicked(text) => self.host.mark(mark!("system.exit", reason = "crash", why = text.as_str())),
        }
        // Without a receiver the node is gone already, and nobody waits for the news.
        let _ = self.exits.send((self.host.me, exit));
    }
}

/// The mailbox of a process, for its neighbours and the network.
pub(crate) struct ProcessMailbox {
    pub(crate) process: actix::Addr<ProcessActor>,
    pub(crate) blueprint: Arc<dyn Blueprint>,
    pub(crate) vitals: Arc<Vitals>,
}

impl ProcessMailbox {
    fn message(&self, delivery: Delivery) -> Deliver {
        Deliver(delivery, Waiting::for_process(&self.vitals))
    }
}

impl Mailbox for ProcessMailbox {
    fn accepts(&self, protocol: Protocol) -> bool {
        self.blueprint.accepts(protocol)
    }

    fn offer(&self, delivery: Delivery) -> bool {
        self.process.try_send(self.message(delivery)).is_ok()
    }

    fn deliver(&self, delivery: Delivery) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        use actix::prelude::SendError;
        match self.process.try_send(self.message(delivery)) {
            Ok(()) => Box::pin(std::future::ready(true)),
            Err(SendError::Closed(_)) => Box::pin(std::future::ready(false)),
            // Waits for room and for this one message to be handled: the reading stops meanwhile.
            Err(SendError::Full(delivery)) => {
                let sent = self.process.send(delivery);
                Box::pin(async move { sent.await.is_ok() })
            }
        }
    }
}

pub(crate) fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "a panic without text".to_owned())
}
