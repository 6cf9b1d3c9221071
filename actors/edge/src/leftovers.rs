//! Files that the buffer no longer needs, and that the disk refused to remove.
//!
//! A boot would remove them, after it has read their records as duplicates. But until then they could fill a small disk for good.

use crate::receipts;
use contract::{Disk, DiskError};
use log::Name;

#[derive(Clone, Debug, Default)]
pub(crate) struct Leftovers(Vec<Name>);

impl Leftovers {
    pub const fn new() -> Leftovers {
        Leftovers(Vec::new())
    }

    /// Removes a closed file, or remembers it for [`Leftovers::retry`].
    pub fn unlink(&mut self, name: Name, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        remove(name, disk).inspect_err(|_| self.0.push(name))
    }

    /// Removes the files that have stayed. A failed unlink may have taken effect, so they can be missing.
    pub fn retry(&mut self, disk: &mut Disk<'_>) {
        self.0.retain(|name| remove(*name, disk).is_err_and(|error| error != DiskError::NotFound));
    }
}

fn remove(name: Name, disk: &mut Disk<'_>) -> Result<(), DiskError> {
    if name.log == receipts::BACKLOG { receipts::remove(name, disk) } else { disk.unlink(&name.to_string()) }
}
