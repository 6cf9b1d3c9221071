//! Services that start services: children, supervision and watches.
//!
//! A process whose service declares a [`Supervision`] is a family: a tree of services that share the process's thread,
//! disk and crashes. Each has its own address, mailbox, timers, random numbers and directory. To its host a family is one
//! [`Cell`](contract::cell::Cell), so the same code supervises in the simulator and in production.
//!
//! ```text
//!   spawn --> Starting --boot--> Running --stop--> Stopping --no children left--> Closing --exit, time limit--> gone
//!                ^                  | failure: its children end first
//!                +----- Paused <----+--not restarted--> gone
//! ```
//!
//! | id | invariant, checked by the oracle `supervision` |
//! |---|---|
//! | F1 | a name has one running incarnation at a time |
//! | F2 | a child runs only while its parent does |
//! | F3 | a child that is asked to stop ends |
//! | F4 | a supervisor restarts no more often than it has declared |
//! | F5 | a watcher is told of each end |

mod cell;
mod files;
mod life;
mod narration;
mod outline;
mod scope;
mod table;
mod tree;

pub use cell::blueprint;
pub use outline::{Outline, OutlineLine};

use crate::{Ctx, Question, Request, Service, Serving, To};
use contract::plan::Directory;
use contract::{Addr, Duration, Halt, Message, ProcessId, message};
use serde::{Deserialize, Serialize};
use std::any::TypeId;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use tree::{Task, Tree};

/// What a service does when one of its children fails: halts, panics or is crashed by the simulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Supervision {
    /// Which children are restarted.
    pub restart: Restart,
    /// The most failures of all its children that lead to a restart `within` that time.
    pub times: u32,
    /// See `times`.
    pub within: Duration,
    /// What happens after a further failure.
    pub then: Beyond,
    /// The wait before a restart.
    pub pause: Duration,
    /// How long a child and its descendants may take to stop. Then they are killed.
    pub stop_within: Duration,
    /// The most children.
    pub children: u32,
    /// The most messages that wait for one child. Further ones are dropped.
    pub mailbox: u32,
}

impl Supervision {
    /// Restarts these children after 100 ms, at most 5 times in 10 s, and then escalates.
    pub const fn restart(restart: Restart) -> Supervision {
        let (within, pause, stop_within) =
            (Duration::from_secs(10), Duration::from_millis(100), Duration::from_secs(5));
        Supervision {
            restart,
            times: 5,
            within,
            then: Beyond::Escalate,
            pause,
            stop_within,
            children: 100_000,
            mailbox: 1_024,
        }
    }
}

/// Which children are restarted after a failure. They start again in their original order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restart {
    /// The one that failed.
    One,
    /// All of them.
    All,
    /// The one that failed, and those that were spawned after it.
    Later,
    /// None: the child is gone.
    Never,
}

/// What a supervisor does when its restarts are used up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Beyond {
    /// It fails itself. If it is the root, the process halts.
    Escalate,
    /// It goes on without the child.
    GiveUp,
}

/// Tells a child to finish its work and call [`Ctx::exit`]. Its own children have ended already. A child that does not
/// hear this message ends without it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stopping;
message!(Stopping = "actor.stopping/1");

/// Tells a watcher that an actor has ended. It arrives after everything that the actor has sent to the watcher.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// Its path; see [`Handle::path`].
    pub path: String,
    /// Why.
    pub why: Why,
    /// Whether its supervisor will start it again. If so, the watch goes on.
    pub restarts: bool,
}
message!(Ended = "actor.ended/1");

impl Ended {
    /// The actor's name, in which `%2f` stands for a slash and `%25` for a percent sign.
    pub fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }
}

