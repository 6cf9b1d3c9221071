//! The signatures of the system calls: the only place where a register becomes a pointer.
//!
//! Check each row against the call's page in section 2 of the manual. `a` to `f` are the arguments in order. Every
//! function here has the precondition of [`decode`], and returns `None` for the calls of other groups.

#![allow(non_upper_case_globals, clippy::wildcard_imports, reason = "each row names a constant of Linux and a variant")]

use super::library::library_call;
use super::memory::{GuestMark, In, Out, Sink, Source, Text, ValueResult, length};
use super::messages::{Batch, incoming, outgoing};
use super::remote::Remote;
use super::syscall::*;
use super::{Registers, private};
use libc::*;

/// From linux/prctl.h.
const PR_GET_AUXV: i32 = 0x4155_5856;
/// Linux reads no more of a thread's name, which need not end with a zero byte.
const THREAD_NAME_MAX: usize = 15;
const UNLIMITED: usize = isize::MAX as usize;

/// Gives the arguments of a call their names and types.
///
/// # Safety
/// A program that keeps [its promises](super) has made this call, which does not return while `registers` is borrowed.
#[inline]
pub unsafe fn decode(registers: &Registers) -> Syscall<'_> {
    // SAFETY: each group has this function's precondition, and ties its result to the same borrow.
    unsafe {
        // Nearly all calls of a server are these, for which the compiler then drops the other rows.
        let frequent = match registers[0] as i64 {
            SYS_epoll_wait => poll_call(registers),
            SYS_sendto | SYS_recvfrom => socket_call(registers),
            _ => return any_call(registers),
        };
        frequent.unwrap_or(Syscall::Other)
    }
}

/// Passes the call of a child and its signal mask to `answer`. Its pointers lead into the child, and cannot outlive that.
pub fn decode_remote<T>(child: Remote, registers: &Registers, answer: impl FnOnce(Syscall<'_>, Option<u64>) -> T) -> T {
    assert!(registers[0] < private::SPAWN as usize, "a private call has pointers into this process");
    child.as_caller(|| {
        // SAFETY: the call is not private, so each of its pointers becomes a permission, which now reaches only the child.
        let (syscall, mask) = unsafe { (decode(registers), super::signal::mask_of_wait(registers)) };
        answer(syscall, mask)
    })
}

/// Shows `inspect` what a call of Linux decodes to, with arguments that select a simulated form if it has one.
pub fn decode_sample<T>(number: i64, inspect: impl FnOnce(Syscall<'_>) -> T) -> T {
    assert!((0..private::SPAWN).contains(&number), "a private call needs valid pointers");
    let (a, b) = match number {
        SYS_prctl => (PR_SET_NAME as usize, 0),
        SYS_sched_getaffinity => (0, size_of::<u64>()),
        _ => (0, 0),
    };
    let registers = [number as usize, a, b, 0, 0, 0, 0];
    // SAFETY: every pointer is null, and a permission checks for that before each access.
    inspect(unsafe { decode(&registers) })
}

#[inline(never)]
unsafe fn any_call(registers: &Registers) -> Syscall<'_> {
    // SAFETY: as in `decode`.
    unsafe {
        poll_call(registers)
            .or_else(|| socket_call(registers))
            .or_else(|| descriptor_call(registers))
            .or_else(|| thread_call(registers))
            .or_else(|| time_call(registers))
            .or_else(|| data_call(registers))
            .or_else(|| report_call(registers))
            .or_else(|| name_call(registers))
            .or_else(|| metadata_call(registers))
            .or_else(|| new_socket(registers))
            .or_else(|| select_call(registers))
            .or_else(|| library_call(registers))
            .or_else(|| system_call(registers))
            .or_else(|| super::signal::decode(registers).map(Syscall::Signal))
            .or_else(|| super::process::decode(registers).map(Syscall::Process))
            .or_else(|| step_call(registers))
            .or_else(|| waker_call(registers))
            .unwrap_or(Syscall::Other)
    }
}

#[inline(always)]
unsafe fn poll_call(&[number, a, b, c, d, ..]: &Registers) -> Option<Syscall<'_>> {
    use PollCall::*;
    // SAFETY: each array is followed by its length, and that of `poll` is both read and written. `epoll_ctl` has an
    // event only if it adds or modifies.
    Some(Syscall::Poll(unsafe {
        match number as i64 {
            SYS_epoll_wait | SYS_epoll_pwait => {
                EpollWait { epoll: a as i32, into: Out::new(b, length(c as i32).unwrap_or(0)), millis: d as i32 }
            }
            SYS_epoll_ctl => {
                let event = In::new(d, matches!(b as i32, EPOLL_CTL_ADD | EPOLL_CTL_MOD).into());
                EpollCtl { epoll: a as i32, operation: b as i32, descriptor: c as i32, event }
            }
            SYS_poll => Poll { requests: In::new(a, b), into: Out::new(a, b), millis: c as i32 },
            SYS_ppoll => Ppoll { requests: In::new(a, b), into: Out::new(a, b), timeout: In::new(c, 1) },
            _ => return None,
        }
    }))
}

