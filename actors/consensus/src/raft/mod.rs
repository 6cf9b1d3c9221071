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
