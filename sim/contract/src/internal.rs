//! What processes tell reports. Only the framework's crates use this module, and any release may change it.

use crate::actor::Handlers;
use crate::machine::PREEMPTED;
use crate::timer::Alarm;
use std::fmt::{self, Debug, Display, Formatter, Write};

/// Something that happened inside a process, where its host cannot see it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProcessEvent {
    /// A program wrote these bytes to its standard output or error.
    Output(Vec<u8>),
    /// A workload began a step, which it describes in its own words.
    Step { id: u64, description: String },
    /// A thread was preempted. The text names the thread and the point.
    Preempted(String),
    /// A request reached its deadline without a reply.
    RequestExpired,
    /// Reports print this sentence, and draw no conclusion from it.
    Remark(String),
}

impl Display for ProcessEvent {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            ProcessEvent::Output(bytes) => write!(f, "prints: {}", String::from_utf8_lossy(bytes)),
            ProcessEvent::Step { id, description } => write!(f, "step {id}: {description}"),
            ProcessEvent::Preempted(text) => write!(f, "{PREEMPTED}{text}"),
            ProcessEvent::RequestExpired => f.write_str("gives a request up at its deadline"),
            ProcessEvent::Remark(text) => f.write_str(text),
        }
    }
}

/// The kinds of packet that a story abridges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketKind {
    /// The packet only opens a connection or keeps it going: SYN, ACK or a window probe.
    Control,
    /// The packet carries data of the TCP stream between these ports.
    Stream { from: u16, to: u16 },
}

/// A place at which a program is blocked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    pub waiter: Waiter,
    /// The program's own frames, or `None` if the whole stack is in libraries.
    pub call_chain: Option<String>,
}

/// A thread by its name, or the number of async tasks that wait at one place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Waiter {
    Thread(String),
    Tasks(usize),
}

impl Display for Wait {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let place = self.call_chain.as_deref().unwrap_or("a library");
        match &self.waiter {
            Waiter::Thread(name) => write!(f, "{name} waits in {place}"),
            Waiter::Tasks(1) => write!(f, "a task waits in {place}"),
            Waiter::Tasks(count) => write!(f, "{count} tasks wait in {place}"),
        }
    }
}

/// A process between two events.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The `Debug` text of the user's state.
    pub state: String,
    /// The `Debug` text of each service's map of open requests.
    pub requests: Vec<String>,
    pub timers: Vec<TimerView>,
    pub handlers: Option<Handlers>,
    /// Whether the actor is the framework's driver of a client.
    pub is_driver: bool,
}

/// A timer that is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimerView {
    pub alarm: Alarm,
    /// The `Debug` text of the whole timer, which identifies it in every build.
    pub key: String,
    /// The user's name for the timer, or `None` for the framework's timer of requests.
    pub name: Option<String>,
}

/// The parts of an actor from which its [`View`] is made.
pub struct Parts<'a> {
    pub state: &'a dyn Debug,
    pub requests: Option<&'a dyn Debug>,
    pub is_driver: bool,
}

/// How `Debug` text is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// The text is that of `{:#?}`.
    Pretty,
    /// The text has one line, in which the framework's types abridge themselves or begin with [`TAG`].
    Story,
}

/// This private-use character tells the framework's `Time(5)` from a user's. `Debug` escapes it in strings.
pub const TAG: char = '\u{e000}';

impl Style {
    pub fn format(self, value: &dyn Debug) -> String {
        match self {
            Style::Pretty => format!("{value:#?}"),
            // The standard library ignores the flag `-`, but passes it on to every field.
            Style::Story => format!("{value:-?}"),
        }
    }
}

/// Whether a value is being written in [`Style::Story`].
pub fn is_story(f: &Formatter<'_>) -> bool {
    f.sign_minus()
}

/// Marks the value that follows as one of the framework's, if it is written for a story.
pub fn tag(f: &mut Formatter<'_>) -> fmt::Result {
    if is_story(f) { f.write_char(TAG) } else { Ok(()) }
}