unsafe fn select_call(&[number, a, b, c, d, e, _]: &Registers) -> Option<Syscall<'_>> {
    let unit_nanos = match number as i64 {
        SYS_select => 1_000,
        SYS_pselect6 => 1,
        _ => return None,
    };
    let words = |set: usize| if set == 0 { 0 } else { length(a as i32).unwrap_or(0).div_ceil(64) };
    // SAFETY: each set has a bit for every descriptor below the count, and the timeout has two words.
    // All are read and written.
    Some(Syscall::Poll(PollCall::Select(unsafe {
        Select {
            count: a as i32,
            sets: [b, c, d].map(|set| In::new(set, words(set))),
            into: [b, c, d].map(|set| Out::new(set, words(set))),
            timeout: In::new(e, 1),
            unit_nanos,
            left: Out::new(e, 1),
        }
    })))
}

#[inline(always)]
unsafe fn socket_call(&[number, a, b, c, d, e, f]: &Registers) -> Option<Syscall<'_>> {
    use SocketCall::*;
    // SAFETY: data and input addresses are followed by their length, and output addresses by a pointer to it, which
    // counts only if an optional address is there. An array of headers is followed by its length.
    let operation = unsafe {
        let address = |at: usize, len: usize| In::new(at, len as u32 as usize);
        let destination = |at: usize, len: usize| (at != 0 && len as u32 != 0).then(|| address(at, len));
        let optional = |at: usize, len: usize| (at != 0).then(|| ValueResult::new(at, len));
        match number as i64 {
            SYS_sendto => Send(Outgoing {
                from: Ok(Source::new(b, c)),
                flags: d as i32,
                to: destination(e, f),
                control: In::new(0, 0),
            }),
            SYS_recvfrom => Receive(Incoming {
                into: Ok(Sink::new(b, c)),
                flags: d as i32,
                sender: optional(e, f),
                control: Out::new(0, 0),
                control_len: Out::ABSENT,
                result_flags: Out::ABSENT,
            }),
            SYS_sendmsg => Send(outgoing(b, c as i32)),
            SYS_recvmsg => Receive(incoming(b, c as i32)),
            SYS_sendmmsg => SendMany(Batch::new(b, c as u32, d as i32, outgoing)),
            SYS_recvmmsg => ReceiveMany { batch: Batch::new(b, c as u32, d as i32, incoming), timeout: In::new(e, 1) },
            SYS_bind => Bind { address: address(b, c) },
            SYS_listen => Listen { backlog: b as i32 },
            SYS_accept => Accept { peer: optional(b, c), flags: 0 },
            SYS_accept4 => Accept { peer: optional(b, c), flags: d as i32 },
            SYS_connect => Connect { address: address(b, c) },
            SYS_shutdown => Shutdown { how: b as i32 },
            SYS_getsockname => Address { is_local: true, into: ValueResult::new(b, c) },
            SYS_getpeername => Address { is_local: false, into: ValueResult::new(b, c) },
            SYS_getsockopt => GetOption { level: b as i32, name: c as i32, into: ValueResult::new(d, e) },
            SYS_setsockopt => {
                SetOption { level: b as i32, name: c as i32, value: length(e as i32).map(|len| In::new(d, len)) }
            }
            _ => return None,
        }
    };
    Some(Syscall::Socket { descriptor: a as i32, operation })
}