/// Why an actor has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Why {
    /// It was stopped, or it exited.
    Stopped,
    /// It was killed, or did not stop in time.
    Killed,
    /// It halted, panicked or escalated, for this reason.
    Failed(String),
    /// Its parent ended.
    Parent,
    /// A sibling failed.
    Sibling,
    /// It was gone before the watch began.
    Absent,
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Why::Stopped => "stopped",
            Why::Killed => "killed",
            Why::Failed(reason) => return write!(f, "failed: {reason}"),
            Why::Parent => "ended with its parent",
            Why::Sibling => "ended with a sibling",
            Why::Absent => "absent",
        })
    }
}

/// Why a child was not spawned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpawnError {
    /// There is a child of that name, perhaps one that is stopping. Use [`Ctx::child_or_spawn`], or watch it and try again.
    Taken,
    /// The parent has as many children as it may, or the tree is 32 levels deep. Try again later.
    Full,
    /// The parent is stopping. Drop the work.
    Stopping,
}

impl From<SpawnError> for Halt {
    fn from(error: SpawnError) -> Halt {
        Halt::new(match error {
            SpawnError::Taken => "cannot spawn: a child has that name",
            SpawnError::Full => "cannot spawn: too many children",
            SpawnError::Stopping => "cannot spawn while stopping",
        })
    }
}

/// Whether a child's directory can have its name as it is, also on file systems that ignore case.
pub fn is_name(name: &str) -> bool {
    let is_plain =
        name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b':' | b'@'));
    is_plain && (1..=128).contains(&name.len()) && !name.starts_with('.')
}

crate::facts! {
    /// What a family states about its members. Each is named by its path.
    pub enum Fact {
        /// An incarnation starts.
        Started { path: String } = "actor.started",
        /// It is asked to stop.
        Stopping { path: String } = "actor.stopping",
        /// It has ended.
        Ended { path: String, why: String, restarts: bool } = "actor.ended",
        /// Its supervisor has decided about its failure, at `now` by its clock, and allows `times` restarts `within` nanoseconds.
        Decided { path: String, decision: String, now: u64, times: u64, within: u64 } = "actor.decided",
        /// It is watched, perhaps after it is gone.
        Watched { path: String, watcher: String, is_absent: bool } = "actor.watched",
        /// A watcher is told of its end.
        Told { path: String, watcher: String } = "actor.told",
    }
}

/// The path of an actor's parent.
pub fn parent_of(path: &str) -> &str {
    path.rsplit_once('/').map(|(parent, _)| parent).filter(|parent| !parent.is_empty()).unwrap_or("/")
}

crate::defects! {
    P77 LostStop = "a stop is lost if the child waits for its restart",
    P78 RestartResetsCount = "a successful restart resets the supervisor's count",
    P79 OrphansKeepRunning = "the children of a failed actor keep running",
    P80 SiblingEndUntold = "watchers are not told of an actor that ends with its sibling",
}

/// Refers to a service of this process by its path, so it stays valid across restarts. Its addresses may be sent anywhere.
pub struct Handle<S> {
    process: ProcessId,
    id: u64,
    path: Arc<str>,
    service: PhantomData<fn(S)>,
}

impl<S: Service> Handle<S> {
    /// Where it hears `M`; checked by the compiler.
    pub fn addr<M: Message>(&self) -> Addr<M>
    where
        S::Heard: From<M>,
    {
        Directory::known(self.process).of_child(self.id)
    }

    /// Where it answers `Q`; checked by the compiler.
    pub fn to<Q: Question>(&self) -> To<Q>
    where
        S::Heard: From<Request<Q>>,
    {
        Directory::known(self.process).of_child(self.id)
    }

    /// The names from the root down, as in `/pool/worker-3`. The root is `/`.
    pub fn path(&self) -> &str {
        &self.path
    }
}

impl<S> Clone for Handle<S> {
    fn clone(&self) -> Self {
        Handle { path: Arc::clone(&self.path), ..*self }
    }
}

impl<S> fmt::Debug for Handle<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)
    }
}

