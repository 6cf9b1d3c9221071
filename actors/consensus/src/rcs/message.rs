//! The wire protocol of the Routing Coordination Service: etcd's data model, request by request.
//!
//! Our own replicas and a gateway to a real etcd serve the same messages. A watch is a long poll: the client says from
//! which revision on it wants changes, the reply says up to which revision it is complete. So lost, repeated and
//! reordered messages cannot cause a gap.

use contract::Blob;
use serde::{Deserialize, Serialize};

/// Requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// An operation that goes through the log. It is done once, however often it is sent.
    Do {
        /// Identifies the operation.
        id: OperationId,
        /// The change to make.
        operation: Operation,
    },
    /// A read.
    Read(Read),
    /// A watch for changes.
    Watch(Watch),
}
component::request!(Ask => Answer = "rcs.request/2");

/// Identifies an operation of a session, so that a repeated one is recognised (Ongaro's thesis, section 6.3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OperationId {
    /// The session from [`Done::Session`]; for [`Operation::OpenSession`] a random number.
    pub session: u64,
    /// Counts the session's operations from 1. One is open at a time: sending the next one gives up the one before.
    pub number: u64,
    /// The operation in the client's history, for oracles; 0 for none. It has no effect.
    pub traced: u64,
}

/// An operation that goes through the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operation {
    /// Open a session. A repeated request may open two; the unused one is forgotten in time.
    OpenSession,
    /// Compare and change keys, all or nothing.
    Transact(Transaction),
    /// Grant a lease.
    Grant {
        /// Its time to live in milliseconds; the replicas may raise it to their minimum.
        ttl_ms: u64,
    },
    /// Restart the lease's time to live.
    Renew {
        /// The lease.
        lease: u64,
    },
    /// End the lease and delete its keys.
    Revoke {
        /// The lease.
        lease: u64,
    },
    /// Forget the state of keys before this revision.
    Compact {
        /// The first revision that can still be read.
        revision: u64,
    },
}

/// If all comparisons hold, `then` is done, else `otherwise`. All changes are made in one revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transaction {
    /// All must hold; an empty list always does.
    pub compare: Vec<Compare>,
    /// In order; no key is changed twice.
    pub then: Vec<Step>,
    /// In order; no key is changed twice.
    pub otherwise: Vec<Step>,
}

/// A condition on one key. A missing key has revisions and version 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compare {
    /// The key.
    pub key: Blob,
    /// The property to compare, and the value to compare it with.
    pub target: Target,
    /// How to compare them.
    pub relation: Relation,
}

/// A property of a key and the value that it is compared with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// The revision that created it.
    Created(u64),
    /// The revision that last changed it.
    Modified(u64),
    /// How often it was written since it was created.
    Version(u64),
    /// Its value; a missing key fails every comparison of values.
    Value(Blob),
    /// Its lease; 0 for none.
    Lease(u64),
}

/// A relation between a property (left) and the given value (right).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Relation {
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
    /// `<`
    Less,
    /// `>`
    Greater,
}

/// One step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Write a key.
    Put {
        /// The key; not empty.
        key: Blob,
        /// The value.
        value: Blob,
        /// The lease that deletes the key when it ends; 0 for none.
        lease: u64,
    },
    /// Delete keys.
    Delete(Keys),
    /// Read keys as the previous steps have left them.
    Range {
        /// Which keys.
        keys: Keys,
        /// The maximum number of rows; 0 for as many as fit into a reply.
        limit: u64,
    },
}

/// A set of keys, in byte order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Keys {
    /// This key.
    One(Blob),
    /// All keys with this prefix; all keys if it is empty.
    Prefix(Blob),
    /// From the first key, inclusive, to the second, exclusive.
    Between(Blob, Blob),
}

/// A read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Read {
    /// Which keys.
    pub keys: Keys,
    /// The revision to read at; 0 for the newest.
    pub revision: u64,
    /// The maximum number of rows; 0 for as many as fit into a reply.
    pub limit: u64,
    /// Whether it must see every write that ended before it began. If not, any replica answers from its own state.
    pub linearizable: bool,
    /// The operation in the client's history, for oracles; 0 for none.
    pub traced: u64,
}

/// A long poll for changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watch {
    /// Which keys.
    pub keys: Keys,
    /// The first revision that the client has not seen.
    pub from: u64,
    /// The maximum number of changes; those of one revision are never split.
    pub limit: u64,
}

/// Replies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The operation was done.
    Done {
        /// The store's revision when it was done.
        revision: u64,
        /// Its result.
        done: Done,
    },
    /// The reply to a read.
    Range(Range),
    /// The reply to a watch.
    Changes {
        /// The first revision that was asked for.
        from: u64,
        /// `changes` has every change of the watched keys in `from..=until` and nothing else: continue from `until +
        /// 1`.
        until: u64,
        /// In revision order.
        changes: Vec<Change>,
    },
    /// The request was refused and will not be done.
    Refused(Refusal),
    /// This replica cannot answer now: ask again, here or elsewhere. A write may still be done.
    Retry {
        /// The leader's slot, as far as this replica knows.
        leader: Option<u32>,
    },
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Done {
    /// The new session.
    Session(u64),
    /// The result of a transaction.
    Transacted {
        /// Whether the comparisons held.
        held: bool,
        /// The result of each step that was taken, in order.
        steps: Vec<StepDone>,
    },
    /// The new lease.
    Granted {
        /// Its number, which is never reused.
        lease: u64,
        /// Its time to live, in milliseconds.
        ttl_ms: u64,
    },
    /// The lease goes on for its time to live, counted from when the request was sent.
    Renewed {
        /// Its time to live, in milliseconds.
        ttl_ms: u64,
    },
    /// The lease is gone.
    Revoked,
    /// Earlier revisions are forgotten.
    Compacted,
}

/// The result of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepDone {
    /// The key was written.
    Put,
    /// This many keys were deleted.
    Deleted(u64),
    /// The keys that were read.
    Range(Range),
}

/// Some keys with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    /// The revision that was read.
    pub revision: u64,
    /// In key order.
    pub rows: Vec<Row>,
    /// Whether there are more keys; continue after the last one, at the same revision.
    pub more: bool,
}

/// A key with its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The key.
    pub key: Blob,
    /// The value.
    pub value: Blob,
    /// The revision that created it. If the key is a lock, this is the fencing token of its holder.
    pub created: u64,
    /// The revision that last changed it.
    pub modified: u64,
    /// How often it was written since it was created, from 1.
    pub version: u64,
    /// Its lease; 0 for none.
    pub lease: u64,
}

/// A change of one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Written.
    Put(Row),
    /// Deleted, by a request or by the end of its lease.
    Deleted {
        /// The key.
        key: Blob,
        /// The revision.
        revision: u64,
    },
}

/// Why a request is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// Everything before this revision is forgotten. Read everything again, then read or watch from here on.
    Compacted(u64),
    /// The store has not reached that revision.
    Future,
    /// There is no such lease: it has ended.
    NoLease,
    /// There is no such session: it was forgotten. Whether the operation was done before is unknown.
    NoSession,
    /// The session has already sent a later operation.
    Overtaken,
    /// The request is malformed or exceeds a limit. The text says why.
    Invalid(String),
}

impl Change {
    /// The changed key.
    pub fn key(&self) -> &Blob {
        match self {
            Change::Put(Row { key, .. }) | Change::Deleted { key, .. } => key,
        }
    }

    /// The revision that changed it.
    pub fn revision(&self) -> u64 {
        match self {
            Change::Put(Row { modified: revision, .. }) | Change::Deleted { revision, .. } => *revision,
        }
    }
}
