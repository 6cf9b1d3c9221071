//! Formats the system calls of a node for `--strace`.

use super::{Next, Os};
use crate::abi::memory::{In, Source, Text};
use crate::abi::syscall::{DataCall, DescriptorCall, FileRef, NameCall, SocketCall, Syscall, WatchCall};
use crate::abi::{Registers, names, table};
use crate::addresses;
use scenario::Mask;
use std::fmt::Arguments;

/// A line shows this many bytes of the data that a call writes.
const DATA_BYTES: usize = 48;
/// The calls by the formats of their arguments: `d` is an `int`, `l` a `long`, `o` a mode, `f` a set of flags, `x` a
/// pointer, and `s` a path, an address or data. Any other call shows all six registers.
const FORMATS: &[(&str, &str)] = &[
    ("", "fork vfork getpid getppid gettid getuid geteuid getgid getegid getpgrp setsid pause sync sched_yield"),
    ("", "rt_sigreturn inotify_init munlockall"),
    ("d", "close dup fsync fdatasync syncfs fchdir exit exit_group alarm getpgid getsid setuid setgid epoll_create"),
    ("dd", "dup2 listen shutdown kill tkill flock setpgid getpriority inotify_rm_watch setreuid setregid"),
    ("ddd", "tgkill fchown setpriority setresuid setresgid"),
    ("dddx", "epoll_ctl"),
    ("dddxx", "getsockopt setsockopt"),
    ("ddf", "dup3 close_range"),
    ("ddx", "fcntl shmctl sched_getaffinity sched_setaffinity"),
    ("ddxfx", "waitid"),
    ("ddxl", "sendfile"),
    ("ddxx", "prlimit64"),
    ("df", "eventfd2 timerfd_create"),
    ("dfd", "socket"),
    ("dfdx", "socketpair"),
    ("dfll", "fallocate"),
    ("dfx", "ioctl"),
    ("dfxx", "clock_nanosleep timerfd_settime"),
    ("dl", "ftruncate"),
    ("dld", "lseek"),
    ("dllf", "fadvise64 sync_file_range"),
    ("do", "fchmod"),
    ("dsd", "bind connect writev"),
    ("dsds", "renameat"),
    ("dsdsf", "renameat2 linkat"),
    ("dsf", "unlinkat faccessat sendmsg inotify_add_watch"),
    ("dsff", "faccessat2"),
    ("dsffx", "statx"),
    ("dsfo", "openat"),
    ("dsl", "write"),
    ("dslfsd", "sendto"),
    ("dsll", "pwrite64 pwritev"),
    ("dso", "mkdirat fchmodat mknodat"),
    ("dsxf", "newfstatat utimensat readlinkat"),
    ("dx", "fstat fstatfs clock_gettime clock_getres getrlimit setrlimit getrusage timerfd_gettime prctl"),
    ("dxdd", "epoll_wait epoll_pwait"),
    ("dxdxlf", "splice copy_file_range"),
    ("dxf", "recvmsg shmat"),
    ("dxfx", "wait4"),
    ("dxl", "read readv getdents64"),
    ("dxlfxx", "recvfrom"),
    ("dxll", "pread64 preadv"),
    ("dxx", "accept getsockname getpeername rt_sigaction rt_sigprocmask setitimer"),
    ("dxxf", "accept4 signalfd4"),
    ("dxxxx", "select pselect6"),
    ("f", "epoll_create1 inotify_init1 mlockall"),
    ("o", "umask"),
    ("s", "chdir rmdir unlink"),
    ("sdd", "chown lchown"),
    ("sds", "symlinkat"),
    ("sfo", "open"),
    ("sl", "truncate"),
    ("so", "access mkdir chmod creat mknod"),
    ("ss", "rename link symlink"),
    ("sx", "stat lstat statfs"),
    ("sxl", "readlink listxattr llistxattr"),
    ("x", "brk pipe uname sysinfo time times set_tid_address rt_sigsuspend shmdt"),
    ("xdd", "poll"),
    ("xfdx", "futex"),
    ("xl", "munmap getcwd set_robust_list clone3 mlock munlock"),
    ("xlf", "mprotect madvise msync getrandom shmget"),
    ("xlffdl", "mmap"),
    ("xx", "nanosleep gettimeofday sigaltstack arch_prctl pipe2"),
    ("xxx", "execve rt_sigtimedwait"),
    ("xxxx", "rseq ppoll mremap"),
];

impl Os {
    /// Adds a call to the trace, if this node is traced. A call has no result while it waits, or if it never returns.
    #[inline]
    pub fn trace_call(&mut self, registers: &Registers, syscall: &Syscall<'_>, next: Next) {
        if self.diagnostics.is_traced
            && let Some(name) = table::name(registers[0] as i64)
        {
            let arguments = arguments(name, registers, syscall, &self.setup.mask);
            self.trace_remark(format_args!("{name}({arguments}) {}", result(name, next)));
        }
    }

