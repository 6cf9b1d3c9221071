//! Items that only this project's commands, benchmarks and fuzz targets need.

pub use crate::repair::direct::{Repair, is_spooled};
pub use crate::store::table::count_rows;

use crate::store::{News, Store, StoreError};
use contract::Disk;

/// The progress of the backfill.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct BackfillProgress {
    /// The last account that the current pass has checked; `None` between passes.
    pub cursor: Option<String>,
    /// The accounts that the current or last pass has checked.
    pub checked: u64,
    /// The accounts that wait for their fetch.
    pub waiting: usize,
    /// Whether accounts were left to a pass that has yet to start.
    pub is_due: bool,
}

/// The progress of a store's backfill.
pub fn backfill(store: &Store) -> BackfillProgress {
    let crate::store::Backfill { cursor, checked, is_due } = store.marks.backfill.clone();
    let waiting = store.marks.accounts.values().filter(|mark| !mark.is_urgent).count();
    BackfillProgress { cursor, checked, waiting, is_due }
}

/// Whether an account is marked, in memory or on disk.
pub fn awaits_repair(store: &mut Store, did: &str, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
    Ok(store.mark_of(did, disk)?.is_some())
}

/// Makes a store check each account's chain of commits, as a node's store does.
pub fn check_chains(store: &mut Store) {
    store.marks.is_checking = true;
}

/// Does one step of maintenance, as a node does after each batch.
pub fn tend_briefly(store: &mut Store, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
    store.tend_briefly(disk)
}

/// Whether a node would do another step of maintenance without waiting for a batch.
pub fn needs_tending(store: &Store) -> bool {
    store.needs_tending()
}
