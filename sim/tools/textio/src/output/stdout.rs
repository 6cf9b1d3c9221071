//! Standard output that remembers its first error.
//!
//! A command that is changing a cluster should not stop halfway because it cannot print. It completes its work, and
//! [`finish`] reports the error. The error is global because the stream is.

use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

/// The exit code of a command that succeeded but could not print its result.
pub const UNWRITABLE: u8 = 7;

static FIRST_ERROR: Mutex<Option<String>> = Mutex::new(None);

/// The process's standard output. Errors are returned, and also kept for [`finish`].
#[derive(Clone, Copy, Debug)]
pub struct Stdout;

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        io::stdout().write_all(bytes).inspect_err(remember)
    }

    fn write_fmt(&mut self, text: std::fmt::Arguments<'_>) -> io::Result<()> {
        io::stdout().write_fmt(text).inspect_err(remember)
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().flush().inspect_err(remember)
    }
}

/// Whether a write error loses output. A closed pipe does not: its reader, such as `head`, wants no more.
pub fn is_loss(error: &io::Error) -> bool {
    !matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::Interrupted)
}

fn remember(error: &io::Error) {
    if is_loss(error) {
        FIRST_ERROR.lock().unwrap_or_else(PoisonError::into_inner).get_or_insert_with(|| error.to_string());
    }
}

/// Leaves the error of a write to standard output for [`finish`] to report.
pub fn track(written: io::Result<()>) {
    written.unwrap_or_else(|error| remember(&error));
}

/// Prints a line. Unlike `println!` it never panics: [`finish`] reports the error.
pub fn say(line: impl Display) {
    track(writeln!(io::stdout(), "{line}"));
}

/// Flushes standard output. If output was lost, says so and turns success into [`UNWRITABLE`]. Other codes stay,
/// because they tell the caller whether a change was made.
pub fn finish(code: ExitCode) -> ExitCode {
    finish_with(code, |error, remedy| format!("error: {error}\n  {remedy}"))
}

/// Like [`finish`]; `format` makes the message from the error and its remedy.
pub fn finish_with(code: ExitCode, format: impl FnOnce(&str, &str) -> String) -> ExitCode {
    track(io::stdout().flush());
    let Some(error) = FIRST_ERROR.lock().unwrap_or_else(PoisonError::into_inner).take() else { return code };
    let remedy = "free some space or redirect the output; any change that the command made is still in effect";
    // Standard error may be on the same full disk, which leaves only the exit code.
    let _ = writeln!(io::stderr(), "{}", format(&format!("cannot write standard output: {error}"), remedy));
    if code == ExitCode::SUCCESS { ExitCode::from(UNWRITABLE) } else { code }
}
