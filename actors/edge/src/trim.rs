//! Deletes the oldest records of the primary's ledger. Their ids stay, so the ledger still drops their duplicates.

use crate::cursor::Cursor;
use component::request;
use serde::{Deserialize, Serialize};

/// An operator asks the primary to delete the records before a given one. The request is safe to repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Trim {
    /// The first record to keep. A bare number could name another record after a restore.
    pub keep_from: Cursor,
    /// Whether to delete even records that an intake or an outbound gateway needs.
    pub is_forced: bool,
}
request!(Trim => Trimmed = "edge.trim/1");

impl Trim {
    /// Deletes the records before that of `keep_from`, unless the cluster needs them.
    pub const fn new(keep_from: Cursor) -> Trim {
        Trim { keep_from, is_forced: false }
    }
}

/// The primary's reply to [`Trim`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Trimmed {
    /// The ledger now begins at this log sequence number.
    BeginsAt(u64),
    /// The intake has only come to this log sequence number, as far as this start of the primary knows.
    IntakeIsAt(u64),
    /// The cluster has an outbound gateway, whose reports need the evidence in the ledger.
    HoldsEvidence,
    /// The ledger is new or was restored, and does not have that record at that number.
    Replaced,
    /// The disk has no room to record the trim.
    NoSpace,
    /// The records before this log sequence number are deleted. Repeat the request for the next step.
    Unfinished(u64),
}
