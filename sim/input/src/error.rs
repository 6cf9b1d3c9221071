//! Errors that name the file and the line.

use std::fmt::{self, Display};
use std::io::{self, ErrorKind};

/// Why input was refused. Prints as `NAME, line N: cause; remedy`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    name: String,
    line: Option<u64>,
    problem: String,
    kind: ErrorKind,
}

impl Error {
    /// A problem in a line, counted from 1.
    pub fn at(name: impl Display, line: u64, problem: impl Display) -> Error {
        Error { line: Some(line), ..Error::of(name, problem) }
    }

    pub(crate) fn of(name: impl Display, problem: impl Display) -> Error {
        Error { name: name.to_string(), line: None, problem: problem.to_string(), kind: ErrorKind::InvalidData }
    }

    pub(crate) fn io(name: impl Display, error: &io::Error) -> Error {
        Error { kind: error.kind(), ..Error::of(name, error) }
    }

    pub(crate) fn too_large(name: impl Display, max: u64) -> Error {
        Error::of(name, format!("it is larger than {max} bytes; check that it is the right input, or shorten it"))
    }

    /// Whether the file does not exist.
    pub fn is_missing(&self) -> bool {
        self.kind == ErrorKind::NotFound
    }

    /// The message without the file's name.
    pub fn reason(&self) -> String {
        self.line.map_or_else(|| self.problem.clone(), |line| format!("line {line}: {}", self.problem))
    }
}

impl Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}{} {}", self.name, if self.line.is_some() { ',' } else { ':' }, self.reason())
    }
}

impl std::error::Error for Error {}

impl From<Error> for String {
    fn from(error: Error) -> String {
        error.to_string()
    }
}

impl From<Error> for io::Error {
    fn from(error: Error) -> io::Error {
        io::Error::new(error.kind, error)
    }
}
