//! What shows at a path, and under which inode number.

use super::records::{RECORDS_FOLDER, Record};
use crate::linux::Os;
use crate::linux::files::paths::{TEMPORARY, device, join};
use crate::linux::files::provided::{Provided, is_provided};
use crate::volume::Volume;
use contract::DiskError;
use contract::disk::{Stat, Storage};
use contract::machine::{DiskTiming, InodeId};
use std::sync::Arc;

/// The disk numbers its root 0, which programs take for no inode. The numbers below this one are our own.
const FIRST_INODE: u64 = 2;
pub const TEMPORARY_INODE: u64 = 1;

impl Os {
    /// Call it before the first lookup.
    pub(in crate::linux::files) fn load_overlay(&mut self) -> Result<(), DiskError> {
        if self.files.overlay.is_loaded {
            return Ok(());
        }
        if self.setup.capabilities.has_mounts && self.outside.stat(RECORDS_FOLDER).is_ok() {
            let names = self.with_timing(DiskTiming::Hidden, |os| os.outside.list(RECORDS_FOLDER))?;
            let layout = Arc::clone(&self.outside.layout);
            for record in names.iter().filter_map(|name| Record::from_name(name, &layout)) {
                self.files.overlay.has_links = self.files.overlay.has_links
                    || record.stand_in.is_some() && matches!(self.provided(&record.lower), Some(Provided::Link(_)));
                self.files.overlay.remember(record);
            }
        }
        self.files.overlay.is_loaded = true;
        Ok(())
    }

    /// Looks up a path that has no links, with the inode number that the program sees.
    pub(in crate::linux::files) fn stat_path(&mut self, path: &str) -> Result<Stat, DiskError> {
        match self.stat_stored(path) {
            Err(DiskError::NotFound) => {
                let lower = self.files.overlay.lower_path(&mut self.outside, path).ok_or(DiskError::NotFound)?;
                let found = self.stat_provided(&lower);
                if found.is_none() {
                    self.note_if_hidden(&lower);
                }
                found.ok_or(DiskError::NotFound)
            }
            other => other,
        }
    }

    /// The same, for only what has a name on the disk.
    pub(in crate::linux::files) fn stat_stored(&mut self, path: &str) -> Result<Stat, DiskError> {
        if path == TEMPORARY && !self.outside.layout.is_mount_point(path) {
            return Ok(Stat { len: 0, directory: true, inode: TEMPORARY_INODE });
        } else if device(path).is_some() {
            return Ok(Stat { len: 0, directory: false, inode: 0 });
        }
        let stored = self.outside.stat(path)?;
        if let Some(Record { lower, stand_in }) = self.files.overlay.redirects.get(&stored.inode).cloned() {
            let len = match stand_in {
                Some(stand_in) if stand_in.borrows => self.stat_provided(&lower).map_or(0, |stat| stat.len),
                _ => stored.len,
            };
            return Ok(Stat { len, inode: self.files.layer.number(&lower), ..stored });
        }
        if stored.directory
            && !path.is_empty()
            && self.outside.volume(path) == Volume::Disk
            && let Some(lower) = self.files.overlay.lower_path(&mut self.outside, path)
            && let Some(Stat { directory: true, inode, .. }) = self.stat_provided(&lower)
        {
            self.files.overlay.disk_inodes.insert(inode, stored.inode);
            return Ok(Stat { inode, ..stored });
        }
        Ok(Stat { inode: stored.inode + FIRST_INODE, ..stored })
    }

    /// The stored inode behind a number that the program sees, if there is one.
    pub(in crate::linux::files) fn inode_id(&mut self, inode: u64) -> Option<InodeId> {
        let stored = match inode {
            TEMPORARY_INODE => self.outside.stat(TEMPORARY).ok()?.inode,
            _ if is_provided(inode) => *self.files.overlay.disk_inodes.get(&inode)?,
            _ => inode.checked_sub(FIRST_INODE)?,
        };
        let volume = self.volume_of(stored);
        let number = u32::try_from(stored).ok()? - volume.base();
        Some(InodeId { number, is_in_memory: volume == Volume::Memory })
    }

    /// What the lower layer has at `path`, although the disk may hide it.
    pub(in crate::linux::files) fn lower_entry(&mut self, path: &str) -> Option<Provided> {
        let lower = self.files.overlay.lower_path(&mut self.outside, path)?;
        self.provided(&lower)
    }

    /// Whether the stand-in of a symbolic link could be at any path.
    pub(in crate::linux::files) fn has_moved_links(&self) -> bool {
        self.files.overlay.has_links
    }

    /// Whether the directory at `path` merges with one of the lower layer.
    pub(in crate::linux::files) fn has_lower_directory(&mut self, path: &str) -> bool {
        let lower = self.files.overlay.lower_directory(&mut self.outside, path);
        lower.is_some_and(|lower| matches!(self.provided(&lower), Some(Provided::Directory(_))))
    }

    /// The names that the lower layer adds to the directory at `path`, in any order.
    pub(in crate::linux::files) fn lower_names(&mut self, path: &str) -> Vec<String> {
        let Some(lower) = self.files.overlay.lower_directory(&mut self.outside, path) else { return Vec::new() };
        let Some(Provided::Directory(mut names)) = self.provided(&lower) else { return Vec::new() };
        names.extend(self.setup.mounts().into_iter().flat_map(|mounts| mounts.names(&lower)));
        names.retain(|name| !self.files.overlay.whiteouts.contains(&join(&lower, name)));
        names
    }

    /// Whether the contents of this inode come from the lower layer.
    pub(in crate::linux::files) fn has_lower_contents(&self, inode: u64) -> bool {
        is_provided(inode) && self.files.overlay.stand_in(inode).is_none_or(|it| it.borrows)
    }

    /// Whether this inode belongs to a part of the lower layer that programs cannot change.
    pub(in crate::linux::files) fn is_read_only(&self, inode: u64) -> bool {
        self.provided_path(inode).is_some_and(|lower| !self.is_writable(lower))
    }

    pub(super) fn is_writable(&self, lower: &str) -> bool {
        self.setup.mounts().is_some_and(|mounts| mounts.is_writable(lower))
    }

    /// Whether the disk has nothing at a path that the program has found.
    pub(in crate::linux::files) fn is_unmade(&mut self, path: &str) -> bool {
        (path == TEMPORARY || self.lower_entry(path).is_some()) && self.outside.stat(path).is_err()
    }
}
