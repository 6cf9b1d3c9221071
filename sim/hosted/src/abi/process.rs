//! The system calls on processes that need no registers, and the flags that matter only to executables.

#![allow(non_upper_case_globals, clippy::wildcard_imports, reason = "each row names a constant of Linux")]

use super::Registers;
use super::memory::Out;
use libc::*;

#[derive(Clone, Copy)]
pub(crate) enum ProcessCall<'c> {
    Wait(ChildWait<'c>),
    Group {
        process: u32,
    },
    SetGroup {
        process: u32,
        group: u32,
    },
    NewSession,
    /// Asks for this signal when the parent exits.
    WatchParent {
        signal: i32,
    },
}

/// The arguments of `wait4` and `waitid`.
#[derive(Clone, Copy)]
pub(crate) struct ChildWait<'c> {
    /// As for `kill`; `None` for a descriptor.
    pub selector: Option<i32>,
    pub options: i32,
    pub status: Out<'c, i32>,
    pub usage: Out<'c, rusage>,
    /// Only `waitid` has it.
    pub info: Option<Out<'c, [i32; 7]>>,
}

/// # Safety
/// As for [`super::decode()`].
pub(super) unsafe fn decode(&[number, a, b, c, d, e, _]: &Registers) -> Option<ProcessCall<'_>> {
    // SAFETY: each pointer is to one value of the field's type, or to a `siginfo_t`, which is longer.
    Some(unsafe {
        match number as i64 {
            SYS_wait4 => ProcessCall::Wait(ChildWait {
                selector: Some(a as i32),
                options: c as i32 | WEXITED,
                status: Out::new(b, 1),
                usage: Out::new(d, 1),
                info: None,
            }),
            SYS_waitid => ProcessCall::Wait(ChildWait {
                selector: match a as idtype_t {
                    P_ALL => Some(-1),
                    P_PID => Some(b as i32),
                    P_PGID => Some((b as i32).wrapping_neg()),
                    _ => None,
                },
                options: d as i32,
                status: Out::ABSENT,
                usage: Out::new(e, 1),
                info: Some(Out::new(c, 1)),
            }),
            SYS_getpgrp => ProcessCall::Group { process: 0 },
            SYS_getpgid | SYS_getsid => ProcessCall::Group { process: a as u32 },
            SYS_setpgid => ProcessCall::SetGroup { process: a as u32, group: b as u32 },
            SYS_prctl if a as i32 == PR_SET_PDEATHSIG && b <= 64 => ProcessCall::WatchParent { signal: b as i32 },
            SYS_setsid => ProcessCall::NewSession,
            _ => return None,
        }
    })
}

/// Whether the descriptors that this call opens stay open after `execve`. Most calls use the bit of `O_CLOEXEC`.
pub fn opens_inheritable(&[number, a, b, c, d, ..]: &Registers) -> bool {
    let flags = match number as i64 {
        SYS_fcntl => return b as i32 != F_DUPFD_CLOEXEC,
        SYS_recvmsg => return c as i32 & MSG_CMSG_CLOEXEC == 0,
        SYS_recvmmsg => return d as i32 & MSG_CMSG_CLOEXEC == 0,
        SYS_epoll_create1 => a,
        SYS_open | SYS_socket | SYS_socketpair | SYS_pipe2 | SYS_eventfd2 | SYS_timerfd_create => b,
        SYS_openat | SYS_dup3 => c,
        SYS_accept4 | SYS_signalfd4 => d,
        _ => 0,
    };
    flags as i32 & O_CLOEXEC == 0
}

/// The name of a system call. The file has them in the order of their numbers.
pub fn name(number: i64) -> Option<&'static str> {
    include_str!("names.txt").split_whitespace().nth(number.try_into().ok()?).filter(|name| *name != "-")
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_match_their_numbers_on_both_sides_of_the_gap() {
        let numbers = [libc::SYS_read, libc::SYS_rseq, 400, libc::SYS_clone3, -1];
        assert_eq!(numbers.map(super::name), [Some("read"), Some("rseq"), None, Some("clone3"), None]);
    }
}
