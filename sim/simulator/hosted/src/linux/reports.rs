//! `/dev/facts`, through which a program in any language reports to the oracles.

use super::Os;
use super::call::Reply;
use super::descriptors::{Dialect, Object};
use super::ids::Handle;
use crate::abi::memory::Source;
use crate::setup::Command;
use contract::history::{COMPLETE, INVOKE};
use contract::machine::{Claim, SHARED_MEMORY};
use oracles::{Ending, parse_fact, parse_sdk_record};
use scenario::Blame;
use std::ffi::CString;

const LINE_MAX: usize = 16 << 20;
/// An error shows so much of its line.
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

impl Os {
    /// Tells the Antithesis SDKs where to report, unless the scenario does.
    pub fn add_sdk_variable(&self, command: &mut Command) {
        if self.setup.capabilities.has_loader
            && !command.env.iter().any(|it| it.as_bytes().starts_with(SDK_VARIABLE.as_bytes()))
        {
            command.env.extend(CString::new([SDK_VARIABLE, Dialect::Antithesis.device()].concat()));
        }
        if self.setup.application().is_some_and(|it| it.is_beside_test_template)
            && !command.env.iter().any(|it| it.as_bytes().starts_with(FOLDER_VARIABLE.as_bytes()))
        {
            command.env.extend(CString::new(format!("{FOLDER_VARIABLE}/{SHARED_MEMORY}")));
        }
    }

    /// Programs take these devices for regular files, and SDKs report nothing if any call on them fails.
    pub(super) fn is_for_facts(&self, descriptor: i32) -> bool {
        self.handle(descriptor).is_ok_and(|it| matches!(self.descriptors[it].object, Object::Facts(..)))
    }

    pub(super) fn write_facts(&mut self, handle: Handle, from: Source<'_>) -> Reply {
        let bytes = from.gather(0, usize::MAX)?;
        if let &mut Object::Facts(dialect, ref mut unfinished) = &mut self.descriptors[handle].object {
            let unfinished = std::mem::take(unfinished);
            self.descriptors[handle].object = Object::Facts(dialect, self.take_facts(dialect, unfinished, &bytes));
        }
        Ok(bytes.len())
    }

    /// Reports the whole records among `unfinished` and `bytes`. Returns the rest.
    fn take_facts(&mut self, dialect: Dialect, mut unfinished: Vec<u8>, bytes: &[u8]) -> Vec<u8> {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            // A text that never ends must not swallow the records after it.
            if unfinished.ends_with(b"\n") && part.starts_with(b"{\"antithesis_") {
                self.report_line(dialect, &std::mem::take(&mut unfinished));
            }
            unfinished.extend(part);
            if unfinished.len() > LINE_MAX {
                self.fail_as(
                    Blame::Limit,
                    format!("a line for /dev/facts has more than {} MiB: end each fact with a newline", LINE_MAX >> 20),
                );
            } else if is_whole(dialect, &unfinished) {
                self.report_line(dialect, &std::mem::take(&mut unfinished));
            }
            if self.end.is_some() {
                return Vec::new();
            }
        }
        unfinished
    }

    pub(super) fn report_line(&mut self, dialect: Dialect, line: &[u8]) {
        let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line).trim_ascii();
        if line.is_empty() {
            return;
        }
        let number = self.diagnostics.count_fact_line();
        let parsed = match dialect {
            Dialect::Facts => parse_fact(line).map(Some),
            Dialect::Antithesis => parse_sdk_record(line),
        };
        match parsed {
            Ok(None) if String::from_utf8_lossy(line).contains("\"antithesis_setup\"") => {
                self.outside.tell_machine(|machine| machine.claim(Claim::SetupComplete));
            }
            Ok(None) => {}
            Ok(Some(fact)) => {
                if let Some(step) = self.steps.take_undescribed() {
                    let words = match (fact.text("action"), fact.get("input")) {
                        (Some(action), Some(input)) if fact.kind == INVOKE => format!("{action} {input}"),
                        _ => fact.to_string(),
                    };
                    self.outside.describe_step(step, &words[..words.floor_char_boundary(SHOWN_BYTES)]);
                }
                if fact.kind == COMPLETE {
                    self.note_operation();
                }
                self.outside.mark(fact);
            }
            Err(why) => {
                let shown =
                    String::from_utf8_lossy(&line[..line.len().min(SHOWN_BYTES)]).replace(char::is_control, " ");
                self.fail_here(format!(
                    "line {number} for {} is no fact: {why}\nthe line: {shown}\n\
                     write one object on each line, such as {{\"kind\": \"log.trimmed\", \"log\": \"a\", \"until\": 7}}",
                    dialect.device()
                ));
            }
        }
    }
}
