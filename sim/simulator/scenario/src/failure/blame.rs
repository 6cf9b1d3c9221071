//! Whose fault a failure is. Only a failure of the program or of its stores is evidence of a bug.

use crate::failure::exit::Exit;
use serde::{Deserialize, Serialize};

/// The cause of a failed run, by what the user must do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Blame {
    /// The system under test, or its test, is wrong.
    Program,
    /// A database of the system has lost what it had confirmed, which its settings allow.
    Store,
    /// The simulator does not support what the program did, or one of its own assertions failed.
    Simulator,
    /// The run exceeded a limit on its time or size.
    Limit,
    /// This machine lacks a resource, so the run may pass on another try.
    Machine,
}

impl Blame {
    /// Whether the failure is one of the system under test, and not of the run.
    pub const fn is_bug(self) -> bool {
        matches!(self, Blame::Program | Blame::Store)
    }

    /// The name in JSON and JUnit XML.
    pub const fn word(self) -> &'static str {
        match self {
            Blame::Program => "program",
            Blame::Store => "store",
            Blame::Simulator => "simulator",
            Blame::Limit => "limit",
            Blame::Machine => "machine",
        }
    }

    /// The words that replace those for a bug in headlines and signatures; `None` for a bug.
    pub const fn label(self) -> Option<&'static str> {
        match self {
            Blame::Program | Blame::Store => None,
            Blame::Simulator => Some("simulator gap"),
            Blame::Limit => Some("limit reached"),
            Blame::Machine => Some("machine failed"),
        }
    }

    /// The headline of a failure that has this blame and this exit.
    pub fn headline(self, exit: Exit) -> String {
        self.label().filter(|_| exit != Exit::NotDeterministic).map_or_else(|| exit.headline(), str::to_uppercase)
    }

    /// The culprit, as a phrase.
    pub const fn culprit(self) -> &'static str {
        match self {
            Blame::Program => "the program",
            Blame::Store => "the settings of a store, which has lost what it had confirmed",
            Blame::Simulator => "a gap in the simulator, not a bug in the program",
            Blame::Limit => "a limit of the run, so the program may be correct",
            Blame::Machine => "this machine, not the program",
        }
    }

    /// The line that names the culprit in a report.
    pub fn line(self) -> String {
        format!("blame: {}", self.culprit())
    }
}
