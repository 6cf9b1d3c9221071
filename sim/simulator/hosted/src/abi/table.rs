//! The table of system calls. Decoding, dispatch, the names in messages and the book's lists all come from it.
//!
//! A row is `NAMES: LEVEL => CALL, cloexec if CONDITION;`. `CALL` gives the arguments `a` to `f` their names and types,
//! and its variant selects the handler. Without it, the level alone decides the answer. `CONDITION` says whether
//! `execve` closes the descriptors that the call opens.
//!
//! A row turns registers into pointers, so check it against the call's page in section 2 of the manual.
//! If the call has flags, list them in [`super::flags`].

#![allow(non_upper_case_globals, clippy::wildcard_imports, reason = "each row names a constant of Linux and a variant")]

use super::Registers;
use super::arguments::*;
use super::memory::{In, Out, Sink, Source, ValueResult};
use super::messages::{Batch, incoming, outgoing};
use super::process::{ChildReport, CredentialCall::*, IdKind, PrivilegeCall::*, ProcessCall};
use super::signal::{Receiver, SignalCall};
use super::syscall::Syscall::{Answered, End, Name, Privilege, Process, Signal, System, Thread, Time, Watch};
use super::syscall::{MetadataCall::*, NewSocket::*, *};
use libc::*;

// The crate `libc` lacks or deprecates these numbers.
const SYS_create_module: i64 = 174;
const SYS_get_kernel_syms: i64 = 177;
const SYS_query_module: i64 = 178;
const SYS_io_pgetevents: i64 = 333;
const NO_FOLLOW: usize = AT_SYMLINK_NOFOLLOW as usize;

/// How far the simulator supports a system call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    /// The simulated Linux answers the call, at least for some arguments.
    Simulated,
    /// The call concerns memory mappings, so every back end answers it itself.
    Mapping,
    /// A back end that has processes answers the call itself. With any other, the call fails the run.
    NeedsProcesses,
    /// The call succeeds without an effect.
    Ignored,
    /// The call returns this error number.
    Fails(i32),
    /// The call returns `ENOSYS`, or fails the run if the role is strict.
    Missing,
}

/// The name of a system call, as the manual spells it.
pub fn name(number: i64) -> Option<&'static str> {
    CONSTANTS.iter().find(|(known, _)| *known == number)?.1.strip_prefix("SYS_")
}

/// The numbers of all calls in the table.
pub fn numbers() -> impl Iterator<Item = i64> {
    CONSTANTS.iter().map(|(number, _)| *number)
}

/// Expands to its first argument, which lets an optional part of a row have a default.
macro_rules! first {
    ($first:expr $(, $default:expr)?) => {
        $first
    };
}

macro_rules! system_calls {
    ([$($argument:ident),+] $($($name:ident)|+: $level:expr $(=> $call:expr)? $(, cloexec if $closes:expr)?;)+) => {
        const CONSTANTS: &[(i64, &str)] = &[$($(($name, stringify!($name)),)+)+];

        #[inline]
        pub(crate) fn level(number: i64) -> Level {
            use Level::*;
            match number {
                $($($name)|+ => $level,)+
                _ => Missing,
            }
        }

        /// Whether the descriptors that this call opens stay open after `execve`.
        #[inline]
        #[allow(unused_variables, reason = "no call has such a flag among its last arguments")]
        pub fn opens_inheritable(&[number, $($argument),+]: &Registers) -> bool {
            !match number as i64 {
                $($($name)|+ => first!($($closes,)? false),)+
                _ => false,
            }
        }

        /// # Safety
        /// The precondition is that of [`super::decode()`].
        #[inline]
        pub(super) unsafe fn decode(&[number, $($argument),+]: &Registers) -> Syscall<'_> {
            // SAFETY: each row gives a pointer the type, length and direction that Linux documents for it.
            unsafe {
                match number as i64 {
                    $($($name)|+ => first!($($call,)? Syscall::Other),)+
                    _ => Syscall::Other,
                }
            }
        }
    };
}