unsafe fn new_socket(&[number, a, b, c, d, ..]: &Registers) -> Option<Syscall<'_>> {
    use NewSocket::*;
    // SAFETY: each pointer is to the two descriptors that the call returns.
    Some(Syscall::NewSocket(unsafe {
        match number as i64 {
            SYS_socket => Single { family: a as i32, type_and_flags: b as i32, protocol: c as i32 },
            SYS_socketpair => Pair { family: a as i32, type_and_flags: b as i32, into: Out::new(d, 2) },
            SYS_pipe => Pipe { into: Out::new(a, 2), flags: 0 },
            SYS_pipe2 => Pipe { into: Out::new(a, 2), flags: b as i32 },
            _ => return None,
        }
    }))
}

#[inline]
unsafe fn descriptor_call(&[number, a, b, c, ..]: &Registers) -> Option<Syscall<'_>> {
    use DescriptorCall::*;
    // SAFETY: each buffer or array is followed by its length. The command of `fcntl` or `ioctl` gives the type of its
    // argument, and only the commands that test for a lock write one.
    let operation = unsafe {
        match number as i64 {
            SYS_read => Read { into: Ok(Sink::new(b, c)) },
            SYS_readv => Read { into: Sink::vectored(b, c as i32) },
            SYS_write => Write { from: Ok(Source::new(b, c)) },
            SYS_writev => Write { from: Source::vectored(b, c as i32) },
            SYS_close => Close,
            SYS_dup => Duplicate,
            SYS_dup2 | SYS_dup3 => DuplicateTo { new: b as i32, must_differ: number as i64 == SYS_dup3 },
            SYS_fcntl => match b as i32 {
                command @ (F_GETLK | F_OFD_GETLK) => Lock { command, request: In::new(c, 1), conflict: Out::new(c, 1) },
                command @ (F_SETLK | F_SETLKW | F_OFD_SETLK | F_OFD_SETLKW) => {
                    Lock { command, request: In::new(c, 1), conflict: Out::ABSENT }
                }
                command => Fcntl { command, argument: c as i32 },
            },
            SYS_ioctl => match (b as u32).into() {
                FIONBIO => SetNonblocking { flag: In::new(c, 1) },
                FIONREAD => CountUnread { into: Out::new(c, 1) },
                request => DescriptorCall::Ioctl { request },
            },
            _ => return None,
        }
    };
    Some(Syscall::Descriptor { descriptor: a as i32, operation })
}

unsafe fn thread_call(&[number, a, b, c, d, _, f]: &Registers) -> Option<Syscall<'_>> {
    use ThreadCall::*;
    // SAFETY: only a wait reads the futex and a timeout; a wake may name one that is already freed. `SPAWN` comes from
    // our `pthread_create`, which passes its own function. `PR_SET_NAME` takes a string of limited length.
    Some(Syscall::Thread(unsafe {
        let wait = |bits, clock| {
            Wait(FutexWait { address: a, word: In::new(a, 1), expected: c as i32, bits, timeout: In::new(d, 1), clock })
        };
        match number as i64 {
            SYS_futex => match b as i32 & !(FUTEX_PRIVATE_FLAG | FUTEX_CLOCK_REALTIME) {
                FUTEX_WAIT => wait(u32::MAX, None),
                FUTEX_WAIT_BITSET if b as i32 & FUTEX_CLOCK_REALTIME != 0 => wait(f as u32, Some(CLOCK_REALTIME)),
                FUTEX_WAIT_BITSET => wait(f as u32, Some(CLOCK_MONOTONIC)),
                FUTEX_WAKE => Wake { address: a, bits: u32::MAX, most: c as i32 },
                FUTEX_WAKE_BITSET => Wake { address: a, bits: f as u32, most: c as i32 },
                // Each waiter looks at its condition again, so waking it is as good as moving it.
                FUTEX_REQUEUE | FUTEX_CMP_REQUEUE => {
                    Wake { address: a, bits: u32::MAX, most: (c as i32).saturating_add(d as i32) }
                }
                operation => OtherFutex { operation },
            },
            private::SPAWN => Spawn(Start::new(a, b, c)),
            SYS_prctl if a as i32 == PR_SET_NAME => Rename { name: Text::new(b, THREAD_NAME_MAX) },
            _ => return None,
        }
    }))
}