    /// Adds a line about the running thread to the trace, if this node is traced.
    #[cold]
    pub fn trace_remark(&mut self, text: Arguments<'_>) {
        if self.diagnostics.is_traced && !self.outside.is_replay() {
            let (time, thread) = (self.outside.true_time(), self.threads[self.threads.current].number);
            let text = self.setup.mask.applied_to(text.to_string());
            scenario::trace(format_args!("{time} {}[{thread}] {text}", self.process().program()));
        }
    }
}

#[cold]
fn result(name: &str, next: Next) -> String {
    let (Next::Return(value) | Next::Yield(value)) = next else { return "...".to_owned() };
    match value {
        -4095..0 => format!("= -1 {}", names::error(-value as i32)),
        _ if matches!(name, "mmap" | "mremap" | "brk" | "shmat") => format!("= {value:#x}"),
        _ => format!("= {value}"),
    }
}

#[cold]
fn arguments(name: &str, registers: &Registers, syscall: &Syscall<'_>, mask: &Mask) -> String {
    let row = FORMATS.iter().find(|(_, names)| names.split(' ').any(|known| known == name));
    let mut contents = contents(syscall, mask).into_iter();
    let show = |(format, &value): (char, &usize)| match format {
        'd' if value as i32 == libc::AT_FDCWD => "AT_FDCWD".to_owned(),
        'd' => (value as i32).to_string(),
        'l' => (value as i64).to_string(),
        'o' => format!("0{:o}", value as u32),
        'f' => format!("{:#x}", value as u32),
        's' => contents.next().flatten().unwrap_or_else(|| format!("{value:#x}")),
        _ => format!("{value:#x}"),
    };
    Vec::from_iter(row.map_or("xxxxxx", |(formats, _)| formats).chars().zip(&registers[1..]).map(show)).join(", ")
}

/// What the arguments of the format `s` point to, in their order. An entry is `None` if its pointer is bad.
fn contents(syscall: &Syscall<'_>, mask: &Mask) -> Vec<Option<String>> {
    let data = |from| data(from, mask);
    match *syscall {
        Syscall::Name(NameCall::Rename { old, new, .. } | NameCall::Link { old, new, .. }) => {
            vec![text(old.text), text(new.text)]
        }
        Syscall::Name(NameCall::MakeLink { target, path }) => vec![text(target), text(path.text)],
        Syscall::Name(
            NameCall::Open { path, .. }
            | NameCall::MakeNode { path, .. }
            | NameCall::MakeDirectory { path, .. }
            | NameCall::Remove { path, .. }
            | NameCall::ReadLink { path, .. }
            | NameCall::Truncate { path, .. }
            | NameCall::ChangeDirectory { path },
        )
        | Syscall::Watch(WatchCall::Add { path, .. })
        | Syscall::Metadata { file: FileRef::Path { path, .. }, .. } => vec![text(path.text)],
        Syscall::Descriptor { operation: DescriptorCall::Write { from }, .. }
        | Syscall::Data { operation: DataCall::WriteAt { from, .. }, .. } => vec![from.ok().and_then(data)],
        Syscall::Socket { operation: SocketCall::Send(message), .. } => {
            vec![message.from.ok().and_then(data), message.to.and_then(socket_address)]
        }
        Syscall::Socket { operation: SocketCall::Bind { address } | SocketCall::Connect { address }, .. } => {
            vec![socket_address(address)]
        }
        _ => Vec::new(),
    }
}

fn quoted(bytes: &[u8]) -> String {
    format!("\"{}\"", bytes.escape_ascii())
}

fn text(text: Text<'_>) -> Option<String> {
    Some(quoted(&text.to_vec().ok()?))
}

fn data(from: Source<'_>, mask: &Mask) -> Option<String> {
    let bytes = from.gather(0, DATA_BYTES + mask.longest()).ok()?;
    let shown = mask.head(&bytes, DATA_BYTES);
    Some(quoted(shown) + if from.len() > shown.len() { "..." } else { "" })
}

fn socket_address(address: In<'_, u8>) -> Option<String> {
    let bytes = address.truncated(size_of::<libc::sockaddr_storage>()).to_vec().ok()?;
    match bytes.strip_prefix(&(libc::AF_UNIX as u16).to_ne_bytes()) {
        Some(name @ [0, ..]) => Some(quoted(name)),
        Some(path) => path.split(|byte| *byte == 0).next().map(quoted),
        None => Some(addresses::decode(&bytes)?.to_string()),
    }
}
