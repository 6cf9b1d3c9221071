//! Moves entries of the lower layer to the disk, before a program changes them.

#![allow(clippy::disallowed_methods, reason = "it reads real files")]

use super::records::{RECORDS_FOLDER, Record, StandIn};
use super::{create_directory, create_empty};
use crate::linux::Os;
use crate::linux::call::{Stop, errno, exceed};
use crate::linux::files::Kind;
use crate::linux::files::paths::{TEMPORARY, Target, parent};
use crate::linux::files::provided::Provided;
use crate::linux::ids::FileId;
use contract::disk::{Disk, Storage};
use contract::machine::DiskTiming;
use contract::{DiskError, Open};

const COPY_BYTES_MAX: u64 = 256 << 20;

impl Os {
    /// Gives the disk the directories above `path`, which is about to be created there.
    pub(in crate::linux::files) fn prepare_parent(&mut self, path: &str) -> Result<(), DiskError> {
        let directory = parent(path);
        if !self.is_unmade(directory) {
            return Ok(());
        } else if directory == TEMPORARY && !self.outside.layout.is_mount_point(directory) {
            // Its name is synced along with its entries.
            return self.outside.mkdir(directory).and(self.end_stale_redirect(directory));
        }
        self.prepare_parent(directory)?;
        self.with_timing(DiskTiming::Hidden, |os| create_directory(&mut os.outside, directory))?;
        self.end_stale_redirect(directory)
    }

    /// Lets the disk alone decide what is at `path`, and what its attributes are. It copies no contents.
    pub(in crate::linux::files) fn copy_up_name(&mut self, path: &str) -> Result<(), DiskError> {
        let lower = self.files.overlay.lower_path(&mut self.outside, path).filter(|lower| self.is_writable(lower));
        let Some((entry, lower)) = lower.and_then(|lower| Some((self.provided(&lower)?, lower))) else { return Ok(()) };
        self.files.overlay.has_links |= matches!(entry, Provided::Link(_));
        self.prepare_parent(path)?;
        self.with_timing(DiskTiming::Hidden, |Os { files, outside: disk, .. }| {
            if disk.stat(RECORDS_FOLDER).is_err() {
                create_directory(disk, RECORDS_FOLDER)?;
            }
            let is_directory = matches!(entry, Provided::Directory(_));
            let stand_in = match disk.stat(path) {
                Ok(stored) if stored.directory && is_directory => Some(stored.inode),
                // One of the scenario's `files` has hidden the entry from the start.
                Ok(_) => None,
                Err(_) if is_directory => create_directory(disk, path).and(disk.stat(path)).map(|it| Some(it.inode))?,
                Err(_) => {
                    create_empty(disk, path)?;
                    disk.keep_names(path)?;
                    Some(disk.stat(path)?.inode)
                }
            };
            if let Some(inode) = stand_in {
                files.overlay.release(disk, inode)?;
            }
            let stand_in = stand_in.map(|inode| StandIn { inode, borrows: !is_directory });
            files.overlay.add(disk, path, Record { lower: lower.into_owned(), stand_in })
        })
    }

    /// Gives the disk the contents of a file that is about to be written. Any other target is left as it is.
    pub(in crate::linux::files) fn copy_up(&mut self, target: Target) -> Result<Target, Stop> {
        let (path, inode) = (&target.path, target.stat()?.inode);
        if target.is_read_only || !self.has_lower_contents(inode) {
            return Ok(target);
        }
        let bytes = match (self.open_provided(inode)?, self.provided_inode(inode)) {
            (Kind::Mounted(original), _) if original.metadata.len() > COPY_BYTES_MAX => {
                let what = format!("changing /{path}, which has over {} MiB,", COPY_BYTES_MAX >> 20);
                return exceed(what, "move it out of the project");
            }
            (Kind::Mounted(original), _) => match &original.compiled {
                Some(compiled) => compiled.bytes(),
                None => std::fs::read(&original.source).inspect_err(crate::shortage::check).or(errno(libc::EIO))?,
            },
            (_, Some(Provided::File(bytes))) => bytes,
            _ => return Ok(target),
        };
        self.copy_up_name(path)?;
        self.with_timing(DiskTiming::Hidden, |os| {
            let mut disk = Disk::new(&mut os.outside);
            let file = disk.open(path, Open::Write)?;
            let filled = disk.truncate(file, 0).and_then(|()| disk.append_all(file, &bytes));
            disk.close(file);
            filled?;
            os.files.overlay.end_borrowing(&mut os.outside, path)?;
            os.reopen_readers(path, inode)
        })?;
        Ok(target)
    }

    /// Lets the descriptors that read the original see the writes to its copy.
    pub(in crate::linux::files) fn reopen_readers(&mut self, path: &str, inode: u64) -> Result<(), DiskError> {
        for id in (0..self.files.open.len()).map(FileId) {
            if self.files.open[id.0].as_ref().is_some_and(|it| it.inode == inode && matches!(it.kind, Kind::Mounted(_)))
            {
                self.files[id].kind = Kind::Regular { file: self.outside.open(path, Open::Read)?, syncs: false };
            }
        }
        Ok(())
    }

    /// Keeps a directory that has just been created from passing for a removed stand-in with its inode number.
    pub(in crate::linux::files) fn end_stale_redirect(&mut self, path: &str) -> Result<(), DiskError> {
        if self.files.overlay.redirects.is_empty() {
            return Ok(());
        }
        let Ok(stored) = self.outside.stat(path) else { return Ok(()) };
        self.with_timing(DiskTiming::Hidden, |os| os.files.overlay.release(&mut os.outside, stored.inode))
    }

    /// `fsync` of a file that has no contents on the disk. Its names and attributes may have changed all the same.
    pub(in crate::linux::files) fn sync_stand_in(&mut self, inode: u64) -> Result<(), DiskError> {
        let overlay = &self.files.overlay;
        let Some(stand_in) = overlay.stand_in(inode) else { return Ok(()) };
        let file = self.outside.open(&overlay.redirects[&stand_in.inode].path(&self.outside.layout), Open::Read)?;
        let synced = self.outside.sync(file);
        self.outside.close(file);
        synced
    }
}