unsafe fn time_call(&[number, a, b, c, d, ..]: &Registers) -> Option<Syscall<'_>> {
    use TimeCall::*;
    // SAFETY: each pointer is to one structure of the field's type, and `time_t` has 64 bits.
    Some(Syscall::Time(unsafe {
        match number as i64 {
            SYS_clock_gettime => Read { clock: a as i32, into: Out::new(b, 1) },
            SYS_clock_getres => Resolution { into: Out::new(b, 1) },
            SYS_gettimeofday => TimeOfDay { into: Out::new(a, 1) },
            SYS_time => Seconds { into: Out::new(a, 1) },
            SYS_nanosleep => Sleep { clock: CLOCK_MONOTONIC, flags: 0, time: In::new(a, 1), left: Out::new(b, 1) },
            SYS_clock_nanosleep => {
                Sleep { clock: a as i32, flags: b as i32, time: In::new(c, 1), left: Out::new(d, 1) }
            }
            SYS_timerfd_create => CreateTimer { clock: a as i32, flags: b as i32 },
            SYS_timerfd_settime => {
                SetTimer { descriptor: a as i32, flags: b as i32, new: In::new(c, 1), old: Out::new(d, 1) }
            }
            _ => return None,
        }
    }))
}

unsafe fn data_call(&[number, a, b, c, d, ..]: &Registers) -> Option<Syscall<'_>> {
    use DataCall::*;
    // SAFETY: each buffer or array is followed by its length, which has 32 bits for `getdents64`.
    let operation = unsafe {
        match number as i64 {
            SYS_pread64 => ReadAt { into: Ok(Sink::new(b, c)), offset: d as i64 },
            SYS_preadv => ReadAt { into: Sink::vectored(b, c as i32), offset: d as i64 },
            SYS_pwrite64 => WriteAt { from: Ok(Source::new(b, c)), offset: d as i64 },
            SYS_pwritev => WriteAt { from: Source::vectored(b, c as i32), offset: d as i64 },
            SYS_getdents64 => List { into: Out::new(b, c as u32 as usize) },
            SYS_lseek => Seek { by: b as i64, whence: c as i32 },
            SYS_ftruncate => Truncate { len: b as i64 },
            SYS_fallocate => Allocate { mode: b as i32, offset: c as i64, len: d as i64 },
            SYS_fsync | SYS_fdatasync => Sync,
            SYS_syncfs => SyncDisk,
            // Not even `sync_file_range` makes anything durable.
            SYS_fadvise64 | SYS_readahead | SYS_sync_file_range => Hint,
            SYS_flock => Lock { operation: b as i32 },
            _ => return None,
        }
    };
    Some(Syscall::Data { descriptor: a as i32, operation })
}

unsafe fn name_call(&[number, a, b, c, d, e, _]: &Registers) -> Option<Syscall<'_>> {
    use NameCall::*;
    // SAFETY: each path is a C string, which follows a descriptor in the calls that end in `at`. Each buffer
    // is followed by its length.
    Some(Syscall::Name(unsafe {
        let at = |start: usize, text: usize| PathAt { start: start as i32, text: Text::new(text, UNLIMITED) };
        let plain = |text: usize| at(AT_FDCWD as usize, text);
        match number as i64 {
            SYS_open => Open { path: plain(a), flags: b as i32, mode: c as i32 },
            SYS_openat => Open { path: at(a, b), flags: c as i32, mode: d as i32 },
            SYS_creat => Open { path: plain(a), flags: O_CREAT | O_WRONLY | O_TRUNC, mode: b as i32 },
            SYS_mknod if b as u32 & S_IFMT == S_IFIFO => MakeFifo { path: plain(a), mode: b as i32 },
            SYS_mknodat if c as u32 & S_IFMT == S_IFIFO => MakeFifo { path: at(a, b), mode: c as i32 },
            SYS_mkdir => MakeDirectory { path: plain(a), mode: b as i32 },
            SYS_mkdirat => MakeDirectory { path: at(a, b), mode: c as i32 },
            SYS_rmdir => Remove { path: plain(a), flags: AT_REMOVEDIR },
            SYS_unlink => Remove { path: plain(a), flags: 0 },
            SYS_unlinkat => Remove { path: at(a, b), flags: c as i32 },
            SYS_rename => Rename { old: plain(a), new: plain(b), flags: 0 },
            SYS_renameat => Rename { old: at(a, b), new: at(c, d), flags: 0 },
            SYS_renameat2 => Rename { old: at(a, b), new: at(c, d), flags: e as u32 },
            SYS_link => Link { old: plain(a), new: plain(b), flags: 0 },
            SYS_linkat => Link { old: at(a, b), new: at(c, d), flags: e as i32 },
            SYS_symlink => MakeLink { target: Text::new(a, UNLIMITED), path: plain(b) },
            SYS_symlinkat => MakeLink { target: Text::new(a, UNLIMITED), path: at(b, c) },
            SYS_readlink => ReadLink { path: plain(a), into: Out::new(b, length(c as i32).unwrap_or(0)) },
            SYS_readlinkat => ReadLink { path: at(a, b), into: Out::new(c, length(d as i32).unwrap_or(0)) },
            SYS_truncate => Truncate { path: plain(a), len: b as i64 },
            SYS_getcwd => WorkingDirectory { into: Out::new(a, b) },
            SYS_chdir => ChangeDirectory { path: plain(a) },
            SYS_fchdir => ChangeToOpenDirectory { descriptor: a as i32 },
            SYS_umask => Umask { mask: a as u32 },
            _ => return None,
        }
    }))
}

