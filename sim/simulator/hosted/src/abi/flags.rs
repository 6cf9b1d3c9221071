//! The flags and selectors that each system call accepts.
//!
//! Programs pass a flag to learn whether Linux has a feature, so accepting one in silence misleads them. A call is
//! missing here if it has no flags, if its handler checks all of them, or if Linux itself ignores unknown ones.

#![allow(non_upper_case_globals, clippy::wildcard_imports, reason = "each row names constants of Linux")]

use super::{Registers, names};
use libc::*;

/// The flags that `MAP_SHARED_VALIDATE` allows on an ordinary disk. `MAP_SYNC` needs persistent memory.
const MAP_ORDINARY: i32 = MAP_SHARED_VALIDATE
    | MAP_FIXED
    | MAP_32BIT
    | MAP_DENYWRITE
    | MAP_EXECUTABLE
    | MAP_LOCKED
    | MAP_NORESERVE
    | MAP_POPULATE
    | MAP_NONBLOCK
    | MAP_STACK;
const AT_LOOKUP: i32 = AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH;
const AT_STAT: i32 = AT_LOOKUP | AT_NO_AUTOMOUNT | AT_STATX_SYNC_TYPE;
const WAIT: i32 = WNOHANG | WUNTRACED | WCONTINUED | __WNOTHREAD | __WCLONE | __WALL;
/// `SOCK_CLOEXEC`, `EFD_NONBLOCK` and their relatives have the values of these two flags.
const NEW_DESCRIPTOR: i32 = O_CLOEXEC | O_NONBLOCK;
const SOCKET_TYPE: i32 = 0xf;
const SIGNAL_SET_BYTES: i32 = 8;
/// These select a process, a process group or a user.
const IOPRIO_WHO: [i32; 3] = [1, 2, 3];
// The crate `libc` lacks these codes of asm/prctl.h.
const ARCH_SET_GS: i32 = 0x1001;
const ARCH_GET_GS: i32 = 0x1004;

/// A valid flag that is not simulated.
pub(crate) struct Missing {
    pub what: String,
    /// The error of a Linux that lacks the flag. If every Linux has it, no program expects one, and the call goes on.
    pub error: Option<i32>,
}

