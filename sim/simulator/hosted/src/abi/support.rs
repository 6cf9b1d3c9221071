//! How far each system call is supported, for the lists in the book.

use super::table::{self, Level};

/// What happens when a program makes a system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Support {
    /// It is simulated, at least for some arguments.
    Simulated,
    /// It is simulated for an executable, and fails the run of a Rust function.
    NeedsProcesses,
    /// It succeeds without an effect.
    Ignored,
    /// It returns the error of this name.
    Fails(&'static str),
}

/// Every system call whose name the simulator knows.
pub fn system_calls() -> impl Iterator<Item = (&'static str, Support)> {
    table::numbers().filter_map(|number| Some((table::name(number)?, support(table::level(number)))))
}

fn support(level: Level) -> Support {
    match level {
        Level::Simulated | Level::Mapping => Support::Simulated,
        Level::NeedsProcesses => Support::NeedsProcesses,
        Level::Ignored => Support::Ignored,
        Level::Missing | Level::Fails(libc::ENOSYS) => Support::Fails("ENOSYS"),
        Level::Fails(libc::ENOTSUP) => Support::Fails("ENOTSUP"),
        Level::Fails(libc::EPERM) => Support::Fails("EPERM"),
        Level::Fails(error) => panic!("add the name of the error {error}"),
    }
}
