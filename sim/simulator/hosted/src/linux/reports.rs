//! `/dev/facts`, through which a program in any language reports to the oracles.

use super::Os;
use super::descriptors::{Dialect, Object};
use crate::setup::Command;
use contract::history::{COMPLETE, INVOKE};
use oracles::{parse_fact, parse_sdk_record};
use scenario::Blame;
use std::ffi::CString;

const LINE_MAX: usize = 16 << 20;
/// An error shows so much of its line.
const SHOWN_BYTES: usize = 200;
const SDK_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT=";

impl Os {
    /// Tells the Antithesis SDKs where to report, unless the scenario does.
    pub fn add_sdk_variable(&self, command: &mut Command) {
        if self.setup.capabilities.has_loader
            && !command.env.iter().any(|it| it.as_bytes().starts_with(SDK_VARIABLE.as_bytes()))
        {
            command.env.extend(CString::new([SDK_VARIABLE, Dialect::Antithesis.device()].concat()));
        }
    }

    pub(super) fn is_sdk_output(&self, descriptor: i32) -> bool {
        self.handle(descriptor)
            .is_ok_and(|it| matches!(self.descriptors[it].object, Object::Facts(Dialect::Antithesis, _)))
    }

    /// Reports the whole lines among `unfinished` and `bytes`. Returns the rest.
    pub(super) fn take_facts(&mut self, dialect: Dialect, mut unfinished: Vec<u8>, bytes: &[u8]) -> Vec<u8> {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            unfinished.extend(part);
            if unfinished.len() > LINE_MAX {
                self.fail_as(
                    Blame::Limit,
                    format!("a line for /dev/facts has more than {} MiB: end each fact with a newline", LINE_MAX >> 20),
                );
            } else if part.ends_with(b"\n") {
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
            Ok(None) => {}
            Ok(Some(mark)) => {
                if let Some(step) = self.steps.take_undescribed() {
                    let words = match (mark.text("action"), mark.get("input")) {
                        (Some(action), Some(input)) if mark.kind == INVOKE => format!("{action} {input}"),
                        _ => mark.to_string(),
                    };
                    self.outside.describe_step(step, &words[..words.floor_char_boundary(SHOWN_BYTES)]);
                }
                if mark.kind == COMPLETE {
                    self.note_operation();
                }
                self.outside.mark(mark);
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