/// The error with which Linux itself rejects these arguments.
#[inline]
pub fn rejection(registers: &Registers) -> Option<i32> {
    let [_, a, b, c, d, e, f] = registers.map(|register| register as i32);
    let only = |flags: i32, known: i32| flags & !known == 0;
    let all = |flags: i32, wanted: i32| flags & wanted == wanted;
    let is_valid = match registers[0] as i64 {
        SYS_dup3 => only(c, O_CLOEXEC),
        SYS_close_range => only(c, (CLOSE_RANGE_UNSHARE | CLOSE_RANGE_CLOEXEC) as i32) && a as u32 <= b as u32,
        SYS_eventfd2 => only(b, NEW_DESCRIPTOR | EFD_SEMAPHORE),
        SYS_epoll_create => a > 0,
        SYS_epoll_create1 => only(a, O_CLOEXEC),
        SYS_inotify_init1 => only(a, NEW_DESCRIPTOR),
        SYS_signalfd4 => only(d, NEW_DESCRIPTOR),
        SYS_pipe2 => only(b, NEW_DESCRIPTOR | O_DIRECT | O_EXCL),
        SYS_socketpair if a == AF_UNIX && !matches!(c, 0 | PF_UNIX) => return Some(EPROTONOSUPPORT),
        SYS_socket | SYS_socketpair => only(b, NEW_DESCRIPTOR | SOCKET_TYPE),
        SYS_splice => only(f, (SPLICE_F_MOVE | SPLICE_F_NONBLOCK | SPLICE_F_MORE | SPLICE_F_GIFT) as i32),
        SYS_tee => only(d, (SPLICE_F_MOVE | SPLICE_F_NONBLOCK | SPLICE_F_MORE | SPLICE_F_GIFT) as i32),
        SYS_copy_file_range => f == 0,
        SYS_preadv2 | SYS_pwritev2 if !only(f, RWF_HIPRI | RWF_DSYNC | RWF_SYNC | RWF_NOWAIT | RWF_APPEND) => {
            return Some(EOPNOTSUPP);
        }
        SYS_fadvise64 => (POSIX_FADV_NORMAL..=POSIX_FADV_NOREUSE).contains(&d),
        SYS_sync_file_range => {
            only(d, (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) as i32)
        }
        SYS_open => b & O_TMPFILE != O_TMPFILE & !O_DIRECTORY,
        SYS_openat => c & O_TMPFILE != O_TMPFILE & !O_DIRECTORY,
        SYS_linkat => only(e, AT_SYMLINK_FOLLOW | AT_EMPTY_PATH),
        SYS_newfstatat => only(d, AT_STAT),
        SYS_statx => only(c, AT_STAT) && !all(c, AT_STATX_SYNC_TYPE) && d & STATX__RESERVED == 0,
        SYS_faccessat2 => only(d, AT_LOOKUP | AT_EACCESS),
        SYS_fchownat => only(e, AT_LOOKUP),
        SYS_utimensat => only(d, if registers[2] == 0 { 0 } else { AT_LOOKUP }),
        SYS_clock_gettime | SYS_clock_getres => is_clock(a),
        SYS_clock_nanosleep if (CLOCK_THREAD_CPUTIME_ID..=CLOCK_MONOTONIC_COARSE).contains(&a) => {
            return Some(EOPNOTSUPP);
        }
        SYS_clock_nanosleep => is_clock(a),
        SYS_timerfd_create if matches!(a, CLOCK_REALTIME_ALARM | CLOCK_BOOTTIME_ALARM) => return Some(EPERM),
        SYS_timerfd_create => matches!(a, CLOCK_REALTIME | CLOCK_MONOTONIC | CLOCK_BOOTTIME) && only(b, NEW_DESCRIPTOR),
        SYS_timerfd_settime => only(b, TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET),
        SYS_getitimer | SYS_setitimer => (ITIMER_REAL..=ITIMER_PROF).contains(&a),
        SYS_rt_sigaction | SYS_rt_sigprocmask | SYS_rt_sigtimedwait => d == SIGNAL_SET_BYTES,
        SYS_rt_sigsuspend => b == SIGNAL_SET_BYTES,
        SYS_ioprio_get | SYS_ioprio_set => IOPRIO_WHO.contains(&a),
        SYS_wait4 => only(c, WAIT),
        SYS_waitid => only(d, WAIT | WEXITED | WNOWAIT) && d & (WEXITED | WSTOPPED | WCONTINUED) != 0,
        SYS_futex if all(b, FUTEX_CLOCK_REALTIME) && matches!(b & FUTEX_CMD_MASK, FUTEX_WAKE | FUTEX_WAKE_BITSET) => {
            return Some(ENOSYS);
        }
        SYS_futex => f != 0 || !matches!(b & FUTEX_CMD_MASK, FUTEX_WAIT_BITSET | FUTEX_WAKE_BITSET),
        SYS_sched_get_priority_min | SYS_sched_get_priority_max => is_policy(a),
        SYS_sched_setscheduler => is_policy(b & !SCHED_RESET_ON_FORK),
        SYS_getrusage => matches!(a, RUSAGE_SELF | RUSAGE_CHILDREN | RUSAGE_THREAD),
        SYS_getrandom => {
            only(c, (GRND_NONBLOCK | GRND_RANDOM) as i32) || only(c, (GRND_NONBLOCK | GRND_INSECURE) as i32)
        }
        SYS_mlockall => only(a, MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) && !only(a, MCL_ONFAULT),
        SYS_mmap => return mapping_rejection(d),
        SYS_madvise => c <= MADV_DONTNEED || c >= MADV_FREE,
        SYS_shmget if all(c, SHM_HUGETLB) => return Some(EPERM),
        _ => true,
    };
    (!is_valid).then_some(EINVAL)
}

fn mapping_rejection(flags: i32) -> Option<i32> {
    let is_file = flags & MAP_ANONYMOUS == 0;
    match flags & MAP_TYPE {
        // The file systems check this flag themselves, so it fails without `MAP_SHARED_VALIDATE` too.
        _ if is_file && flags & MAP_SYNC != 0 => Some(EOPNOTSUPP),
        _ if is_file && flags & (MAP_GROWSDOWN | MAP_HUGETLB) != 0 => Some(EINVAL),
        MAP_SHARED_VALIDATE if is_file => (flags & !MAP_ORDINARY != 0).then_some(EOPNOTSUPP),
        MAP_SHARED | MAP_PRIVATE => None,
        _ => Some(EINVAL),
    }
}

fn is_clock(clock: i32) -> bool {
    clock <= CLOCK_BOOTTIME_ALARM || clock == CLOCK_TAI
}

fn is_policy(policy: i32) -> bool {
    matches!(policy, SCHED_OTHER | SCHED_FIFO | SCHED_RR | SCHED_BATCH | SCHED_IDLE | SCHED_DEADLINE)
}

