//! Resource limits and priorities. As in a container, even root can only give these up.

use super::Os;
use super::call::{Reply, Stop, errno};
use super::process::Process;
use super::threads::ThreadId;
use crate::abi::memory::In;
use crate::abi::process::PrivilegeCall;
use libc::{SCHED_BATCH, SCHED_FIFO, SCHED_IDLE, SCHED_OTHER, SCHED_RR, rlimit};

/// A program can lower these limits and read them back, but it can also exceed them. Nor does its stack grow.
const UNENFORCED: [(u32, &str); 6] = [
    (libc::RLIMIT_AS, "RLIMIT_AS"),
    (libc::RLIMIT_CPU, "RLIMIT_CPU"),
    (libc::RLIMIT_DATA, "RLIMIT_DATA"),
    (libc::RLIMIT_FSIZE, "RLIMIT_FSIZE"),
    (libc::RLIMIT_NPROC, "RLIMIT_NPROC"),
    (libc::RLIMIT_STACK, "RLIMIT_STACK"),
];

impl Os {
    pub(super) fn privilege_call(&mut self, operation: PrivilegeCall<'_>) -> Reply {
        match operation {
            PrivilegeCall::Limit { process, resource, new, old } => {
                let new = new.map(In::read).transpose()?;
                let before = self.replace_limit(process, resource, new)?;
                if let Some((_, name)) = UNENFORCED.iter().find(|(known, _)| *known == resource)
                    && let Some(new) = new.filter(|new| new.rlim_cur != before.rlim_cur)
                    && (new.rlim_cur < before.rlim_cur || resource == libc::RLIMIT_STACK)
                {
                    self.note_ignored(&format!("the limit {name}"));
                }
                old.map(|old| old.write(before)).transpose()?;
            }
            PrivilegeCall::Credential(operation) => return self.credential_call(operation),
            PrivilegeCall::Niceness { which, who } => {
                // The system call returns 20 minus the lowest niceness, so that no result looks like an error.
                let threads = self.selected_threads(which, who)?;
                return Ok(threads.iter().map(|it| (20 - self.threads[*it].niceness) as usize).fold(0, usize::max));
            }
            PrivilegeCall::SetNiceness { which, who, value } => {
                let mut reply = Ok(0);
                for thread in self.selected_threads(which, who)? {
                    match &mut self.threads[thread].niceness {
                        niceness if value < *niceness => reply = errno(libc::EACCES),
                        niceness => *niceness = value.min(19),
                    }
                }
                return reply;
            }
            PrivilegeCall::Policy { thread } => return Ok(self.threads[self.threads.find(thread)?].policy as usize),
            PrivilegeCall::SetPolicy { thread, policy: policy @ (SCHED_OTHER | SCHED_BATCH | SCHED_IDLE) } => {
                let thread = self.threads.find(thread)?;
                self.threads[thread].policy = policy;
            }
            PrivilegeCall::SetPolicy { .. } => return errno(libc::EPERM),
            PrivilegeCall::Priority { into } => into.write(0)?,
            PrivilegeCall::PriorityBound { policy: SCHED_FIFO | SCHED_RR, of_real_time } => return Ok(of_real_time),
            PrivilegeCall::PriorityBound { .. } => {}
        }
        Ok(0)
    }

    /// Returns the previous limit.
    fn replace_limit(&mut self, process: u32, resource: u32, new: Option<rlimit>) -> Result<rlimit, Stop> {
        let limit =
            self.processes.find_mut(process)?.limits.get_mut(resource as usize).ok_or(Stop::Errno(libc::EINVAL))?;
        match new.unwrap_or(*limit) {
            new if new.rlim_cur > new.rlim_max => errno(libc::EINVAL),
            new if new.rlim_max > limit.rlim_max => errno(libc::EPERM),
            new => Ok(std::mem::replace(limit, new)),
        }
    }

    /// The threads that the first two arguments of `getpriority` select. On Linux, `PRIO_PROCESS` names one thread.
    fn selected_threads(&self, which: u32, who: u32) -> Result<Vec<ThreadId>, Stop> {
        let key: fn(&Process) -> u32 = match which {
            libc::PRIO_PROCESS => return Ok(vec![self.threads.find(who)?]),
            libc::PRIO_PGRP => |process| process.group,
            libc::PRIO_USER => |process| process.credentials.users[0],
            _ => return errno(libc::EINVAL),
        };
        let wanted = if who == 0 { key(self.process()) } else { who };
        let processes = self.processes.iter().filter(|process| key(process) == wanted);
        let threads: Vec<_> = processes.flat_map(|process| self.threads.of(process.id)).collect();
        if threads.is_empty() { errno(libc::ESRCH) } else { Ok(threads) }
    }
}