unsafe fn metadata_call(&[number, a, b, c, d, e, _]: &Registers) -> Option<Syscall<'_>> {
    use MetadataCall::*;
    // SAFETY: each call begins with a descriptor, a C string or both. Any further pointer is to one structure of the
    // field's type, for which glibc and Linux have the same layout on x86-64.
    let (file, operation) = unsafe {
        let path = |start: i32, text: usize| PathAt { start, text: Text::new(text, UNLIMITED) };
        let plain = || FileRef::Path { path: path(AT_FDCWD, a), flags: 0 };
        let at = |flags: usize| FileRef::Path { path: path(a as i32, b), flags: flags as i32 };
        let link = || FileRef::Path { path: path(AT_FDCWD, a), flags: AT_SYMLINK_NOFOLLOW };
        let open = FileRef::Descriptor(a as i32);
        match number as i64 {
            SYS_lstat => (link(), Stat { into: Out::new(b, 1) }),
            SYS_stat => (plain(), Stat { into: Out::new(b, 1) }),
            SYS_fstat => (open, Stat { into: Out::new(b, 1) }),
            SYS_newfstatat => (at(d), Stat { into: Out::new(c, 1) }),
            SYS_statx => (at(c), Statx { into: Out::new(e, 1) }),
            SYS_statfs => (plain(), Statfs { into: Out::new(b, 1) }),
            SYS_fstatfs => (open, Statfs { into: Out::new(b, 1) }),
            SYS_access => (plain(), Access { mode: b as i32 }),
            SYS_faccessat => (at(0), Access { mode: c as i32 }),
            SYS_faccessat2 => (at(d), Access { mode: c as i32 }),
            SYS_chmod => (plain(), SetMode { mode: b as i32 }),
            SYS_fchmod => (open, SetMode { mode: b as i32 }),
            SYS_fchmodat => (at(0), SetMode { mode: c as i32 }),
            SYS_utimensat => (if b == 0 { open } else { at(d) }, SetTimes { times: In::new(c, 1) }),
            SYS_getxattr | SYS_setxattr | SYS_removexattr => (plain(), Attribute),
            SYS_lgetxattr | SYS_lsetxattr | SYS_lremovexattr => (link(), Attribute),
            SYS_fgetxattr | SYS_fsetxattr | SYS_fremovexattr => (open, Attribute),
            SYS_listxattr => (plain(), ListAttributes),
            SYS_llistxattr => (link(), ListAttributes),
            SYS_flistxattr => (open, ListAttributes),
            SYS_lchown => (link(), SetOwner { user: b as i32, group: c as i32 }),
            SYS_chown => (plain(), SetOwner { user: b as i32, group: c as i32 }),
            SYS_fchown => (open, SetOwner { user: b as i32, group: c as i32 }),
            SYS_fchownat => (at(e), SetOwner { user: c as i32, group: d as i32 }),
            _ => return None,
        }
    };
    Some(Syscall::Metadata { file, operation })
}

