//! The record of a process, which owns all that Linux keeps for it, and the table of a node's processes.

use super::Os;
use super::call::Stop;
use super::credentials::Credentials;
use super::descriptors::Table;
use super::files::Location;
use super::pending::{QUEUED_MAX, Signals};
use crate::abi::remote::RemoteMemory;
use crate::abi::signal::SignalInfo;
use crate::abi::{STACK, THREADS_MAX};
use crate::outside::Random;
use crate::setup::{Command, Setup};
use contract::Time;
use libc::{RLIM_INFINITY, rlimit};
use std::sync::{Arc, Weak};

/// The parent of the first process, and of orphans.
pub const INIT: u32 = 1;
/// The parent of a container's process 1, and of what is executed beside it. Programs see it as 0.
pub const OUTSIDE: u32 = u32::MAX;
/// Docker's init starts its child with this id, as a rule.
const CHILD_OF_INIT: u32 = 7;
const USUAL_FIRST_ID: u32 = 100;
/// The number of ids that the first process can have.
const FIRST_IDS: usize = 30_000;
/// Linux's usual soft limit of descriptors, and its `fs.nr_open`.
const DESCRIPTORS: rlimit = rlimit { rlim_cur: 1024, rlim_max: 1 << 20 };
const SHELLS: [&str; 7] = ["ash", "bash", "dash", "ksh", "mksh", "sh", "zsh"];

pub(crate) struct Process {
    pub id: u32,
    pub parent: u32,
    pub group: u32,
    pub session: u32,
    pub state: State,
    pub command: Arc<Command>,
    /// The path by which its executable was named. That may be a link, as `redis-server` is on Debian.
    pub started_as: Arc<str>,
    /// Whether the process has called `execve`, after which its parent cannot move it to another group.
    pub has_executed: bool,
    pub credentials: Credentials,
    /// The limits by their numbers. Only those of descriptors and of queued signals are enforced.
    pub limits: [rlimit; libc::RLIMIT_RTTIME as usize + 1],
    pub descriptors: Table,
    pub working: Location,
    pub umask: u32,
    pub signals: Signals,
    /// The signal that the process gets when its parent exits, or 0.
    pub orphan_signal: i32,
    /// Whether a signal has stopped the process.
    pub is_stopped: bool,
    /// The last stop or continuation, until the parent has waited for it.
    pub unreported: Option<SignalInfo>,
    pub switches: Switches,
    /// Whether it descends from a process that the observer has started beside the node's own program.
    pub is_auxiliary: bool,
    /// Where its arguments are in its memory, if a loader has put them there. A program may write a title over them.
    pub arguments: Option<Arguments>,
    /// When a thread of its executable has last run.
    pub ran_at: Time,
}

/// The texts of the arguments, and then those of the variables.
#[derive(Clone)]
pub(crate) struct Arguments {
    pub memory: Weak<dyn RemoteMemory>,
    pub address: usize,
}

/// The attributes that `prctl` turns on and off.
#[derive(Clone, Copy, Default)]
pub(crate) struct Switches {
    pub adopts_orphans: bool,
    pub hides_memory: bool,
    pub gains_no_privileges: bool,
    pub avoids_huge_pages: bool,
}

/// Half of all starts get the same id, as in a container. So a stale pid file sometimes names its reader.
pub fn draw_first_id(setup: &Setup, random: &mut Random) -> u32 {
    match setup.container() {
        Some(_) if setup.is_process_one() => INIT,
        Some(_) => CHILD_OF_INIT,
        None if random.one_in(2) => USUAL_FIRST_ID,
        None => USUAL_FIRST_ID + random.below(FIRST_IDS) as u32,
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Living,
    Zombie(Exit),
    /// No call finds the process any more. Its record stays until the next `fork`, because it may still be current.
    Reaped,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    Code(i32),
    Signal(i32),
}

impl std::fmt::Display for Exit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Exit::Code(code) => write!(f, "exit code {code}"),
            Exit::Signal(signal) => write!(f, "killed by signal {signal}"),
        }
    }
}

impl Process {
    /// A child of init that has yet to load its program.
    fn new(setup: &Setup, id: u32) -> Process {
        let mut limits = [rlimit { rlim_cur: RLIM_INFINITY, rlim_max: RLIM_INFINITY }; _];
        limits[libc::RLIMIT_NOFILE as usize] = DESCRIPTORS;
        if let Some(most) = setup.container().and_then(|it| it.open_files) {
            limits[libc::RLIMIT_NOFILE as usize].rlim_cur = most.min(DESCRIPTORS.rlim_max);
        }
        limits[libc::RLIMIT_STACK as usize].rlim_cur = STACK.len() as u64;
        for (resource, most) in [(libc::RLIMIT_NPROC, THREADS_MAX), (libc::RLIMIT_SIGPENDING, QUEUED_MAX)] {
            limits[resource as usize] = rlimit { rlim_cur: most as u64, rlim_max: most as u64 };
        }
        let command = Arc::new(setup.command());
        Process {
            id,
            parent: if setup.is_process_one() { OUTSIDE } else { INIT },
            group: id,
            session: id,
            state: State::Living,
            started_as: command.path.as_str().into(),
            command,
            has_executed: true,
            credentials: Credentials::first(setup.container()),
            limits,
            descriptors: Table::default(),
            working: Location { path: setup.working_directory().to_owned(), is_removed: false },
            is_auxiliary: false,
            arguments: None,
            ran_at: Time::ZERO,
            umask: 0o022,
            signals: Signals::default(),
            orphan_signal: 0,
            is_stopped: false,
            unreported: None,
            switches: Switches::default(),
        }
    }