impl<S: Service> Ctx<'_, S> {
    /// Spawns a child. It boots after this handler, and before any message that is sent to it.
    ///
    /// # Errors
    /// See [`SpawnError`].
    ///
    /// # Panics
    /// If this service declares no [`Service::supervision`].
    pub fn spawn<C: Service>(&mut self, name: &str, config: Arc<C::Config>) -> Result<Handle<C>, SpawnError> {
        let ((tree, me), supervision) = (self.family(), C::supervision(&config));
        let id =
            tree.add(me, name, (TypeId::of::<C>(), contract::cell::blueprint::<Serving<C>>(config)), supervision)?;
        Ok(self.handle(id))
    }

    /// The child of that name and type, unless it has been asked to stop.
    pub fn child<C: Service>(&mut self, name: &str) -> Option<Handle<C>> {
        let (tree, me) = self.family();
        let id = tree.find(me, name, TypeId::of::<C>())?;
        Some(self.handle(id))
    }

    /// The child of that name, which is spawned if there is none. If it is stopping, another one follows it, and gets what
    /// the running handler sends to it.
    ///
    /// # Errors
    /// See [`SpawnError`].
    pub fn child_or_spawn<C: Service>(&mut self, name: &str, config: &Arc<C::Config>) -> Result<Handle<C>, SpawnError> {
        if let Some(child) = self.child(name) {
            return Ok(child);
        }
        let kind = (TypeId::of::<C>(), contract::cell::blueprint::<Serving<C>>(Arc::clone(config)));
        let (tree, me) = self.family();
        let id = tree.add_or_follow(me, name, kind, C::supervision(config))?;
        Ok(self.handle(id))
    }

    /// This service, for the configuration of its children.
    pub fn myself(&mut self) -> Handle<S> {
        let (_, me) = self.family();
        self.handle(me)
    }

    /// Stops an actor after the messages that it has been sent: first its children, then itself; see [`Stopping`].
    pub fn stop<C>(&mut self, actor: &Handle<C>) {
        self.dismiss(actor, Task::Stop);
    }

    /// Like [`Ctx::stop`], but neither the actor nor its descendants are told or waited for.
    pub fn kill<C>(&mut self, actor: &Handle<C>) {
        self.dismiss(actor, Task::Kill);
    }

    /// Ends this child for good when the handler returns. Children that it still has are killed.
    pub fn exit(&mut self) {
        let (tree, me) = self.family();
        assert!(me != tree::ROOT, "only a child can exit; the root returns a Halt");
        tree.exits = true;
    }

    /// Asks to be told whenever an actor ends, until it is gone for good or this incarnation ends.
    pub fn watch<C>(&mut self, actor: &Handle<C>)
    where
        S::Heard: From<Ended>,
    {
        let (tree, me) = self.family();
        let (is_absent, watcher) = (!tree.watch(me, actor.id, &actor.path), tree.node(me).path.to_string());
        self.emit(Fact::Watched { path: actor.path.to_string(), watcher, is_absent });
    }

    fn dismiss<C>(&mut self, actor: &Handle<C>, how: Task) {
        assert!(actor.id != tree::ROOT, "the root ends with its process");
        let tree = self.family().0;
        if tree.is_diverted(actor.id) {
            tree.divert(actor.id, how);
        } else if tree.dismiss(actor.id, how) {
            self.emit(Fact::Stopping { path: actor.path.to_string() });
        }
    }

    fn handle<C>(&mut self, id: u64) -> Handle<C> {
        Handle { process: self.me(), id, path: Arc::clone(&self.family().0.node(id).path), service: PhantomData }
    }

    /// The tree, and this service's id in it.
    fn family(&mut self) -> (&mut Tree, u64) {
        let host = self.parts().0;
        let me = host.child();
        let tree = host.family().and_then(|family| family.downcast_mut());
        (tree.unwrap_or_else(|| panic!("a service with children declares `fn supervision`")), me)
    }
}
