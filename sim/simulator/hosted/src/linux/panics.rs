//! Fails the run when a server's runtime reports a failed assertion or a panic, unless an outside error explains it.
//!
//! The exit code is that of any other error, and a thread or a worker may die alone. So only the message tells.

use super::Os;
use contract::Duration;
use contract::plan::RoleKind;
use scenario::Blame;
use scenario::application::traceback::{Panic, panic_in, without_values};
use scenario::panics::Caught;

/// A disk or a connection that has failed a process explains its panic for this long.
const AFTERMATH: Duration = Duration::from_secs(1);
/// How C, Go, Node.js, Rust, SQLite and Redis word the errors that faults cause, in lower case.
const OUTSIDE_ERRORS: &str = "no space left|input/output error|read-only file system|too many open files|\
    disk is full|disk i/o error|connection re|connection closed|connection timed out|broken pipe|no route to host|\
    network is unreachable|name resolution|failed to lookup|no such host|i/o timeout|deadline exceeded|: eof|\
    unexpected eof|unexpectedeof|timedout|wouldblock|elapsed(())|enospc|econnre|misconf |loading the dataset|\
    out of memory|server misbehaving|eai_again|eservfail";

fn names_outside_error(message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    OUTSIDE_ERRORS.split('|').any(|error| message.contains(error))
}

impl Os {
    /// A system call of the current process has failed.
    #[inline]
    pub(super) fn note_error(&mut self, number: i32) {
        use libc::{ECONNREFUSED, ECONNRESET, EHOSTUNREACH, EIO, EMFILE, ENOSPC, EPIPE, EROFS, ETIMEDOUT};
        if matches!(
            number,
            EIO | EMFILE | ENOSPC | EROFS | ECONNREFUSED | ECONNRESET | EHOSTUNREACH | EPIPE | ETIMEDOUT
        ) {
            self.process_mut().troubled_at = Some(self.outside.now);
        }
    }

    /// A process that reads from TCP again has got over its last error.
    pub(super) fn note_received(&mut self) {
        let process = self.process_mut();
        (process.troubled_at, process.awaits_reply) = (None, false);
    }

    fn is_server(&self) -> bool {
        self.setup.kind == RoleKind::System && !self.process().is_job
    }

    /// Whether the current process is a server's, and has just got an error from a disk or a connection.
    pub(super) fn is_troubled_server(&self) -> bool {
        self.is_server() && self.process().troubled_at.is_some_and(|at| self.outside.now <= at + AFTERMATH)
    }

    /// `lines` are the latest of the current process.
    pub(super) fn look_for_panic(&mut self, lines: &[String]) {
        let Some(Panic { is_assertion, message }) = panic_in(lines).filter(|_| self.is_server()) else { return };
        if self.is_troubled_server() || names_outside_error(&message) {
            return;
        }
        let what = if is_assertion { "broken an assertion" } else { "panicked" };
        let shape = without_values(&message).unwrap_or_default();
        let message = format!("a server has {what}: {shape}\n{}", lines.join("\n").replace(['\r', '\x1b'], " "));
        if !self.outside.expects_panic(&message) {
            self.fail(Blame::Program, Caught::new(message, self.setup.role.to_owned()));
        }
    }
}
