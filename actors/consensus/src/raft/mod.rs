//! Raft as plain data: a state machine without clock, disk or network (Ongaro and Ousterhout, "In Search of an
//! Understandable Consensus Algorithm", 2014; Ongaro's thesis, 2014).
//!
//! ```text
//!                 no leader heard            a majority would vote          a majority has voted
//!   Follower ------------------> pre-Candidate ------------------> Candidate ------------------> Leader
//!      ^                              |                                |                            |
//!      +------------------------------+--------------------------------+----------------------------+
//!            a leader of this term is heard, a later term is heard, or a leader loses its majority
//! ```
//!
//! [`Raft`] is told about messages, time, proposals and completed writes, and pushes the actions that it needs into
//! [`Io::effects`]. [`Raft::next_write`] returns what to write next.
//!
//! | in the paper | here | file |
//! |---|---|---|
//! | rules for all servers | [`Raft::receive`]; a server is a *member* | `core.rs` |
//! | `currentTerm`, `votedFor` | [`Hard`] | `durable.rs` |
//! | `nextIndex`, `matchIndex` | `Progress` | `progress.rs` |
//! | RequestVote | [`Body::Vote`] | `election.rs` |
//! | AppendEntries | [`Body::Append`] | `leader.rs`, `follower.rs` |
//! | InstallSnapshot | [`Body::Page`]; a chunk is a *page* | `leader.rs`, `follower.rs` |
//!
//! Four things differ from the paper:
//!
//! - Writes are asynchronous. A message waits in a queue for the write that it depends on (`durable.rs`).
//! - Heartbeats are numbered by *round*, and replies repeat the number. That confirms reads (`reads.rs`).
//! - A member whose disk has lost entries keeps a [claim](Hard::claim) to them.
//! - A restored backup raises the term (`restore.rs`), and may lose its uncommitted entries (`survey.rs`).

mod core;
mod durable;
mod effect;
mod election;
mod follower;
mod leader;
mod log;
mod membership;
mod planted;
mod progress;
mod reads;
pub(crate) mod restore;
mod survey;
mod tail;
mod types;

pub use self::core::{NotTaken, Raft, Recovered};
pub use effect::{Effect, Io, Tuning};
pub use membership::Change;
pub use survey::Outline;
pub(crate) use tail::{Tail, fitting};
pub use types::{
    Appended, Body, Configuration, Entry, Envelope, Hard, MemberId, Payload, Position, Snapshot, SnapshotMeta, Write,
};
