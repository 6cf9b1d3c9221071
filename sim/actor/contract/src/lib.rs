//! The contract between actors and hosts: what an actor may do, and what its host provides.
//!
//! An [`Actor`] is a plain state machine. It handles each event to completion, acts through its [`Context`]
//! and makes blocking calls to the [`Disk`], so that code after a `sync` runs only once the data is durable.
//! The simulator and the real host both implement [`Host`], and the same compiled actor runs on either.
//!
//! | to | read |
//! |---|---|
//! | write an actor | [`actor`], [`context`] |
//! | define messages | [`mod@message`], [`message!`], [`inbox!`] |
//! | store data durably | [`disk`] |
//! | test every possible crash of it | [`file_protocol`] |
//! | retry, time out, deduplicate | [`calls`] |
//! | report facts to oracles | [`mod@fact`], [`history`] |
//! | say what runs where | [`plan`], [`knobs`] |
//! | let small runs reach a large constant | [`limit!`] |
//! | encode bytes for the network or the disk | [`codec`] |
//! | recognise bytes that another version of a type wrote | [`layout`] |
//! | write a host | [`host`], [`cell`], [`admission`] |

pub mod actor;
pub mod address;
pub mod admission;
pub mod blob;
pub mod calls;
pub mod cell;
pub mod codec;
pub mod context;
pub mod disk;
pub mod fact;
pub mod file_protocol;
pub mod history;
pub mod host;
pub mod knobs;
pub mod layout;
mod limit;
pub mod machine;
pub mod message;
pub mod plan;
pub mod program;
pub mod report;
pub mod step;
pub mod time;
pub mod timer;

pub use actor::{Actor, Halt, HaltCause};
pub use address::{Addr, NodeId, Pid, ProcessId};
pub use blob::Blob;
pub use context::Context;
pub use disk::{Disk, DiskError, File, Open, Space};
pub use fact::{Fact, Observed, Value};
pub use file_protocol::FileProtocol;
pub use host::Host;
pub use limit::Limit;
pub use message::{Inbox, Message, Payload, Protocol};
pub use time::{Duration, Time, Wall};
