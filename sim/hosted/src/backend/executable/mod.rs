//! The back end for executables. It runs them in child processes.
//!
//! Each address space is a real process with one real thread. It begins as a [stub](link), into which the simulator
//! loads the program. Linux traps every system call, and the stub hands the registers over. So the program's threads are
//! only sets of registers, and all decisions are made here and in `linux`.

mod calls;
mod context;
mod cpuid;
mod elf;
#[allow(unsafe_code, reason = "it shares memory with a child, and kills it")]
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
mod stepping;
#[cfg(feature = "lines")]
mod symbols;

pub(crate) use calls::OWN_CALLS;
pub use elf::fuzz_executable;
pub(crate) use node::Node;

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::LazyLock;

/// Says why this file cannot be a node, with the remedy.
pub fn check(path: &Path) -> Result<(), String> {
    static MACHINE: LazyLock<Result<(), String>> = LazyLock::new(link::check);
    MACHINE.clone()?;
    elf::read(path)?;
    if path.metadata().is_ok_and(|metadata| metadata.mode() & 0o111 == 0) {
        return Err("it may not be executed: run `chmod +x` on it".to_owned());
    }
    Ok(())
}
