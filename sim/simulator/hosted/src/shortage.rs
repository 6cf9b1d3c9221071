//! Ends a run for which this machine lacks memory, descriptors or processes. That says nothing about the program.

use scenario::{Blame, Interruption};
use std::fmt::Display;

/// The reason for any error of a file that lives in memory.
pub(crate) const NO_MEMORY: &str = "a file in memory cannot be used: free some memory, or use fewer `--jobs`";

/// Blames the machine.
#[track_caller]
pub(crate) fn fail(message: impl Display) -> ! {
    Interruption::Failed(Blame::Machine).raise(message)
}

/// The result of a real system call that the simulator cannot do without.
pub(crate) trait Needed<T> {
    /// Like `expect`, and blames the machine.
    fn or_blame_machine(self, message: &str) -> T;
}

impl<T> Needed<T> for std::io::Result<T> {
    #[track_caller]
    fn or_blame_machine(self, message: &str) -> T {
        match self {
            Ok(value) => value,
            Err(error) => fail(format_args!("{message}: {error}")),
        }
    }
}
