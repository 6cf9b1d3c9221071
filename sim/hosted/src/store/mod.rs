//! Tests a storage engine for crash safety. Implement [`Store`] for it, and pass that to [`Sim::store`](crate::Sim::store).
//!
//! One thread commits random batches, abandons some, and reopens the store now and then. After each start it reads every
//! key, and [`Commits`] checks that against what was acknowledged.

mod oracle;
mod workload;

use crate::Result;
use contract::plan::Role;
use std::path::Path;

pub use oracle::Commits;

/// A key-value store under test. Any call may fail while a fault lasts.
pub trait Store: Sized + 'static {
    /// Opens the store in this directory, or creates it there if the directory is empty.
    fn open(directory: &Path) -> Result<Self>;

    /// Makes all changes of the batch, or none.
    fn commit(&mut self, batch: &Batch) -> Result;

    /// Reads the value of a key.
    fn get(&mut self, key: &[u8]) -> Result<Option<Vec<u8>>>;

    /// Writes the batch in a transaction, and rolls that back.
    fn abandon(&mut self, _batch: &Batch) -> Result {
        Ok(())
    }

    /// Does work that changes no value, such as a compaction or a checkpoint.
    fn maintain(&mut self) -> Result {
        Ok(())
    }

    /// Closes the store, so that it can be opened again.
    fn close(self) -> Result {
        Ok(())
    }
}

/// Changes of different keys.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Batch {
    /// At least one.
    pub changes: Vec<Change>,
    /// Whether it must be on the disk when [`Store::commit`] returns. Otherwise it may be lost when the store is opened again.
    pub is_durable: bool,
}

/// A new value for a key.
#[derive(Clone, Debug)]
pub struct Change {
    /// Printable ASCII, which is also valid as the name of a file.
    pub key: Vec<u8>,
    /// `None` deletes the key.
    pub value: Option<Vec<u8>>,
}

/// The system role `store`. Its scenarios need the oracle [`Commits`], and no workload.
pub fn role<S: Store>() -> Role {
    crate::system("store", "commits batches to a store, reopens it, and reads it back", workload::run::<S>)
}
