//! The exit codes of all commands.

use serde::{Deserialize, Serialize};
use std::process::ExitCode;

/// How a command ended. JSON uses the variant's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Exit {
    /// Everything passed.
    #[default]
    Passed = 0,
    /// An invariant was broken.
    Violated = 1,
    /// The command line or a file is wrong.
    Usage = 2,
    /// A healed system did not converge in time.
    NotConverged = 3,
    /// An actor panicked.
    Panicked = 4,
    /// Two runs of one seed differ.
    NotDeterministic = 5,
    /// It passed, but a requested fault or check never took effect, so it proves nothing.
    Vacuous = 6,
    /// The machine failed, not the system under test.
    Infrastructure = 7,
}

/// Each exit's name and severity, in the order of the codes.
const EXITS: [(&str, u8); 8] = [
    ("passed", 0),
    ("violated", 4),
    ("usage", 7),
    ("not_converged", 2),
    ("panicked", 3),
    ("not_deterministic", 5),
    ("vacuous", 1),
    ("infrastructure", 6),
];

impl Exit {
    /// The exit code.
    pub const fn code(self) -> u8 {
        self as u8
    }

    /// The exit with this code.
    pub fn from_code(code: i32) -> Option<Exit> {
        let (word, _) = EXITS.get(usize::try_from(code).ok()?)?;
        serde_json::from_value((*word).into()).ok()
    }

    /// The name in JSON, JUnit and signatures.
    pub const fn word(self) -> &'static str {
        EXITS[self as usize].0
    }

    /// The name for people.
    pub const fn label(self) -> &'static str {
        match self {
            Exit::NotConverged => "not converged",
            Exit::NotDeterministic => "not deterministic",
            Exit::Vacuous => "inconclusive",
            _ => self.word(),
        }
    }

    /// The name as a headline.
    pub fn headline(self) -> String {
        self.label().to_uppercase()
    }

    /// The more severe of two exits, for commands with several results. Exits that cast doubt on all results come first
    /// (a usage error, a broken machine, a non-deterministic run), then the graver failure.
    pub fn or_graver(self, other: Exit) -> Exit {
        if EXITS[self as usize].1 >= EXITS[other as usize].1 { self } else { other }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit.code())
    }
}
