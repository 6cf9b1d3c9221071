//! Requests to the archive, and their replies.

use crate::segment::Proof;
use crate::segment::merkle::Hash;
use contract::Blob;
use serde::{Deserialize, Serialize};

/// A request to the archive. Send it through a [`Pager`](crate::paging::Pager), whose pages may exceed 1 MiB and say which
/// records are doubtful.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Read {
    /// The commit that has written a record, if the record is still there.
    Record {
        /// The account.
        did: String,
        /// The record's path.
        path: String,
    },
    /// Messages after that one, in the order of the stream.
    Stream {
        /// The number of the last message that the reader has.
        after: u64,
        /// How many numbers the reply may cover, at most 1,000.
        count: u32,
    },
    /// All messages about an account, compressed. None if the account is inactive.
    Account {
        /// The account.
        did: String,
    },
    /// A proof that a message is part of a segment.
    Proof {
        /// The message's number.
        seq: u64,
    },
}
component::request!(Read => Shown = "archive.read/1");

/// The reply to [`Read`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    /// The last message that the archive had. The reply takes into account everything up to this one, and nothing later.
    pub as_of: u64,
    /// The reply itself.
    pub what: What,
    /// Messages that might belong to the reply and cannot be read, as first and last numbers: their files are damaged, or
    /// they do not fit into a single reply.
    pub missing: Vec<(u64, u64)>,
}

/// The contents of a reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum What {
    /// A message, if there is one.
    Message(Option<Blob>),
    /// Messages with their numbers.
    Messages(Vec<(u64, Blob)>),
    /// Compressed messages, each part with its dictionary if it needs one, and those that are not compressed yet.
    Packed(Vec<Packed>, Vec<(u64, Blob)>),
    /// None if the message is deleted in whole or in part, or not part of a segment yet.
    Proof(Option<Box<Proven>>),
}

/// A part of what an account has written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packed {
    /// The dictionary with which it was compressed.
    pub dictionary: Option<Blob>,
    /// The messages: [`Unpacker::unpack`](crate::segment::Unpacker::unpack) reads them.
    pub cluster: Blob,
}

/// A proof with the root that it must lead to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proven {
    /// The root of the segment.
    pub root: Hash,
    /// The message, and the way up from it.
    pub proof: Proof,
}
