//! The remaining system calls: identity, limits, memory and random bytes. Any other is refused.

use super::call::{Call, Reply, Stop, errno, refuse};
use super::descriptors::{DESCRIPTORS_MAX, Object};
use super::poll::Epoll;
use super::threads::ThreadId;
use super::{Os, UNLISTED};
use crate::abi::{PAGE, PROCESSORS};

/// Linux returns no more from one `getrandom`.
const RANDOM_MAX: usize = (32 << 20) - 1;

/// From linux/prctl.h.
const PR_GET_AUXV: i32 = 0x4155_5856;

/// Names for the calls that programs are known to make and we refuse.
const NAMES: &[(i64, &str)] = {
    macro_rules! names {
        ($($call:ident)+) => { &[$((libc::$call, stringify!($call))),+] };
    }
    names! {
        SYS_brk SYS_chmod SYS_chown SYS_clone SYS_clone3 SYS_execve SYS_fchown SYS_fork SYS_getxattr SYS_inotify_init1
        SYS_io_setup SYS_io_uring_setup SYS_kill SYS_memfd_create SYS_mount SYS_msync SYS_openat2 SYS_pidfd_open
        SYS_pselect6 SYS_recvmmsg SYS_select SYS_sendfile SYS_sendmmsg SYS_setuid SYS_signalfd4 SYS_splice SYS_symlink
        SYS_symlinkat SYS_tgkill SYS_timer_create SYS_utimensat SYS_vfork SYS_wait4 SYS_waitid
    }
};

/// What to do about a function or system call that is not simulated.
pub fn remedy(name: &str) -> &'static str {
    let is = |words: &[&str]| words.iter().any(|word| name.contains(word));
    if is(&["spawn", "fork", "exec", "clone", "wait", "system", "pidfd"]) {
        "a process cannot start another: make the other program a node of its own"
    } else if is(&["io_uring", "io_setup"]) {
        "choose the library's backend with epoll or ordinary files"
    } else if is(&["SSL_", "OPENSSL_", "EVP_", "CRYPTO_", "dlopen"]) || name.starts_with("_Z") {
        "shared libraries are outside the simulation: link this one statically, often with a feature `vendored`"
    } else {
        UNLISTED
    }
}

impl Os {
    pub(super) fn entropy(&mut self, len: usize) -> Vec<u8> {
        std::iter::repeat_with(|| self.entropy.bits().to_le_bytes()).flatten().take(len.min(RANDOM_MAX)).collect()
    }

