//! The remaining system calls: identity, limits and random bytes. Any other is refused.

use super::call::{Reply, Stop, Wait, errno, refuse};
use super::descriptors::Object;
use super::poll::Epoll;
use super::{Os, UNLISTED};
use crate::abi::memory::Sink;
use crate::abi::plain::{SystemInfo, zeroed};
use crate::abi::syscall::{LibraryCall, SystemCall};
use crate::abi::{PAGE, PROCESSORS, STACK};
use std::collections::BTreeMap;

/// Linux returns no more from one `getrandom`, and we no more from a device.
pub const READ_MAX: usize = (32 << 20) - 1;
/// The memory that a node reports.
pub const MEMORY_BYTES: u64 = 4 << 30;
pub const FREE_BYTES: u64 = 2 << 30;
/// Under quirks a name lookup takes up to this long.
const LOOKUP_MICROS_MAX: usize = 2_000;
/// The hard limit of descriptors: `fs.nr_open`.
const DESCRIPTORS_MAX: u64 = 1 << 20;

/// The limits and priorities that the program has set. Only the limit of descriptors has an effect.
#[derive(Default)]
pub struct Limits {
    by_resource: BTreeMap<u32, libc::rlimit>,
    /// By thread.
    priorities: BTreeMap<u32, Priority>,
}

#[derive(Default)]
struct Priority {
    niceness: i32,
    policy: i32,
}

/// What to do about a function or system call that is not simulated.
pub fn remedy(name: &str) -> &'static str {
    let is = |words: &[&str]| words.iter().any(|word| name.contains(word));
    if is(&["spawn", "fork", "exec", "clone", "wait", "system", "pidfd", "popen", "daemon"]) {
        "a process cannot start another: make the other program a node of its own"
    } else if is(&["inotify", "fanotify"]) {
        "poll the files instead, as `notify::PollWatcher` does"
    } else if is(&["shm", "mkfifo", "mq_", "sem_open"]) {
        "a node has only one process: use a channel or shared variables"
    } else if is(&["gethostby", "res_"]) {
        "look names up with `getaddrinfo`"
    } else if is(&["syslog", "openlog"]) {
        "log to the standard error instead"
    } else if is(&["scanf"]) {
        "read with `fgets`, and parse with `strtol` or `strtod`"
    } else if is(&["signalfd"]) {
        "install a handler, or wait with `sigwait`"
    } else if is(&["timer_"]) {
        "use a `timerfd`, or a thread that sleeps"
    } else if is(&["io_uring", "aio_"]) {
        "choose the library's backend with epoll or ordinary files"
    } else if is(&["SSL_", "OPENSSL_", "EVP_", "CRYPTO_", "dlopen"]) || name.starts_with("_Z") {
        "shared libraries are outside the simulation: link this one statically, often with a feature `vendored`"
    } else {
        UNLISTED
    }
}

impl Os {
    pub fn entropy(&mut self, len: usize) -> Vec<u8> {
        std::iter::repeat_with(|| self.entropy.bits().to_le_bytes()).flatten().take(len.min(READ_MAX)).collect()
    }

    pub(super) fn library_call(&mut self, operation: LibraryCall) -> isize {
        match operation {
            LibraryCall::Done(result) => result,
            LibraryCall::LookUp if self.outside.ask_machine(|machine| machine.fails_lookup().into()) != 0 => {
                -libc::EAGAIN as isize
            }
            LibraryCall::LookUp if self.outside.conditions.has_quirks && self.quirks.has_slow_lookups => {
                1 + self.outside.random.below(LOOKUP_MICROS_MAX) as isize
            }
            LibraryCall::LookUp => 0,
        }
    }

