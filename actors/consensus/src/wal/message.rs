//! The protocol between a member and its node's append process: one writer, one file, durable before `Saved`.
//!
//! A member opens a session, loads what the disk holds, and then sends numbered writes. The append process does them in
//! the order of their numbers, even if they arrive in another order or more than once. A restart of either side ends
//! the session: the member is told so, and starts over from the disk.

pub use crate::raft::Write;
use crate::raft::{Configuration, Entry, Hard, SnapshotMeta};
use contract::Blob;
use serde::{Deserialize, Serialize};

/// In [`Ask::Stage`], `AHEAD + index` takes the place of a write's number. It stands for the snapshot up to that index, which
/// is still being encoded. Its pages come in order, and each is durable before it is answered. The write that names the
/// snapshot then needs no pages, so it does not delay the writes behind it.
pub(crate) const AHEAD: u64 = 1 << 63;

/// A member's request to its append process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    /// The session from [`Answer::Opened`]; ignored for [`Ask::Open`].
    pub session: u64,
    /// The request.
    pub ask: Ask,
}
component::request!(Request => Answer = "consensus.wal/2");

/// Requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// Open a session; this ends every earlier one.
    Open,
    /// Read the kept entries from this index on.
    Entries {
        /// The index of the first entry to read.
        from: u64,
    },
    /// Read a page of the kept snapshot.
    Page {
        /// Which, from 0.
        page: u32,
    },
    /// Send a page of the snapshot that write `seq` names. Pages may come in any order, before or after the write.
    Stage {
        /// The number of that write.
        seq: u64,
        /// Which page, from 0.
        page: u32,
        /// The page.
        data: Blob,
    },
    /// Make this durable.
    Save {
        /// The number of this task, counted from 1 in each session.
        seq: u64,
        /// The task.
        task: Task,
    },
}

/// A task whose result must be durable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Task {
    /// Record permanently which cluster this disk belongs to.
    Found(Founding),
    /// Do a write.
    Write(Write),
}

/// The cluster that a disk belongs to, and its first members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The cluster's id, drawn by the founder; never zero.
    pub cluster: u64,
    /// The configuration before the first entry.
    pub genesis: Configuration,
}

/// Replies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The session is open.
    Opened {
        /// Its number.
        session: u64,
        /// A summary of the disk's contents.
        held: Box<Held>,
    },
    /// Consecutive entries from the requested index on, as many as fit; empty at the end of the log.
    Entries(Vec<Entry>),
    /// The page of the snapshot.
    Page(Blob),
    /// The page has arrived; it becomes durable with its write.
    Staged,
    /// Everything up to and including this task is durable.
    Saved,
    /// The session has ended.
    Ended,
}

/// A summary of a disk's contents. Entries and pages are read separately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The disk's id; never zero.
    pub disk: u64,
    /// The cluster that it belongs to; `None` if there is none yet.
    pub founding: Option<Founding>,
    /// The term, vote and claim.
    pub hard: Hard,
    /// The snapshot and its number of pages.
    pub snapshot: Option<(SnapshotMeta, u32)>,
    /// The index of the first kept entry; one past `last` if there is none.
    pub first: u64,
    /// The index of the last kept entry; if there is none, the last index that the snapshot covers, or 0.
    pub last: u64,
}
