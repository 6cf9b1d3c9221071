//! The trait that every component implements.

use crate::address::ProcessId;
use crate::context::Context;
use crate::message::Inbox;
use crate::report::view::Parts;
use std::fmt::Debug;

/// A process: plain data that reacts to events.
///
/// Each handler runs to completion before the next event of the same process is taken. `Clone` is part
/// of the contract: the simulator copies whole worlds to fork, step back and heal. `Debug` is what the
/// debugger and reports show.
pub trait Actor: Clone + Debug + Send + Sized + 'static {
    /// The process's configuration, from the scenario or the node's configuration file.
    type Config: Send + Sync + 'static;
    /// Every message it accepts: its own protocol and the replies to its requests.
    type Inbox: Inbox;
    /// The names of its timers. Setting a timer again replaces the earlier setting.
    type Timer: Copy + Ord + Debug + Send + 'static;

    /// Starts the process, for the first time and after every restart. Recovery from disk happens here.
    fn boot(config: &Self::Config, ctx: &mut Context<'_, Self>) -> Result<Self, Halt>;

    /// Handles one message. `from` is the sending process; a reply goes to the typed address in the request.
    fn on_message(&mut self, from: ProcessId, message: Self::Inbox, ctx: &mut Context<'_, Self>) -> Result<(), Halt>;

    /// Handles a timer that has fired. Replaced and cancelled timers never get here.
    fn on_timer(&mut self, timer: Self::Timer, ctx: &mut Context<'_, Self>) -> Result<(), Halt>;

    /// Separates the user's state from the framework's, for reports.
    #[doc(hidden)]
    fn reported_parts(actor: &Self) -> Parts<'_> {
        Parts { state: actor, requests: None, is_driver: false }
    }

    /// The user's name for a timer, or `None` if the timer is the framework's.
    #[doc(hidden)]
    fn reported_timer(timer: &Self::Timer) -> Option<&dyn Debug> {
        Some(timer)
    }

    /// Where its code is, for reports.
    #[doc(hidden)]
    fn handler_addresses(_actor: &Self) -> Handlers {
        Handlers::at(Self::boot as *const (), Self::on_message as *const (), Self::on_timer as *const ())
    }
}

/// The addresses of an actor's handlers.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Handlers {
    pub boot: usize,
    pub message: usize,
    pub timer: usize,
}

impl Handlers {
    pub fn at(boot: *const (), message: *const (), timer: *const ()) -> Handlers {
        Handlers { boot: boot.addr(), message: message.addr(), timer: timer.addr() }
    }
}

/// The process cannot continue: it exits, and its supervisor restarts it after a pause.
///
/// For disk errors after which nothing may be acknowledged, and for bad configuration. Bad
/// input from a peer is never a reason to halt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Halt {
    /// The reason, as a sentence for the operator.
    pub reason: String,
    is_permanent: bool,
    cause: Option<HaltCause>,
}

/// The causes of a halt that the simulator's own checks look for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum HaltCause {
    /// An entry is too long for a log, so every retry would fail too.
    EntryTooLong,
    /// A program has exited with a code other than 0.
    ErrorExit,
    /// A server has exited with 0, and is started again. That is no failure.
    CleanExit,
}

impl HaltCause {
    /// Whether this `system.exit` is that of such a halt.
    pub fn is_cause_of(self, exit: &crate::Fact) -> bool {
        exit.text("cause") == Some(self.word())
    }

    fn word(self) -> &'static str {
        match self {
            HaltCause::EntryTooLong => "entry_too_long",
            HaltCause::ErrorExit => "error_exit",
            HaltCause::CleanExit => "clean_exit",
        }
    }
}

impl Halt {
    /// A halt for this reason.
    pub fn new(reason: impl Into<String>) -> Self {
        Halt { reason: reason.into(), is_permanent: false, cause: None }
    }

    /// A halt that no restart of this build can cure. A real node exits at once, also if a child halts this way.
    pub fn permanent(reason: impl Into<String>) -> Self {
        Halt { reason: reason.into(), is_permanent: true, cause: None }
    }

    /// Whether it was made by [`Halt::permanent`].
    pub fn is_permanent(&self) -> bool {
        self.is_permanent
    }

    /// Names its cause, so that no check has to read the reason.
    #[doc(hidden)]
    #[must_use]
    pub fn caused_by(self, cause: HaltCause) -> Self {
        Halt { cause: Some(cause), ..self }
    }

    /// The fact with which a host reports it.
    #[doc(hidden)]
    pub fn to_fact(&self) -> crate::Fact {
        let fact = crate::Fact::new("system.exit").with("reason", "halt").with("why", self.reason.as_str());
        match self.cause {
            Some(cause) => fact.with("cause", cause.word()),
            None => fact,
        }
    }
}

impl std::fmt::Display for Halt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Halt {}

impl From<crate::disk::DiskError> for Halt {
    fn from(error: crate::disk::DiskError) -> Self {
        Halt::new(format!("disk: {error}"))
    }
}
