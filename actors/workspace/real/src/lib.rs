//! The workspace on this machine's disk, for programs that do not use the simulator.

#![doc = include_str!("../README.md")]
// Only this crate connects the workspace to the threads, clocks and files of the machine.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod access;
pub mod admin;
pub mod append;
#[cfg(feature = "cli")]
pub mod cli;
pub mod group;
mod links;
mod machine;
mod open;
#[cfg(feature = "projection")]
pub mod projection;
mod session;

pub use ::workspace::Error;
pub use ::workspace::atomic::{Durability, Loaded, Saved};
pub use ::workspace::ledger::{Cursor, Event, NewEvent, Page, Salvaged};
pub use open::{Lock, Options, Workspace};

/// How this program identifies itself in the files that it writes.
pub const TOOL: &str = concat!("stormproof ", env!("CARGO_PKG_VERSION"));
