//! What a run records about the system calls of its programs: the answers that differ from Linux, and a trace.

use crate::units::counted;
use serde::{Deserialize, Serialize};
use std::fmt::{Display, Formatter};
use std::io::Write;

/// The most distinct answers that a run lists by name. One more entry counts all the others.
const NAMED_MAX: usize = 64;

/// A program has asked for something that is not simulated, so Linux may have answered differently.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Unsimulated {
    /// The name of the executable that asked, or the role of a Rust function.
    program: String,
    /// The call, option, request, flag or file.
    name: String,
    /// The name of the error that the program got, or what happened instead of an error.
    answer: String,
    calls: u64,
}

impl Unsimulated {
    /// Describes a single call.
    pub fn new(program: &str, name: &str, answer: &str) -> Unsimulated {
        Unsimulated { program: program.to_owned(), name: name.to_owned(), answer: answer.to_owned(), calls: 1 }
    }

    /// Describes the answer without its count, which differs between the runs of a sweep.
    pub fn summary(&self) -> String {
        format!("{} in {}: {}", self.name, self.program, self.answer)
    }

    fn is_like(&self, other: &Unsimulated) -> bool {
        (&self.program, &self.name, &self.answer) == (&other.program, &other.name, &other.answer)
    }
}

impl Display for Unsimulated {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({})", self.summary(), counted(self.calls, "call"))
    }
}

/// The record of one run.
#[derive(Clone, Debug, Default)]
pub(crate) struct CallLog {
    /// The roles that have the key `strict`.
    pub(super) strict_roles: Vec<&'static str>,
    /// The answers are in the order of their first occurrence.
    pub unsimulated: Vec<Unsimulated>,
    pub traced_node: Option<String>,
}

/// Prints a line of the trace at once, since a trace has no limit and its run may never end.
pub fn trace(line: std::fmt::Arguments<'_>) {
    // A reader such as `head` may have gone, which must not fail the run.
    let _ = std::io::stderr().write_all(format!("{line}\n").as_bytes());
}

impl CallLog {
    pub fn new(strict_roles: Vec<&'static str>) -> CallLog {
        CallLog { strict_roles, ..CallLog::default() }
    }

    pub(super) fn count(&mut self, answer: Unsimulated) {
        *self.calls_like(answer) += 1;
    }

    /// Adds what only a set-up or a liveness check has met. A check's copy of the run began with the run's own counts.
    pub fn add_copy(&mut self, copy: &CallLog) {
        for answer in &copy.unsimulated {
            let calls = self.calls_like(answer.clone());
            if *calls == 0 {
                *calls = answer.calls;
            }
        }
    }

    fn calls_like(&mut self, mut answer: Unsimulated) -> &mut u64 {
        let all = &mut self.unsimulated;
        if all.len() >= NAMED_MAX && !all.iter().any(|known| known.is_like(&answer)) {
            answer = Unsimulated::new("any program", "further requests", "see --strace");
        }
        let at = all.iter().position(|known| known.is_like(&answer)).unwrap_or_else(|| {
            all.push(Unsimulated { calls: 0, ..answer });
            all.len() - 1
        });
        &mut all[at].calls
    }
}
