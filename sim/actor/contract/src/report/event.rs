//! What happens inside a process, and what its packets are for.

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
}

impl Display for ProcessEvent {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            ProcessEvent::Output(bytes) => write!(f, "prints: {}", String::from_utf8_lossy(bytes)),
            ProcessEvent::Step { id, description } => write!(f, "step {id}: {description}"),
            ProcessEvent::Executed(path) => write!(f, "runs {}", path.escape_debug()),
            ProcessEvent::Preempted(text) => write!(f, "preempted: {text}"),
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
