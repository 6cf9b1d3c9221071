//! Errors, grouped by what the caller can do next.

use crate::consensus::real as routing;
use client::AskError;
use consensus::rcs::schema::Invalid;
use dss::stream::Fault;
use std::{fmt, io};

/// Why a request to the snapshot store did not succeed.
#[derive(Debug)]
pub enum Error {
    /// The routing service did not do its part.
    Service(routing::Error),
    /// The object store did not answer. Try again later.
    Objects(AskError),
    /// The territory has no such snapshot.
    Absent {
        /// The territory.
        territory: String,
        /// The snapshot; `None` for the committed one.
        snapshot: Option<String>,
    },
    /// The snapshot is not what was uploaded. Use another one.
    Unusable {
        /// The snapshot.
        snapshot: String,
        /// The kind of damage.
        fault: Fault,
    },
    /// A snapshot at this log entry, or a later one, is committed already.
    Overtaken(u64),
    /// Somebody else has changed the records meanwhile: the controller took this program for dead, or others commit snapshots
    /// of this territory. Try again.
    Raced,
    /// A name or a size is not allowed. Change it.
    Invalid(String),
    /// The caller's own file failed.
    File(io::Error),
}

impl From<routing::Error> for Error {
    fn from(error: routing::Error) -> Error {
        Error::Service(error)
    }
}

impl From<AskError> for Error {
    fn from(error: AskError) -> Error {
        Error::Objects(error)
    }
}

impl From<Invalid> for Error {
    fn from(Invalid(why): Invalid) -> Error {
        Error::Invalid(why)
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Error {
        Error::File(error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Service(error) => error.fmt(f),
            Error::Objects(error) => write!(f, "the object store does not answer: {error}"),
            Error::Absent { territory, snapshot: None } => {
                write!(f, "territory {territory:?} has no committed snapshot")
            }
            Error::Absent { territory, snapshot: Some(id) } => {
                write!(f, "territory {territory:?} has no snapshot {id:?} that was uploaded completely")
            }
            Error::Unusable { snapshot, fault } => {
                write!(f, "snapshot {snapshot} cannot be used: a part is {}", fault.word())
            }
            Error::Overtaken(lsn) => write!(f, "a snapshot at log entry {lsn} is committed already"),
            Error::Raced => f.write_str("another process changed the territory's snapshot records during the upload"),
            Error::Invalid(why) => f.write_str(why),
            Error::File(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for Error {}
