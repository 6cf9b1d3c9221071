//! Messages of `com.atproto.sync.subscribeRepos`, the stream of everything that happens on a server or relay.
//!
//! A message is a header that names the kind, then a body. Bodies borrow their text and blocks from the message.

use serde::de::{IgnoredAny, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_ipld_dagcbor::de::Deserializer as Decoder;

use crate::wire::{Cid, usual_commit};

/// The longest message that a consumer accepts.
pub const FRAME_BYTES_MAX: usize = 5_000_000;
/// The longest archive in a `#commit`.
pub const COMMIT_BLOCKS_BYTES_MAX: usize = 2_000_000;
/// The longest archive in a `#sync`: it holds one commit and no records.
pub const SYNC_BLOCKS_BYTES_MAX: usize = 10_000;
/// The most records that one commit may change.
pub const OPS_MAX: usize = 200;
/// Sequence numbers stay below this, so that a JavaScript number can hold them.
pub const SEQ_LIMIT: u64 = 1 << 53;

/// One message of the stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame<'a> {
    /// Records of a repository changed.
    Commit(CommitEvent<'a>),
    /// A repository was replaced, or starts anew: consumers must fetch it.
    Sync(SyncEvent<'a>),
    /// An account's DID document or handle may have changed.
    Identity(IdentityEvent<'a>),
    /// An account's status on the sending server.
    Account(AccountEvent<'a>),
    /// A notice about the stream itself.
    Info(Notice<'a>),
    /// The server's reason to close the connection. It is the last message.
    Error(StreamError<'a>),
    /// A message of a kind that this version does not know, as it was received. Consumers ignore it.
    Unknown(&'a [u8]),
}

/// The body of a `#commit`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "the lexicon names and explains the fields")]
pub struct CommitEvent<'a> {
    pub seq: u64,
    /// The DID of the repository.
    pub repo: &'a str,
    pub rev: &'a str,
    /// The revision before this one, if there is one.
    #[serde(borrow)]
    pub since: Option<&'a str>,
    pub commit: Cid,
    /// An archive of the commit, the changed records, and the tree nodes that prove the change.
    #[serde(with = "serde_bytes")]
    pub blocks: &'a [u8],
    #[serde(borrow, deserialize_with = "ops")]
    pub ops: Vec<RecordOp<'a>>,
    /// The root of the tree before this commit. Old servers omit it, but nothing can be verified without it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prev_data: Option<Cid>,
    pub time: &'a str,
    /// Deprecated. Blocks and ops are missing if it is set.
    #[serde(default)]
    pub too_big: bool,
    /// Deprecated.
    #[serde(default)]
    pub rebase: bool,
    /// Deprecated. Always empty.
    #[serde(default)]
    pub blobs: NoBlobs,
}

/// A commit's change to one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the lexicon names and explains the fields")]
pub struct RecordOp<'a> {
    pub action: Action,
    /// Collection and record key, with a slash between them.
    pub path: &'a str,
    /// The record after the commit; none if it was deleted.
    pub cid: Option<Cid>,
    /// The record before the commit; none if it was created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prev: Option<Cid>,
}

/// The kinds of a [`RecordOp`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "the names say it")]
pub enum Action {
    Create,
    Update,
    Delete,
}

/// The body of a `#sync`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the lexicon names and explains the fields")]
pub struct SyncEvent<'a> {
    pub seq: u64,
    pub did: &'a str,
    /// An archive of the new commit alone.
    #[serde(with = "serde_bytes")]
    pub blocks: &'a [u8],
    pub rev: &'a str,
    pub time: &'a str,
}

/// The body of an `#identity`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the lexicon names and explains the fields")]
pub struct IdentityEvent<'a> {
    pub seq: u64,
    pub did: &'a str,
    pub time: &'a str,
    /// A hint. Only the DID document and the handle's own domain are proof.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub handle: Option<&'a str>,
}

/// The body of an `#account`. It is not signed, and each server reports its own view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the lexicon names and explains the fields")]
pub struct AccountEvent<'a> {
    pub seq: u64,
    pub did: &'a str,
    pub time: &'a str,
    pub active: bool,
    /// Why the account is not active: `takendown`, `suspended`, `deleted`, `deactivated`, `desynchronized`, `throttled`
    /// or a reason that this version does not know.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub status: Option<&'a str>,
}

/// The body of an `#info`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the lexicon names and explains the fields")]
pub struct Notice<'a> {
    /// `OutdatedCursor` is the only known one: the server no longer has the events that the consumer asked for.
    pub name: &'a str,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub message: Option<&'a str>,
}

/// The body of an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the specification names and explains the fields")]
pub struct StreamError<'a> {
    /// `FutureCursor`, `ConsumerTooSlow` and others.
    pub error: &'a str,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub message: Option<&'a str>,
}

/// Why a message is invalid. The consumer should close the connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The message is longer than [`FRAME_BYTES_MAX`].
    #[error("a message may have at most {FRAME_BYTES_MAX} bytes")]
    Length,
    /// The message does not start with a valid header.
    #[error("the header is invalid: {0}")]
    Header(String),
    /// The body is not DAG-CBOR, or lacks a field of its kind.
    #[error("the body is invalid: {0}")]
    Body(String),
    /// More bytes follow the body.
    #[error("the message continues after its body")]
    Trailing,
    /// The sequence number is zero or not below [`SEQ_LIMIT`].
    #[error("the sequence number is zero or too large")]
    Seq,
    /// The archive is longer than [`COMMIT_BLOCKS_BYTES_MAX`] or [`SYNC_BLOCKS_BYTES_MAX`].
    #[error("the message carries too many bytes of blocks")]
    Blocks,
    /// There are more ops than [`OPS_MAX`].
    #[error("a commit may change at most {OPS_MAX} records")]
    Ops,
}

