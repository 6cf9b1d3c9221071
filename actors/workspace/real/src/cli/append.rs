//! The command `append`.

use super::Common;
use crate::open::Workspace;
use ::workspace::Error;
use ::workspace::ledger::line::{self, BATCH_BYTES_MAX, BATCH_EVENTS_MAX};
use ::workspace::ledger::{NewEvent, Unfit};
use clap::Args;
use client::cli::warn;
use input::{FILE_BYTES_MAX, Line, Text};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// The members that are stored, and those of `log --json` and the ledger's file, which are assigned again.
const KNOWN_MEMBERS: [&str; 7] = ["domain", "key", "payload", "eventId", "at", "batch", "crc"];
/// The number of different unknown members that are reported.
const WARNINGS_MAX: usize = 20;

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
    /// Splits standard input of any length into batches, each of which is appended all or none.
    #[arg(long, conflicts_with = "payload")]
    batches: bool,
}

/// Why the command stopped.
pub(super) enum Failure {
    Input(input::Error),
    Workspace(Error),
}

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
    /// The first line that is not in the ledger, once a batch is.
    resume_at: Option<u64>,
    reported_members: BTreeSet<String>,
}

pub(super) fn run(args: &AppendArgs) -> Result<(), Failure> {
    let workspace = args.common.open().map_err(Failure::Workspace)?;
    let mut appender = Appender { args, workspace, resume_at: None, reported_members: BTreeSet::new() };
    if let (Some(domain), Some(payload)) = (args.domain.clone(), args.payload.clone()) {
        return appender.commit(&[NewEvent { domain, key: args.key.clone(), payload }]);
    }
    appender.append_input().inspect_err(|_| {
        if let Some(line) = appender.resume_at {
            warn(format!("the lines before line {line} are appended; do not repeat them"), args.common.how.json);
        }
    })
}

impl Appender<'_> {
    fn append_input(&mut self) -> Result<(), Failure> {
        let input_max = if self.args.batches { u64::MAX } else { FILE_BYTES_MAX as u64 };
        // Sizes are estimates, so a batch that we choose stays well below the limit.
        let batch_max = if self.args.batches { BATCH_BYTES_MAX / 2 } else { BATCH_BYTES_MAX };
        let mut batch = Vec::new();
        let mut batch_bytes = 0;
        for line in Text::stdin().line_bytes_max(BATCH_BYTES_MAX).bytes_max(input_max).lines() {
            let line = line.map_err(Failure::Input)?;
            self.report_unknown_members(&line);
            let event = parse(&line)?;
            let bytes = size(&event).map_err(|unfit| Failure::Input(in_line(&line, unfit)))?;
            if batch.len() == BATCH_EVENTS_MAX || batch_bytes + bytes > batch_max {
                if !self.args.batches {
                    return Err(Failure::Input(in_line(&line, format!("{}; pass --batches", Unfit::Batch))));
                }
                self.commit(&std::mem::take(&mut batch))?;
                batch_bytes = 0;
                self.resume_at = Some(line.number);
            }
            batch.push(event);
            batch_bytes += bytes;
        }
        if batch.is_empty() && self.args.batches { Ok(()) } else { self.commit(&batch) }
    }

    /// Only warns, because 0.1.0 accepted such lines.
    fn report_unknown_members(&mut self, line: &Line) {
        let members: BTreeMap<String, IgnoredAny> = serde_json::from_str(&line.text).unwrap_or_default();
        for name in members.keys().filter(|name| !KNOWN_MEMBERS.contains(&name.as_str())) {
            if self.reported_members.len() < WARNINGS_MAX && self.reported_members.insert(name.clone()) {
                let problem = format!("the member {name:?} is not stored; use `domain`, `key` and `payload`");
                warn(in_line(line, problem), self.args.common.how.json);
            }
        }
    }

    fn commit(&self, events: &[NewEvent]) -> Result<(), Failure> {
        let ids = self.workspace.append(events).map_err(Failure::Workspace)?;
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

fn parse(line: &Line) -> Result<NewEvent, Failure> {
    let Members { domain, key, payload } = serde_json::from_str(&line.text).map_err(|error| {
        let cause = error.to_string().replace("at line 1 ", "at ");
        let remedy = input::lookalike(&line.text).filter(|_| error.is_syntax());
        let remedy = remedy.unwrap_or("write each event as a JSON object on one line");
        Failure::Input(in_line(line, format!("{cause}; {remedy}")))
    })?;
    Ok(NewEvent { domain, key, payload: payload.get().to_owned() })
}

/// The bytes that an event takes in the ledger, with the longest number and time.
fn size(event: &NewEvent) -> Result<usize, Unfit> {
    let mut written = Vec::new();
    line::write(event, u64::MAX, i64::MAX, (1, 1), &mut written)?;
    Ok(written.len())
}

fn in_line(line: &Line, problem: impl Display) -> input::Error {
    input::Error::at("standard input", line.number, problem)
}
