//! Fails the run when a server's runtime reports a failed assertion or a panic, unless an outside error explains it.
//!
//! The exit code is that of any other error, and a thread or a worker may die alone. So only the message tells.

use super::Os;
use super::error_lines::without_values;
use contract::Duration;
use contract::plan::RoleKind;
use scenario::Blame;
use scenario::panics::Caught;

/// A disk or a connection that has failed a process explains its panic for this long.
const AFTERMATH: Duration = Duration::from_secs(1);
/// How C, Go, Node.js, Rust, SQLite and Redis word the errors that faults cause, in lower case.
const OUTSIDE_ERRORS: &str = "no space left|input/output error|read-only file system|too many open files|\
    disk is full|disk i/o error|connection re|connection closed|connection timed out|broken pipe|no route to host|\
    network is unreachable|name resolution|failed to lookup|no such host|i/o timeout|deadline exceeded|: eof|\
    unexpected eof|unexpectedeof|timedout|wouldblock|elapsed(())|enospc|econnre|misconf |loading the dataset|\
    out of memory|server misbehaving|eai_again|eservfail";

/// A runtime's report.
#[derive(Debug, PartialEq, Eq)]
struct Report {
    what: &'static str,
    message: String,
}

/// The report that ends with the last of these lines.
fn recognise(lines: &[String]) -> Option<Report> {
    let (line, before) = lines.split_last()?;
    let previous = before.last().map_or("", String::as_str);
    let is_rust = |line: &str| line.starts_with("thread '") && line.contains(" panicked at ");
    let (what, message) = if is_rust(previous) && previous.ends_with(':') {
        ("panicked", format!("{} {line}", previous.split_once(" panicked at ")?.1))
    } else if is_rust(line) && !line.ends_with(':') {
        ("panicked", line.split_once(" panicked at ")?.1.to_owned())
    } else if line.starts_with("goroutine ") && line.ends_with("]:") {
        let is_go = |it: &&String| {
            it.starts_with("panic: ") || it.starts_with("fatal error: ") || it.contains(": panic serving ")
        };
        ("panicked", before.iter().rfind(is_go)?.clone())
    } else {
        ("broken an assertion", assertion(line, before)?)
    };
    Some(Report { what, message })
}

/// The message of a failed assertion in Python, Node.js, Java or Ruby.
fn assertion(line: &str, before: &[String]) -> Option<String> {
    let is_class = |name: &str| name.contains("Assertion") && !name.contains(' ');
    // Python draws a margin beside the exceptions of a group.
    let line = line.trim_start().strip_prefix("| ").unwrap_or(line);
    let is_python = line == "AssertionError" || line.starts_with("AssertionError: ");
    if is_python && before.last().is_some_and(|frame| frame.starts_with("  ")) {
        // A bare `assert` has only its source.
        let source = before.iter().rfind(|it| it.contains(char::is_alphabetic)).filter(|_| !line.contains(' '));
        return Some(source.map_or_else(|| line.to_owned(), |source| format!("{line}: {}", source.trim())));
    } else if let Some(at) = line.find("AssertionError [ERR_ASSERTION]") {
        return Some(line[at..].to_owned());
    }
    let is_thrown = ["Exception in thread ", "Caused by: ", "java.lang."].iter().any(|it| line.starts_with(it));
    let java = line.find("java.lang.AssertionError").filter(|_| is_thrown).map(|at| &line[at..]);
    let class = line.strip_suffix(')').and_then(|it| it.rsplit_once(" (")).map(|(_, class)| class);
    let ruby = line.split_once(":in ").filter(|_| class.is_some_and(is_class)).map(|(_, message)| message);
    java.or(ruby).map(str::to_owned)
}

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
        let Some(Report { what, message }) = recognise(lines).filter(|_| self.is_server()) else { return };
        if self.is_troubled_server() || names_outside_error(&message) {
            return;
        }
        let shape = without_values(&message).unwrap_or_default();
        let message = format!("a server has {what}: {shape}\n{}", lines.join("\n").replace(['\r', '\x1b'], " "));
        if !self.outside.expects_panic(&message) {
            self.fail(Blame::Program, Caught { message, place: self.setup.role.to_owned(), caller: None });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unexplained(output: &str) -> Option<String> {
        let lines = Vec::from_iter(output.lines().map(str::to_owned));
        let mut reports = (1..=lines.len()).filter_map(|count| recognise(&lines[..count]));
        reports.next().map(|report| report.message).filter(|message| !names_outside_error(message))
    }

    #[test]
    fn the_report_of_each_runtime_is_recognised() {
        for output in [
            "Traceback (most recent call last):\n  File \"a.py\", line 1\nAssertionError: stock",
            "    assert stock >= 0\n           ^^^^^^^^^^\nAssertionError",
            "    |   File \"a.py\", line 1\n    | AssertionError: stock",
            "job failed AssertionError [ERR_ASSERTION]: stock",
            "thread 'a' (7) panicked at a.rs:1:2:\nstock",
            "thread 'main' panicked at 'stock', a.rs:1:2",
            "panic: stock\n[signal SIGSEGV]\n\ngoroutine 1 [running]:",
            "2026/01/01 http: panic serving 10.0.0.1:7: stock\ngoroutine 9 [running]:",
            "Exception in thread \"main\" java.lang.AssertionError: stock",
            "a.rb:1:in `sell': stock (Minitest::Assertion)",
        ] {
            assert!(unexplained(output).is_some_and(|message| message.contains("stock")), "{output}");
        }
    }

    #[test]
    fn ordinary_errors_and_explained_panics_are_not() {
        for output in [
            "  File \"a.py\", line 1\nOSError: [Errno 28] No space left on device",
            "got the order\nAssertionError: is its name",
            "PANIC:  could not write to file \"pg_wal/xlogtemp.7\"",
            "panic: is the name of a queue\nready",
            "goroutine 1 [running]:",
            "panic: write wal: no space left on device\n\ngoroutine 1 [running]:",
            "thread 'main' panicked at a.rs:1:2:\ncalled `unwrap()`: Os { message: \"Connection refused\" }",
        ] {
            assert_eq!(unexplained(output), None, "{output}");
        }
    }
}
