//! Stops and continues processes. The scheduler parks each thread of a stopped process when its turn comes.

use super::Os;
use super::call::Wait;
use super::process::Process;
use super::threads::ThreadId;
use crate::abi::signal::SignalInfo;

/// By default these signals stop a process.
pub const STOPPING: [i32; 4] = [libc::SIGSTOP, libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU];

impl Os {
    /// Takes the default action of a stop signal in the current process.
    pub(super) fn stop_process(&mut self, signal: i32) {
        if !self.process().is_stopped && (signal == libc::SIGSTOP || !self.is_group_orphaned()) {
            self.process_mut().is_stopped = true;
            self.tell_parent(libc::CLD_STOPPED, signal);
        }
    }

    /// Applies the effects that a signal has on the current process even if it is blocked, ignored or handled.
    pub(super) fn control_job(&mut self, signal: i32) {
        if STOPPING.contains(&signal) {
            self.discard_pending(libc::SIGCONT);
        } else if signal == libc::SIGCONT {
            for stopping in STOPPING {
                self.discard_pending(stopping);
            }
            if std::mem::take(&mut self.process_mut().is_stopped) {
                // The threads of other stopped processes are parked again.
                self.threads.wake(|on, _| on == Wait::Stopped);
                self.tell_parent(libc::CLD_CONTINUED, signal);
            }
        }
    }

    /// POSIX discards a terminal's stop signals for a group that no shell of its session could continue.
    fn is_group_orphaned(&self) -> bool {
        let &Process { group, session, .. } = self.process();
        let members = self.processes.living().filter(|member| member.group == group);
        !members
            .flat_map(|member| self.processes.find(member.parent))
            .any(|it| it.group != group && it.session == session)
    }

    fn tell_parent(&mut self, code: i32, signal: i32) {
        let info = SignalInfo { value: signal as u64, ..self.process().signal(libc::SIGCHLD, code) };
        self.process_mut().unreported = Some(info);
        self.threads.wake(|on, _| on == Wait::Child);
        self.within(self.process().parent, |os| {
            if os.process().signals.action(libc::SIGCHLD).flags as i32 & libc::SA_NOCLDSTOP == 0 {
                os.send_signal(info, ThreadId::default());
            }
        });
    }
}