system_calls! {
    [a, b, c, d, e, f]

    // Descriptors of any kind.
    SYS_read: Simulated => descriptor(a, DescriptorCall::Read { into: Ok(Sink::new(b, c)) });
    SYS_readv: Simulated => descriptor(a, DescriptorCall::Read { into: Sink::vectored(b, c as i32) });
    SYS_write: Simulated => descriptor(a, DescriptorCall::Write { from: Ok(Source::new(b, c)) });
    SYS_writev: Simulated => descriptor(a, DescriptorCall::Write { from: Source::vectored(b, c as i32) });
    SYS_close: Simulated => descriptor(a, DescriptorCall::Close);
    SYS_close_range: Simulated => System(SystemCall::CloseRange { first: a as u32, last: b as u32, flags: c as u32 });
    SYS_dup: Simulated => descriptor(a, DescriptorCall::Duplicate);
    SYS_dup2: Simulated => descriptor(a, DescriptorCall::DuplicateTo { new: b as i32, must_differ: false });
    SYS_dup3: Simulated => descriptor(a, DescriptorCall::DuplicateTo { new: b as i32, must_differ: true }),
        cloexec if has_cloexec(c);
    SYS_fcntl: Simulated => descriptor(a, fcntl_command(b as i32, c)), cloexec if b as i32 == F_DUPFD_CLOEXEC;
    SYS_ioctl: Simulated => descriptor(a, ioctl_request(b as u32, c));
    SYS_eventfd: Simulated => System(SystemCall::EventFd { value: a as u32, flags: 0 });
    SYS_eventfd2: Simulated => System(SystemCall::EventFd { value: a as u32, flags: b as i32 }),
        cloexec if has_cloexec(b);

    // Waiting for descriptors.
    SYS_epoll_create: Simulated => System(SystemCall::CreateEpoll);
    SYS_epoll_create1: Simulated => System(SystemCall::CreateEpoll), cloexec if has_cloexec(a);
    SYS_epoll_ctl: Simulated => polling(epoll_change(a, b as i32, c, d));
    SYS_epoll_wait: Simulated => polling(epoll_events(a, b, c, d));
    SYS_epoll_pwait: Simulated => masked(epoll_events(a, b, c, d), Ok(e));
    SYS_poll: Simulated => polling(PollCall::Poll { requests: In::new(a, b), into: Out::new(a, b), millis: c as i32 });
    SYS_ppoll: Simulated =>
        masked(PollCall::Ppoll { requests: In::new(a, b), into: Out::new(a, b), timeout: input(c) }, Ok(d));
    SYS_select: Simulated => polling(selection(a as i32, [b, c, d], e, 1_000));
    SYS_pselect6: Simulated =>
        masked(selection(a as i32, [b, c, d], e, 1), if f == 0 { Ok(0) } else { input(f).read() });

    // Sockets and pipes.
    SYS_socket: Simulated =>
        Syscall::NewSocket(Single { family: a as i32, type_and_flags: b as i32, protocol: c as i32 }),
        cloexec if has_cloexec(b);
    SYS_socketpair: Simulated =>
        Syscall::NewSocket(Pair { family: a as i32, type_and_flags: b as i32, into: Out::new(d, 2) }),
        cloexec if has_cloexec(b);
    SYS_pipe: Simulated => Syscall::NewSocket(Pipe { into: Out::new(a, 2), flags: 0 });
    SYS_pipe2: Simulated => Syscall::NewSocket(Pipe { into: Out::new(a, 2), flags: b as i32 }),
        cloexec if has_cloexec(b);
    SYS_bind: Simulated => on_socket(a, SocketCall::Bind { address: address(b, c) });
    SYS_listen: Simulated => on_socket(a, SocketCall::Listen { backlog: b as i32 });
    SYS_accept: Simulated => on_socket(a, SocketCall::Accept { peer: peer(b, c), flags: 0 });
    SYS_accept4: Simulated => on_socket(a, SocketCall::Accept { peer: peer(b, c), flags: d as i32 }),
        cloexec if has_cloexec(d);
    SYS_connect: Simulated => on_socket(a, SocketCall::Connect { address: address(b, c) });
    SYS_shutdown: Simulated => on_socket(a, SocketCall::Shutdown { how: b as i32 });
    SYS_sendto: Simulated => on_socket(a, send_to(Source::new(b, c), d as i32, e, f));
    SYS_sendmsg: Simulated => on_socket(a, SocketCall::Send(outgoing(b, c as i32)));
    SYS_sendmmsg: Simulated => on_socket(a, SocketCall::SendMany(Batch::new(b, c as u32, d as i32, outgoing)));
    SYS_recvfrom: Simulated => on_socket(a, receive_from(Sink::new(b, c), d as i32, peer(e, f)));
    SYS_recvmsg: Simulated => on_socket(a, SocketCall::Receive(incoming(b, c as i32))),
        cloexec if c as i32 & MSG_CMSG_CLOEXEC != 0;
    SYS_recvmmsg: Simulated =>
        on_socket(a, SocketCall::ReceiveMany { batch: Batch::new(b, c as u32, d as i32, incoming), timeout: input(e) }),
        cloexec if d as i32 & MSG_CMSG_CLOEXEC != 0;
    SYS_getsockname: Simulated => on_socket(a, SocketCall::Address { is_local: true, into: ValueResult::new(b, c) });
    SYS_getpeername: Simulated => on_socket(a, SocketCall::Address { is_local: false, into: ValueResult::new(b, c) });
    SYS_getsockopt: Simulated =>
        on_socket(a, SocketCall::GetOption { level: b as i32, name: c as i32, into: ValueResult::new(d, e) });
    SYS_setsockopt: Simulated =>
        on_socket(a, SocketCall::SetOption { level: b as i32, name: c as i32, value: option_value(d, e) });

    // The contents of files. Not even `sync_file_range` makes anything durable.
    SYS_pread64: Simulated => data(a, DataCall::ReadAt { into: Ok(Sink::new(b, c)), offset: d as i64 });
    SYS_preadv: Simulated => data(a, DataCall::ReadAt { into: Sink::vectored(b, c as i32), offset: d as i64 });
    SYS_pwrite64: Simulated => data(a, DataCall::WriteAt { from: Ok(Source::new(b, c)), offset: d as i64 });
    SYS_pwritev: Simulated => data(a, DataCall::WriteAt { from: Source::vectored(b, c as i32), offset: d as i64 });
    SYS_getdents64: Simulated => data(a, DataCall::List { into: Out::new(b, c as u32 as usize) });
    SYS_lseek: Simulated => data(a, DataCall::Seek { by: b as i64, whence: c as i32 });
    SYS_ftruncate: Simulated => data(a, DataCall::Truncate { len: b as i64 });
    SYS_fallocate: Simulated => data(a, DataCall::Allocate { mode: b as i32, offset: c as i64, len: d as i64 });
    SYS_flock: Simulated => data(a, DataCall::Lock { operation: b as i32 });
    SYS_fsync: Simulated => data(a, DataCall::Sync { is_data_only: false });
    SYS_fdatasync: Simulated => data(a, DataCall::Sync { is_data_only: true });
    SYS_syncfs: Simulated => data(a, DataCall::SyncDisk);
    SYS_sync: Simulated => System(SystemCall::Sync);
    SYS_fadvise64 | SYS_readahead | SYS_sync_file_range: Ignored => data(a, DataCall::Hint);
    SYS_preadv2: Simulated => match d as i64 {
        -1 => descriptor(a, DescriptorCall::Read { into: Sink::vectored(b, c as i32) }),
        offset => data(a, DataCall::ReadAt { into: Sink::vectored(b, c as i32), offset }),
    };
    SYS_pwritev2: Simulated => Syscall::WriteWithFlags {
        descriptor: a as i32, from: Source::vectored(b, c as i32), offset: d as i64, flags: f as i32,
    };

    // Copies between descriptors.
    SYS_sendfile: Simulated => copying(CopyKind::SendFile, [b, c], [a, 0], d, 0);
    SYS_copy_file_range: Simulated => copying(CopyKind::FileRange, [a, b], [c, d], e, 0);
    SYS_splice: Simulated => copying(CopyKind::Splice, [a, b], [c, d], e, f);
    SYS_tee: Simulated => copying(CopyKind::Tee, [a, 0], [b, 0], c, d);

    // Watching files.
    SYS_inotify_init: Simulated => Watch(WatchCall::Create { flags: 0 });
    SYS_inotify_init1: Simulated => Watch(WatchCall::Create { flags: a as i32 }), cloexec if has_cloexec(a);
    SYS_inotify_add_watch: Simulated => Watch(WatchCall::Add { descriptor: a as i32, path: path(b), mask: c as u32 });
    SYS_inotify_rm_watch: Simulated => Watch(WatchCall::Remove { descriptor: a as i32, watch: b as i32 });

    // The names of files.
    SYS_open: Simulated => Name(NameCall::Open { path: path(a), flags: b as i32, mode: c as i32 }),
        cloexec if has_cloexec(b);
    SYS_openat: Simulated => Name(NameCall::Open { path: path_at(a, b), flags: c as i32, mode: d as i32 }),
        cloexec if has_cloexec(c);
    SYS_creat: Simulated => Name(NameCall::Open { path: path(a), flags: O_CREAT | O_WRONLY | O_TRUNC, mode: b as i32 });
    SYS_mknod: Simulated => Name(NameCall::MakeNode { path: path(a), mode: b as i32 });
    SYS_mknodat: Simulated => Name(NameCall::MakeNode { path: path_at(a, b), mode: c as i32 });
    SYS_mkdir: Simulated => Name(NameCall::MakeDirectory { path: path(a), mode: b as i32 });
    SYS_mkdirat: Simulated => Name(NameCall::MakeDirectory { path: path_at(a, b), mode: c as i32 });
    SYS_rmdir: Simulated => Name(NameCall::Remove { path: path(a), flags: AT_REMOVEDIR });
    SYS_unlink: Simulated => Name(NameCall::Remove { path: path(a), flags: 0 });
    SYS_unlinkat: Simulated => Name(NameCall::Remove { path: path_at(a, b), flags: c as i32 });
    SYS_rename: Simulated => Name(NameCall::Rename { old: path(a), new: path(b), flags: 0 });
    SYS_renameat: Simulated => Name(NameCall::Rename { old: path_at(a, b), new: path_at(c, d), flags: 0 });
    SYS_renameat2: Simulated => Name(NameCall::Rename { old: path_at(a, b), new: path_at(c, d), flags: e as u32 });
    SYS_link: Simulated => Name(NameCall::Link { old: path(a), new: path(b), flags: 0 });
    SYS_linkat: Simulated => Name(NameCall::Link { old: path_at(a, b), new: path_at(c, d), flags: e as i32 });
    SYS_symlink: Simulated => Name(NameCall::MakeLink { target: text(a), path: path(b) });
    SYS_symlinkat: Simulated => Name(NameCall::MakeLink { target: text(a), path: path_at(b, c) });
    SYS_readlink: Simulated => Name(NameCall::ReadLink { path: path(a), into: array(b, c) });
    SYS_readlinkat: Simulated => Name(NameCall::ReadLink { path: path_at(a, b), into: array(c, d) });
    SYS_truncate: Simulated => Name(NameCall::Truncate { path: path(a), len: b as i64 });
    SYS_getcwd: Simulated => Name(NameCall::WorkingDirectory { into: Out::new(a, b) });
    SYS_chdir: Simulated => Name(NameCall::ChangeDirectory { path: path(a) });
    SYS_fchdir: Simulated => Name(NameCall::ChangeToOpenDirectory { descriptor: a as i32 });
    SYS_umask: Simulated => Name(NameCall::Umask { mask: a as u32 });

    // The metadata of files. On x86-64, glibc's structures have the layout of Linux's.
    SYS_stat: Simulated => on_path(path(a), 0, Stat { into: output(b) });
    SYS_lstat: Simulated => on_path(path(a), NO_FOLLOW, Stat { into: output(b) });
    SYS_fstat: Simulated => on_file(a, Stat { into: output(b) });
    SYS_newfstatat: Simulated => on_path(path_at(a, b), d, Stat { into: output(c) });
    SYS_statx: Simulated => on_path(path_at(a, b), c, Statx { into: output(e) });
    SYS_statfs: Simulated => on_path(path(a), 0, Statfs { into: output(b) });
    SYS_fstatfs: Simulated => on_file(a, Statfs { into: output(b) });
    SYS_access: Simulated => on_path(path(a), 0, Access { mode: b as i32 });
    SYS_faccessat: Simulated => on_path(path_at(a, b), 0, Access { mode: c as i32 });
    SYS_faccessat2: Simulated => on_path(path_at(a, b), d, Access { mode: c as i32 });
    SYS_chmod: Simulated => on_path(path(a), 0, SetMode { mode: b as i32 });
    SYS_fchmod: Simulated => on_file(a, SetMode { mode: b as i32 });
    SYS_fchmodat: Simulated => on_path(path_at(a, b), 0, SetMode { mode: c as i32 });
    SYS_chown: Simulated => on_path(path(a), 0, SetOwner { user: b as i32, group: c as i32 });
    SYS_lchown: Simulated => on_path(path(a), NO_FOLLOW, SetOwner { user: b as i32, group: c as i32 });
    SYS_fchown: Simulated => on_file(a, SetOwner { user: b as i32, group: c as i32 });
    SYS_fchownat: Simulated => on_path(path_at(a, b), e, SetOwner { user: c as i32, group: d as i32 });
    SYS_utimensat: Simulated => match b {
        0 => on_file(a, SetTimes { times: input(c) }),
        _ => on_path(path_at(a, b), d, SetTimes { times: input(c) }),
    };
    SYS_listxattr: Simulated => on_path(path(a), 0, ListAttributes);
    SYS_llistxattr: Simulated => on_path(path(a), NO_FOLLOW, ListAttributes);
    SYS_flistxattr: Simulated => on_file(a, ListAttributes);
    SYS_getxattr | SYS_setxattr | SYS_removexattr: Fails(ENOTSUP) => on_path(path(a), 0, Attribute);
    SYS_lgetxattr | SYS_lsetxattr | SYS_lremovexattr: Fails(ENOTSUP) => on_path(path(a), NO_FOLLOW, Attribute);
    SYS_fgetxattr | SYS_fsetxattr | SYS_fremovexattr: Fails(ENOTSUP) => on_file(a, Attribute);

    // Clocks and timers.
    SYS_clock_gettime: Simulated => Time(TimeCall::Read { clock: a as i32, into: output(b) });
    SYS_clock_getres: Simulated => Time(TimeCall::Resolution { into: output(b) });
    SYS_gettimeofday: Simulated => Time(TimeCall::TimeOfDay { into: output(a), zone: output(b) });
    SYS_time: Simulated => Time(TimeCall::Seconds { into: output(a) });
    SYS_nanosleep: Simulated =>
        Time(TimeCall::Sleep { clock: CLOCK_MONOTONIC, flags: 0, time: input(a), left: output(b) });
    SYS_clock_nanosleep: Simulated =>
        Time(TimeCall::Sleep { clock: a as i32, flags: b as i32, time: input(c), left: output(d) });
    SYS_timerfd_create: Simulated => Time(TimeCall::CreateTimer { clock: a as i32, flags: b as i32 }),
        cloexec if has_cloexec(b);
    SYS_timerfd_settime: Simulated =>
        Time(TimeCall::SetTimer { descriptor: a as i32, flags: b as i32, new: input(c), old: output(d) });
    SYS_timerfd_gettime: Simulated => Time(TimeCall::ReadTimer { descriptor: a as i32, into: output(b) });

    // Signals. For Linux, a set of signals is one word.
    SYS_rt_sigaction: Simulated => Signal(SignalCall::Action { signal: a as i32, new: input(b), old: output(c) });
    SYS_rt_sigprocmask: Simulated => Signal(SignalCall::Mask { how: a as i32, new: input(b), old: output(c) });
    SYS_rt_sigpending: Simulated => Signal(SignalCall::Pending { into: output(a) });
    SYS_rt_sigsuspend: Simulated => Signal(SignalCall::Suspend { mask: input(a) });
    SYS_rt_sigtimedwait: Simulated => Signal(SignalCall::Wait { set: input(a), info: output(b), timeout: input(c) });
    SYS_sigaltstack: Simulated => Signal(SignalCall::Stack { new: input(a), old: output(b) });
    SYS_signalfd: Simulated => Signal(SignalCall::Watch { descriptor: a as i32, set: input(b), flags: 0 });
    SYS_signalfd4: Simulated => Signal(SignalCall::Watch { descriptor: a as i32, set: input(b), flags: d as i32 }),
        cloexec if has_cloexec(d);
    SYS_kill: Simulated => send_signal(Receiver::Processes(a as i32), b, None);
    SYS_tkill: Simulated => send_signal(Receiver::Thread { process: None, thread: a as u32 }, b, None);
    SYS_tgkill: Simulated => send_signal(Receiver::Thread { process: Some(a as u32), thread: b as u32 }, c, None);
    SYS_rt_sigqueueinfo: Simulated => send_signal(Receiver::Processes(a as i32), b, Some(input(c)));
    SYS_rt_tgsigqueueinfo: Simulated =>
        send_signal(Receiver::Thread { process: Some(a as u32), thread: b as u32 }, c, Some(input(d)));
    SYS_pause: Simulated => Signal(SignalCall::Pause);
    SYS_alarm: Simulated => Signal(SignalCall::Alarm { seconds: a as u32 });
    SYS_getitimer: Simulated => Signal(SignalCall::Timer { which: a as i32, new: input(0), old: output(b) });
    SYS_setitimer: Simulated => Signal(SignalCall::Timer { which: a as i32, new: input(b), old: output(c) });

    // Processes and threads. `sched_yield` needs no handler, because the scheduler sees every call.
    SYS_getpid: Simulated => Process(ProcessCall::Id);
    SYS_getppid: Simulated => Process(ProcessCall::Parent);
    SYS_getpgrp: Simulated => Process(ProcessCall::Group { process: 0 });
    SYS_getpgid: Simulated => Process(ProcessCall::Group { process: a as u32 });
    SYS_setpgid: Simulated => Process(ProcessCall::SetGroup { process: a as u32, group: b as u32 });
    SYS_getsid: Simulated => Process(ProcessCall::Session { process: a as u32 });
    SYS_setsid: Simulated => Process(ProcessCall::NewSession);
    SYS_wait4: Simulated => child_wait(Some(a as i32), c as i32 | WEXITED, ChildReport::Status(output(b)), output(d));
    SYS_waitid: Simulated => child_wait(selector(a, b as i32), d as i32, ChildReport::Info(output(c)), output(e));
    SYS_prctl: Simulated => prctl_option(a as i32, b, c);
    SYS_gettid: Simulated => Thread(ThreadCall::Id);
    SYS_futex: Simulated => Thread(futex_operation(a, b as i32, c as i32, d, f as u32));
    SYS_sched_yield: Simulated => Answered(Ok(0));
    SYS_exit: Simulated => End(EndCall::ExitThread);
    SYS_exit_group: Simulated => End(EndCall::Exit { code: a as i32 });

    // Limits, credentials and priorities.
    SYS_getrlimit: Simulated => Privilege(Limit { process: 0, resource: a as u32, new: None, old: Some(output(b)) });
    SYS_setrlimit: Simulated => Privilege(Limit { process: 0, resource: a as u32, new: Some(input(b)), old: None });
    SYS_prlimit64: Simulated => Privilege(Limit {
        process: a as u32, resource: b as u32, new: (c != 0).then(|| input(c)), old: (d != 0).then(|| output(d)),
    });
    SYS_getuid: Simulated => credential(Id { kind: IdKind::User, is_effective: false });
    SYS_geteuid: Simulated => credential(Id { kind: IdKind::User, is_effective: true });
    SYS_getgid: Simulated => credential(Id { kind: IdKind::Group, is_effective: false });
    SYS_getegid: Simulated => credential(Id { kind: IdKind::Group, is_effective: true });
    SYS_getresuid: Simulated => credential(Ids(IdKind::User, [output(a), output(b), output(c)]));
    SYS_getresgid: Simulated => credential(Ids(IdKind::Group, [output(a), output(b), output(c)]));
    SYS_getgroups: Simulated => credential(Groups { into: array(b, a) });
    SYS_setgroups: Simulated => credential(SetGroups { list: In::new(b, a as u32 as usize) });
    SYS_setuid: Simulated => credential(SetId(IdKind::User, a as u32));
    SYS_setgid: Simulated => credential(SetId(IdKind::Group, a as u32));
    SYS_setreuid: Simulated => credential(SetPair(IdKind::User, [a, b].map(new_id)));
    SYS_setregid: Simulated => credential(SetPair(IdKind::Group, [a, b].map(new_id)));
    SYS_setresuid: Simulated => credential(SetIds(IdKind::User, [a, b, c].map(new_id)));
    SYS_setresgid: Simulated => credential(SetIds(IdKind::Group, [a, b, c].map(new_id)));
    SYS_chroot: Simulated => credential(ChangeRoot { path: text(a) });
    SYS_capget: Simulated => credential(Capabilities { header: input(a), version: output(a), into: output(b) });
    SYS_capset: Simulated => credential(SetCapabilities { header: input(a), version: output(a), sets: input(b) });
    SYS_getpriority: Simulated => Privilege(Niceness { which: a as u32, who: b as u32 });
    SYS_setpriority: Simulated => Privilege(SetNiceness { which: a as u32, who: b as u32, value: c as i32 });
    SYS_sched_getscheduler: Simulated => Privilege(Policy { thread: a as u32 });
    SYS_sched_setscheduler: Simulated => Privilege(SetPolicy { thread: a as u32, policy: b as i32 });
    SYS_sched_getparam: Simulated => Privilege(Priority { into: output(b) });
    SYS_sched_get_priority_min: Simulated => Privilege(PriorityBound { policy: a as i32, of_real_time: 1 });
    SYS_sched_get_priority_max: Simulated => Privilege(PriorityBound { policy: a as i32, of_real_time: 99 });

    // No process has these privileges.
    SYS_unshare: Fails(EPERM);
    SYS_acct | SYS_clock_settime | SYS_delete_module | SYS_finit_module | SYS_fsmount | SYS_fsopen | SYS_fspick
    | SYS_init_module | SYS_ioperm | SYS_iopl | SYS_kexec_file_load | SYS_kexec_load | SYS_mount | SYS_mount_setattr
    | SYS_move_mount | SYS_open_by_handle_at | SYS_pivot_root | SYS_reboot | SYS_setdomainname | SYS_sethostname
    | SYS_setns | SYS_settimeofday | SYS_swapoff | SYS_swapon | SYS_syslog | SYS_umount2 | SYS_vhangup: Fails(EPERM);

    // The machine.
    SYS_getrandom: Simulated => System(SystemCall::Random { into: Out::new(a, b) });
    SYS_uname: Simulated => System(SystemCall::Uname { into: output(a) });
    SYS_sysinfo: Simulated => System(SystemCall::Info { into: output(a) });
    SYS_times: Simulated => System(SystemCall::Times { into: output(a) });
    SYS_getrusage: Simulated => System(SystemCall::Usage { into: output(b) });
    SYS_getcpu: Simulated => System(SystemCall::Processor { processor: output(a), node: output(b) });
    SYS_sched_getaffinity: Simulated => System(SystemCall::Affinity { into: Out::new(c, b as u32 as usize) });

    // The back end answers these calls, because it owns the program's memory and registers.
    SYS_mmap | SYS_munmap | SYS_mremap | SYS_mprotect | SYS_madvise | SYS_msync: Mapping;
    SYS_arch_prctl | SYS_brk | SYS_clone | SYS_execve | SYS_fork | SYS_get_robust_list | SYS_rt_sigreturn
    | SYS_set_robust_list | SYS_set_tid_address | SYS_shmat | SYS_shmctl | SYS_shmdt | SYS_shmget
    | SYS_vfork: NeedsProcesses;

    // These calls change nothing that a simulated process could observe.
    SYS_ioprio_get | SYS_ioprio_set | SYS_mlock | SYS_mlockall | SYS_munlock | SYS_munlockall | SYS_sched_setaffinity
    | SYS_sched_setparam: Ignored;

    // An old or restricted Linux lacks these calls too, so programs have a fallback.
    SYS_epoll_pwait2 | SYS_fchmodat2 | SYS_get_mempolicy | SYS_io_setup | SYS_io_uring_setup | SYS_mbind
    | SYS_membarrier | SYS_memfd_create | SYS_openat2 | SYS_perf_event_open | SYS_rseq | SYS_sched_getattr
    | SYS_sched_setattr | SYS_set_mempolicy: Fails(ENOSYS);

    // Language runtimes try these calls, and do without them.
    SYS_clone3 | SYS_mincore | SYS_pidfd_open | SYS_pkey_alloc | SYS_seccomp | SYS_timer_create: Fails(ENOSYS);

    SYS__sysctl | SYS_add_key | SYS_adjtimex | SYS_afs_syscall | SYS_bpf | SYS_clock_adjtime
    | SYS_create_module | SYS_epoll_ctl_old | SYS_epoll_wait_old | SYS_execveat | SYS_fanotify_init | SYS_fanotify_mark
    | SYS_fsconfig | SYS_futex_waitv | SYS_futimesat | SYS_get_kernel_syms | SYS_get_thread_area | SYS_getdents
    | SYS_getpmsg | SYS_io_cancel | SYS_io_destroy | SYS_io_getevents | SYS_io_pgetevents | SYS_io_submit
    | SYS_io_uring_enter | SYS_io_uring_register | SYS_kcmp | SYS_keyctl | SYS_landlock_add_rule
    | SYS_landlock_create_ruleset | SYS_landlock_restrict_self | SYS_lookup_dcookie | SYS_memfd_secret
    | SYS_migrate_pages | SYS_mlock2 | SYS_modify_ldt | SYS_move_pages | SYS_mq_getsetattr | SYS_mq_notify | SYS_mq_open
    | SYS_mq_timedreceive | SYS_mq_timedsend | SYS_mq_unlink | SYS_mseal | SYS_msgctl | SYS_msgget | SYS_msgrcv
    | SYS_msgsnd | SYS_name_to_handle_at | SYS_nfsservctl | SYS_open_tree | SYS_personality | SYS_pidfd_getfd
    | SYS_pidfd_send_signal | SYS_pkey_free | SYS_pkey_mprotect | SYS_process_madvise | SYS_process_mrelease
    | SYS_process_vm_readv | SYS_process_vm_writev | SYS_ptrace | SYS_putpmsg | SYS_query_module | SYS_quotactl
    | SYS_quotactl_fd | SYS_remap_file_pages | SYS_request_key | SYS_restart_syscall | SYS_sched_rr_get_interval
    | SYS_security | SYS_semctl | SYS_semget | SYS_semop | SYS_semtimedop | SYS_set_mempolicy_home_node
    | SYS_set_thread_area | SYS_setfsgid | SYS_setfsuid | SYS_sysfs | SYS_timer_delete | SYS_timer_getoverrun
    | SYS_timer_gettime | SYS_timer_settime | SYS_tuxcall | SYS_uselib | SYS_userfaultfd | SYS_ustat | SYS_utime
    | SYS_utimes | SYS_vmsplice | SYS_vserver: Missing;
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_match_their_numbers_on_both_sides_of_the_gap() {
        let numbers = [libc::SYS_read, libc::SYS_rseq, 400, libc::SYS_clone3, -1];
        assert_eq!(numbers.map(super::name), [Some("read"), Some("rseq"), None, Some("clone3"), None]);
        assert_eq!((0..=libc::SYS_rseq).find(|number| super::name(*number).is_none()), None);
    }
}