    #[allow(non_upper_case_globals, reason = "they are the names of Linux")]
    pub(super) fn system_call(&mut self, call: &Call) -> Reply {
        #[allow(clippy::wildcard_imports, reason = "most arms name a constant of Linux")]
        use libc::*;
        let open = |os: &mut Os, object, flags| Ok(os.descriptors.open(object, flags | O_RDWR)?.descriptor);
        match call.number {
            SYS_getrandom => {
                let bytes = self.entropy(call.size(1));
                call.pointer(0).bytes_mut(bytes.len())?.copy_from_slice(&bytes);
                Ok(bytes.len())
            }
            SYS_epoll_create | SYS_epoll_create1 => open(self, Object::Epoll(Epoll::default()), 0),
            SYS_eventfd2 => {
                let (value, flags) = (u64::from(call.int(0) as u32), call.int(1));
                open(self, Object::Counter { value, is_semaphore: flags & EFD_SEMAPHORE != 0 }, flags & O_NONBLOCK)
            }
            SYS_mmap | SYS_munmap | SYS_mremap | SYS_mprotect | SYS_madvise => self.memory_call(call),
            SYS_getpid => Ok(ThreadId::default().number() as usize),
            SYS_gettid => Ok(self.threads.current.number() as usize),
            SYS_getppid => Ok(1),
            SYS_getuid | SYS_geteuid | SYS_getgid | SYS_getegid => Ok(1000),
            SYS_uname => call.pointer(0).fill(|names| self.name_system(names)).map(|()| 0),
            SYS_sched_getaffinity if call.size(1) >= size_of::<u64>() => {
                call.pointer(2).bytes_mut(call.size(1))?.fill(0);
                call.pointer(2).write((1_u64 << PROCESSORS) - 1).map(|()| size_of::<u64>())
            }
            SYS_getcpu => {
                let mut wanted = [call.pointer(0), call.pointer(1)].into_iter().filter(|at| !at.is_null());
                wanted.try_for_each(|at| at.write(0_u32)).map(|()| 0)
            }
            SYS_getrusage => call.pointer(1).fill(|_: &mut rusage| {}).map(|()| 0),
            SYS_sysinfo => {
                let fill = |it: &mut sysinfo| (it.totalram, it.freeram, it.mem_unit) = (4 << 30, 2 << 30, 1);
                call.pointer(0).fill(fill).map(|()| 0)
            }
            SYS_getrlimit => call.pointer(1).write(limit(call.int(0))).map(|()| 0),
            SYS_prlimit64 if !call.pointer(3).is_null() => call.pointer(3).write(limit(call.int(1))).map(|()| 0),
            SYS_prctl if call.int(0) == PR_SET_NAME => {
                self.threads.rename(call.pointer(1).string()?);
                Ok(0)
            }
            SYS_prctl if call.int(0) == PR_GET_AUXV => auxiliary_vector(call),
            // What an old or restricted Linux answers, and programs are prepared for.
            SYS_prctl => errno(EINVAL),
            SYS_membarrier | SYS_rseq | SYS_mbind | SYS_get_mempolicy | SYS_epoll_pwait2 => errno(ENOSYS),
            // These change nothing that a simulated process could observe.
            SYS_sched_yield
            | SYS_sched_setaffinity
            | SYS_setrlimit
            | SYS_prlimit64
            | SYS_mlock
            | SYS_munlock
            | SYS_rt_sigprocmask
            | SYS_rt_sigaction
            | SYS_sigaltstack => Ok(0),
            number => match NAMES.iter().find(|(known, _)| *known == number).map(|(_, name)| &name["SYS_".len()..]) {
                Some(name) => refuse(format!("the system call `{name}`"), remedy(name)),
                None => refuse(format!("the system call with the number {number}"), UNLISTED),
            },
        }
    }

    fn memory_call(&mut self, call: &Call) -> Reply {
        let (at, len) = (call.size(0), call.size(1));
        let result = match call.number {
            libc::SYS_mmap if call.int(3) & libc::MAP_ANONYMOUS == 0 => {
                return refuse("`mmap` of a file", "configure the library to read and write the file instead");
            }
            libc::SYS_mmap => self.pages.map(at, len, call.int(2), call.int(3)),
            libc::SYS_munmap => self.pages.unmap(at, len),
            libc::SYS_mremap => self.pages.remap(at, len, call.size(2), call.int(3)),
            libc::SYS_mprotect => self.pages.protect(at, len, call.int(2)),
            _ => match call.int(2) {
                libc::MADV_DONTNEED => self.pages.discard(at, len),
                0..=libc::MADV_PAGEOUT => Ok(0),
                _ => Err(libc::EINVAL),
            },
        };
        result.map_err(Stop::Errno)
    }

    fn name_system(&self, names: &mut libc::utsname) {
        let libc::utsname { sysname, nodename, release, machine, .. } = names;
        let all = [(sysname, "Linux"), (nodename, &self.setup.name), (release, "6.1.0"), (machine, "x86_64")];
        for (field, text) in all {
            field[..64].iter_mut().zip(text.bytes()).for_each(|(to, byte)| *to = byte as libc::c_char);
        }
    }
}

/// rustix asks for it, and panics without it. It names no vDSO, whose clocks would be the real ones.
fn auxiliary_vector(call: &Call) -> Reply {
    let entries = [[libc::AT_PAGESZ, PAGE as u64], [libc::AT_CLKTCK, 100], [libc::AT_NULL, 0]];
    let bytes: Vec<u8> = entries.into_iter().flatten().flat_map(u64::to_ne_bytes).collect();
    let len = bytes.len().min(call.size(2));
    call.pointer(1).bytes_mut(len)?.copy_from_slice(&bytes[..len]);
    Ok(bytes.len())
}

fn limit(resource: i32) -> libc::rlimit {
    let most = if resource as u32 == libc::RLIMIT_NOFILE { DESCRIPTORS_MAX as u64 } else { libc::RLIM_INFINITY };
    libc::rlimit { rlim_cur: most, rlim_max: most }
}