    pub(super) fn system_call(&mut self, operation: SystemCall<'_>) -> Reply {
        match operation {
            SystemCall::Random { into } => {
                let bytes = self.entropy(into.len());
                into.write_at(0, &bytes)?;
                return Ok(bytes.len());
            }
            SystemCall::EventFd { value, flags } => {
                let counter = Object::Counter { value: value.into(), is_semaphore: flags & libc::EFD_SEMAPHORE != 0 };
                return Ok(self.descriptors.open(counter, flags & libc::O_NONBLOCK | libc::O_RDWR)?.descriptor);
            }
            // The process has no privileges.
            SystemCall::SetNiceness { value } if value < self.priority().niceness => return errno(libc::EACCES),
            SystemCall::SetNiceness { value } => self.priority().niceness = value.min(19),
            SystemCall::SetPolicy { policy: policy @ (libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE) } => {
                self.priority().policy = policy;
            }
            SystemCall::SetOwner { id: 1000 } => {}
            SystemCall::SetPolicy { .. } | SystemCall::SetOwner { .. } => return errno(libc::EPERM),
            SystemCall::Priority { into } => into.write(0)?,
            SystemCall::PriorityBound { policy: libc::SCHED_FIFO | libc::SCHED_RR, of_real_time } => {
                return Ok(of_real_time);
            }
            SystemCall::PriorityBound { .. } => {}
            SystemCall::Groups { into } => {
                into.write_at(0, &[1000][..into.len().min(1)])?;
                return Ok(1);
            }
            SystemCall::Owners { into } => into.into_iter().try_for_each(|id| id.write(1000))?,
            SystemCall::Times { into } => {
                into.write_optional([0; 4]);
                return Ok(self.monotonic().as_millis() as usize / 10);
            }
            SystemCall::Uname { into } => into.write(self.system_names())?,
            SystemCall::Affinity { into } => {
                into.write_at(0, &vec![0; into.len()])?;
                into.write_at(0, &((1_u64 << PROCESSORS) - 1).to_ne_bytes())?;
                return Ok(size_of::<u64>());
            }
            SystemCall::Processor { processor, node } => {
                processor.write_optional(0);
                node.write_optional(0);
            }
            SystemCall::Usage { into } => into.write(zeroed())?,
            SystemCall::Info { into } => {
                into.write(SystemInfo { totalram: MEMORY_BYTES, freeram: FREE_BYTES, mem_unit: 1, ..zeroed() })?;
            }
            SystemCall::Limit { resource, new, old } => {
                let before = self.limit(resource);
                if let Some(new) = new.read_optional() {
                    self.set_limit(resource, new)?;
                }
                old.write_optional(before);
            }
            SystemCall::AuxiliaryVector { into } => return auxiliary_vector(into),
        }
        Ok(0)
    }

    /// Answers or refuses a call whose arguments do not matter.
    pub(super) fn other_call(&mut self, number: i64) -> Reply {
        match OtherCall::of(number, self.setup.executable().is_some()) {
            OtherCall::Handled(handler) => handler(self),
            OtherCall::Ignored => Ok(0),
            OtherCall::Fails(error) => errno(error),
            OtherCall::Refused => match crate::abi::process::name(number) {
                Some(name) if self.setup.executable().is_some() => {
                    refuse(format!("the system call `{name}`"), "switch off the option of the program that needs it")
                }
                Some(name) => refuse(format!("the system call `{name}`"), remedy(name)),
                None => refuse(format!("the system call with the number {number}"), UNLISTED),
            },
        }
    }

    fn priority(&mut self) -> &mut Priority {
        self.limits.priorities.entry(self.threads.running_mut().number).or_default()
    }

    pub(super) fn limit(&self, resource: u32) -> libc::rlimit {
        let usual = match resource {
            libc::RLIMIT_NOFILE => libc::rlimit { rlim_cur: self.descriptors.limit as u64, rlim_max: DESCRIPTORS_MAX },
            libc::RLIMIT_STACK if self.setup.executable().is_some() => {
                libc::rlimit { rlim_cur: STACK.len() as u64, rlim_max: libc::RLIM_INFINITY }
            }
            _ => libc::rlimit { rlim_cur: libc::RLIM_INFINITY, rlim_max: libc::RLIM_INFINITY },
        };
        self.limits.by_resource.get(&resource).copied().unwrap_or(usual)
    }

    fn set_limit(&mut self, resource: u32, new: libc::rlimit) -> Result<(), Stop> {
        if resource > libc::RLIMIT_RTTIME || new.rlim_cur > new.rlim_max {
            return errno(libc::EINVAL);
        } else if new.rlim_max > self.limit(resource).rlim_max {
            return errno(libc::EPERM);
        } else if resource == libc::RLIMIT_NOFILE {
            self.descriptors.limit = new.rlim_cur as usize;
        }
        self.limits.by_resource.insert(resource, new);
        Ok(())
    }

