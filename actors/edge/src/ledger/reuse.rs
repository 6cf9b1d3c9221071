//! Remembers from which number on the ledger may have other records than a reader has seen.
//!
//! That follows a lost disk, since nothing then says how far the ledger went. It is the name of an empty file, which an
//! operator removes once no reader has an old number.

use crate::storage::DIRECTORY;
use contract::{Disk, DiskError, Open};

/// Precedes the number in the file's name.
pub const REUSED_FROM: &str = "reused1-";

pub(super) fn first(disk: &mut Disk<'_>) -> Result<Option<u64>, DiskError> {
    Ok(disk.list(DIRECTORY)?.iter().filter_map(|name| name.strip_prefix(REUSED_FROM)?.parse().ok()).min())
}

pub(super) fn record(lsn: u64, disk: &mut Disk<'_>) -> Result<(), DiskError> {
    let file = disk.open(&format!("{REUSED_FROM}{lsn}"), Open::Create)?;
    let synced = disk.sync(file);
    disk.close(file);
    synced?;
    disk.sync_dir(DIRECTORY)
}
