//! Reads a log that may be damaged, for a restore.

use contract::{Disk, DiskError};
use log::{Names, Segment};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// The size of the files that a restore adds to a log.
pub(crate) const FILE_BYTES: u64 = 16 << 20;

/// The readable entries in all files of a log, by their numbers.
pub(crate) fn salvage<T: DeserializeOwned>(
    log: &'static str,
    disk: &mut Disk<'_>,
) -> Result<BTreeMap<u64, T>, DiskError> {
    let mut entries = BTreeMap::new();
    for name in Names::new(0).find(log, disk)? {
        match Segment::open::<T>(name, disk) {
            Ok((file, contents)) => {
                file.close(disk);
                entries.extend(contents.numbered());
            }
            // Not a single sector can be read.
            Err(DiskError::Io) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(entries)
}
