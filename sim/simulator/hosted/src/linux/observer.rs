//! All that Linux knows about whoever watches it: an [`Observer`], and what it tells that.
//!
//! Linux states what has happened, and draws no conclusion. The observer acts through a [`Control`].

use super::call::Stop;
use super::descriptors::Dialect;
use super::ids::{Handle, SocketId};
use super::process::Exit;
use super::{Control, Next, Os};
use crate::abi::syscall::ObserverCall;
use crate::setup::Command;
use contract::machine::Notice;
use contract::{ProcessId, Time};
use std::collections::VecDeque;
use std::net::SocketAddr;

/// Watches one incarnation of a node, and starts its programs.
pub(crate) trait Observer: Send {
    /// Something has happened. If the observer's own action caused it, it hears of that when it has returned.
    fn observe(&mut self, linux: Control<'_>, observation: Observation);
    /// The current process has read or written something.
    fn observe_transfer(&mut self, linux: Control<'_>, transfer: Transfer<'_>);
    /// How many of the bytes that a process reads from this connection it wants to see.
    fn bytes_wanted(&self, flow: &Flow) -> usize;
    /// Whether it wants to hear of a notice that means nothing to Linux.
    fn wants(&self, notice: Notice) -> bool;

    /// Returns what the first process runs. Without a command, that has no thread and stands for init.
    fn boot(&mut self, linux: Control<'_>) -> Option<Command>;
    /// When its next timer expires.
    fn due(&self) -> Option<Time>;
    /// Does one thing that is due. After [`Control::spawn`], it returns what the new process runs.
    fn advance(&mut self, linux: Control<'_>) -> Option<Command>;

    /// Answers a private call that is meant for it.
    fn answer(&mut self, linux: Control<'_>, call: ObserverCall<'_>) -> Next;
    /// Supplies the next line of the device [`FEED`](crate::abi::FEED).
    fn feed(&mut self, linux: Control<'_>) -> Result<Vec<u8>, Stop>;
    /// Answers the new bytes of a connection, on a node whose ports it serves.
    fn serve(&mut self, linux: Control<'_>, connection: u64, input: Vec<u8>) -> Response;
    /// Whether it takes a signal that the current process sends to another, as a tracer may.
    fn takes_signal(&mut self, linux: Control<'_>, to: u32, signal: i32) -> bool;
}

/// Something that has happened on the node.
pub(crate) enum Observation {
    /// The current process has made this copy of itself.
    Forked {
        child: u32,
    },
    /// A process is about to exit.
    Exiting {
        process: u32,
        parent: u32,
        is_auxiliary: bool,
        exit: Exit,
    },
    /// A fault is about to kill the current process, and no other.
    Killed,
    /// The node's own program is over. The observer must [end](Control::end) the node.
    ProgramExited {
        exit: Exit,
        has_unfinished_child: bool,
    },
    /// The node has ended, and its threads are about to be dropped.
    Ended,
    /// Linux cannot go on, unless the observer ends the node or the process, or accepts a panic.
    Problem(Problem),
    /// The running thread has got an error that may come from a fault.
    Error(IoError),
    /// The current process has written to a file of the disk.
    Wrote,
    /// It has synced a file, or all of them.
    Synced,
    Socket(SocketEvent),
    /// The last descriptor of a device for facts has been closed.
    FactsClosed {
        handle: Handle,
        dialect: Dialect,
    },
    /// A program has asked for something that is not simulated, and has got this answer.
    Gap {
        program: String,
        what: String,
        answer: String,
    },
    Notice(Notice),
}

/// Why a process or the node cannot go on.
pub(crate) enum Problem {
    /// The simulator lacks something. The text says what, and what to do instead.
    Unsupported(String),
    /// The running thread has reached a limit of the simulator.
    Limit(String),
    /// The same, but real time has decided where the thread was stopped.
    Overrun(String),
    /// The running thread spins, and no other can end that.
    EndlessLoop,
    /// Each line says where a thread waits. The place is the first line of the program among them.
    Deadlock { waits: Vec<String>, place: Option<String> },
    /// A Rust function has panicked. It unwinds if the node goes on.
    Panic { message: String, place: String },
    /// A panic is about to unwind, perhaps without a report.
    Unwinding,
    /// `SIGABRT` ends a process.
    Abort { process: u32 },
    /// A fault of the processor ends a process. The cause completes "… crashed with".
    Crash { process: u32, signal: i32, cause: String },
    /// The main function has returned this error.
    MainFailed(String),
    /// The observer's command cannot be loaded, because of this error number.
    CannotLoad { path: String, error: i32 },
}

#[derive(Clone, Copy)]
pub(crate) enum IoError {
    Disk,
    /// The name server has failed.
    Lookup,
    /// A connection was refused, reset or given up. Only one of TCP has a socket.
    Connection {
        peer: ProcessId,
        socket: Option<SocketId>,
    },
    /// A read has found the end of a connection. That is often no error.
    EndOfStream(Flow),
    OutOfMemory,
}

pub(crate) enum SocketEvent {
    Listening(SocketAddr),
    /// The current process begins a handshake.
    Connecting(Flow),
    Closed {
        socket: SocketId,
        was_connecting: bool,
    },
    /// The node has bound or tried a port of a loopback that it shares with others.
    SharedLoopback,
    /// This port of `localhost` has led to another node.
    BorrowedPort(u16),
    /// The observer's [`Response`] on a connection has been sent, if there was one.
    Served {
        connection: u64,
        is_closed: bool,
    },
}

/// Bytes that the current process has moved. Only its output and its facts are reported for a Rust function.
#[derive(Clone, Copy)]
pub(crate) enum Transfer<'b> {
    /// To the node's output.
    Output {
        handle: Handle,
        bytes: &'b [u8],
    },
    /// To a standard error that leads elsewhere.
    ErrorStream {
        bytes: &'b [u8],
        is_discarded: bool,
    },
    Facts {
        handle: Handle,
        dialect: Dialect,
        bytes: &'b [u8],
    },
    Sent {
        flow: Flow,
        bytes: &'b [u8],
    },
    /// It has at most the bytes that the observer wants.
    Received {
        flow: Flow,
        bytes: &'b [u8],
    },
    /// Through a pipe or a Unix socket.
    SentLocally,
    ReceivedLocally,
}

/// One end of a TCP connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Flow {
    pub socket: SocketId,
    /// The local and the remote address.
    pub ends: (SocketAddr, SocketAddr),
    pub peer: ProcessId,
    /// Whether this end has opened the connection.
    pub is_outgoing: bool,
}

#[derive(Default)]
pub(crate) struct Response {
    pub bytes: Vec<u8>,
    pub closes: bool,
    /// Whether more will follow through [`Control::respond`], so that the end of the input does not close the connection.
    pub is_unfinished: bool,
}

/// The observer, and what it has yet to hear.
pub(super) struct Attached {
    /// `None` while it is being called, and after it has unwound.
    observer: Option<Box<dyn Observer>>,
    unheard: VecDeque<Observation>,
}

impl Attached {
    pub fn new(observer: Box<dyn Observer>) -> Attached {
        Attached { observer: Some(observer), unheard: VecDeque::new() }
    }

    #[inline]
    pub fn get(&self) -> Option<&dyn Observer> {
        self.observer.as_deref()
    }
}

impl Os {
    /// Calls the observer, and then tells it what its actions have caused. `None` if it is being called already.
    pub(super) fn with_observer<T>(&mut self, call: impl FnOnce(&mut dyn Observer, Control<'_>) -> T) -> Option<T> {
        let mut observer = self.attached.observer.take()?;
        let result = call(&mut *observer, Control::of(self));
        while let Some(observation) = self.attached.unheard.pop_front() {
            observer.observe(Control::of(self), observation);
        }
        self.attached.observer = Some(observer);
        Some(result)
    }

    #[inline(never)]
    pub fn observe(&mut self, observation: Observation) {
        self.attached.unheard.push_back(observation);
        self.with_observer(|_, _| {});
    }

    #[inline(never)]
    pub(super) fn observe_transfer(&mut self, transfer: Transfer<'_>) {
        self.with_observer(|observer, linux| observer.observe_transfer(linux, transfer));
    }

    /// Tells the observer why the running thread cannot go on.
    #[cold]
    pub fn give_up(&mut self, problem: Problem) {
        self.observe(Observation::Problem(problem));
    }

    /// Returns the node's own program, which the current thread must load.
    pub fn boot(&mut self) -> Option<Command> {
        let command = self.with_observer(|observer, linux| observer.boot(linux)).flatten();
        if command.is_none() {
            self.threads.end(self.threads.current);
        }
        command
    }

    pub fn is_observer_due(&self) -> bool {
        self.end.is_none() && self.attached.get().and_then(Observer::due).is_some_and(|due| due <= self.outside.now)
    }

    /// If this returns a command, the current thread must load it.
    pub fn advance_observer(&mut self) -> Option<Command> {
        self.with_observer(|observer, linux| observer.advance(linux)).flatten()
    }
}
