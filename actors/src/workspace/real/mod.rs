//! The workspace on this machine's disk, for ordinary programs: ledger, locks, saved files and snapshots.
//!
//! ```no_run
//! use stormproof_systems::workspace::real::{Error, NewEvent, Workspace};
//!
//! fn book(order: u64, sum: u64) -> Result<(), Error> {
//!     let workspace = Workspace::init(std::path::Path::new("accounts.workspace"))?;
//!     let event = NewEvent { domain: "tx".into(), key: format!("order-{order}"), payload: format!(r#"{{"sum":{sum}}}"#) };
//!     workspace.append(&[event])?; // It is on the disk now.
//!     workspace.save("last", &serde_json::json!({ "order": order }))?;
//!     let lock = workspace.lock("report")?; // No other process has it.
//!     lock.release()
//! }
//! ```
//!
//! The guarantees are those of [the workspace](crate::workspace). This module runs the same functions to completion and adds
//! what only programs need:
//!
//! | module | adds |
//! |---|---|
//! | `group` | group commit: threads that write at the same time share one write and one sync |
//! | `append` | appending by group commit, and how processes take turns with the ledger's lock |
//! | `admin` | status, verification, repair, snapshots, migrations |
//! | `projection` | the ledger as a table in SQLite, derived from the ledger and never the source of truth |
//! | `cli` | `stormproof workspace`, with the feature `cli` |
//!
//! Threads can share a `Workspace`, and several processes can open the same directory. If a process is killed, the others
//! wait only until they notice that it is gone.

mod access;
pub mod admin;
pub mod append;
#[cfg(feature = "cli")]
pub mod cli;
pub mod group;
mod links;
mod machine;
mod open;
pub mod projection;
mod session;

pub use ::workspace::Error;
pub use ::workspace::atomic::{Durability, Loaded, Saved};
pub use ::workspace::ledger::{Cursor, Event, NewEvent, Page, Salvaged};
pub use open::{Lock, Options, Workspace};

/// How this program identifies itself in the files that it writes.
pub const TOOL: &str = concat!("stormproof ", env!("CARGO_PKG_VERSION"));
