//! How processes start, run another program, form groups, exit and are reaped.

use super::call::{Reply, Stop, Wait, errno, exceed};
use super::pending::Signals;
use super::process::{Arguments, Exit, INIT, Process, State};
use super::threads::ThreadId;
use super::{Observation, Os};
use crate::abi::plain::zeroed;
use crate::abi::process::{ChildReport, ChildWait, ProcessCall};
use crate::abi::remote::RemoteMemory;
use crate::setup::Command;
use contract::plan::RoleKind;
use std::sync::{Arc, Weak};

/// The most calls of `fork` and `execve` since a node started. A script that runs `sleep 1` for hours stays below it.
const STARTED_MAX: u32 = 100_000;
/// The wait status of a child that has been continued.
const CONTINUED: i32 = 0xffff;

impl Os {
    /// Copies the current process. Returns the only thread of the copy, whose number is its id.
    pub fn fork(&mut self) -> Result<ThreadId, Stop> {
        self.count_start()?;
        let thread = self.spawn(None)?;
        let id = self.threads[thread].number;
        self.threads[thread].process = id;
        self.threads[thread].signals.stack = self.threads.running_mut().signals.stack;
        let handles: Vec<_> = self.process().descriptors.all().map(|(_, handle)| handle).collect();
        self.descriptors.retain(&handles);
        self.processes.add_child(id);
        self.note_manager();
        self.observe(Observation::Forked { child: id });
        Ok(thread)
    }

    /// Notes that a process has a copy of its parent's memory.
    pub fn move_arguments(&mut self, process: u32, memory: Weak<dyn RemoteMemory>) {
        if let Ok(Process { arguments: Some(arguments), .. }) = self.processes.find_mut(process) {
            arguments.memory = memory;
        }
    }

    /// Counts a `fork` or an `execve`. Each takes about a millisecond of real time, and none of virtual time.
    pub fn count_start(&mut self) -> Result<(), Stop> {
        self.processes.started += 1;
        if self.processes.started > STARTED_MAX {
            return exceed(format!("a node that starts more than {STARTED_MAX} processes and programs"), "start fewer");
        }
        Ok(())
    }

    /// The part of `execve` that does not concern memory.
    pub fn replace_program(&mut self, command: Command, started_as: &str, arguments: Arguments) {
        let id = self.process().id;
        for thread in Vec::from_iter(self.threads.of(id)) {
            if thread != self.threads.current {
                self.threads.end(thread);
            }
        }
        self.threads.running_mut().number = id;
        self.threads.running_mut().signals.stack = None;
        self.close_on_exec();
        let process = self.process_mut();
        (process.started_as, process.arguments) = (started_as.into(), Some(arguments));
        process.signals.forget_handlers();
        process.credentials.execute();
        (process.command, process.has_executed) = (Arc::new(command), true);
        self.threads.wake(|on, _| on == Wait::Vfork(id));
    }

    /// Ends the current process. The node ends with the first one, unless that has left a daemon behind.
    /// A planned stop waits for all of them. A container ends with its first process in any case.
    pub(super) fn exit(&mut self, exit: Exit) {
        let Process { id, parent, is_auxiliary, .. } = *self.process();
        self.observe(Observation::Exiting { process: id, parent, is_auxiliary, exit });
        if self.end.is_some() {
            return;
        }
        let is_container = self.setup.container().is_some();
        let leaves_daemon = exit == Exit::Code(0) && self.setup.kind == RoleKind::System;
        let is_first = id == self.threads.first_number;
        let is_last = self.processes.living().filter(|process| !process.is_auxiliary).count() == 1;
        if !is_auxiliary && (is_first && (is_container || !leaves_daemon && !self.is_terminating()) || is_last) {
            let has_unfinished_child = self.has_unfinished_child();
            return self.observe(Observation::ProgramExited { exit, has_unfinished_child });
        } else if is_first && let Some(termination) = &mut self.termination {
            termination.note_exit_of_first(self.outside.now);
        }
        self.close_table();
        self.process_mut().signals = Signals::default();
        for thread in Vec::from_iter(self.threads.of(id)) {
            self.threads.end(thread);
        }
        let own = self.process();
        let is_awaited = self.processes.find(own.parent).is_ok_and(|parent| parent.signals.awaits_children());
        let mut signals = vec![(own.parent, own.exit_signal(exit))];
        let orphans = self.processes.iter().filter(|process| process.parent == id);
        signals.extend(orphans.map(|orphan| (orphan.id, own.signal(orphan.orphan_signal, libc::SI_USER))));
        let mut ancestors = std::iter::successors(Some(own), |it| self.processes.find(it.parent).ok()).skip(1);
        let heir = ancestors.find(|it| it.switches.adopts_orphans).map_or(INIT, |it| it.id);
        self.process_mut().state = if is_awaited { State::Zombie(exit) } else { State::Reaped };
        for orphan in self.processes.iter_mut().filter(|process| process.parent == id) {
            orphan.parent = heir;
            match orphan.state {
                State::Zombie(_) if heir == INIT && !self.setup.is_process_one() => orphan.state = State::Reaped,
                State::Zombie(exit) => signals.push((heir, orphan.exit_signal(exit))),
                _ => {}
            }
        }
        self.threads.wake(|on, _| on == Wait::Child || on == Wait::Vfork(id));
        for (receiver, signal) in signals {
            self.within(receiver, |os| os.send_signal(signal, ThreadId::default()));
        }
    }

