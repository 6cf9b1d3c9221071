//! Tracks how much of its input a command has stored, so that a failure can say where to go on.

use super::stop::{Stop, StopFlag, on_stop_signal, spawn_without_stop_signals};
use super::{Failure, Records, RetryToken};
use serde_json::json;
use std::process::ExitCode;
use tokio::sync::mpsc::{self, Receiver};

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
    /// Starts to read, at most `window` records ahead. A record longer than `longest` bytes ends the input.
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
        let flag = retry.map_or_default(|token| format!(" with --retry {token}, which stores no record twice"));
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