    /// What `getppid` returns.
    pub fn shown_parent(&self) -> u32 {
        if self.parent == OUTSIDE { 0 } else { self.parent }
    }

    /// The name of its executable, without the folder.
    pub fn program(&self) -> &str {
        self.started_as.rsplit('/').next().unwrap_or_default()
    }

    pub fn is_shell(&self) -> bool {
        SHELLS.contains(&self.command.path.rsplit('/').next().unwrap_or_default())
    }

    /// Every descriptor that the process opens is below this limit.
    pub fn descriptor_limit(&self) -> usize {
        self.limits[libc::RLIMIT_NOFILE as usize].rlim_cur as usize
    }

    /// The `ucred` that the peer of a Unix socket sees.
    pub fn identity(&self) -> [u32; 3] {
        [self.id, self.credentials.user(), self.credentials.group()]
    }

    /// A signal that names this process as its sender.
    pub fn signal(&self, signal: i32, code: i32) -> SignalInfo {
        SignalInfo { signal, code, process: self.id, user: self.credentials.users[0], ..SignalInfo::default() }
    }

    /// The `SIGCHLD` that reports the exit of this process.
    pub fn exit_signal(&self, exit: Exit) -> SignalInfo {
        let (code, status) = match exit {
            Exit::Code(code) => (libc::CLD_EXITED, code & 0xff),
            Exit::Signal(signal) => (libc::CLD_KILLED, signal),
        };
        SignalInfo { value: status as u64, ..self.signal(libc::SIGCHLD, code) }
    }
}

pub struct Processes {
    /// The records are sorted by id.
    all: Vec<Process>,
    /// The index of the process for which Linux is acting.
    current: usize,
    /// How many processes and programs the node has started.
    pub started: u32,
}

impl Processes {
    pub fn new(setup: &Setup, id: u32) -> Processes {
        Processes { all: vec![Process::new(setup, id)], current: 0, started: 1 }
    }

    /// Adds an auxiliary child of init, and makes it current.
    pub fn add_auxiliary(&mut self, setup: &Setup, id: u32) {
        self.all.retain(|process| process.state != State::Reaped);
        self.current = self.all.len();
        self.all.push(Process { is_auxiliary: true, ..Process::new(setup, id) });
    }

    /// Adds a child of the current process, which inherits what fork(2) says.
    pub fn add_child(&mut self, id: u32) {
        let own = &self.all[self.current];
        let parent = own.id;
        let child = Process {
            id,
            parent,
            has_executed: false,
            unreported: None,
            orphan_signal: 0,
            signals: own.signals.for_child(),
            command: Arc::clone(&own.command),
            started_as: Arc::clone(&own.started_as),
            arguments: own.arguments.clone(),
            descriptors: own.descriptors.clone(),
            working: own.working.clone(),
            credentials: own.credentials.clone(),
            switches: Switches { adopts_orphans: false, ..own.switches },
            ..*own
        };
        self.all.retain(|process| process.state != State::Reaped);
        self.all.push(child);
        self.current = self.position(parent).expect("the parent is alive");
    }

    #[inline]
    pub fn switch_to(&mut self, id: u32) {
        if self.all[self.current].id != id {
            self.current = self.position(id).expect("the process of a thread is alive");
        }
    }

    /// The living processes and the zombies, oldest first.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = &Process> {
        self.all.iter().filter(|process| !matches!(process.state, State::Reaped))
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Process> {
        self.all.iter_mut().filter(|process| process.state != State::Reaped)
    }

    pub fn living(&self) -> impl Iterator<Item = &Process> {
        self.all.iter().filter(|process| process.state == State::Living)
    }

    pub fn oldest(&self) -> &Process {
        self.living().next().expect("the last process ends the node, and keeps its state")
    }

    /// Finds a process as a system call does: 0 is the caller, and an unknown id gives `ESRCH`.
    pub fn find(&self, id: u32) -> Result<&Process, Stop> {
        Ok(&self.all[self.position(id)?])
    }

    pub fn find_mut(&mut self, id: u32) -> Result<&mut Process, Stop> {
        self.position(id).map(|at| &mut self.all[at])
    }

    fn position(&self, id: u32) -> Result<usize, Stop> {
        let found = if id == 0 { Ok(self.current) } else { self.all.binary_search_by_key(&id, |process| process.id) };
        found.ok().filter(|at| self.all[*at].state != State::Reaped).ok_or(Stop::Errno(libc::ESRCH))
    }
}

impl Os {
    /// The current process.
    #[inline]
    pub fn process(&self) -> &Process {
        &self.processes.all[self.processes.current]
    }

    #[inline]
    pub(super) fn process_mut(&mut self) -> &mut Process {
        &mut self.processes.all[self.processes.current]
    }

    /// Acts for another process, unless it has exited. A signal takes effect in its receiver in this way.
    pub(super) fn within(&mut self, id: u32, act: impl FnOnce(&mut Os)) {
        if let Ok(at) = self.processes.position(id)
            && self.processes.all[at].state == State::Living
        {
            let before = std::mem::replace(&mut self.processes.current, at);
            act(self);
            self.processes.current = before;
        }
    }

    /// The processes that the first argument of `kill` or `wait4` stands for.
    pub(super) fn selected(&self, selector: i32) -> impl Iterator<Item = &Process> {
        self.processes.iter().filter(move |process| match selector {
            0 => process.group == self.process().group,
            -1 => process.id != self.process().id && process.id != INIT,
            1.. => process.id == selector as u32,
            _ => process.group == selector.unsigned_abs(),
        })
    }
}
