//! A disk call as reports see it.

use crate::origin::Origin;
use contract::machine::ALL_BYTES;
use contract::{DiskError, File, Open, Time};
use std::fmt;
use std::ops::Range;

/// A disk call with its outcome.
#[derive(Clone, Debug)]
pub struct DiskCall {
    /// When the call began, in true time.
    pub at: Time,
    /// When the call returned.
    pub until: Time,
    /// What the call does.
    pub operation: Operation,
    /// Its file or directory; the first, if it has two paths.
    pub target: Target,
    /// How it ended.
    pub outcome: Result<(), DiskError>,
    /// How many changes the device will never write, although this sync reported success.
    pub missing: usize,
    /// The positions of the call's changes among all changes of its disk, by which a power loss refers to them.
    pub changes: Range<u64>,
    /// Where in the program it was called.
    pub origin: Origin,
}

/// What a disk call does.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Operation {
    /// Opens a file that exists, or fails to.
    Open(Open),
    /// Opens a file that did not exist.
    Create,
    /// Reads from a file.
    Read(Transfer),
    /// A write without an offset is an append.
    Write(Transfer),
    /// Sets the length of a file.
    Truncate(u64),
    /// Syncs a file.
    Sync,
    /// Syncs these bytes of a file.
    SyncRange(Range<u64>),
    /// Syncs a directory.
    SyncDir,
    /// Renames the target to this path.
    Rename(String),
    /// Gives the target this further path.
    Link(String),
    /// Removes the name of a file.
    Unlink,
    /// Makes a directory.
    Mkdir,
    /// Removes a directory.
    Rmdir,
    /// Lists a directory.
    List,
}

/// The bytes of a read or a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// Where in the file they begin; `None` for an append.
    pub offset: Option<u64>,
    /// How many bytes were asked for.
    pub wanted: usize,
    /// How many bytes were transferred, if the call succeeded.
    pub done: Option<usize>,
}

/// The file or directory of a disk call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// Its path; any one, if it has several.
    Path(String),
    /// The file is open, but has lost its last name.
    Unlinked(File),
    /// The handle is not open.
    Closed(File),
}

impl Operation {
    /// The word in reports.
    pub fn name(&self) -> &'static str {
        match self {
            Operation::Open(_) => "open",
            Operation::Create => "create",
            Operation::Read(_) => "read",
            Operation::Write(Transfer { offset: None, .. }) => "append",
            Operation::Write(_) => "write",
            Operation::Truncate(_) => "truncate",
            Operation::Sync | Operation::SyncRange(_) => "sync",
            Operation::SyncDir => "sync_dir",
            Operation::Rename(_) => "rename",
            Operation::Link(_) => "link",
            Operation::Unlink => "unlink",
            Operation::Mkdir => "mkdir",
            Operation::Rmdir => "rmdir",
            Operation::List => "list",
        }
    }

    /// Whether the operation is one of the syncs.
    pub fn is_sync(&self) -> bool {
        matches!(self, Operation::Sync | Operation::SyncRange(_) | Operation::SyncDir)
    }

    /// Whether the operation changes files or names.
    pub fn is_change(&self) -> bool {
        !self.is_sync() && !matches!(self, Operation::Open(_) | Operation::Read(_) | Operation::List)
    }

    /// The path that a rename or a link makes.
    pub fn new_name(&self) -> Option<&str> {
        if let Operation::Rename(to) | Operation::Link(to) = self { Some(to) } else { None }
    }
}

impl DiskCall {
    /// The call in words, with each path as `show` writes it.
    pub fn words(&self, show: impl Fn(&str) -> String) -> CallWords {
        let path = match &self.target {
            Target::Path(path) => show(path),
            Target::Unlinked(file) => format!("#{} (unlinked)", file.0),
            Target::Closed(file) => format!("#{}", file.0),
        };
        let detail = match &self.operation {
            Operation::Open(mode) => format!("{mode:?}"),
            Operation::Read(transfer) | Operation::Write(transfer) => {
                let short = transfer.done.filter(|done| *done < transfer.wanted).map(|done| format!("{done} of "));
                let place = transfer.offset.map(|offset| format!(" at {offset}"));
                format!("{}{} bytes{}", short.unwrap_or_default(), transfer.wanted, place.unwrap_or_default())
            }
            Operation::Truncate(len) => format!("to {len} bytes"),
            Operation::SyncRange(bytes) if *bytes == ALL_BYTES => "only data".to_owned(),
            Operation::SyncRange(bytes) => format!("only bytes {bytes:?}"),
            Operation::Rename(to) | Operation::Link(to) => format!("-> {}", show(to)),
            _ => String::new(),
        };
        CallWords { call: self.operation.name(), path, detail, outcome: self.outcome, missing: self.missing }
    }

    /// Whether it made something durable.
    pub fn is_durable_point(&self) -> bool {
        self.operation.is_sync() && self.outcome.is_ok()
    }
}

/// The parts of the words for a call, which a report may shorten.
pub struct CallWords {
    /// Which call: `append`, `sync` ...
    pub call: &'static str,
    /// The path, if known; for calls with two paths, the first.
    pub path: String,
    /// The second path, how much, or where: `"-> edge-0/staging"`, `"63 bytes"`.
    pub detail: String,
    /// As in [`DiskCall::outcome`].
    pub outcome: Result<(), DiskError>,
    /// As in [`DiskCall::missing`].
    pub missing: usize,
}

/// The call without its times: `append edge-0/active 63 bytes: no space left on device (ENOSPC)`.
impl fmt::Display for DiskCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.words(str::to_owned).fmt(f)
    }
}

impl fmt::Display for CallWords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.call)?;
        for part in [&self.path, &self.detail] {
            if !part.is_empty() {
                write!(f, " {part}")?;
            }
        }
        match (&self.outcome, self.missing) {
            (Ok(()), 0) => Ok(()),
            (Ok(()), missing) => write!(f, ": reports success, but the disk lacks {missing} of the changes before it"),
            (Err(error), _) => write!(f, ": {error}"),
        }
    }
}
