//! All errors of the workspace, in one type, so that operations can pass them on with `?`.

use crate::format::Status;
use crate::ledger::Unfit;
use crate::ledger::line::LINE_BYTES_MAX;
use crate::lock::token::Token;
use component::shared::{Failed, Failure};

/// Begins the text of an error about a damaged ledger. Facts carry only that text.
pub(crate) const LEDGER_DAMAGED: &str = "LEDGER_DAMAGED";

/// Why an operation failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The disk refused; retry.
    #[error(transparent)]
    Disk(#[from] Failed),
    /// The directory or stream of that name cannot be used; the second text is the system's message.
    #[error("cannot use {0}: {1}")]
    Directory(String, String),
    /// The name of a file or a lock is empty, too long, or has characters other than `a-z`, `0-9`, `-` and `_`.
    #[error("{0:?} is no name: 1 to 64 characters out of a-z, 0-9, - and _")]
    Name(String),

    /// There is no workspace here that this program may use, or none to migrate.
    #[error("{0}")]
    Format(Status),
    /// There is already a workspace here.
    #[error("this directory already has a workspace")]
    AlreadyThere,
    /// A line of an old ledger is unreadable or out of order: its number, counted from 1, and its byte offset.
    #[error("{LEDGER_DAMAGED}: line {0} at byte {1} is unreadable or out of order")]
    OldLine(u64, u64),
    /// The event of that number is too long for the new format.
    #[error("event {0} takes more than {LINE_BYTES_MAX} bytes")]
    OldEvent(u64),

    /// A running process holds that lock file; retry, or end that process.
    #[error("LOCK_CONTENTION: {0} is held by process {pid}, which runs", pid = .1.owner.pid.0)]
    Contention(String, Token),
    /// That lock file has content that no version writes. No program breaks it: a person must look.
    #[error("LOCK_UNREADABLE: {0} is no lock file of this or an older version")]
    LockUnreadable(String),
    /// Too many processes died while taking over that lock: guards cannot be nested any deeper.
    #[error("LOCK_TOO_DEEP: too many processes died taking {0} over")]
    LockTooDeep(String),
    /// The holder has lost the lock: someone removed or replaced that file by hand.
    #[error("LOCK_LOST: {0} was removed or replaced by hand")]
    LockLost(String),
    /// A lock could not be released, for that reason. This process should exit, so that others see the lock as free.
    #[error("{0}")]
    Stuck(Box<Error>),

    /// That saved file is not a sealed line: something other than a save damaged it. It is left as it is.
    #[error("FILE_DAMAGED: {0} is not what a save wrote")]
    FileDamaged(String),
    /// The newest version of a file is visible, but a power loss may undo it. Its lock is kept, so that nobody relies
    /// on it. This process should exit; the next one to take the lock makes the version durable.
    #[error("SAVE_UNSAFE: the last version of a file may not survive a power loss: {0}")]
    Unsafe(Failed),

    /// The events cannot be written.
    #[error(transparent)]
    Unfit(#[from] Unfit),
    /// The events were not acknowledged but may be in the ledger. Only [`Error::Abandoned`] leaves this open, too.
    #[error("{0}; the events may or may not be in the ledger")]
    Unsettled(Box<Error>),
    /// Durable bytes of that ledger are missing or have changed, from that offset on.
    /// Nothing was cut: salvage it, or restore a snapshot.
    #[error("{LEDGER_DAMAGED}: {0} is damaged at byte {1}")]
    LedgerDamaged(String, u64),
    /// That ledger was replaced after the reader started; start again from the beginning.
    #[error("{0} was replaced while it was read")]
    LedgerReplaced(String),
    /// Another thread panicked while it appended for this one; the outcome is unknown.
    #[error("the thread that appended for this one panicked; the outcome is unknown")]
    Abandoned,
    /// The projection could not be updated; the text is SQLite's.
    #[error("cannot update the projection: {0}")]
    Projection(String),

    /// That is not a valid snapshot name.
    #[error("{0:?} is not a valid snapshot name: use 1 to 64 letters, digits, '-', '_' and '.'")]
    SnapshotName(String),
    /// There is already a snapshot of that name.
    #[error("there is a snapshot {0} already")]
    SnapshotExists(String),
    /// There is no snapshot of that name.
    #[error("there is no snapshot {0}")]
    SnapshotUnknown(String),
    /// An unfinished restore needs that snapshot.
    #[error("snapshot {0} is being restored")]
    SnapshotInUse(String),
    /// That snapshot differs from its manifest, or has no readable one; one sentence for each problem.
    #[error("snapshot {0} is damaged: {problems}", problems = .1.join("; "))]
    SnapshotDamaged(String, Vec<String>),
    /// A crash interrupted a restore; nothing may be changed until it is finished.
    #[error("RESTORE_UNFINISHED: a restore was interrupted and must be finished")]
    RestoreUnfinished,
}

impl Failure for Error {}
