//! What happens inside a process, and what its packets are for.

use crate::ProcessId;
use std::fmt::{self, Display, Formatter};

/// Something that happened inside a process, where its host cannot see it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProcessEvent {
    /// A program wrote these bytes to its standard output or error.
    Output(Vec<u8>),
    /// A workload began a step, which it describes in its own words.
    Step {
        /// The id of the step.
        id: u64,
        /// The words.
        description: String,
    },
    /// A process called `execve` with this path.
    Executed(String),
    /// A thread was preempted. The text names the thread and the point.
    Preempted(String),
    /// A request reached its deadline without a reply.
    RequestExpired,
    /// Reports print this sentence, and draw no conclusion from it.
    Remark(String),
    /// What follows is done by one of the actors inside the process.
    Turn(Turn),
}

/// The beginning of what a child or an entity does in an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Turn {
    /// A child's path, which begins with a slash, or an entity's name. It is empty for the process itself.
    pub actor: String,
    /// Why it acts.
    pub input: Input,
}

/// Why an actor inside a process acts. Values are in [`Style::Story`](super::Style::Story).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// It hears a message.
    Message {
        /// The sender's process.
        from: ProcessId,
        /// The sender in that, like [`Turn::actor`], if it is known.
        sender: String,
        /// The name of the message's protocol.
        protocol: &'static str,
        /// The message.
        text: String,
    },
    /// Anything else that its own code handles, in words that follow its name.
    Own(String),
    /// The same for the framework's work on its behalf.
    Chore(&'static str),
}

impl Display for Turn {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let words = match &self.input {
            Input::Message { text, .. } => format!("hears {text}"),
            Input::Own(words) => words.clone(),
            Input::Chore(words) => (*words).to_owned(),
        };
        f.write_str(format!("{} {words}", self.actor).replace(super::TAG, "").trim())
    }
}

impl Display for ProcessEvent {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            ProcessEvent::Output(bytes) => write!(f, "prints: {}", String::from_utf8_lossy(bytes)),
            ProcessEvent::Step { id, description } => write!(f, "step {id}: {description}"),
            ProcessEvent::Executed(path) => write!(f, "runs {}", path.escape_debug()),
            ProcessEvent::Preempted(text) => write!(f, "preempted: {text}"),
            ProcessEvent::RequestExpired => f.write_str("gives a request up at its deadline"),
            ProcessEvent::Remark(text) => f.write_str(&text.replace(super::TAG, "")),
            ProcessEvent::Turn(turn) => turn.fmt(f),
        }
    }
}

/// The kinds of packet that a story abridges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PacketKind {
    /// The packet only opens a connection or keeps it going: SYN, ACK or a window probe.
    Control,
    /// The packet carries data of the TCP stream between these ports.
    Stream {
        /// The sender's port.
        from: u16,
        /// The receiver's port.
        to: u16,
    },
}

/// What a story needs of a TCP packet to reassemble its stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TcpSegment {
    /// Each end of a connection has a number that is unique in the run. A SYN goes to 0.
    pub from: u64,
    /// The receiver's end.
    pub to: u64,
    /// The position of `data` in the stream.
    pub offset: u64,
    /// The payload.
    pub data: Vec<u8>,
}
