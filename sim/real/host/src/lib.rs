//! The real world: the same actors on TCP, real files and real clocks.
//!
//! | to | read |
//! |---|---|
//! | run one process of a plan in this OS process | [`run_process`], [`Assignment`] |
//! | run several processes in one OS process | [`Node`] |
//! | start, kill, pause and fill up a cluster of OS processes on loopback | [`Cluster`] |
//! | know what a network peer did wrong, and how often | [`stats`] |
//! | record what reaches a process, and run it again | [`recording`] |
//! | reach an outside service | [`mod@gateway`] |
//! | give a plain program the contract's system calls | [`Local`] |
//!
//! Without the feature `cluster` only what a plain program needs is built: no runtime, no sockets.
//!
//! No component is known here, and no simulator: a process is a [`contract::cell::Blueprint`], and what it
//! states about itself leaves as [`contract::Observed`] lines. The book's `real-runs.md` says what each fault kind
//! means on real machines and which kinds this host cannot make.

// The one library in which clocks, threads, sockets and files are the subject itself.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

#[cfg(feature = "cluster")]
mod alarms;
#[cfg(feature = "cluster")]
mod child;
mod clock;
#[cfg(feature = "cluster")]
pub mod cluster;
pub mod disk_fill;
#[cfg(feature = "cluster")]
pub mod drive;
#[cfg(feature = "cluster")]
pub mod engine;
pub mod facts;
#[cfg(feature = "cluster")]
pub mod gateway;
#[cfg(feature = "cluster")]
mod handle;
pub mod identity;
#[cfg(feature = "cluster")]
mod injected;
#[cfg(feature = "cluster")]
mod listing;
pub mod local;
#[cfg(feature = "cluster")]
mod log;
mod machine;
#[cfg(feature = "cluster")]
pub mod node;
#[cfg(feature = "cluster")]
mod orders;
#[cfg(feature = "cluster")]
pub mod ports;
#[cfg(feature = "cluster")]
pub mod probe;
#[cfg(feature = "cluster")]
mod process;
mod random;
#[cfg(feature = "cluster")]
pub mod recording;
#[cfg(feature = "cluster")]
pub mod run;
pub mod storage;
mod unsynced;
mod vitals;

pub use clock::shift_date;
#[cfg(feature = "cluster")]
pub use cluster::{Cluster, ClusterConfig, ClusterError, RunLog, Seat};
pub use disk_fill::Skipped;
#[cfg(feature = "cluster")]
pub use drive::{Injection, Planned};
pub use facts::{Channel, FactSink, JsonLines};
#[cfg(feature = "cluster")]
pub use handle::{ProcessHandle, work_beside};
#[cfg(feature = "cluster")]
pub use injected::{NodeFault, Outage};
pub use local::Local;
pub use machine::MachineFault;
#[cfg(feature = "cluster")]
pub use net::{
    Address, Folders, Limits, LinkFault, NamedAnswer, NamedGreeting, Names, Network, PeerLayouts, Problem, Refusal,
    Security, gate, owner, stats, tls,
};
#[cfg(feature = "cluster")]
pub use node::{LocalProcess, Node, NodeConfig, NodeError};
#[cfg(feature = "cluster")]
pub use ports::ReservedPort;
pub use random::random_id;
#[cfg(feature = "cluster")]
pub use run::{Assignment, ExitStatus, ProcessConfig, run_process};
pub use vitals::{Syncs, Vitals};