    fn system_names(&self) -> libc::utsname {
        let field = |text: &str| {
            let mut field = [0; 65];
            for (to, byte) in field[..64].iter_mut().zip(text.bytes()) {
                *to = byte as libc::c_char;
            }
            field
        };
        let nodename = field(&self.setup.name);
        libc::utsname {
            sysname: field("Linux"),
            nodename,
            release: field("6.1.0"),
            machine: field("x86_64"),
            ..zeroed()
        }
    }
}

/// How a call whose arguments do not matter is answered.
pub(crate) enum OtherCall {
    Handled(fn(&mut Os) -> Reply),
    /// It succeeds without an effect.
    Ignored,
    /// It returns this error number.
    Fails(i32),
    /// It fails the run.
    Refused,
}

impl OtherCall {
    #[allow(non_upper_case_globals, reason = "they are the names of Linux")]
    pub fn of(number: i64, is_executable: bool) -> OtherCall {
        use OtherCall::{Fails, Handled, Ignored, Refused};
        #[allow(clippy::wildcard_imports, reason = "most arms name a constant of Linux")]
        use libc::*;
        match number {
            SYS_epoll_create | SYS_epoll_create1 => {
                Handled(|os| Ok(os.descriptors.open(Object::Epoll(Epoll::default()), O_RDWR)?.descriptor))
            }
            SYS_pause => Handled(|_| Err(Stop::Wait { on: Wait::Time, until: None })),
            SYS_getpid => Handled(|os| Ok(os.threads.process as usize)),
            SYS_gettid => Handled(|os| Ok(os.threads.running_mut().number as usize)),
            SYS_getppid => Handled(|os| Ok(os.parent() as usize)),
            SYS_getuid | SYS_geteuid | SYS_getgid | SYS_getegid => Handled(|_| Ok(1000)),
            SYS_mknod | SYS_mknodat => {
                Handled(|_| refuse("`mknod` for anything but a named pipe", "use `open` or `bind`"))
            }
            SYS_sync => Handled(|os| os.sync_disk().or(Ok(0))),
            SYS_getpriority => Handled(|os| Ok((20 - os.priority().niceness) as usize)),
            SYS_sched_getscheduler => Handled(|os| Ok(os.priority().policy as usize)),
            // `Os::yields` switches threads after the call.
            SYS_sched_yield => Handled(|_| Ok(0)),
            // Callers fall back on `openat`, `read` and `write`.
            SYS_openat2 | SYS_copy_file_range | SYS_sendfile | SYS_splice | SYS_preadv2 | SYS_pwritev2 => Fails(ENOSYS),
            // What an old or restricted Linux answers, and programs are prepared for.
            SYS_prctl => Fails(EINVAL),
            SYS_memfd_create | SYS_io_uring_setup | SYS_io_setup | SYS_close_range | SYS_fchmodat2 => Fails(ENOSYS),
            SYS_sched_getattr | SYS_sched_setattr | SYS_set_mempolicy | SYS_perf_event_open => Fails(ENOSYS),
            SYS_setgroups | SYS_chroot | SYS_unshare => Fails(EPERM),
            SYS_membarrier | SYS_rseq | SYS_mbind | SYS_get_mempolicy | SYS_epoll_pwait2 => Fails(ENOSYS),
            // These change nothing that a simulated process could observe.
            SYS_sched_setaffinity | SYS_mlock | SYS_munlock => Ignored,
            SYS_mlockall | SYS_munlockall | SYS_sched_setparam | SYS_ioprio_set | SYS_ioprio_get => Ignored,
            SYS_clone3 | SYS_pidfd_open | SYS_mincore | SYS_capget | SYS_seccomp | SYS_pkey_alloc
            | SYS_timer_create
                if is_executable =>
            {
                Fails(ENOSYS)
            }
            _ => Refused,
        }
    }
}

/// rustix asks for it, and panics without it. It names no vDSO, whose clocks would be the real ones.
fn auxiliary_vector(into: Sink<'_>) -> Reply {
    let entries = [[libc::AT_PAGESZ, PAGE as u64], [libc::AT_CLKTCK, 100], [libc::AT_NULL, 0]];
    let bytes: Vec<u8> = entries.into_iter().flatten().flat_map(u64::to_ne_bytes).collect();
    into.scatter(0, &bytes)?;
    Ok(bytes.len())
}
