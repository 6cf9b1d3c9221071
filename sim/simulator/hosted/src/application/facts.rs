//! `/dev/facts`, through which a program in any language reports to the oracles.

use super::{Context, blame, quotes};
use crate::linux::{Dialect, Handle};
use crate::setup::{Command, Setup};
use contract::history::{COMPLETE, INVOKE};
use contract::machine::{Claim, SHARED_MEMORY};
use oracles::{Ending, parse_fact, parse_sdk_record};
use scenario::Blame;
use scenario::panics::Caught;
use std::collections::BTreeMap;
use std::ffi::CString;

const LINE_MAX: usize = 16 << 20;
/// The description of a step has so much of its fact.
const SHOWN_BYTES: usize = 200;
const SDK_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT=";
/// Programs without an SDK append their records to `sdk.jsonl` in this folder. No fault of the disk reaches `/dev/shm`.
const FOLDER_VARIABLE: &str = "ANTITHESIS_OUTPUT_DIR=";
/// The SDKs for Python, Java and JavaScript print such a line when they are loaded.
const SDK_GREETINGS: [&str; 2] = ["Assertion output will be sent to: ", "Failed to load libvoidstar at "];

pub(super) fn is_sdk_greeting(line: &str) -> bool {
    SDK_GREETINGS.iter().any(|greeting| line.starts_with(greeting))
}

/// A record needs no newline, because its writer may never close the device. The SDK for C++ leaves newlines in texts.
fn is_whole(dialect: Dialect, record: &[u8]) -> bool {
    match (record.last(), dialect) {
        (Some(b'\n'), Dialect::Facts) => true,
        (Some(b'\n'), Dialect::Antithesis) => Ending::of(record) != Ending::InText,
        (Some(b'}'), _) => Ending::of(record) == Ending::Closed,
        _ => false,
    }
}

/// Tells the Antithesis SDKs where to report, unless the scenario does.
pub(super) fn with_sdk_variables(setup: &Setup, mut command: Command) -> Command {
    let lacks =
        |command: &Command, name: &str| !command.env.iter().any(|it| it.as_bytes().starts_with(name.as_bytes()));
    if lacks(&command, SDK_VARIABLE) {
        command.env.extend(CString::new([SDK_VARIABLE, Dialect::Antithesis.device()].concat()));
    }
    if setup.application().is_some() && lacks(&command, FOLDER_VARIABLE) {
        command.env.extend(CString::new(format!("{FOLDER_VARIABLE}/{SHARED_MEMORY}")));
    }
    command
}

#[derive(Default)]
pub(super) struct Facts {
    /// The beginning of a record, by the description that it is being written to.
    unfinished: BTreeMap<Handle, Vec<u8>>,
    lines: u64,
}

impl Facts {
    /// Reports the records that these bytes complete.
    pub fn write(&mut self, cx: &mut Context<'_>, handle: Handle, dialect: Dialect, bytes: &[u8]) {
        let mut unfinished = self.unfinished.remove(&handle).unwrap_or_default();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            // A text that never ends must not swallow the records after it.
            if unfinished.ends_with(b"\n") && part.starts_with(b"{\"antithesis_") {
                self.report_line(cx, dialect, &std::mem::take(&mut unfinished));
            }
            unfinished.extend(part);
            if unfinished.len() > LINE_MAX {
                let limit = LINE_MAX >> 20;
                let message = format!("a line for /dev/facts has more than {limit} MiB: end each fact with a newline");
                blame::fail_here(&mut cx.linux, cx.setup, Blame::Limit, message);
            } else if is_whole(dialect, &unfinished) {
                self.report_line(cx, dialect, &std::mem::take(&mut unfinished));
            }
            if cx.linux.ending().is_some() {
                return;
            }
        }
        if !unfinished.is_empty() {
            self.unfinished.insert(handle, unfinished);
        }
    }

    pub fn close(&mut self, cx: &mut Context<'_>, handle: Handle, dialect: Dialect) {
        if let Some(unfinished) = self.unfinished.remove(&handle) {
            self.report_line(cx, dialect, &unfinished);
        }
    }

    fn report_line(&mut self, cx: &mut Context<'_>, dialect: Dialect, line: &[u8]) {
        let line = line.trim_prefix("\u{feff}".as_bytes()).trim_ascii();
        if line.is_empty() {
            return;
        }
        self.lines += 1;
        let parsed = match dialect {
            Dialect::Facts => parse_fact(line).map(Some),
            Dialect::Antithesis => parse_sdk_record(line),
        };
        match parsed {
            Ok(None) if String::from_utf8_lossy(line).contains("\"antithesis_setup\"") => {
                cx.linux.outside().tell_machine(|machine| machine.claim(Claim::SetupComplete));
            }
            Ok(None) => {}
            Ok(Some(fact)) => {
                if let Some(step) = cx.steps.take_undescribed() {
                    let words = cx.setup.mask.applied_to(match (fact.text("action"), fact.get("input")) {
                        (Some(action), Some(input)) if fact.kind == INVOKE => format!("{action} {input}"),
                        _ => fact.to_string(),
                    });
                    cx.linux.outside().describe_step(step, &words[..words.floor_char_boundary(SHOWN_BYTES)]);
                }
                if fact.kind == COMPLETE {
                    cx.linux.count_operation();
                }
                cx.mark(fact);
            }
            Err(why) => {
                let message = format!(
                    "line {} for {} is no fact: {why}\n\
                     write one object on each line, such as {{\"kind\": \"log.trimmed\", \"log\": \"a\", \"until\": 7}}",
                    self.lines,
                    dialect.device()
                );
                let quote = vec![quotes::line(&quotes::masked(&cx.setup.mask, line))];
                let caught = Caught { quote, ..Caught::new(message, blame::here(&cx.linux, cx.setup)) };
                blame::fail(&mut cx.linux, Blame::Program, caught);
            }
        }
    }
}
