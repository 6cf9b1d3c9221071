//! The command `append`.

use super::{Common, remedy, report};
use crate::workspace::real::open::Workspace;
use ::workspace::Error;
use ::workspace::ledger::line::{self, BATCH_BYTES_MAX, BATCH_EVENTS_MAX};
use ::workspace::ledger::{NewEvent, Unfit};
use clap::Args;
use client::cli::USAGE;
use client::cli::stop::{Stop, StopFlag, on_stop_signal, spawn_without_stop_signals};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::process::ExitCode;
use std::sync::mpsc::{self, SyncSender};
use std::time::{Duration, Instant};
use textio::input::{FILE_BYTES_MAX, Line, Text};
use textio::{input, output};

/// The members that are stored, and those of `log --json` and the ledger's file, which are assigned again.
const KNOWN_MEMBERS: [&str; 7] = ["domain", "key", "payload", "eventId", "at", "batch", "crc"];
/// With `--batches`, an event waits at most this long for others to join its batch.
const LINGER: Duration = Duration::from_millis(100);
/// The number of events that are read ahead.
const READ_AHEAD: usize = 64;

#[derive(Args)]
pub struct AppendArgs {
    #[command(flatten)]
    pub(super) common: Common,
    /// The part of the workspace that the event is about, such as `tx`.
    #[arg(long, requires = "payload")]
    domain: Option<String>,
    /// Your own id for the event.
    #[arg(long, default_value = "", requires = "payload")]
    key: String,
    /// The event's content, as JSON.
    #[arg(long, requires = "domain")]
    payload: Option<String>,
    /// Splits standard input of any length into batches, each of which is appended all or none. A batch ends after 0.1 s.
    #[arg(long, conflicts_with = "payload")]
    batches: bool,
}

/// Why the command stopped.
enum Failure {
    Input(Stop),
    Workspace(Error),
}

/// A failure, and how far the command had come.
pub(super) struct Stopped {
    failure: Failure,
    /// With `--batches`, the first line that is not known to be in the ledger.
    resume_line: Option<u64>,
}

/// An event from standard input.
struct Parsed {
    line: u64,
    event: NewEvent,
    bytes: usize,
}

/// The next event, or `None` at the end of the input.
type Next = Result<Option<Parsed>, Stop>;

/// An event on a line of standard input.
#[derive(Deserialize)]
#[serde(expecting = "an object with `domain` and `payload`")]
struct Members<'l> {
    domain: String,
    #[serde(default)]
    key: String,
    #[serde(borrow)]
    payload: &'l RawValue,
}

struct Appender<'a> {
    args: &'a AppendArgs,
    workspace: Workspace,
    batch: Vec<NewEvent>,
    batch_bytes: usize,
    /// The line of the newest event in `batch`.
    last_read: u64,
    /// The line of the newest event in the ledger.
    last_stored: u64,
}

pub(super) fn run(args: &AppendArgs) -> Result<(), Stopped> {
    let workspace =
        args.common.open().map_err(|error| Stopped { failure: Failure::Workspace(error), resume_line: None })?;
    let mut appender = Appender { args, workspace, batch: Vec::new(), batch_bytes: 0, last_read: 0, last_stored: 0 };
    let done = if let (Some(domain), Some(payload)) = (args.domain.clone(), args.payload.clone()) {
        appender.batch.push(NewEvent { domain, key: args.key.clone(), payload });
        appender.commit()
    } else if args.batches {
        appender.append_stream()
    } else {
        appender.append_whole_input()
    };
    done.map_err(|failure| Stopped { failure, resume_line: args.batches.then_some(appender.last_stored + 1) })
}

impl Stopped {
    /// Prints the failure and returns its exit code. `again` is the command line.
    pub(super) fn report(self, common: &Common, again: &[String]) -> ExitCode {
        let (error, code, mut remedies): (&dyn Display, _, _) = match &self.failure {
            Failure::Input(stop @ Stop::Unreadable(_)) => (stop, USAGE, vec![remedy::SEE_THE_FORM.to_owned()]),
            Failure::Input(stop) => (stop, stop.code(), Vec::new()),
            Failure::Workspace(error) => (error, remedy::code(error), remedy::remedies(error, &common.dir, again)),
        };
        let is_unknown = matches!(self.failure, Failure::Workspace(Error::Unsettled(_) | Error::Abandoned));
        if let Some(line) = self.resume_line {
            let next = if is_unknown { "the batch in doubt begins at" } else { "go on from" };
            remedies.push(format!("the lines before line {line} are appended; {next} line {line}"));
        }
        report(common, error, &remedies, json!({ "resume_line": self.resume_line, "unknown": is_unknown }));
        ExitCode::from(code)
    }
}

