//! The routing service's keys and values, and the transactions that change them. None of them overwrites a change that
//! was made since the value was read.
//!
//! | key | value | meaning |
//! |---|---|---|
//! | `routes/subgraphs/{subgraph}` | [`Route`] | where a subgraph lives ([`route`]) |
//! | `posts/{territory}` | [`Post`] | the host that serves a territory ([`post`]) |
//! | `snapshots/{territory}/{snapshot}` | [`Snapshot`] | a snapshot and its state ([`snapshot`]) |
//! | `latest/{territory}` | [`Latest`] | the territory's committed snapshot: at most one, since this is one key |
//! | `readers/{territory}/{reader}` | the territory | someone reads its snapshots, as long as their lease runs |
//! | `migrations/{subgraph}` | [`Migration`] | a subgraph that is being moved ([`migration`]) |
//! | `policies/{epoch}` | [`Policy`] | a numbered policy for all territories ([`policy`]) |
//! | `elections/{name}` | the winner's name | a lock that exists while the winner's lease runs ([`election`]) |
//!
//! Values are JSON. Their timestamps come from the writers' clocks, and nothing depends on them. Every function refuses
//! names that cannot be part of a key ([`keys`]), and documents what else it refuses.

pub mod election;
pub mod keys;
pub mod migration;
pub mod policy;
pub mod post;
pub mod route;
pub mod snapshot;

pub use election::Guard;
pub use keys::Invalid;
pub use migration::Migration;
pub use policy::Policy;
pub use post::Post;
pub use route::Route;
pub use snapshot::{Latest, Snapshot};

use super::message::{Answer, Compare, Done, Keys, Relation, Row, Step, StepDone, Target, Transaction};
use contract::Blob;
use serde::{Serialize, de::DeserializeOwned};

/// A value of this schema.
pub trait Record: Serialize + DeserializeOwned {
    /// Its name in error messages.
    const NAME: &'static str;
}

/// A record as it was read; a swap depends on it being unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found<T> {
    /// The record.
    pub record: T,
    /// The revision that last wrote it.
    pub modified: u64,
}

/// The result of a transaction of this schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Swap<T> {
    /// It was done.
    Made {
        /// The revision that it created.
        revision: u64,
    },
    /// Nothing was done; this is the current record.
    Lost(Option<Found<T>>),
}

impl<T: Record> Found<T> {
    /// Reads a record.
    ///
    /// # Errors
    /// If the value is not such a record; the message names the key.
    pub fn read(row: &Row) -> Result<Found<T>, Invalid> {
        match serde_json::from_slice(&row.value) {
            Ok(record) => Ok(Found { record, modified: row.modified }),
            Err(why) => Err(Invalid(format!("{} is not a {}: {why}", row.key.escape_ascii(), T::NAME))),
        }
    }
}

impl<T: Record> Swap<T> {
    /// Reads the reply to a transaction of this schema about a `T`.
    ///
    /// # Errors
    /// If it was refused, is another kind of answer, or the current record cannot be read.
    pub fn read(answer: &Answer) -> Result<Swap<T>, Invalid> {
        Ok(match outcome(answer)? {
            Ok(revision) => Swap::Made { revision },
            Err(there) => Swap::Lost(there.map(Found::read).transpose()?),
        })
    }
}

/// The revision of a transaction that was done, otherwise the row that exists, if any.
fn outcome(answer: &Answer) -> Result<Result<u64, Option<&Row>>, Invalid> {
    match answer {
        Answer::Done { revision, done: Done::Transacted { held: true, .. } } => Ok(Ok(*revision)),
        Answer::Done { done: Done::Transacted { held: false, steps }, .. } => match &steps[..] {
            [StepDone::Range(range)] => Ok(Err(range.rows.first())),
            _ => Err(Invalid("the answer to another transaction".to_owned())),
        },
        other => Err(Invalid(format!("not done: {other:?}"))),
    }
}

/// Writes `record` if the key does not exist.
fn create<T: Record>(key: Blob, record: &T) -> Transaction {
    if_absent(key.clone(), put(key, record))
}

/// Takes the step if the key does not exist.
fn if_absent(key: Blob, step: Step) -> Transaction {
    let absent = Compare { key: key.clone(), target: Target::Created(0), relation: Relation::Equal };
    guarded(vec![absent], key, vec![step])
}

/// Replaces the record that was found; has no effect if it has changed since.
pub fn replace<T: Record>(key: Blob, found: &Found<T>, record: &T) -> Transaction {
    guarded(vec![unchanged(&key, found.modified)], key.clone(), vec![put(key, record)])
}

/// Deletes the record that was found.
fn remove<T: Record>(key: Blob, found: &Found<T>) -> Transaction {
    guarded(vec![unchanged(&key, found.modified)], key.clone(), vec![Step::Delete(Keys::One(key))])
}

/// `then` if all of `compare` hold, else a read of `key`.
fn guarded(compare: Vec<Compare>, key: Blob, then: Vec<Step>) -> Transaction {
    Transaction { compare, then, otherwise: vec![Step::Range { keys: Keys::One(key), limit: 0 }] }
}

/// The key has not changed since `modified`; 0 for a missing key.
fn unchanged(key: &Blob, modified: u64) -> Compare {
    Compare { key: key.clone(), target: Target::Modified(modified), relation: Relation::Equal }
}

fn put<T: Record>(key: Blob, record: &T) -> Step {
    // Records consist of strings and numbers, which JSON can always represent.
    let value = serde_json::to_vec(record).unwrap_or_else(|why| unreachable!("a {} has its JSON: {why}", T::NAME));
    Step::Put { key, value: value.into(), lease: 0 }
}
