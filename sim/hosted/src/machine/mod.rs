//! Runs a copy of this program inside this program.
//!
//! A thread is in one of two modes. In *guest mode* it runs the code of a copy, with the thread-local variables of a
//! simulated thread, and Linux traps its system calls. In *host mode* it runs the program itself. Only [`gate`] changes
//! the mode, and stacks are switched only in host mode. Memory is freed only by the side that allocated it.

mod crash;
mod elf;
mod fiber;
mod gate;
pub mod host;
mod pages;
mod process;
mod slot;
mod trap;
mod unwind;
mod wakers;

pub use process::Process;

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
    elf::program()?;
    trap::enable().map(drop)
}