    /// A child with a pending signal has probably just been killed on purpose.
    fn has_unfinished_child(&self) -> bool {
        self.processes.living().any(|it| it.parent == self.process().id && self.pending_signals(it.id) == 0)
    }

    pub(super) fn process_call(&mut self, operation: ProcessCall<'_>) -> Reply {
        let own = self.process().id;
        let result = match operation {
            ProcessCall::Wait(wait) => return self.wait_for_child(wait),
            ProcessCall::SetGroup { process, group } => return self.set_group(process, group),
            ProcessCall::Option(option) => return self.process_option(option),
            ProcessCall::Id => own,
            ProcessCall::Parent => self.process().shown_parent(),
            ProcessCall::Group { process } => self.processes.find(process)?.group,
            ProcessCall::Session { process } => self.processes.find(process)?.session,
            ProcessCall::WatchParent { signal } => {
                self.process_mut().orphan_signal = signal;
                0
            }
            ProcessCall::NewSession if self.processes.iter().any(|it| it.group == own) => return errno(libc::EPERM),
            ProcessCall::NewSession => {
                let process = self.process_mut();
                (process.group, process.session) = (own, own);
                own
            }
        };
        Ok(result as usize)
    }

    /// The errors are those of setpgid(2).
    fn set_group(&mut self, process: u32, group: u32) -> Reply {
        let (own, target) = (self.process(), self.processes.find(process)?);
        let group = if group == 0 { target.id } else { group };
        let exists =
            group == target.id || self.processes.iter().any(|it| (it.group, it.session) == (group, own.session));
        // The first process is exempt, because a program that is started from a shell does not lead its session.
        let leads_session = target.session == target.id && target.id != self.threads.first_number;
        if group.cast_signed() < 0 {
            return errno(libc::EINVAL);
        } else if target.id != own.id && target.parent != own.id {
            return errno(libc::ESRCH);
        } else if target.id != own.id && target.has_executed && target.session == own.session {
            return errno(libc::EACCES);
        } else if target.session != own.session || leads_session || !exists {
            return errno(libc::EPERM);
        }
        self.processes.find_mut(process)?.group = group;
        Ok(0)
    }

    fn wait_for_child(&mut self, wait: ChildWait<'_>) -> Reply {
        let selected = self.selected(wait.selector.ok_or(Stop::Errno(libc::EINVAL))?);
        let children: Vec<&Process> = selected.filter(|process| process.parent == self.process().id).collect();
        let is_wanted =
            |code| wait.options & if code == libc::CLD_STOPPED { libc::WSTOPPED } else { libc::WCONTINUED } != 0;
        let changed = children.iter().find_map(|child| match child.state {
            State::Zombie(exit) if wait.options & libc::WEXITED != 0 => Some(child.exit_signal(exit)),
            State::Living => child.unreported.filter(|info| is_wanted(info.code)),
            _ => None,
        });
        let Some(info) = changed else {
            if children.is_empty() {
                return errno(libc::ECHILD);
            } else if wait.options & libc::WNOHANG == 0 {
                return Err(Stop::Wait { on: Wait::Child, until: None });
            } else if let ChildReport::Info(into) = wait.report {
                into.write_optional([0; _])?;
            }
            return Ok(0);
        };
        if wait.options & libc::WNOWAIT == 0 {
            match self.processes.find_mut(info.process)? {
                Process { state: State::Living, unreported, .. } => *unreported = None,
                zombie => zombie.state = State::Reaped,
            }
        }
        wait.usage.write_optional(zeroed())?;
        let status = info.value as i32;
        match wait.report {
            ChildReport::Status(into) => {
                into.write_optional(match info.code {
                    libc::CLD_EXITED => libc::W_EXITCODE(status, 0),
                    libc::CLD_STOPPED => libc::W_STOPCODE(status),
                    libc::CLD_CONTINUED => CONTINUED,
                    _ => status,
                })?;
                Ok(info.process as usize)
            }
            ChildReport::Info(into) => {
                into.write_optional([info.signal, 0, info.code, 0, info.process as i32, info.user as i32, status])?;
                Ok(0)
            }
        }
    }
}
