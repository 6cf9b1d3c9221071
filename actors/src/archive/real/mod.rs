//! The AT Protocol archive for ordinary programs: its tables in memory-mapped files, shared by threads.
//!
//! - [`IdentityFiles`]: who signs for an account, in a folder. One thread writes, any number read without locks.
//! - [`SharedEpochs`]: which records are hidden, for [`archive::tombstones::Tombstones`] and any number of readers.
//! - [`folder::Folder`]: an archive on this machine's disk, which the commands use.
//! - [`ingest::Ingest`]: verifies captures of a stream, and adds them to a folder.
//! - [`Mapped`]: the memory below both.

mod capture;
#[cfg(feature = "cli")]
pub mod cli;
mod epochs;
pub mod folder;
mod identities;
pub mod ingest;
mod mapped;
mod opening;
mod snapshot;

pub use epochs::SharedEpochs;
pub use identities::{IdentityFiles, IdentityReader};
pub use mapped::Mapped;