unsafe fn system_call(&[number, a, b, c, d, ..]: &Registers) -> Option<Syscall<'_>> {
    use SystemCall::*;
    // SAFETY: each pointer is to one structure of the field's type, or to bytes with their length beside them. Only a new
    // limit is an input.
    Some(Syscall::System(unsafe {
        match number as i64 {
            SYS_getrandom => Random { into: Out::new(a, b) },
            SYS_eventfd => EventFd { value: a as u32, flags: 0 },
            SYS_eventfd2 => EventFd { value: a as u32, flags: b as i32 },
            SYS_setpriority => SetNiceness { value: c as i32 },
            SYS_sched_setscheduler => SetPolicy { policy: b as i32 },
            SYS_sched_getparam => Priority { into: Out::new(b, 1) },
            SYS_sched_get_priority_min => PriorityBound { policy: a as i32, of_real_time: 1 },
            SYS_sched_get_priority_max => PriorityBound { policy: a as i32, of_real_time: 99 },
            SYS_getgroups => Groups { into: Out::new(b, length(a as i32).unwrap_or(0)) },
            SYS_getresuid | SYS_getresgid => Owners { into: [a, b, c].map(|at| Out::new(at, 1)) },
            SYS_setuid | SYS_setgid => SetOwner { id: a as u32 },
            SYS_times => Times { into: Out::new(a, 1) },
            SYS_uname => Uname { into: Out::new(a, 1) },
            SYS_sched_getaffinity if b >= size_of::<u64>() => Affinity { into: Out::new(c, b) },
            SYS_getcpu => Processor { processor: Out::new(a, 1), node: Out::new(b, 1) },
            SYS_getrusage => Usage { into: Out::new(b, 1) },
            SYS_sysinfo => Info { into: Out::new(a, 1) },
            SYS_getrlimit => Limit { resource: a as u32, new: In::new(0, 1), old: Out::new(b, 1) },
            SYS_setrlimit => Limit { resource: a as u32, new: In::new(b, 1), old: Out::ABSENT },
            SYS_prlimit64 => Limit { resource: b as u32, new: In::new(c, 1), old: Out::new(d, 1) },
            SYS_prctl if a as i32 == PR_GET_AUXV => AuxiliaryVector { into: Sink::new(b, c) },
            _ => return None,
        }
    }))
}

unsafe fn step_call(&[number, a, b, ..]: &Registers) -> Option<Syscall<'_>> {
    Some(Syscall::Step(match number as i64 {
        private::NEXT_STEP => StepCall::Next { has_more: a != 0 },
        private::BEGIN_STEP => StepCall::Begin,
        private::LABEL_STEP => StepCall::Label { drawn: a as u64 },
        private::DRAW => StepCall::Draw { drawn: a as u64, bound: b as u64 },
        // SAFETY: only our C library makes this call, and it passes a C string.
        private::DESCRIBE_STEP => StepCall::Describe { words: unsafe { Text::new(a, UNLIMITED) }, id: b as u64 },
        _ => return None,
    }))
}

fn waker_call(&[number, data, table, ..]: &Registers) -> Option<Syscall<'_>> {
    Some(Syscall::Waker(match number as i64 {
        private::CLONE_WAKER => WakerCall::Clone { data, table },
        private::WAKE => WakerCall::Wake { data },
        private::DROP_WAKER => WakerCall::Drop { data },
        _ => return None,
    }))
}

/// The calls that report a mark, an exit or a failure.
unsafe fn report_call(&[number, a, b, c, ..]: &Registers) -> Option<Syscall<'_>> {
    use EndCall::*;
    // SAFETY: only our C library makes the private calls with pointers. It passes C strings, and a reference to a mark, which
    // has the same layout in every copy of the program.
    Some(Syscall::End(unsafe {
        match number as i64 {
            private::MARK => return Some(Syscall::Mark(GuestMark(&*(a as *const contract::Mark)))),
            SYS_exit => ExitThread,
            SYS_exit_group => Exit { code: a as i32 },
            private::FAIL => Fail { error: Text::new(a, UNLIMITED) },
            private::PANIC => Panic { message: Text::new(a, UNLIMITED), place: Text::new(b, UNLIMITED) },
            private::UNWIND => Unwind,
            private::ABORT => Abort,
            private::REFUSE => Refuse { stub: a },
            private::SPIN => Spin,
            private::CRASH => Crash { signal: a as i32, is_overflow: b != 0, is_null: c != 0 },
            _ => return None,
        }
    }))
}
