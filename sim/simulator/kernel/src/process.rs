//! The state that a world keeps for each process and node.

use crate::clock::Clock;
use crate::disk::{FileSystem, Ino};
use crate::disk_fault::DiskFaults;
use crate::event::{DeferredCrash, Event};
use crate::settings::DiskSettings;
use crate::tmpfs::Tmpfs;
use contract::cell::{Blueprint, Cell, Orphans};
use contract::{NodeId, Pid, ProcessId};
use std::collections::VecDeque;
use std::ops::{Deref, DerefMut, Index, IndexMut};
use std::sync::Arc;

/// The `reason` in the fact `system.exit` of a killed process.
pub(crate) const KILLED: &str = "crash";
/// The nanoseconds from the beginning of a planned stop to the kill, as with `docker stop`.
pub(crate) const GRACE: u64 = 10_000_000_000;

/// An open file of one incarnation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Handle {
    pub ino: Ino,
    /// Whether it may be changed through this handle.
    pub writable: bool,
    /// Whether it holds a shared lock on the file.
    pub locked: bool,
}

/// One process slot.
#[derive(Clone)]
pub(crate) struct Process {
    pub node: NodeId,
    /// The node that holds its disk.
    pub disk_node: NodeId,
    /// Counts its starts; 0 before the first.
    pub incarnation: u32,
    /// The running actor; `None` while it is down.
    pub cell: Option<Box<dyn Cell>>,
    /// When its last handler ends. It takes no event before that.
    pub busy_until: u64,
    /// When its last hung disk call returns.
    pub hung_until: u64,
    /// When the valid wake-up is due, while events wait in the mailbox. Other wake-ups are ignored.
    pub wake_at: Option<u64>,
    /// A crash that happens at one of its next effects.
    pub deferred_crash: Option<DeferredCrash>,
    /// Whether a fault aims at its crash points.
    pub has_points: bool,
    /// The events that arrived while it was busy or paused.
    pub mailbox: VecDeque<Event>,
    /// Its open files.
    pub handles: Vec<Option<Handle>>,
    /// The files that it had locked when it ended. They stay locked until its last handler is over.
    pub locks_at_exit: Vec<Ino>,
    pub pid: Pid,
    /// When this incarnation started, in true time.
    pub started: u64,
    /// The last monotonic reading it got: readings never go back.
    pub last_now: u64,
    /// Whether it has ended for good.
    pub lost: bool,
    /// It has asked for its machine, so it is a hosted program and no actor of the real host.
    pub is_program: bool,
    /// How to start it.
    pub blueprint: Arc<dyn Blueprint>,
}

impl Process {
    /// A process that was never started.
    pub fn new(node: NodeId, blueprint: Arc<dyn Blueprint>) -> Process {
        Process {
            node,
            disk_node: node,
            incarnation: 0,
            cell: None,
            busy_until: 0,
            hung_until: 0,
            wake_at: None,
            deferred_crash: None,
            has_points: false,
            mailbox: VecDeque::new(),
            handles: Vec::new(),
            locks_at_exit: Vec::new(),
            pid: Pid(0),
            started: 0,
            last_now: 0,
            lost: false,
            is_program: false,
            blueprint,
        }
    }

    #[inline]
    pub fn is_up(&self) -> bool {
        self.cell.is_some()
    }
}

/// The rarely used state of a process, kept apart from what every event reads.
#[derive(Clone, Default)]
pub(crate) struct Lifecycle {
    /// Whether it last started in its other build. A program may go on for a while after it is asked to change.
    pub is_other_build: bool,
    /// The stop that the running incarnation was asked for.
    pub stop: Option<PlannedStop>,
    /// The end of the latest incarnation that has ended.
    pub exit: Option<Exit>,
    /// Why that incarnation halted, if it did.
    pub halt: Option<Arc<str>>,
    /// The latest event in which a log has refused one of its entries as too long.
    pub oversized_in: Option<u64>,
    /// The notices that the running incarnation has handled.
    pub notices: u32,
    /// When the last hung disk call of a single thread returns.
    pub thread_hung_until: u64,
    /// The crashes that have yet to happen, oldest first.
    pub pending_crashes: Vec<PendingCrash>,
    /// When the crash that has ended it is over.
    pub down_until: u64,
    /// When the latest handler that has changed any sockets made each change.
    pub socket_changes: Vec<u64>,
}

