//! The back end for Rust functions. It runs each in a copy of this program, inside this process.
//!
//! A thread is in one of two modes. In *guest mode* it runs the code of a copy, with the thread-local variables of a
//! simulated thread, and Linux traps its system calls. In *host mode* it runs the program itself. Only [`gate`] changes
//! the mode, and stacks are switched only in host mode. Memory is freed only by the side that allocated it.

mod code;
mod divert;
mod elf;
mod emulate;
mod fiber;
mod gate;
mod handlers;
mod image;
mod pages;
mod placement;
mod port;
mod process;
pub mod runtime;
mod trap;
mod unwind;
mod wakers;

pub use process::Process;

use crate::linux::capabilities::Capabilities;
use contract::Duration;
use std::sync::LazyLock;

pub(crate) const CAPABILITIES: Capabilities = Capabilities {
    has_processes: false,
    has_loader: false,
    delivers_faults: false,
    preempts_anywhere: false,
    ignores_sigpipe: true,
    has_mounts: false,
    has_tmpfs: false,
    has_stream_paths: false,
    default_permissions: None,
    main_stack: None,
    shortest_sleep: Duration::ZERO,
    polling_calls: &[libc::SYS_sched_yield, libc::SYS_epoll_wait, libc::SYS_poll],
};

/// Why this machine or this build cannot host programs, with the remedy.
#[derive(Clone, Debug)]
pub struct Unsupported(pub String);

impl From<&str> for Unsupported {
    fn from(why: &str) -> Unsupported {
        Unsupported(why.to_owned())
    }
}

/// Checks that programs can be hosted here.
pub fn check() -> Result<(), Unsupported> {
    static CHECKED: LazyLock<Result<(), Unsupported>> =
        LazyLock::new(|| fiber::check_glibc().and_then(|()| placement::check_addresses()));
    CHECKED.clone()?;
    elf::program()?;
    trap::enable().map(drop)
}
