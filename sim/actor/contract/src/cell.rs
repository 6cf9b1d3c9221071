//! Type-erased actors, as hosts run them.

use crate::actor::{Actor, Halt, Handlers};
use crate::address::ProcessId;
use crate::context::Context;
use crate::host::Host;
use crate::layout::Layout;
use crate::machine::Notice;
use crate::message::{Description, ForChild, Inbox, Payload, Protocol, Refused};
use crate::program::InitialFiles;
use crate::report::{PacketKind, Parts, Style, TcpSegment, TimerView, View, Wait};
use crate::time::Duration;
use crate::timer::{Alarm, Timers};
use std::sync::Arc;

/// One process incarnation: its state and its timers.
pub trait Cell: Send {
    /// Handles a message that was passed as a value.
    fn deliver(&mut self, from: ProcessId, payload: Box<dyn Payload>, host: &mut dyn Host) -> Result<(), Stop>;
    /// Handles a message that was passed as bytes.
    fn deliver_bytes(
        &mut self,
        from: ProcessId,
        protocol: Protocol,
        bytes: &[u8],
        host: &mut dyn Host,
    ) -> Result<(), Stop>;
    /// The type as which it reads messages of `protocol`, or as which its child does. Child 0 is the process itself.
    fn describe(&self, _child: u64, _protocol: Protocol) -> Option<Description> {
        None
    }
    /// Runs the timer's handler. Returns `false`, without running it, if the alarm was replaced or cancelled.
    fn fire(&mut self, alarm: Alarm, host: &mut dyn Host) -> Result<bool, Stop>;
    /// Whether `alarm` is still set.
    fn is_live(&self, alarm: Alarm) -> bool;
    /// A clone, for clones of the simulated world.
    fn clone_cell(&self) -> Box<dyn Cell>;
    /// The actor's state as `Debug` text.
    fn inspect(&self) -> String;
    /// What a report needs besides the effects; `None` if it is no single actor.
    #[doc(hidden)]
    fn glimpse(&self) -> Option<Glimpse> {
        None
    }
    /// The process as reports see it.
    #[doc(hidden)]
    fn view(&self, _style: Style) -> View {
        View { state: self.inspect(), ..View::default() }
    }
    /// Where the threads and tasks of a program are blocked.
    #[doc(hidden)]
    fn waits(&self) -> Vec<Wait> {
        Vec::new()
    }
    /// When the timers of a program expire, by its node's monotonic clock. Each comes with a number for its owner.
    #[doc(hidden)]
    fn timers(&self) -> Vec<(u64, crate::Time)> {
        Vec::new()
    }
    /// When it next needs a turn, by its node's monotonic clock, if its alarm may ring before that.
    #[doc(hidden)]
    fn due(&self) -> Option<crate::Time> {
        None
    }
    /// Whether the notice would have an effect now. If not, the host makes no event for it.
    #[doc(hidden)]
    fn wants(&self, _notice: Notice) -> bool {
        false
    }
    /// Handles a notice that it wants.
    #[doc(hidden)]
    fn notify(&mut self, _notice: Notice, _host: &mut dyn Host) -> Result<(), Stop> {
        Ok(())
    }
    /// The connections that its machine carries on now that the process ends. A crash has cut off the last `undone`
    /// calls of [`Machine::note_socket_change`](crate::machine::Machine::note_socket_change).
    #[doc(hidden)]
    fn take_orphans(&mut self, _undone: usize) -> Option<Box<dyn Orphans>> {
        None
    }
}

impl dyn Cell {
    /// Like [`Cell::deliver_bytes`], for a message that another build may have sent, with the layout `written`.
    pub fn deliver_checked(
        &mut self,
        from: ProcessId,
        (protocol, bytes): (Protocol, &[u8]),
        written: Option<&Layout>,
        host: &mut dyn Host,
    ) -> Result<(), Stop> {
        let (child, inner) = ForChild::target(protocol, bytes);
        let Some(description) = written.and_then(|_| self.describe(child, inner)) else {
            return self.deliver_bytes(from, protocol, bytes, host);
        };
        let deliver = || match self.deliver_bytes(from, protocol, bytes, host) {
            Err(Stop::Refused(refused)) => Err(refused),
            handled => Ok(handled),
        };
        description.read(written, deliver).map_err(Stop::Refused)?
    }
}

