//! Errors, grouped by the caller's next step.

use crate::consensus::real as routing;
use client::AskError;

/// Why a request did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No host could serve the request until the deadline. Try again later. Nothing was changed.
    #[error("the graph is not available: {0}")]
    Unavailable(String),
    /// A change was sent, but it is unknown whether it was made. Read the edges before you decide what to do.
    #[error("it is unknown whether the change was made: {0}")]
    Unknown(String),
    /// The request has to be changed.
    #[error("the request is refused: {0}")]
    Invalid(String),
}

impl Error {
    /// The error as it stands once a change may have been sent.
    pub(crate) fn after_sending(self) -> Error {
        if let Error::Unavailable(why) = self { Error::Unknown(why) } else { self }
    }

    /// Why a change was not answered.
    pub(crate) fn of_change(error: AskError) -> Error {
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

impl From<routing::Error> for Error {
    fn from(error: routing::Error) -> Error {
        Error::Unavailable(format!("the routing service: {error}"))
    }
}
