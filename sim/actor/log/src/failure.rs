//! Errors of the log, grouped by what the caller should do next.

use contract::{DiskError, Halt};
use std::fmt;

/// Why an operation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The disk refused and nothing has changed. Retry later, or reject the request.
    Refused(DiskError),
    /// The next recovery may or may not find the write. Write it again, or restart to find out.
    Unknown(DiskError),
    /// The entry is longer than [`contract::codec::BODY_MAX`] and can never be written.
    TooLong,
    /// Durable data is missing. An operator has to restore the file or decide how to go on without it.
    /// Nothing was changed.
    Damaged {
        /// The file.
        file: String,
        /// The number of the first entry that is missing.
        entry: u64,
    },
    /// The file is intact, but another version of the entries' type wrote it. It needs a build that reads that version.
    /// Nothing was changed.
    OtherVersion {
        /// The file.
        file: String,
        /// What differs, or which entry does not decode.
        why: String,
    },
}

impl Failure {
    /// The text of [`Failure::TooLong`]. It is also the signature of a run in which a process halts for it.
    pub const TOO_LONG: &str = "an entry is too long for the log";
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Refused(error) => write!(f, "the disk refused: {error}"),
            Failure::Unknown(error) => write!(f, "what is durable is unknown: {error}"),
            Failure::TooLong => f.write_str(Failure::TOO_LONG),
            Failure::Damaged { file, entry } => write!(f, "{file} is damaged at entry {entry}: restore it"),
            Failure::OtherVersion { file, why } => write!(
                f,
                "{file} is intact, but was written by another version: {why}. Run the build that wrote it, or let this \
                 one read its entries: keep their fields and variants as they were, and add new variants at the end"
            ),
        }
    }
}

impl std::error::Error for Failure {}

impl From<Failure> for Halt {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::OtherVersion { .. } => Halt::permanent(failure.to_string()),
            Failure::TooLong => Halt::new(Failure::TOO_LONG).caused_by(contract::HaltCause::EntryTooLong),
            _ => Halt::new(failure.to_string()),
        }
    }
}
