//! The errors of requests to a log in S2.

use contract::codec::CodecError;
use s2_sdk::error::{AppendError, ReadError};
use s2_sdk::types::ValidationError;

/// Why a request has no reply. It may have taken effect, and its sender repeats it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    /// The append has failed although S2 works.
    #[error("another process writes the log")]
    Fenced,
    /// Only for a log that was last opened by 0.1.0.
    #[error(
        "the last record of the stream has expired, so the log's next LSN is unknown: \
         delete the stream to start an empty log"
    )]
    Expired,
    #[error("this server ignores `match_seq_num`, so two owners could write a log: use S2")]
    ConditionIgnored,
    #[error("record {0} of the stream was not written by a log")]
    ForeignRecord(u64),
    #[error("the stream holds items of another log")]
    ForeignLog,
    #[error(transparent)]
    Encode(#[from] CodecError),
    #[error(transparent)]
    Invalid(#[from] ValidationError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Read(#[from] ReadError),
}