/// An actor between two events.
#[doc(hidden)]
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Glimpse {
    /// Its `Debug` text, without the line breaks of `{:#?}`.
    pub state: String,
    /// The timers that are set, with their `Debug` text.
    pub timers: Vec<(Alarm, String)>,
    pub handlers: Handlers,
}

/// The connections of a program that has ended.
#[doc(hidden)]
pub trait Orphans: Send {
    /// Whether a message belongs to one of them.
    fn owns(&self, from: ProcessId, message: &dyn Payload) -> bool;
    /// Lets time pass, and takes a message that they own. Returns the messages to send, with their receivers.
    fn run(&mut self, elapsed: Duration, arrived: Option<Box<dyn Payload>>) -> Vec<(ProcessId, Box<dyn Payload>)>;
    /// How soon they must run again; `None` once all have ended.
    fn next_timer(&self) -> Option<Duration>;
    /// A clone, for clones of the simulated world.
    fn clone_orphans(&self) -> Box<dyn Orphans>;
}

impl Clone for Box<dyn Orphans> {
    fn clone(&self) -> Self {
        self.clone_orphans()
    }
}

impl Clone for Box<dyn Cell> {
    fn clone(&self) -> Self {
        self.clone_cell()
    }
}

/// Why a delivery failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The message was not understood; the process keeps running.
    Refused(Refused),
    /// The process cannot continue.
    Halt(Halt),
}

impl From<Halt> for Stop {
    fn from(halt: Halt) -> Self {
        Stop::Halt(halt)
    }
}

/// Starts a process, any number of times.
pub trait Blueprint: Send + Sync {
    /// Boots a new incarnation.
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt>;
    /// Whether the process accepts messages of `protocol`.
    fn accepts(&self, protocol: Protocol) -> bool;
    /// The type as which an actor reads messages of `protocol`. A parent asks this of a child that may not be running.
    #[doc(hidden)]
    fn describe(&self, _protocol: Protocol) -> Option<Description> {
        None
    }
    /// A message to an actor that has arrived as bytes, in [`Style::Story`].
    #[doc(hidden)]
    fn show(&self, _protocol: Protocol, _bytes: &[u8]) -> Option<String> {
        None
    }
    /// Whether the number of nodes of its role must stay as it was at the first start.
    fn has_fixed_membership(&self) -> bool {
        false
    }
    /// Whether [`Blueprint::is_ready`] needs facts of this kind.
    fn affects_readiness(&self, _kind: &str) -> bool {
        false
    }
    /// Whether the node is ready, given such facts of its running processes, oldest first.
    fn is_ready(&self, _facts: &mut dyn Iterator<Item = &crate::Fact>) -> bool {
        true
    }
    /// The files that a hosted program finds on a new disk; `None` for an actor.
    #[doc(hidden)]
    fn initial_files(&self) -> Option<&InitialFiles> {
        None
    }
    /// Classifies a message to a hosted program, for reports.
    #[doc(hidden)]
    fn packet_kind(&self, _message: &dyn Payload) -> Option<PacketKind> {
        None
    }
    /// The contents of a message to a hosted program, if it is a TCP packet.
    #[doc(hidden)]
    fn tcp_segment(&self, _message: &dyn Payload) -> Option<TcpSegment> {
        None
    }
    /// What reports show in place of a message to a hosted program, if they would otherwise cut through a secret.
    #[doc(hidden)]
    fn without_cut_secret(&self, _message: &dyn Payload) -> Option<Box<dyn Payload>> {
        None
    }
    /// What its machine answers while the process is down, as an operating system refuses a connection.
    fn answer_while_down(&self, _message: Box<dyn Payload>) -> Option<Box<dyn Payload>> {
        None
    }
}

