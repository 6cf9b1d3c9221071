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

/// Ends the run if a real call has failed for lack of a resource. The program must not get such an error.
pub(crate) fn check(error: &std::io::Error) {
    let remedy = match error.raw_os_error() {
        Some(libc::ENOMEM) => "raise `ulimit -v`, `ulimit -d` and `vm.max_map_count`, and allow overcommitting",
        Some(libc::EMFILE | libc::ENFILE) => "raise `ulimit -Hn`",
        Some(libc::EAGAIN) => "raise `ulimit -u`",
        _ => return,
    };
    fail(format_args!("this machine has refused what a program needs ({error}): use fewer `--jobs`, or {remedy}"))
}

/// The result of a real system call that the simulator cannot do without.
pub(crate) trait Needed<T> {
    /// Like `expect`, and blames the machine.
    fn or_report_shortage(self, message: &str) -> T;
}

impl<T> Needed<T> for std::io::Result<T> {
    #[track_caller]
    fn or_report_shortage(self, message: &str) -> T {
        match self {
            Ok(value) => value,
            Err(error) => fail(format_args!("{message}: {error}")),
        }
    }
}
