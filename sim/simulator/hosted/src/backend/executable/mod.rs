//! The back end for executables. It runs them in child processes.
//!
//! Each address space is a real process with one real thread. It begins as a [stub](child), into which the simulator
//! loads the program. Linux traps every system call, and the stub hands the registers over. So the program's threads are
//! only sets of registers, and all decisions are made here and in `linux`.

mod accesses;
#[allow(unsafe_code, reason = "it binds threads and children to cores")]
mod affinity;
mod calls;
#[allow(unsafe_code, reason = "it shares memory with a child, and kills it")]
mod child;
mod context;
mod cpuid;
mod elf;
mod history;
mod link;
mod loader;
mod memory;
mod node;
mod patches;
mod robust;
mod segments;
mod signals;
mod space;
mod stack;
mod step;
mod stepping;
#[cfg(feature = "lines")]
mod symbols;

pub use elf::fuzz_executable;
pub(crate) use node::Node;

use crate::linux::capabilities::Capabilities;
use contract::Duration;
use libc::{SYS_epoll_pwait, SYS_epoll_wait, SYS_poll, SYS_ppoll, SYS_pselect6, SYS_sched_yield, SYS_wait4};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

pub(crate) const CAPABILITIES: Capabilities = Capabilities {
    has_processes: true,
    has_loader: true,
    delivers_faults: true,
    preempts_anywhere: true,
    ignores_sigpipe: false,
    has_mounts: true,
    has_tmpfs: true,
    has_stream_paths: true,
    // Servers refuse keys and data that others can read, and shells skip scripts that they cannot execute.
    default_permissions: Some(0o700),
    main_stack: Some(crate::abi::STACK),
    // Go's runtime would otherwise poll every 20 µs, with a fifth of all its calls.
    shortest_sleep: Duration::from_micros(250),
    polling_calls: &[SYS_sched_yield, SYS_epoll_wait, SYS_epoll_pwait, SYS_poll, SYS_ppoll, SYS_pselect6, SYS_wait4],
};

/// Says why this file cannot be a node, with the remedy.
pub fn check(path: &Path) -> Result<(), String> {
    elf::read(path)?;
    if path.metadata().is_ok_and(|metadata| metadata.mode() & 0o111 == 0) {
        return Err("it may not be executed: run `chmod +x` on it".to_owned());
    }
    Ok(())
}