/// The header of a message. Canonical order puts `t` first.
#[derive(Serialize, Deserialize)]
struct Header<'a> {
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    t: Option<&'a str>,
    op: i64,
}

impl<'a> Frame<'a> {
    /// Reads one message. Unknown kinds and fields are allowed, broken encoding is not.
    pub fn decode(message: &'a [u8]) -> Result<Frame<'a>, FrameError> {
        if message.len() > FRAME_BYTES_MAX {
            return Err(FrameError::Length);
        }
        let frame = match usual_commit::read(message) {
            Some(event) => Frame::Commit(event),
            None => Frame::decode_any(message)?,
        };
        frame.check_limits()?;
        Ok(frame)
    }

    pub(super) fn decode_any(message: &'a [u8]) -> Result<Frame<'a>, FrameError> {
        let mut decoder = Decoder::from_slice(message);
        let header = Header::deserialize(&mut decoder).map_err(|error| FrameError::Header(error.to_string()))?;
        let frame = match (header.op, header.t) {
            (1, Some("#commit")) => body(&mut decoder).map(Frame::Commit),
            (1, Some("#sync")) => body(&mut decoder).map(Frame::Sync),
            (1, Some("#identity")) => body(&mut decoder).map(Frame::Identity),
            (1, Some("#account")) => body(&mut decoder).map(Frame::Account),
            (1, Some("#info")) => body(&mut decoder).map(Frame::Info),
            (-1, _) => body(&mut decoder).map(Frame::Error),
            _ => body(&mut decoder).map(|IgnoredAny| Frame::Unknown(message)),
        }?;
        decoder.end().map_err(|_| FrameError::Trailing)?;
        Ok(frame)
    }

    /// Writes the message.
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Frame::Commit(event) => encode(1, Some("#commit"), event),
            Frame::Sync(event) => encode(1, Some("#sync"), event),
            Frame::Identity(event) => encode(1, Some("#identity"), event),
            Frame::Account(event) => encode(1, Some("#account"), event),
            Frame::Info(notice) => encode(1, Some("#info"), notice),
            Frame::Error(error) => encode(-1, None, error),
            Frame::Unknown(message) => message.to_vec(),
        }
    }

    /// The position in the stream, which a consumer names when it connects again. Notices and errors have none.
    pub fn seq(&self) -> Option<u64> {
        match self {
            Frame::Commit(event) => Some(event.seq),
            Frame::Sync(event) => Some(event.seq),
            Frame::Identity(event) => Some(event.seq),
            Frame::Account(event) => Some(event.seq),
            Frame::Info(_) | Frame::Error(_) | Frame::Unknown(_) => None,
        }
    }

    fn check_limits(&self) -> Result<(), FrameError> {
        let (blocks, blocks_max) = match self {
            Frame::Commit(event) if event.ops.len() > OPS_MAX => return Err(FrameError::Ops),
            Frame::Commit(event) => (event.blocks, COMMIT_BLOCKS_BYTES_MAX),
            Frame::Sync(event) => (event.blocks, SYNC_BLOCKS_BYTES_MAX),
            _ => (&[][..], 0),
        };
        if blocks.len() > blocks_max {
            return Err(FrameError::Blocks);
        }
        if self.seq().is_some_and(|seq| !(1..SEQ_LIMIT).contains(&seq)) {
            return Err(FrameError::Seq);
        }
        Ok(())
    }
}

fn body<'a, B: Deserialize<'a>, D: Deserializer<'a>>(decoder: D) -> Result<B, FrameError> {
    B::deserialize(decoder).map_err(|error| FrameError::Body(error.to_string()))
}

fn encode(op: i64, kind: Option<&str>, body: &impl Serialize) -> Vec<u8> {
    let mut out = Vec::new();
    serde_ipld_dagcbor::to_writer(&mut out, &Header { t: kind, op })
        .and_then(|()| serde_ipld_dagcbor::to_writer(&mut out, body))
        .expect("memory accepts every write, and all fields have a form in DAG-CBOR");
    out
}

/// Reads ops without trusting the stated number of them, and keeps at most one more than allowed.
fn ops<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<RecordOp<'de>>, D::Error> {
    struct Ops;

    impl<'de> Visitor<'de> for Ops {
        type Value = Vec<RecordOp<'de>>;

        fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            formatter.write_str("a list of ops")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
            let mut ops = Vec::new();
            while ops.len() <= OPS_MAX {
                match list.next_element()? {
                    Some(op) => ops.push(op),
                    None => return Ok(ops),
                }
            }
            while list.next_element::<IgnoredAny>()?.is_some() {}
            Ok(ops)
        }
    }

    deserializer.deserialize_seq(Ops)
}

/// Stands for a list that must still be sent but no longer means anything.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NoBlobs;

impl Serialize for NoBlobs {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        [(); 0].serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for NoBlobs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NoBlobs, D::Error> {
        IgnoredAny::deserialize(deserializer).map(|_| NoBlobs)
    }
}
