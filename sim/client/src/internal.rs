//! How the shipped commands stop at a failure and say where to go on. This is no part of the public interface.

use crate::cli::{Failure, Records, USAGE};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use serde_json::json;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::process::ExitCode;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{fmt, io};
use tokio::sync::mpsc::{self, Receiver};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The exit code of a request that has changed nothing, and can simply be repeated.
pub const UNAVAILABLE: u8 = 3;
/// The exit code of a request that may or may not take effect.
pub const UNKNOWN: u8 = 4;

/// Why a command has not read all of its input.
#[derive(Debug)]
#[non_exhaustive]
pub enum Stop {
    /// A line cannot be used.
    Unreadable(input::Error),
    /// This signal asked the command to end.
    Signal(i32),
}

impl Stop {
    /// The exit code. For a signal it is the one that shells report.
    pub fn code(&self) -> u8 {
        match self {
            Stop::Unreadable(_) => USAGE,
            Stop::Signal(signal) => u8::try_from(128 + signal).unwrap_or(u8::MAX),
        }
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stop::Unreadable(error) => error.fmt(f),
            Stop::Signal(signal) => write!(f, "stopped by signal {signal}"),
        }
    }
}

/// Calls `stop` on a thread of its own at the first SIGINT or SIGTERM. A second signal ends the process.
pub fn on_stop_signal(stop: impl FnOnce(Stop) + Send + 'static) {
    // Without a handler the first signal ends the process, which loses nothing that was acknowledged.
    let Ok(mut signals) = Signals::new(stop_signals()) else { return };
    spawn_without_stop_signals(move || {
        let mut signals = signals.forever();
        if let Some(first) = signals.next() {
            std::thread::spawn(move || stop(Stop::Signal(first)));
        }
        let _ = signals.try_for_each(signal_hook::low_level::emulate_default_handler);
    });
}

/// Starts a thread that leaves SIGINT and SIGTERM to its caller.
///
/// Any thread that does not block a signal may take it. That thread could be preempted before its handler has set a
/// [`StopFlag`], while the caller sees the end of the input and reports success.
pub fn spawn_without_stop_signals(work: impl FnOnce() + Send + 'static) {
    // The new thread inherits the mask, so there is no moment at which it could take one.
    let usual = SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM]).thread_swap_mask(SigmaskHow::SIG_BLOCK);
    std::thread::spawn(work);
    usual.and_then(|mask| mask.thread_set_mask()).expect("both masks are valid");
}

/// The stop signal that has arrived, or 0. The handler itself sets it, so no input can overtake it, provided that other
/// threads come from [`spawn_without_stop_signals`].
#[derive(Debug, Default)]
pub struct StopFlag(Arc<AtomicUsize>);

impl StopFlag {
    /// Starts to record SIGINT and SIGTERM.
    pub fn watch(&self) {
        for number in stop_signals() {
            let _ = signal_hook::flag::register_usize(number, Arc::clone(&self.0), number.unsigned_abs() as usize);
        }
    }

    /// Call this after each read, because Ctrl-C also ends the program that feeds the pipe, perhaps within a line.
    pub fn get(&self) -> Option<Stop> {
        i32::try_from(self.0.load(Ordering::SeqCst)).ok().filter(|signal| *signal > 0).map(Stop::Signal)
    }
}

fn stop_signals() -> impl Iterator<Item = i32> {
    let ignored = ignored_signals().unwrap_or(0);
    [SIGINT, SIGTERM].into_iter().filter(move |signal| ignored & (1 << (signal - 1)) == 0)
}

/// The signals that this process ignores, as a mask with bit 0 for signal 1.
pub(crate) fn ignored_signals() -> io::Result<u128> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    Ok(mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0))
}

/// The records of a command, and how many of them it has stored.
#[derive(Debug)]
pub struct Input {
    records: Receiver<Result<(u64, Vec<u8>), Stop>>,
    stop: Option<Stop>,
    signal: StopFlag,
    /// The word for a position: `line`, or `record` for arguments.
    unit: &'static str,
    last_stored: u64,
    json: bool,
}

impl Input {
    /// Starts to read, like [`Records::read`].
    pub fn read(records: &Records, window: usize, longest: usize, json: bool) -> Input {
        let (sender, receiver) = mpsc::channel(window);
        let unit = if records.are_arguments() { "record" } else { "line" };
        let signal = StopFlag::default();
        if !records.are_arguments() {
            signal.watch();
            // A strong sender would hide the end of the input.
            let weak = sender.downgrade();
            on_stop_signal(move |stop| _ = weak.upgrade().map(|sender| sender.blocking_send(Err(stop)).is_ok()));
        }
        let records = records.clone();
        spawn_without_stop_signals(move || {
            let mut send = |line, record| sender.blocking_send(Ok((line, record))).is_ok();
            if let Err(error) = records.feed(longest, json, &mut send) {
                let _ = sender.blocking_send(Err(Stop::Unreadable(error)));
            }
        });
        Input { records: receiver, stop: None, signal, unit, last_stored: 0, json }
    }