impl Appender<'_> {
    fn append_whole_input(&mut self) -> Result<(), Failure> {
        let unreadable = |error| Failure::Input(Stop::Unreadable(error));
        for parsed in events(FILE_BYTES_MAX as u64) {
            let parsed = parsed.map_err(unreadable)?;
            if !self.has_room(&parsed, BATCH_BYTES_MAX) {
                return Err(unreadable(in_line(parsed.line, format!("{}; pass --batches", Unfit::Batch))));
            }
            self.push(parsed);
        }
        self.commit()
    }

    /// Appends every event before the end of the input or a bad line. After a signal, it only finishes its batch.
    fn append_stream(&mut self) -> Result<(), Failure> {
        let (sender, input) = mpsc::sync_channel(READ_AHEAD);
        let signal = StopFlag::default();
        signal.watch();
        read_in_background(sender);
        let mut due = Instant::now();
        loop {
            let next = match self.batch.is_empty() {
                true => Ok(input.recv().expect("the reader says how the input has ended")),
                false => input.recv_timeout(due.saturating_duration_since(Instant::now())),
            };
            let next = signal.get().map_or(next, |stop| Ok(Err(stop)));
            // Sizes are estimates, so a batch that we choose stays well below the limit.
            let joins_batch = matches!(&next, Ok(Ok(Some(parsed))) if self.has_room(parsed, BATCH_BYTES_MAX / 2));
            if !joins_batch && !self.batch.is_empty() {
                self.commit()?;
            }
            let Ok(next) = next else { continue };
            let Some(parsed) = next.map_err(Failure::Input)? else { return Ok(()) };
            if self.batch.is_empty() {
                due = Instant::now() + LINGER;
            }
            self.push(parsed);
        }
    }

    fn has_room(&self, parsed: &Parsed, bytes_max: usize) -> bool {
        self.batch.len() < BATCH_EVENTS_MAX && self.batch_bytes + parsed.bytes <= bytes_max
    }

    fn push(&mut self, Parsed { line, event, bytes }: Parsed) {
        self.batch.push(event);
        self.batch_bytes += bytes;
        self.last_read = line;
    }

    fn commit(&mut self) -> Result<(), Failure> {
        let ids = self.workspace.append(&self.batch).map_err(Failure::Workspace)?;
        self.batch.clear();
        self.batch_bytes = 0;
        self.last_stored = self.last_read;
        let first = ids.start;
        let last = ids.end - 1;
        output::say(&match self.args.common.how.json {
            true => json!({ "first": first, "last": last }).to_string(),
            false if first == last => format!("event {first} is on the disk"),
            false => format!("events {first} to {last} are on the disk"),
        });
        Ok(())
    }
}

fn read_in_background(sender: SyncSender<Next>) {
    let interrupter = sender.clone();
    on_stop_signal(move |stop| _ = interrupter.send(Err(stop)));
    spawn_without_stop_signals(move || {
        let events = events(u64::MAX).map(|parsed| parsed.map(Some).map_err(Stop::Unreadable));
        for next in events.chain([Ok(None)]) {
            let has_failed = next.is_err();
            if sender.send(next).is_err() || has_failed {
                break;
            }
        }
    });
}

/// The events on standard input.
fn events(bytes_max: u64) -> impl Iterator<Item = Result<Parsed, input::Error>> {
    Text::stdin().line_bytes_max(BATCH_BYTES_MAX).bytes_max(bytes_max).lines().map(|line| {
        let line = line?;
        refuse_unknown_members(&line)?;
        let event = parse(&line)?;
        let bytes = size(&event).map_err(|unfit| in_line(line.number, unfit))?;
        Ok(Parsed { line: line.number, event, bytes })
    })
}

fn refuse_unknown_members(line: &Line) -> Result<(), input::Error> {
    let members: BTreeMap<String, IgnoredAny> = serde_json::from_str(&line.text).unwrap_or_default();
    let Some(name) = members.keys().find(|name| !KNOWN_MEMBERS.contains(&name.as_str())) else { return Ok(()) };
    let remedy = "an event has only `domain`, `key` and `payload`, so correct its name or move it into the payload";
    Err(in_line(line.number, format!("the member {name:?} cannot be stored; {remedy}")))
}

fn parse(line: &Line) -> Result<NewEvent, input::Error> {
    let Members { domain, key, payload } = serde_json::from_str(&line.text).map_err(|error| {
        let cause = error.to_string().replace("at line 1 ", "at ");
        let remedy = input::lookalike(&line.text).filter(|_| error.is_syntax());
        let remedy = remedy.unwrap_or("write each event as a JSON object on one line");
        in_line(line.number, format!("{cause}; {remedy}"))
    })?;
    Ok(NewEvent { domain, key, payload: payload.get().to_owned() })
}

/// The bytes that an event takes in the ledger, with the longest number and time.
fn size(event: &NewEvent) -> Result<usize, Unfit> {
    let mut written = Vec::new();
    line::write(event, u64::MAX, i64::MAX, (1, 1), &mut written)?;
    Ok(written.len())
}

fn in_line(line: u64, problem: impl Display) -> input::Error {
    input::Error::at("standard input", line, problem)
}
