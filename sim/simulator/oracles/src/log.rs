//! Logs of a real cluster: one [`Observed`] per line, as JSON, for the same oracles.
//!
//! A process that is killed may leave an unfinished last line. It is ignored, like a fact that a
//! crash undid in the simulator. Any other unreadable line is an error that says which line it is.

use contract::{Observed, Time};
use std::fmt;
use std::io::{self, BufRead, Read, Write};

/// The maximum length of a line, in bytes. A `custody.found` of a million records fits.
pub const LINE_MAX: u64 = 32 << 20;

/// Why a log cannot be used.
#[derive(Debug)]
pub struct LogError {
    /// The line, from 1.
    pub line: usize,
    /// The problem in that line.
    pub reason: LogReason,
}

/// What is wrong with a line of a log, which decides what to do about it.
#[derive(Debug)]
pub enum LogReason {
    /// The line could not be read or written: try again.
    Io(io::Error),
    /// The line is not a fact: something else writes to this log.
    NotAFact(serde_json::Error),
    /// The line has more than [`LINE_MAX`] bytes: this is no log of facts.
    TooLong,
    /// The line is earlier than the one before it: the log was merged wrongly.
    Backwards {
        /// The time of the line before.
        after: Time,
        /// Its own time.
        at: Time,
    },
}

/// Writes `seen` as one line with a single `write_all`, so that the lines of several writers
/// stay whole if the system's writes are atomic.
pub fn write_log(out: &mut dyn Write, seen: &Observed) -> io::Result<()> {
    let mut line = serde_json::to_vec(seen)?;
    assert!(!line.contains(&b'\n'), "JSON escapes line ends, so one fact is one line");
    line.push(b'\n');
    out.write_all(&line)
}

/// Reads a log. Skips empty lines.
pub fn read_log(mut from: impl BufRead) -> Result<Vec<Observed>, LogError> {
    let mut all: Vec<Observed> = Vec::new();
    let mut line = Vec::new();
    for number in 1.. {
        let error = |reason| LogError { line: number, reason };
        line.clear();
        let read = from.by_ref().take(LINE_MAX).read_until(b'\n', &mut line);
        let len = read.map_err(|failure| error(LogReason::Io(failure)))?;
        let ended = line.last() == Some(&b'\n');
        if len == 0 {
            break;
        }
        if !ended && len as u64 == LINE_MAX {
            return Err(error(LogReason::TooLong));
        }
        if line.trim_ascii().is_empty() {
            continue;
        }
        match serde_json::from_slice::<Observed>(&line) {
            Ok(seen) => {
                check_order(all.last(), &seen).map_err(error)?;
                all.push(seen);
            }
            Err(_) if !ended => break,
            Err(failure) => return Err(error(LogReason::NotAFact(failure))),
        }
    }
    Ok(all)
}

/// Merges several logs by time. Facts of the same time keep the order of the logs, and facts
/// of one log keep their order. All logs must have been stamped by the same clock.
pub fn merge_logs(logs: Vec<Vec<Observed>>) -> Vec<Observed> {
    let mut all: Vec<Observed> = logs.into_iter().flatten().collect();
    // A stable sort keeps the order of each log, and is fast on stretches that are already sorted.
    all.sort_by_key(|seen| seen.at);
    all
}

fn check_order(before: Option<&Observed>, seen: &Observed) -> Result<(), LogReason> {
    match before {
        Some(before) if before.at > seen.at => Err(LogReason::Backwards { after: before.at, at: seen.at }),
        _ => Ok(()),
    }
}

impl fmt::Display for LogError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: ", self.line)?;
        match &self.reason {
            LogReason::Io(error) => write!(f, "{error}"),
            LogReason::NotAFact(error) => write!(f, "not a fact: {error}"),
            LogReason::TooLong => write!(f, "longer than {LINE_MAX} bytes"),
            LogReason::Backwards { after, at } => write!(f, "its time {at} is before that of the line above, {after}"),
        }
    }
}

impl std::error::Error for LogError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match &self.reason {
            LogReason::Io(error) => Some(error),
            LogReason::NotAFact(error) => Some(error),
            LogReason::TooLong | LogReason::Backwards { .. } => None,
        }
    }
}
