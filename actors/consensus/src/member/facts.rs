//! Describes entries, keys and operations for oracles.

use crate::raft::{Entry, Payload};
use crate::rcs::Store;
use crate::rcs::store::digest;
use contract::{Fact, mark};

/// A digest of an entry, for comparing replicas.
pub(super) fn entry_digest(entry: &Entry) -> u64 {
    match &entry.payload {
        Payload::Noop => digest(entry.at.term, &[]),
        Payload::Command(bytes) => digest(entry.at.term, bytes),
        Payload::Configure(configuration) => digest(entry.at.term, format!("{configuration:?}").as_bytes()),
    }
}

/// An operation's linearization point. A compaction forgets which revision deleted a key, so the oracle looks that up.
pub(super) fn linearization_point(op: u64, key: &[u8], version: u64, store: &Store) -> Fact {
    let fact = mark!("apply", op = op, key = text(key), version = version);
    if version == 0 && store.compacted() > 0 { fact.with("absent_at", store.revision()) } else { fact }
}

/// A key as text, for oracles and people.
pub(super) fn text(key: &[u8]) -> String {
    String::from_utf8_lossy(key).into_owned()
}