/// Finds a flag of a valid call that the simulator does not honour. Pure hints, such as `MAP_POPULATE`, need nothing.
#[inline]
pub(crate) fn missing(registers: &Registers) -> Option<Missing> {
    let [_, a, b, c, d, e, f] = registers.map(|register| register as i32);
    let (what, error) = match registers[0] as i64 {
        SYS_close_range if c & CLOSE_RANGE_UNSHARE as i32 != 0 => ("the flag CLOSE_RANGE_UNSHARE", Some(ENOSYS)),
        SYS_preadv2 | SYS_pwritev2 if f & RWF_NOWAIT != 0 => ("the flag RWF_NOWAIT", Some(EOPNOTSUPP)),
        SYS_renameat2 if e == RENAME_EXCHANGE as i32 => ("the flag RENAME_EXCHANGE", Some(EINVAL)),
        SYS_renameat2 if e & RENAME_WHITEOUT as i32 != 0 => ("the flag RENAME_WHITEOUT", Some(EINVAL)),
        SYS_timerfd_settime if b & TFD_TIMER_CANCEL_ON_SET != 0 => ("the flag TFD_TIMER_CANCEL_ON_SET", Some(EINVAL)),
        SYS_setitimer if a != ITIMER_REAL => ("a timer of processor time", None),
        SYS_wait4 if c & (__WCLONE | __WNOTHREAD) != 0 => ("the flag __WCLONE or __WNOTHREAD", Some(EINVAL)),
        SYS_waitid if d & (__WCLONE | __WNOTHREAD) != 0 => ("the flag __WCLONE or __WNOTHREAD", Some(EINVAL)),
        SYS_waitid if a == P_PIDFD as i32 => ("waiting for a pidfd", Some(EINVAL)),
        SYS_clone if a & CLONE_PIDFD != 0 => ("the flag CLONE_PIDFD", Some(EINVAL)),
        SYS_clone if a & CLONE_THREAD == 0 && a & CSIGNAL != SIGCHLD => ("an exit signal other than SIGCHLD", None),
        SYS_arch_prctl if matches!(a, ARCH_SET_GS | ARCH_GET_GS) => ("the register GS", Some(EINVAL)),
        SYS_sched_setscheduler if b & SCHED_RESET_ON_FORK != 0 => ("the flag SCHED_RESET_ON_FORK", Some(EINVAL)),
        SYS_sched_setaffinity => ("the system call `sched_setaffinity`", None),
        SYS_sched_setparam => ("the system call `sched_setparam`", None),
        SYS_ioprio_set => ("the system call `ioprio_set`", None),
        SYS_mmap if d & MAP_GROWSDOWN != 0 => ("the flag MAP_GROWSDOWN", None),
        SYS_mprotect if c & PROT_GROWSDOWN != 0 => ("the flag PROT_GROWSDOWN", None),
        SYS_mremap if d & MREMAP_DONTUNMAP != 0 => ("the flag MREMAP_DONTUNMAP", Some(EINVAL)),
        SYS_madvise if c == MADV_REMOVE => ("the advice MADV_REMOVE", Some(EOPNOTSUPP)),
        SYS_madvise if c == MADV_DONTFORK => ("the advice MADV_DONTFORK", None),
        SYS_madvise if c == MADV_POPULATE_WRITE => ("the advice MADV_POPULATE_WRITE", Some(EINVAL)),
        SYS_shmat if c & (SHM_REMAP | SHM_EXEC) != 0 => ("the flag SHM_REMAP or SHM_EXEC", Some(EINVAL)),
        SYS_shmat if c & SHM_RND != 0 && !registers[2].is_multiple_of(super::PAGE) => {
            ("the flag SHM_RND", Some(EINVAL))
        }
        SYS_shmctl if !matches!(b, IPC_RMID | IPC_STAT) => {
            return Some(Missing { what: format!("the command {b} of `shmctl`"), error: Some(EINVAL) });
        }
        SYS_setsockopt if is_only_stored(b, c) => {
            return Some(Missing { what: format!("the socket option {}", names::socket_option(b, c)), error: None });
        }
        _ => return None,
    };
    Some(Missing { what: what.to_owned(), error })
}

/// Whether a socket option can be set and read back, but lacks an effect that a program could see on Linux.
fn is_only_stored(level: i32, name: i32) -> bool {
    matches!(
        (level, name),
        (SOL_SOCKET, SO_RXQ_OVFL | SO_MAX_PACING_RATE)
            | (IPPROTO_IP, IP_TTL)
            | (IPPROTO_IPV6, IPV6_UNICAST_HOPS)
            | (IPPROTO_TCP, TCP_CORK | TCP_NOTSENT_LOWAT | TCP_SYNCNT)
            | (IPPROTO_TCP, TCP_WINDOW_CLAMP | TCP_MAXSEG | TCP_LINGER2)
    )
}
