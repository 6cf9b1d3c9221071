//! The processes of a node. A hosted function has only the first.
//!
//! What is private to the current process is in the fields of `Os`, and that of the others is parked here.

use super::call::{Reply, Stop, Wait, errno, refuse};
use super::descriptors::Table;
use super::files::Location;
use super::signals::Signals;
use super::threads::ThreadId;
use super::{End, Os};
use crate::abi::MAIN_THREAD;
use crate::abi::plain::zeroed;
use crate::abi::process::{ChildWait, ProcessCall};
use crate::setup::Command;
use contract::Time;
use contract::plan::RoleKind;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The parent of the first process, and of orphans.
const INIT: u32 = 1;
/// The most processes of a node at a time, and since it started.
const LIVING_MAX: usize = 128;
const STARTED_MAX: u32 = 10_000;
/// The exit code of a shell or the dynamic linker that misses a file.
const NOT_FOUND: i32 = 127;

pub struct Processes {
    /// By their ids, until they are reaped.
    all: BTreeMap<u32, Process>,
    parked: BTreeMap<u32, Private>,
    started: u32,
}

#[derive(Clone)]
struct Process {
    parent: u32,
    group: u32,
    command: Arc<Command>,
    exit: Option<Exit>,
    /// What it gets when its parent exits; 0 for nothing.
    orphan_signal: i32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    Code(i32),
    Signal(i32),
}

#[derive(Default)]
struct Private {
    descriptors: Table,
    signals: Signals,
    working: Location,
    umask: u32,
}

impl Processes {
    pub(super) fn new(command: Command) -> Processes {
        let first =
            Process { parent: INIT, group: MAIN_THREAD, command: Arc::new(command), exit: None, orphan_signal: 0 };
        Processes { all: BTreeMap::from([(MAIN_THREAD, first)]), parked: BTreeMap::new(), started: 1 }
    }

    fn living(&self) -> impl Iterator<Item = u32> {
        self.all.iter().filter(|(_, process)| process.exit.is_none()).map(|(id, _)| *id)
    }

    fn is_living(&self, id: u32) -> bool {
        self.all.get(&id).is_some_and(|process| process.exit.is_none())
    }

    /// The one that a planned stop signals.
    pub(super) fn oldest(&self) -> u32 {
        self.living().next().unwrap_or(MAIN_THREAD)
    }

    pub(super) fn parked_signals(&self, id: u32) -> Option<&Signals> {
        Some(&self.parked.get(&id)?.signals)
    }

    pub(super) fn parked_directories(&mut self) -> impl Iterator<Item = &mut Location> {
        self.parked.values_mut().map(|private| &mut private.working)
    }

    /// The first alarm of a parked process, with its id.
    #[inline]
    pub(super) fn next_alarm(&self) -> Option<(Time, u32)> {
        if self.parked.is_empty() {
            return None;
        }
        self.parked.iter().filter_map(|(id, private)| Some((private.signals.alarm?, *id))).min()
    }

    pub(super) fn end_all(&mut self) {
        self.parked.clear();
    }
}

impl Os {
    fn own(&self) -> &Process {
        &self.processes.all[&self.threads.process]
    }

    /// What the current process runs.
    pub(super) fn command(&self) -> &Command {
        &self.own().command
    }

    pub(super) fn parent(&self) -> u32 {
        self.own().parent
    }

    #[inline]
    pub(super) fn switch_to(&mut self, id: u32) {
        let before = std::mem::replace(&mut self.threads.process, id);
        if before != id {
            self.swap_private(before, id);
        }
    }

    #[cold]
    fn swap_private(&mut self, before: u32, id: u32) {
        let mut private = self.processes.parked.remove(&id).unwrap_or_default();
        std::mem::swap(&mut private.descriptors, &mut self.descriptors.table);
        std::mem::swap(&mut private.signals, &mut self.signals);
        std::mem::swap(&mut private.working, &mut self.files.working);
        std::mem::swap(&mut private.umask, self.files.umask());
        if self.processes.is_living(before) {
            self.processes.parked.insert(before, private);
        }
    }

    /// Acts as another process, unless that has exited.
    pub(super) fn within(&mut self, id: u32, act: impl FnOnce(&mut Os)) {
        if self.processes.is_living(id) {
            let before = self.threads.process;
            self.switch_to(id);
            act(self);
            self.switch_to(before);
        }
    }

    /// The processes that the first argument of `kill` or `wait4` stands for.
    pub(super) fn selected(&self, selector: i32) -> Vec<u32> {
        let is_selected = |id: u32, process: &Process| match selector {
            0 => process.group == self.own().group,
            -1 => id != self.threads.process,
            1.. => id == selector as u32,
            _ => process.group == selector.unsigned_abs(),
        };
        self.processes.all.iter().filter(|(id, process)| is_selected(**id, process)).map(|(id, _)| *id).collect()
    }

    /// Copies the current process. Returns the only thread of the copy, whose number is its id.
    pub fn fork(&mut self) -> Result<ThreadId, Stop> {
        if self.processes.living().count() >= LIVING_MAX {
            return refuse(format!("a node with more than {LIVING_MAX} processes"), "start fewer");
        }
        self.count_start()?;
        let thread = self.spawn(None)?;
        let id = self.threads[thread].number;
        self.threads[thread].process = id;
        self.threads[thread].signals.stack = self.threads.running_mut().signals.stack;
        let private = Private {
            descriptors: self.descriptors.copy_table(),
            signals: self.signals.for_child(),
            working: self.files.working.clone(),
            umask: *self.files.umask(),
        };
        self.processes.parked.insert(id, private);
        self.processes.all.insert(id, Process { parent: self.threads.process, orphan_signal: 0, ..self.own().clone() });
        Ok(thread)
    }

