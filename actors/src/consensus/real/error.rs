//! Errors, grouped by what the caller can do next.

use client::AskError;
use consensus::rcs::InvalidKind;
use consensus::rcs::message::{Answer, Refusal};

/// The text of [`Error::Invalid`] for a revision that does not exist yet.
pub(crate) const FUTURE: &str = "the store has not reached that revision";

/// Why a request to the service did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing was changed: the service could not be reached, or had no leader, until the deadline. Try again later.
    #[error("the routing service is not available: {0}")]
    Unavailable(String),
    /// A write was sent, but its outcome is unknown: it may have been done, or may still be until this client's next
    /// write. Read the current state before you decide what to do.
    #[error("the write may or may not have taken effect: {0}")]
    Unknown(String),
    /// The request is malformed or exceeds a limit. Change it.
    #[error("the request is refused: {0}")]
    Invalid(String),
    /// Everything before this revision is forgotten. Read all keys again, and go on from there.
    #[error("the changes before revision {0} are no longer stored")]
    Compacted(u64),
    /// The lease has ended, and its keys are deleted. Nothing was changed. Take a new lease.
    #[error("the lease has ended")]
    LeaseEnded,
}

impl Error {
    /// The kind of an [`Error::Invalid`]; `None` for other errors.
    pub fn invalid_kind(&self) -> Option<InvalidKind> {
        let Error::Invalid(why) = self else { return None };
        Some(InvalidKind::of(why))
    }

    /// Converts a refusal or an unexpected reply.
    pub(crate) fn of(answer: Answer) -> Error {
        match answer {
            Answer::Refused(Refusal::Compacted(revision)) => Error::Compacted(revision),
            Answer::Refused(Refusal::NoLease) => Error::LeaseEnded,
            Answer::Refused(Refusal::Invalid(why)) => Error::Invalid(why),
            Answer::Refused(Refusal::Future) => Error::Invalid(FUTURE.to_owned()),
            Answer::Refused(why @ (Refusal::NoSession | Refusal::Overtaken)) => {
                Error::Unknown(format!("the service no longer has its result ({why:?})"))
            }
            other => Error::Invalid(format!("a member's reply does not match the request: {other:?}")),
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
            AskError::Refused(_) => Error::Invalid(error.to_string()),
            AskError::Unreadable(_) => Error::Unknown(error.to_string()),
        }
    }
}
