//! Kills a single child process, as Linux does when a machine runs out of memory.

use super::process::{Exit, Process};
use super::{Observation, Os};

impl Os {
    /// Notes that the current process is about to run.
    pub fn note_running(&mut self) {
        self.process_mut().ran_at = self.outside.now;
    }

    /// The child that has run last, and so probably holds the work. That of a shell is a server of its own, which
    /// nothing would start again.
    pub(super) fn child_to_kill(&self) -> Option<&Process> {
        let has_supervisor = |child: &&Process| self.processes.find(child.parent).is_ok_and(|it| !it.is_shell());
        self.processes.living().filter(|it| !it.is_auxiliary).filter(has_supervisor).max_by_key(|it| it.ran_at)
    }

    pub(super) fn kill_child(&mut self) {
        let Some((id, program)) = self.child_to_kill().map(|it| (it.id, it.program().to_owned())) else { return };
        self.outside.narrate(format_args!("process {id} ({program}) is killed, and the others go on"));
        self.within(id, |os| {
            os.observe(Observation::Killed);
            os.exit(Exit::Signal(libc::SIGKILL));
        });
    }
}
