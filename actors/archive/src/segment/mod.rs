//! Segments: a window of the stream in files, compressed by account, with an index and proofs.
//!
//! ```text
//! Builder --seal--> Sealed --Folder::write--> files --Segment::open--> lookups, clusters to serve, proofs
//!                     ^                                   |
//!                     +-------------- compact ------------+
//! ```
//!
//! ```
//! # use archive::segment::Message;
//! # fn archive(messages: Vec<Message>, disk: &mut contract::Disk<'_>) -> Result<(), Box<dyn std::error::Error>> {
//! use archive::planted::Planted;
//! use archive::segment::{Builder, Config, Segment, Folder};
//!
//! let mut builder = Builder::new(Config::default(), 1, 0);
//! for message in messages {
//!     builder.add(message)?;
//! }
//! let sealed = builder.seal(None).ok_or("there are no messages")?;
//!
//! let (store, _segments) = Folder::open("archive", Planted::default(), disk)?;
//! let mut segment = Segment::open(&store, store.write(&sealed, disk)?, disk)?;
//! let versions = segment.record("did:plc:ewvi7nxzyoun6zhxrhs64oiz", "app.bsky.actor.profile/self", disk)?;
//! # drop(versions);
//! # Ok(()) }
//! ```
//!
//! Accounts are spread over shards by a hash of their DIDs. In a shard, all messages of an account make one [`cluster`]:
//! they have much in common, so they compress well together.
//!
//! Each change of a record has a number: the segment's first one, plus its place in the segment (shard by shard, cluster by
//! cluster, message by message). A message that changes no record has one number too. The numbers of an account are
//! together, and stay the same for good. So one bit for each number is enough to delete a record; see [`mask`] for what
//! readers then get.
//!
//! | file | format | written |
//! |---|---|---|
//! | data | [`cluster`] | first |
//! | index | [`index`] | with it |
//! | messages | [`places`] | with it |
//! | manifest | [`manifest`] | last: without it there is no segment |

pub mod builder;
mod bytes;
pub mod cluster;
mod compact;
pub mod dictionary;
mod draft;
pub mod folder;
pub mod index;
mod links;
mod lookup;
pub mod manifest;
pub mod mask;
pub(crate) mod merged;
pub mod merkle;
pub mod message;
mod numbers;
pub mod places;
mod read;
mod sealing;
mod shard;
mod vocabulary;

pub use builder::{AddError, Builder, Sealed};
pub use cluster::Unpacker;
pub(crate) use compact::Compacting;
pub use dictionary::{Dictionary, DictionaryId};
pub(crate) use draft::Draft;
pub use folder::Folder;
pub use lookup::Found;
pub use manifest::{Manifest, SegmentId};
pub use merkle::Proof;
pub use message::{Message, Subject};
pub use read::{Place, Segment};
pub(crate) use sealing::{Sealing, Unsealed};

use crate::planted::{Defect, Planted};
use contract::DiskError;

component::config! {
    /// How segments are built.
    pub struct Config {
        segment_shards: usize = count(16, 1..=256, "files over which a segment spreads its accounts"),
        cluster_bytes: usize = bytes(256 << 10, 1..=32 << 20, "length from which an account's messages begin another cluster"),
        compression_level: u32 = count(3, 1..=19, "zstd's level for clusters"),
        path_hash_bits: u32 = count(64, 1..=64, "bits of a path's hash in the index"),
    }
}

impl Default for Config {
    fn default() -> Config {
        Config { segment_shards: 16, cluster_bytes: 256 << 10, compression_level: 3, path_hash_bits: 64 }
    }
}

/// Why a segment cannot be read or written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SegmentError {
    /// A file is gone. Fetch it from a copy, or list the segments again: this one may have been replaced.
    #[error("{0} is missing")]
    Missing(String),
    /// A file has other contents than were written. Fetch it from a copy.
    #[error("{0} is damaged")]
    Damaged(String),
    /// The disk refused a call. Try again later.
    #[error("{path}: {error}")]
    Disk {
        /// The file.
        path: String,
        /// The disk's error.
        error: DiskError,
    },
}

impl SegmentError {
    /// The file that the error is about.
    pub(crate) fn path(&self) -> &str {
        let (SegmentError::Missing(path) | SegmentError::Damaged(path) | SegmentError::Disk { path, .. }) = self;
        path
    }

    /// Whether something that was written is gone, as long as nobody restores it.
    pub fn is_loss(&self) -> bool {
        match self {
            SegmentError::Missing(_) | SegmentError::Damaged(_) => true,
            SegmentError::Disk { error, .. } => *error == DiskError::Io,
        }
    }
}