/// The orphans of one incarnation. Times are true times in nanoseconds.
#[derive(Clone)]
pub(crate) struct Adopted {
    pub process: ProcessId,
    pub incarnation: u32,
    pub orphans: Box<dyn Orphans>,
    /// The event that ended the incarnation.
    pub cause: u64,
    /// When they last ran. It lies in the future until the last handler of the incarnation is over.
    pub ran_at: u64,
    /// When the valid timer is due. Other timers are ignored.
    pub wake_at: Option<u64>,
    /// Tells the identities of their packets apart.
    pub sent: u32,
}

/// A crash that waits for an effect of its victim. Times are in nanoseconds.
#[derive(Clone, Copy)]
pub(crate) struct PendingCrash {
    pub crash: DeferredCrash,
    /// How long it waits in one incarnation.
    pub deferral_max: u64,
    pub deadline: u64,
}

#[derive(Clone, Copy)]
pub(crate) struct Exit {
    pub at: u64,
    /// The boot of its node.
    pub boot: u64,
}

/// Times are in nanoseconds.
#[derive(Clone, Copy)]
pub(crate) struct PlannedStop {
    /// The `reason` in the fact `system.exit`.
    pub reason: &'static str,
    pub grace: u64,
    /// `None` if the supervisor or the operator decides.
    pub down_for: Option<u64>,
}

/// A machine.
#[derive(Clone)]
pub(crate) struct Node {
    pub disk: FileSystem,
    /// Its own disk, while the operator has mounted another.
    pub unmounted: Option<Box<FileSystem>>,
    /// `None` until a program uses it after a boot.
    pub tmpfs: Option<Box<Tmpfs>>,
    pub clock: Clock,
    /// Changes at each boot.
    pub boot: u64,
    /// The next process id to give out.
    pub next_pid: u32,
    /// The active storage faults.
    pub disk_faults: DiskFaults,
    /// When its pause ends.
    pub paused_until: u64,
    /// Whether it is without power. The next process to boot then also boots the machine.
    pub off: bool,
    /// Whether it has yet to join the cluster.
    pub absent: bool,
    /// Whether the operator keeps it stopped.
    pub held: bool,
    /// When its power returns.
    pub off_until: u64,
    /// The fault slot that switched its processes to their other build, if one did.
    pub skewed_by: Option<usize>,
    pub other_build: OtherBuild,
    /// The active faults that split its processes between users.
    pub users: Vec<Users>,
}

/// How far the other build of a node has got in a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OtherBuild {
    Untried,
    /// It has failed, or has been sent something that it did not take.
    Tried,
    /// It has taken a message.
    Listening,
    /// It has sent one after that.
    Serving,
}

/// How the fault in `slot` splits the processes of a node between two users.
#[derive(Clone, Copy)]
pub(crate) struct Users {
    pub slot: usize,
    /// One bit per process, which names its user.
    pub bits: u64,
}

impl Users {
    /// The user of a process: 0 or 1.
    pub fn of(self, process: ProcessId) -> u64 {
        self.bits >> (process.0 % u64::BITS) & 1
    }
}

impl Node {
    /// A machine that has just been switched on.
    pub fn new(disk: &DiskSettings) -> Node {
        Node {
            disk: FileSystem::of(disk),
            unmounted: None,
            tmpfs: None,
            clock: Clock::default(),
            boot: 1,
            next_pid: 2,
            disk_faults: DiskFaults::default(),
            paused_until: 0,
            off: false,
            absent: false,
            held: false,
            off_until: 0,
            skewed_by: None,
            other_build: OtherBuild::Untried,
            users: Vec::new(),
        }
    }

    /// The next process id. The caller checks that it is not in use.
    pub fn allocate_pid(&mut self, pid_max: u32) -> Pid {
        let pid = Pid(self.next_pid);
        self.next_pid = if self.next_pid >= pid_max { 2 } else { self.next_pid + 1 };
        pid
    }
}

/// The processes or the nodes of a world, indexed by their ids.
#[derive(Clone)]
pub(crate) struct Table<T>(pub Vec<T>);

impl<T> Deref for Table<T> {
    type Target = [T];
    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T> DerefMut for Table<T> {
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.0
    }
}

macro_rules! index_by {
    ($id:ty => $item:ty) => {
        impl Index<$id> for Table<$item> {
            type Output = $item;
            #[inline(always)]
            fn index(&self, id: $id) -> &$item {
                &self.0[id.0 as usize]
            }
        }

        impl IndexMut<$id> for Table<$item> {
            #[inline(always)]
            fn index_mut(&mut self, id: $id) -> &mut $item {
                &mut self.0[id.0 as usize]
            }
        }
    };
}
index_by!(ProcessId => Process);
index_by!(ProcessId => Lifecycle);
index_by!(NodeId => Node);
