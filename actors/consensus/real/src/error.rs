//! What went wrong, by what the caller can do next.

use client::AskError;
use consensus::rcs::message::{Answer, Refusal};
use std::fmt;

/// Why a revision is invalid that does not exist yet.
pub(crate) const FUTURE: &str = "the store has not reached that revision";

/// Why a request to the service did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// Nothing was changed: the service could not be reached, or had no leader, until the deadline. Try again later.
    Unavailable(String),
    /// A write was sent, but its outcome is unknown: it may have been done, or may still be until this client's next
    /// write. Read the current state before you decide what to do.
    Unknown(String),
    /// The request is malformed or exceeds a limit. Change it.
    Invalid(String),
    /// Everything before this revision is forgotten. Read all keys again, and go on from there.
    Compacted(u64),
    /// The lease has ended, and its keys are deleted. Nothing was changed. Take a new lease.
    LeaseEnded,
}

impl Error {
    /// What a reply means that is not the hoped-for one.
    pub(crate) fn of(answer: Answer) -> Error {
        match answer {
            Answer::Refused(Refusal::Compacted(revision)) => Error::Compacted(revision),
            Answer::Refused(Refusal::NoLease) => Error::LeaseEnded,
            Answer::Refused(Refusal::Invalid(why)) => Error::Invalid(why),
            Answer::Refused(Refusal::Future) => Error::Invalid(FUTURE.to_owned()),
            Answer::Refused(why @ (Refusal::NoSession | Refusal::Overtaken)) => {
                Error::Unknown(format!("the service has forgotten whether it was done ({why:?})"))
            }
            other => Error::Invalid(format!("a member sent the reply to another request: {other:?}")),
        }
    }

    /// Why a write was not answered.
    pub(crate) fn of_write(error: AskError) -> Error {
        match error {
            AskError::Unanswered(_) => Error::Unknown(error.to_string()),
            other => other.into(),
        }
    }
}

impl From<AskError> for Error {
    fn from(error: AskError) -> Error {
        match error {
            AskError::Unreached(_) | AskError::Unanswered(_) => Error::Unavailable(error.to_string()),
            AskError::Unsendable(why) => Error::Invalid(why),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Unavailable(why) => write!(f, "the routing service is not available: {why}"),
            Error::Unknown(why) => write!(f, "it is unknown whether this was done: {why}"),
            Error::Invalid(why) => write!(f, "the request is refused: {why}"),
            Error::Compacted(revision) => write!(f, "the changes before revision {revision} are no longer stored"),
            Error::LeaseEnded => f.write_str("the lease has ended"),
        }
    }
}

impl std::error::Error for Error {}
