//! What a disk may guarantee on top of its profile, because programs rely on it although POSIX does not promise it.

use super::change::{Change, Pending};
use super::{Doer, FileSystem, Ino};
use crate::disk::profile::Profile;
use contract::DiskError;
use contract::machine::DiskGuarantees;
use std::collections::BTreeSet;

impl FileSystem {
    /// Adds guarantees to those of the profile.
    pub fn set_guarantees(&mut self, guarantees: DiskGuarantees) {
        self.guarantees = guarantees;
    }

    /// Lets a sync cover the name of a new file and of the new directories above it, as ext4 does without a journal.
    /// Returns whether the success of that sync is false.
    pub(super) fn sync_new_names(&mut self, mut ino: Ino, sync: Doer) -> bool {
        let mut lied = false;
        // After renames, two directories may each have been inside the other.
        let mut visited = BTreeSet::new();
        while visited.insert(ino) {
            let found = self.pending().find_map(|(parent, changes)| {
                changes.iter().find(|change| adds(change, ino)).map(|change| (parent, change.order))
            });
            let Some((parent, order)) = found else { break };
            lied |= match self.profile {
                Profile::PosixMin | Profile::BtrfsLike | Profile::Linux(_) => {
                    self.cover(|_, change| change.order == order, sync)
                }
                _ => self.sync_with(parent, order, sync),
            };
            ino = parent;
        }
        lied
    }

    /// Makes one file or directory durable, with its new names in the directory of `path`, and nothing else, whatever
    /// the profile. It looks only at these two inodes, because removing a tree of a project calls it for each file.
    pub(crate) fn keep_names(&mut self, path: &str, sync: Doer) -> Result<(), DiskError> {
        let (ino, (directory, _)) = (self.resolve(path)?, self.parent(path)?);
        for change in self.inode_mut(directory)?.pending.iter_mut().filter(|it| it.is_dirty() && adds(it, ino)) {
            change.cover(sync);
        }
        for change in self.inode_mut(ino)?.pending.iter_mut().rev().take_while(|it| it.is_dirty()) {
            change.cover(sync);
        }
        Ok(())
    }
}

/// Whether the change only gives this inode a name that was free.
fn adds(pending: &Pending, ino: Ino) -> bool {
    let Change::Entries(entries) = &pending.change else { return false };
    matches!(entries[..], [(_, None, Some(added))] if added == ino)
}