    /// The next record and its line; `None` once the input has ended or stopped. Without `wait`, also while it pauses.
    pub async fn next(&mut self, wait: bool) -> Option<(u64, Vec<u8>)> {
        if self.stop.is_some() {
            return None;
        }
        let next = if wait { self.records.recv().await } else { self.records.try_recv().ok() };
        if let Some(stop) = self.signal.get() {
            self.stop = Some(stop);
            return None;
        }
        next?.map_err(|stop| self.stop = Some(stop)).ok()
    }

    /// Notes that all records up to this line are stored.
    pub fn stored(&mut self, line: u64) {
        self.last_stored = line;
    }

    /// Ends a command that has stored every record that it got, and reports why the input has stopped, if it has.
    pub fn finish(mut self, retry: Option<RetryToken>) -> ExitCode {
        let Some(stop) = self.stop.take() else { return ExitCode::SUCCESS };
        let failure = Failure { code: stop.code(), error: stop.to_string(), remedy: String::new() };
        self.report(self.last_stored + 1, failure, retry)
    }

    /// Reports the failure of the record in `line`, and how to go on.
    pub fn fail(self, line: u64, failure: Failure, retry: Option<RetryToken>) -> ExitCode {
        self.report(line, Failure { error: format!("{} {line}: {}", self.unit, failure.error), ..failure }, retry)
    }

    fn report(&self, line: u64, failure: Failure, retry: Option<RetryToken>) -> ExitCode {
        let unit = self.unit;
        let stored =
            if self.last_stored > 0 { format!("the {unit}s before {unit} {line} are stored; ") } else { String::new() };
        let flag =
            retry.map(|token| format!(" with --retry {token}, which stores no record twice")).unwrap_or_default();
        let remedy = format!("{}\n  {stored}go on from {unit} {line}{flag}", failure.remedy).trim_start().to_owned();
        report(Failure { remedy, ..failure }, Some(line), retry, self.json)
    }
}

/// Like [`Failure::report`], with the members `resume_line` and `retry` in JSON.
pub fn report(failure: Failure, resume_line: Option<u64>, retry: Option<RetryToken>, as_json: bool) -> ExitCode {
    if !as_json {
        return failure.report(false);
    }
    let retry = retry.map(|token| token.to_string());
    eprintln!(
        "{}",
        json!({ "error": failure.error, "remedy": failure.remedy, "resume_line": resume_line, "retry": retry })
    );
    ExitCode::from(failure.code)
}

/// The value of `--retry`, by which a service recognises a repeated request.
///
/// It includes a hash of the request, because a different request under the same id would be dropped as a duplicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetryToken {
    id: u64,
    position: u64,
    /// The hash of the request, which is odd; 0 if any request matches.
    check: u32,
}

impl RetryToken {
    /// The token of `request`, which was sent under `id` when the service was at `position`.
    pub fn new(id: u64, position: u64, request: &[u8]) -> RetryToken {
        RetryToken { id, position, check: xxh3_64_with_seed(request, id ^ position) as u32 | 1 }
    }

    /// The token of a record that was not read yet, or has to be corrected.
    pub fn unchecked(id: u64, position: u64) -> RetryToken {
        RetryToken { id, position, check: 0 }
    }

    /// The id and the position.
    ///
    /// # Errors
    /// If the token belongs to another request.
    pub fn open(self, request: &[u8]) -> Result<(u64, u64), Failure> {
        if self.check == 0 || self == RetryToken::new(self.id, self.position, request) {
            return Ok((self.id, self.position));
        }
        let remedy = "repeat the failed command; its records must begin with the one that it named".to_owned();
        Err(Failure { code: USAGE, error: format!("--retry {self} belongs to another request"), remedy })
    }
}

impl fmt::Display for RetryToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}-{:x}-{:x}", self.id, self.position, self.check)
    }
}

impl FromStr for RetryToken {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<RetryToken, Self::Err> {
        let mut parts = text.splitn(3, '-').map(|part| u64::from_str_radix(part, 16).ok());
        let mut read = || {
            Some(RetryToken { id: parts.next()??, position: parts.next()??, check: parts.next()??.try_into().ok()? })
        };
        read().ok_or("pass the token that the failed command printed")
    }
}
