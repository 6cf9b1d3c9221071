//! Progress on standard error: one changing line on a terminal, and an occasional line in a log.

use std::fmt::Arguments;
use std::io::{IsTerminal, Write, stderr};
use std::time::{Duration, Instant};

const TERMINAL_INTERVAL: Duration = Duration::from_millis(200);
const LOG_INTERVAL: Duration = Duration::from_secs(5);
const CLEAR_LINE: &str = "\r\x1b[K";

/// Dropping it clears the terminal's line.
pub(super) struct Progress {
    is_terminal: bool,
    /// With `--json`, programs expect only a JSON error on standard error.
    is_json: bool,
    shown: Instant,
}

impl Progress {
    pub(super) fn new(is_json: bool) -> Progress {
        Progress { is_terminal: stderr().is_terminal(), is_json, shown: Instant::now() }
    }

    pub(super) fn show(&mut self, text: Arguments<'_>) {
        // Lost progress is no reason to stop the work.
        let _ = match self.shown.elapsed() {
            since if self.is_terminal && since >= TERMINAL_INTERVAL => write!(stderr(), "{CLEAR_LINE}{text} "),
            since if !self.is_json && since >= LOG_INTERVAL => writeln!(stderr(), "{text}"),
            _ => return,
        };
        self.shown = Instant::now();
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_terminal {
            let _ = write!(stderr(), "{CLEAR_LINE}");
        }
    }
}
