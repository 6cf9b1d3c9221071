//! Lets a process give work to threads of its own, and receive their results.

use crate::gateway::Health;
use contract::{Halt, Message, Payload, ProcessId};
use net::{Content, Delivery, Mailbox};
use std::sync::{Arc, OnceLock};
use tokio::sync::mpsc::{Receiver, Sender, channel};

/// Sends messages to a process from its own threads. They arrive as messages of the process to itself.
/// The handle is closed until the process starts, and clones share it.
#[derive(Clone, Default)]
pub struct ProcessHandle {
    inside: Arc<OnceLock<Inside>>,
    outlet: Option<Outlet>,
    health: Health,
}

pub(crate) type Outlet = Arc<dyn Fn(Box<dyn Payload>) + Send + Sync>;

struct Inside {
    process: ProcessId,
    mailbox: Arc<dyn Mailbox>,
}

impl ProcessHandle {
    /// The address of the program behind a process's handle. No plan and no client has it.
    pub const OUTSIDE: ProcessId = ProcessId::OUTSIDE;

    /// A handle that also leads out: `outlet` gets what the process sends to [`ProcessHandle::OUTSIDE`], as a value of any size. It
    /// runs on the process's thread and must not block.
    pub fn with_outlet(outlet: impl Fn(Box<dyn Payload>) + Send + Sync + 'static) -> ProcessHandle {
        ProcessHandle::default().leading_to(outlet)
    }

    /// The same for an existing handle. That one does not keep the outlet alive.
    #[must_use]
    pub fn leading_to(&self, outlet: impl Fn(Box<dyn Payload>) + Send + Sync + 'static) -> ProcessHandle {
        ProcessHandle { outlet: Some(Arc::new(outlet)), ..self.clone() }
    }

    /// Where a gateway reports on the service behind it.
    pub fn health(&self) -> &Health {
        &self.health
    }

    /// Where messages to [`ProcessHandle::OUTSIDE`] go.
    pub(crate) fn outlet(&self) -> Option<Outlet> {
        self.outlet.clone()
    }

    /// Puts a message in without waiting. `false` if it is lost: the mailbox is full, or the process is gone or not yet there.
    pub fn put<M: Message>(&self, message: M) -> bool {
        self.inside.get().is_some_and(|inside| {
            inside.mailbox.offer(Delivery {
                from: inside.process,
                trace: None,
                content: Content::Value(Box::new(message)),
            })
        })
    }

    /// Leads into this process from now on, once.
    pub(crate) fn open(&self, process: ProcessId, mailbox: Arc<dyn Mailbox>) {
        assert!(self.inside.set(Inside { process, mailbox }).is_ok(), "a handle leads into one process");
    }
}

impl std::fmt::Debug for ProcessHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.inside.get() {
            Some(inside) => write!(f, "handle of process {}", inside.process.0),
            None => f.write_str("closed handle"),
        }
    }
}

/// Starts a thread for async work that an actor cannot do itself. Returns where its requests go in; more than `room` that wait
/// are refused. Answers come through a [`ProcessHandle`]. The thread ends when the actor is dropped and `work` returns.
///
/// # Errors
/// If the machine has no thread left.
pub fn work_beside<R: Send + 'static, F: Future<Output = ()>>(
    name: &str,
    room: usize,
    work: impl FnOnce(Receiver<R>) -> F + Send + 'static,
) -> Result<Sender<R>, Halt> {
    let (requests, waiting) = channel(room);
    let failed = |error| Halt::new(format!("no thread for {name}: {error}"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    let thread = std::thread::Builder::new().name(name.to_owned());
    thread.spawn(move || runtime.block_on(work(waiting))).map_err(failed)?;
    Ok(requests)
}
