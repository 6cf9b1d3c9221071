//! Errors, grouped by the caller's next step.

use client::AskError;
use rls::message::Reply;

/// Why a request to a log did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Nothing was changed: no process could serve the log until the deadline. Try again later.
    #[error("the log is not available: {0}")]
    Unavailable(String),
    /// The record was sent, but it is unknown whether it is in the log. It may also be appended later, until this owner's
    /// next record is. Read the end of the log before you decide what to do.
    #[error("it is unknown whether the record is in the log: {0}")]
    Unknown(String),
    /// Another program has opened the log, and this owner can append nothing more. Records that were not acknowledged may
    /// be in the log. Open it again and read on from the last record that you know.
    ///
    /// Owners and readers also get this after a backup was restored.
    #[error("another program has opened the log, or a backup was restored")]
    Replaced,
    /// The record was not appended: it has more than so many bytes (the setting `record_bytes`). Split it.
    #[error("a record may have {0} bytes, and this one has more")]
    TooLong(usize),
    /// The log begins with this LSN: older records were removed.
    #[error("the log begins with LSN {0}: older records were removed")]
    Trimmed(u64),
    /// The request is malformed, or there is no such log. Change it.
    #[error("the request is refused: {0}")]
    Invalid(String),
}

impl Error {
    /// The error for a refusal or an unexpected reply.
    pub(crate) fn of(reply: Reply) -> Error {
        match reply {
            Reply::NotOpen => Error::Unavailable("no process has the log open".to_owned()),
            Reply::Replaced { .. } => Error::Replaced,
            Reply::TooLong { most } => Error::TooLong(most),
            Reply::Trimmed { start } => Error::Trimmed(start),
            Reply::NoLog { logs } => {
                let last = logs.saturating_sub(1);
                Error::Invalid(format!("the last log is number {last}: for more, raise `logs` under [settings.rls]"))
            }
            other => Error::Invalid(format!("a process sent the reply to another request: {other:?}")),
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
