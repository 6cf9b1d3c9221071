//! Receipts: an empty file for each file of the backlog, so that a start notices when one of those is missing.
//!
//! A receipt has the name of its file, which counts the records, under another prefix. It is created only once that name is
//! durable. A delivered file is renamed over its receipt, so no crash leaves an empty receipt without a file.

use crate::storage::DIRECTORY;
use contract::{Disk, DiskError, Open};
use log::{Name, Names};
use std::collections::BTreeSet;

/// The base name of the backlog's files, with the version of their format. `cluster restore` knows it too.
pub(crate) const BACKLOG: &str = "backlog1.log";
/// The same for their receipts.
pub(crate) const RECEIPTS: &str = "receipts1";

/// The result of comparing the backlog with its receipts.
#[derive(Debug, Default)]
pub(crate) struct Audit {
    /// Files that are gone, although their records were not delivered.
    pub missing: Vec<Name>,
    /// Delivered files whose removal was interrupted.
    pub delivered: Vec<Name>,
    /// The names of the files that have receipts.
    pub covered: BTreeSet<String>,
}

impl Audit {
    pub fn of(files: &[Name], disk: &mut Disk<'_>) -> Result<Audit, DiskError> {
        let present = BTreeSet::from_iter(files.iter().map(Name::to_string));
        let mut audit = Audit::default();
        for mut file in Names::new(0).find(RECEIPTS, disk)? {
            file.log = BACKLOG;
            if present.contains(&file.to_string()) {
                audit.covered.insert(file.to_string());
            } else if disk.stat(&path(file))?.len == 0 {
                audit.missing.push(file);
            } else {
                audit.delivered.push(file);
            }
        }
        Ok(audit)
    }
}

/// The receipt of a file.
pub(crate) fn path(mut file: Name) -> String {
    file.log = RECEIPTS;
    file.to_string()
}

/// The receipt becomes durable with the next file. If the disk refuses it, the next start tries again.
pub(crate) fn issue(file: Name, disk: &mut Disk<'_>) {
    if let Ok(receipt) = disk.open(&path(file), Open::CreateNew) {
        disk.close(receipt);
    }
}

/// Removes a file of the backlog and its receipt. It can be repeated after an error.
pub(crate) fn remove(file: Name, disk: &mut Disk<'_>) -> Result<(), DiskError> {
    let (file, receipt) = (file.to_string(), path(file));
    match disk.rename(&file, &receipt) {
        Ok(()) | Err(DiskError::NotFound) => disk.unlink(&receipt),
        // A delivery must free space even if the file system is too full for a rename.
        Err(DiskError::NoSpace) => {
            disk.unlink(&receipt).or_else(|error| if error == DiskError::NotFound { Ok(()) } else { Err(error) })?;
            disk.sync_dir(DIRECTORY)?;
            disk.unlink(&file)
        }
        Err(error) => Err(error),
    }
}
