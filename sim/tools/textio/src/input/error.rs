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
        let problem = format!("it is larger than {max} bytes; check that it is the right input, or shorten it");
        Error { kind: ErrorKind::FileTooLarge, ..Error::of(name, problem) }
    }

    /// Whether the file does not exist.
    pub fn is_missing(&self) -> bool {
        self.kind == ErrorKind::NotFound
    }

    /// Whether the input as a whole exceeds its limit.
    pub fn is_too_large(&self) -> bool {
        self.kind == ErrorKind::FileTooLarge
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

/// A hint for a syntax error, if its line has a character that word processors and web pages substitute for ASCII.
pub fn lookalike(line: &str) -> Option<&'static str> {
    line.chars().find_map(|character| match character {
        '\u{a0}' | '\u{202f}' => Some("the line has a no-break space; replace it with a plain space"),
        '\u{200b}' => Some("the line has a zero-width space; delete it"),
        '“' | '”' | '„' | '‘' | '’' => Some("the line has curly quotes; replace them with straight ones"),
        _ => None,
    })
}

/// [`lookalike`] for the line around a byte offset.
pub fn lookalike_at(text: &str, offset: usize) -> Option<&'static str> {
    let start = text.get(..offset)?.rfind('\n').map_or(0, |end| end + 1);
    lookalike(text[start..].lines().next()?)
}
