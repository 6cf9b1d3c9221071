//! The error exits of servers and the halts of actors, which a run lists and a sweep groups.

use serde::{Deserialize, Serialize};
use std::fmt::{Display, Formatter};

/// The most distinct error exits that one run keeps, so that one crash loop cannot fill a summary.
const EXITS_MAX: usize = 8;

/// A server has exited with an error. That fails no run, because a fault may be a good reason to give up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ErrorExit {
    role: String,
    /// How it ended, as in `exit code 1`.
    status: String,
    /// The lines of its output that say why, or the error that its main function returned.
    pub(crate) output: Vec<String>,
}

impl ErrorExit {
    pub(crate) fn new(role: &str, status: &str, output: Vec<String>) -> ErrorExit {
        ErrorExit { role: role.to_owned(), status: status.to_owned(), output }
    }

    /// Identifies exits of the same kind, which differ only in the numbers, ids and paths that they printed.
    pub fn signature(&self) -> String {
        let words = self.output.iter().flat_map(|line| line.split(' ')).filter(|word| !word.starts_with("'/"));
        let words = words.flat_map(|word| word.split(|c: char| !c.is_alphanumeric()));
        let words: String = words.filter(|word| !word.contains(|c: char| c.is_ascii_digit())).collect();
        format!("{} {} {words}", self.role, self.status)
    }

    pub(crate) fn add_to(self, exits: &mut Vec<ErrorExit>) {
        let signature = self.signature();
        if exits.len() < EXITS_MAX && exits.iter().all(|known| known.signature() != signature) {
            exits.push(self);
        }
    }
}

/// A line such as `shop: exit code 1`, and then the output.
impl Display for ErrorExit {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.role, self.status)?;
        self.output.iter().try_for_each(|line| write!(f, "\n{line}"))
    }
}