/// The blueprint of actor `A` with its configuration.
pub fn blueprint<A: Actor>(config: A::Config) -> Arc<dyn Blueprint> {
    Arc::new(Typed::<A> { config })
}

struct Typed<A: Actor> {
    config: A::Config,
}

impl<A: Actor> Blueprint for Typed<A> {
    fn boot(&self, host: &mut dyn Host) -> Result<Box<dyn Cell>, Halt> {
        let mut timers = Timers::default();
        let actor = A::boot(&self.config, &mut Context::new(host, &mut timers))?;
        Ok(Box::new(Running { actor, timers }))
    }
    fn accepts(&self, protocol: Protocol) -> bool {
        A::Inbox::accepts(protocol)
    }
    fn describe(&self, protocol: Protocol) -> Option<Description> {
        A::Inbox::describe(protocol)
    }
    fn show(&self, protocol: Protocol, bytes: &[u8]) -> Option<String> {
        Some(Style::Story.format(&A::Inbox::from_bytes(protocol, bytes).ok()?))
    }
}

struct Running<A: Actor> {
    actor: A,
    timers: Timers<A::Timer>,
}

impl<A: Actor> Running<A> {
    #[inline]
    fn handle(&mut self, from: ProcessId, message: Result<A::Inbox, Refused>, host: &mut dyn Host) -> Result<(), Stop> {
        let message = message.map_err(Stop::Refused)?;
        Ok(self.actor.on_message(from, message, &mut Context::new(host, &mut self.timers))?)
    }
}

impl<A: Actor> Cell for Running<A> {
    fn deliver(&mut self, from: ProcessId, payload: Box<dyn Payload>, host: &mut dyn Host) -> Result<(), Stop> {
        self.handle(from, A::Inbox::from_payload(payload), host)
    }
    fn deliver_bytes(
        &mut self,
        from: ProcessId,
        protocol: Protocol,
        bytes: &[u8],
        host: &mut dyn Host,
    ) -> Result<(), Stop> {
        self.handle(from, A::Inbox::from_bytes(protocol, bytes), host)
    }
    fn describe(&self, child: u64, protocol: Protocol) -> Option<Description> {
        A::Inbox::describe(protocol).filter(|_| child == 0)
    }
    fn fire(&mut self, alarm: Alarm, host: &mut dyn Host) -> Result<bool, Stop> {
        let Some(timer) = self.timers.fire(alarm) else { return Ok(false) };
        self.actor.on_timer(timer, &mut Context::new(host, &mut self.timers))?;
        Ok(true)
    }
    fn is_live(&self, alarm: Alarm) -> bool {
        self.timers.is_live(alarm)
    }
    fn clone_cell(&self) -> Box<dyn Cell> {
        Box::new(Running::<A> { actor: self.actor.clone(), timers: self.timers.clone() })
    }
    fn inspect(&self) -> String {
        format!("{:#?}", self.actor)
    }
    fn view(&self, style: Style) -> View {
        let Parts { state, requests, is_driver } = A::reported_parts(&self.actor);
        let mut timers = Vec::new();
        for (alarm, timer) in self.timers.all_armed() {
            let name = A::reported_timer(&timer).map(|name| style.format(name));
            timers.push(TimerView { alarm, key: format!("{timer:?}"), name });
        }
        let requests = Vec::from_iter(requests.map(|open| style.format(open)));
        View {
            state: style.format(state),
            requests,
            timers,
            handlers: Some(A::handler_addresses(&self.actor)),
            is_driver,
        }
    }
    fn glimpse(&self) -> Option<Glimpse> {
        let timers = self.timers.all_armed().map(|(alarm, timer)| (alarm, format!("{timer:?}"))).collect();
        Some(Glimpse { state: format!("{:?}", self.actor), timers, handlers: A::handler_addresses(&self.actor) })
    }
}