    /// Counts a `fork` or an `execve`. Each takes about a millisecond of real time, and none of virtual time.
    pub fn count_start(&mut self) -> Result<(), Stop> {
        self.processes.started += 1;
        if self.processes.started > STARTED_MAX {
            return refuse(format!("a node that starts more than {STARTED_MAX} processes and programs"), "start fewer");
        }
        Ok(())
    }

    /// The part of `execve` that does not concern memory.
    pub fn replace_program(&mut self, command: Command) {
        let id = self.threads.process;
        for thread in Vec::from_iter(self.threads.of(id)) {
            if thread != self.threads.current {
                self.threads.end(thread);
            }
        }
        self.threads.running_mut().number = id;
        self.threads.running_mut().signals.stack = None;
        self.signals.forget_handlers();
        self.close_on_exec();
        self.processes.all.entry(id).and_modify(|process| process.command = Arc::new(command));
        self.threads.wake(|on, _| on == Wait::Vfork(id));
    }

    /// Ends the current process. The node ends with the first one, unless that has left a daemon behind.
    pub(super) fn exit(&mut self, exit: Exit) {
        let id = self.threads.process;
        let leaves_daemon = exit == Exit::Code(0) && self.setup.kind == RoleKind::System && !self.is_terminating;
        if id == MAIN_THREAD && !leaves_daemon || self.processes.living().count() == 1 {
            return self.end_node(exit);
        }
        self.close_table();
        self.signals = Signals::default();
        for thread in Vec::from_iter(self.threads.of(id)) {
            self.threads.end(thread);
        }
        let parent = self.parent();
        let is_awaited = self.processes.parked_signals(parent).is_some_and(Signals::awaits_children);
        let mut signals = vec![(parent, libc::SIGCHLD)];
        for (other, process) in &mut self.processes.all {
            if *other == id {
                process.exit = Some(exit);
            } else if process.parent == id {
                signals.push((*other, process.orphan_signal));
            }
            if process.parent == id || *other == id && !is_awaited {
                process.parent = INIT;
            }
        }
        self.processes.all.retain(|_, process| process.parent != INIT || process.exit.is_none());
        self.threads.wake(|on, _| on == Wait::Child || on == Wait::Vfork(id));
        for (receiver, signal) in signals {
            self.within(receiver, |os| os.send_signal(signal, ThreadId::default()));
        }
    }

    fn end_node(&mut self, exit: Exit) {
        self.end = Some(match exit {
            Exit::Code(0) => End::Succeeded,
            Exit::Code(NOT_FOUND) if self.setup.executable().is_some() && self.misses_file() => {
                let what = "the program misses a library or a command: \
                    add its folder to `mounts`, and to `env.LD_LIBRARY_PATH` or `env.PATH`";
                return self.fail_here(self.with_last_output(what));
            }
            Exit::Code(code) => End::Failed(self.with_last_output(&format!("exit code {code}"))),
            Exit::Signal(signal) => End::Failed(format!("killed by signal {signal}")),
        });
    }

    /// The same code also follows a fault of the disk.
    fn misses_file(&self) -> bool {
        let output = self.with_last_output("");
        output.contains("not found") || output.contains("No such file")
    }

    pub(super) fn process_call(&mut self, operation: ProcessCall<'_>) -> Reply {
        let own = self.threads.process;
        let or = |given: u32, usual: u32| if given == 0 { usual } else { given };
        let missing = Stop::Errno(libc::ESRCH);
        match operation {
            ProcessCall::Wait(wait) => self.wait_for_child(wait),
            ProcessCall::Group { process } => {
                Ok(self.processes.all.get(&or(process, own)).ok_or(missing)?.group as usize)
            }
            ProcessCall::SetGroup { process, group } => {
                let id = or(process, own);
                self.processes.all.get_mut(&id).ok_or(missing)?.group = or(group, id);
                Ok(0)
            }
            ProcessCall::WatchParent { signal } => {
                self.processes.all.get_mut(&own).ok_or(missing)?.orphan_signal = signal;
                Ok(0)
            }
            ProcessCall::NewSession if self.own().group == own => errno(libc::EPERM),
            ProcessCall::NewSession => {
                self.processes.all.get_mut(&own).ok_or(missing)?.group = own;
                Ok(own as usize)
            }
        }
    }

    fn wait_for_child(&mut self, wait: ChildWait<'_>) -> Reply {
        let mut children = self.selected(wait.selector.ok_or(Stop::Errno(libc::EINVAL))?);
        children.retain(|id| self.processes.all[id].parent == self.threads.process);
        let exited = children.iter().find_map(|id| Some((*id, self.processes.all[id].exit?)));
        let Some((id, exit)) = exited.filter(|_| wait.options & libc::WEXITED != 0) else {
            if children.is_empty() {
                return errno(libc::ECHILD);
            } else if wait.options & libc::WNOHANG == 0 {
                return Err(Stop::Wait { on: Wait::Child, until: None });
            } else if let Some(info) = wait.info {
                info.write_optional([0; _]);
            }
            return Ok(0);
        };
        if wait.options & libc::WNOWAIT == 0 {
            self.processes.all.remove(&id);
        }
        let (status, cause, value) = match exit {
            Exit::Code(code) => ((code & 0xff) << 8, libc::CLD_EXITED, code & 0xff),
            Exit::Signal(signal) => (signal, libc::CLD_KILLED, signal),
        };
        wait.status.write_optional(status);
        wait.usage.write_optional(zeroed());
        let Some(info) = wait.info else { return Ok(id as usize) };
        info.write_optional([libc::SIGCHLD, 0, cause, 0, id as i32, 1000, value]);
        Ok(0)
    }
}
