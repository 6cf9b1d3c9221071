//! Decides which processes get `SIGTERM` in a planned stop. In a container that is only the first, and its image may name
//! another signal.
//!
//! Heroku, and systemd by default, signal every process of a service. Docker signals only the first. So a server behind
//! a shell relies on the former, and one that stops its own workers in order relies on the latter. To suit both on other
//! nodes, the first process gets the signal, and any other gets it only if nobody is left who would pass it on.

use super::Os;
use super::call::Wait;
use super::descriptors::Object;
use super::process::{INIT, Process};
use contract::{Duration, Time};
use std::collections::BTreeSet;

/// How long a launcher has to pass the signal on, so that its server does not get it twice.
const PATIENCE: Duration = Duration::from_millis(100);

/// A planned stop in progress.
pub(super) struct Termination {
    /// The processes that have been sent `SIGTERM` since it began, by anyone.
    signalled: BTreeSet<u32>,
    /// Those of them that have since started or signalled a process, and so have their own way to stop their children.
    managers: BTreeSet<u32>,
    /// The orphans from before the stop. The first process may need them until it exits.
    daemons: BTreeSet<u32>,
    /// When to look again for processes that the signal has missed.
    due: Time,
}

impl Termination {
    pub fn note_exit_of_first(&mut self, now: Time) {
        self.daemons.clear();
        self.due = now;
    }
}

impl Os {
    /// Whether a planned stop has begun.
    pub fn is_terminating(&self) -> bool {
        self.termination.is_some()
    }

    /// Whether a process of the node's own program would outlive `SIGTERM`.
    pub(super) fn intercepts_sigterm(&self) -> bool {
        let is_container = self.setup.container().is_some();
        let gets_it = |it: &&Process| if is_container { it.id == self.threads.first_number } else { !it.is_auxiliary };
        let outlives = |it: &Process| {
            it.id == INIT && self.threads.of(INIT).next().is_some() || self.intercepts(it, self.setup.stop_signal())
        };
        self.processes.living().filter(gets_it).any(outlives)
    }

    /// Notes that the current process has been sent a signal.
    pub(super) fn note_signal(&mut self, signal: i32) {
        let id = self.process().id;
        if let Some(termination) = &mut self.termination
            && [libc::SIGTERM, self.setup.stop_signal()].contains(&signal)
        {
            termination.signalled.insert(id);
        }
    }

    /// Notes that the current process has started or signalled another.
    pub(super) fn note_manager(&mut self) {
        let id = self.process().id;
        if let Some(termination) = &mut self.termination {
            termination.managers.extend(termination.signalled.get(&id));
        }
    }

    pub(super) fn begin_termination(&mut self) {
        let first = self.threads.first_number;
        let has_first = self.processes.living().any(|it| it.id == first);
        let daemons = self.processes.living().filter(|it| has_first && it.parent == INIT && it.id != first);
        let daemons = daemons.map(|it| it.id).collect();
        let (signalled, managers) = Default::default();
        self.termination = Some(Termination { signalled, managers, daemons, due: self.outside.now });
        if self.setup.container().is_some() {
            return self.signal_from_init(first, self.setup.stop_signal());
        }
        // A shell with a trap has yet to show what it does.
        self.spread_sigterm(|_, process| process.parent == INIT);
    }

    #[inline]
    pub(super) fn termination_due(&self) -> Option<Time> {
        self.termination
            .as_ref()
            .filter(|_| self.threads.count() > 0 && self.setup.container().is_none())
            .map(|it| it.due)
    }

    #[inline]
    pub(super) fn expire_termination(&mut self) {
        if self.termination_due().is_some_and(|due| due <= self.outside.now) {
            self.spread_sigterm(|os, process| process.parent == INIT || os.has_idle_shell(process));
        }
    }

    /// Signals the abandoned processes one by one, because the death of one abandons its children.
    #[cold]
    fn spread_sigterm(&mut self, is_abandoned: fn(&Os, &Process) -> bool) {
        while let Some(process) = self.next_to_terminate(is_abandoned) {
            self.signal_from_init(process, self.setup.stop_signal());
        }
        if let Some(termination) = &mut self.termination {
            termination.due = self.outside.now + PATIENCE;
        }
    }

    /// The youngest comes first, so that a filter is judged while the stage before it is alive.
    fn next_to_terminate(&self, is_abandoned: fn(&Os, &Process) -> bool) -> Option<u32> {
        let Termination { signalled, daemons, .. } = self.termination.as_ref().filter(|_| self.end.is_none())?;
        let missed = self.processes.living().filter(|it| !signalled.contains(&it.id) && !daemons.contains(&it.id));
        missed.filter(|it| !it.is_auxiliary && is_abandoned(self, it) && !self.is_filter(it)).last().map(|it| it.id)
    }

    /// Whether the parent is a shell that has survived the signal, and has done nothing about its children. A shell
    /// runs a trap only after the command in the foreground has ended.
    fn has_idle_shell(&self, child: &Process) -> bool {
        let (Some(termination), Ok(parent)) = (&self.termination, self.processes.find(child.parent)) else {
            return false;
        };
        termination.signalled.contains(&parent.id)
            && !termination.managers.contains(&parent.id)
            && parent.is_shell()
            && self.threads.of(parent.id).all(|it| self.threads.wait_of(it) != Some(Wait::Stall))
    }

    /// Whether the process reads from an earlier stage of a pipeline, and would die of the signal. As `tee` in
    /// `server | tee log`, it must last as long as its input, or the server's last words would meet a broken pipe.
    fn is_filter(&self, process: &Process) -> bool {
        let Some((0, input)) = process.descriptors.all().next() else { return false };
        matches!(self.descriptors[input].object, Object::Socket(id) if self.net.is_pipe(id))
            && self.readiness(input) & libc::EPOLLHUP as u32 == 0
            && !self.intercepts(process, self.setup.stop_signal())
    }
}
