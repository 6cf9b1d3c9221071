//! The tree that a program sees: the node's disk, over a lower layer of read-only folders and system files.
//!
//! Whatever the disk has at a path hides the lower layer, except that two directories merge. Before a program removes,
//! renames or changes an entry of the lower layer, [`copy_up`] gives it an empty *stand-in* on the disk, and a record:
//!
//! - The record is a *whiteout*: the lower layer no longer shows that entry by itself. So a directory that the program
//!   later creates in its place is opaque.
//! - It also *redirects* the stand-in to that entry, wherever the stand-in is moved. A directory merges with the entry,
//!   and a file borrows its contents until it is first written. Both keep the entry's inode number.
//!
//! The program cannot see this copy, which takes no time and is durable at once. Its own call is then one ordinary call
//! of the disk, so syncs, faults and power losses need to know nothing about the overlay.

mod copy_up;
mod lookup;
mod records;

use super::paths::join;
use super::provided::inode_of;
use crate::outside::Outside;
use contract::DiskError;
use contract::disk::Storage;
use records::{Record, StandIn};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

pub use lookup::TEMPORARY_INODE;
pub use records::{RECORDS_FOLDER, fuzz_record, lower_path_in};

/// The records of a disk. A *lower path* names an entry of the lower layer, and never changes.
#[derive(Default)]
pub struct Overlay {
    is_loaded: bool,
    /// The lower paths that have a record.
    whiteouts: BTreeSet<String>,
    /// The records of the stand-ins, by their inode numbers on the disk.
    redirects: BTreeMap<u64, Record>,
    /// The disk's numbers for the inodes that show a number of the lower layer.
    disk_inodes: BTreeMap<u64, u64>,
    /// Whether a symbolic link has a stand-in.
    has_links: bool,
    /// The lower paths of the directories that lookups have passed since one was last moved or removed.
    directories: BTreeMap<String, Option<String>>,
}

impl Overlay {
    /// Where the lower layer would have what shows at `path`, which has no links but its last name.
    fn lower_path<'p>(&mut self, disk: &mut Outside, path: &'p str) -> Option<Cow<'p, str>> {
        if self.whiteouts.is_empty() || path.is_empty() {
            return Some(path.into());
        }
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        let lower = match self.directories.get(directory) {
            Some(known) => join(known.as_ref()?, name),
            None => join(&self.lower_directory(disk, directory)?, name),
        };
        (!self.whiteouts.contains(&lower)).then_some(lower.into())
    }

    /// The lower path of the directory that merges with the one at `path`.
    fn lower_directory(&mut self, disk: &mut Outside, path: &str) -> Option<String> {
        if self.whiteouts.is_empty() {
            return Some(path.to_owned());
        } else if let Some(known) = self.directories.get(path) {
            return known.clone();
        }
        let lower = match disk.stat(path) {
            Ok(stat) if !stat.directory => None,
            Ok(stat) if self.redirects.contains_key(&stat.inode) => Some(self.redirects[&stat.inode].lower.clone()),
            _ => self.lower_path(disk, path).map(Cow::into_owned),
        };
        self.directories.insert(path.to_owned(), lower.clone());
        lower
    }

    /// The inode numbers of the lower layer for which the disk has an inode.
    pub fn stored_numbers(&self) -> BTreeSet<u64> {
        self.disk_inodes.keys().copied().collect()
    }

    /// Call it when another node may have changed the records.
    pub fn forget_records(&mut self) {
        // An open directory needs these, whatever has happened to its name.
        *self = Overlay { disk_inodes: std::mem::take(&mut self.disk_inodes), ..Overlay::default() };
    }

    /// Call it after any attempt to rename or remove a directory.
    pub fn forget_directories(&mut self) {
        self.directories.clear();
    }

    /// The stand-in that shows this inode number.
    fn stand_in(&self, inode: u64) -> Option<StandIn> {
        self.redirects.get(self.disk_inodes.get(&inode)?)?.stand_in
    }

    /// How many names of an inode the program must not count as links.
    pub fn hidden_names(&self, inode: u64) -> u32 {
        self.stand_in(inode).is_some_and(|it| it.borrows).into()
    }

    fn remember(&mut self, record: Record) {
        self.whiteouts.insert(record.lower.clone());
        if let Some(StandIn { inode, .. }) = record.stand_in {
            self.disk_inodes.insert(inode_of(&record.lower), inode);
            self.redirects.insert(inode, record);
        }
    }

    /// Records that what the disk has at `path` takes the place of an entry of the lower layer.
    fn add(&mut self, disk: &mut Outside, path: &str, record: Record) -> Result<(), DiskError> {
        // The further name keeps the inode from being reused by a file that would then show these contents.
        if record.stand_in.is_some_and(|it| it.borrows) {
            disk.link(path, &record.path(&disk.layout))?;
        } else {
            create_empty(disk, &record.path(&disk.layout))?;
        }
        self.remember(record);
        self.directories.remove(path);
        disk.keep_names(RECORDS_FOLDER)
    }

    /// Records that the stand-in at `path` now has its contents, and makes those durable.
    fn end_borrowing(&mut self, disk: &mut Outside, path: &str) -> Result<(), DiskError> {
        let inode = disk.stat(path)?.inode;
        let old = self.redirects[&inode].clone();
        // Through `path`, this would also keep a link that the program has not synced.
        disk.keep_names(&old.path(&disk.layout))?;
        self.add(disk, path, Record { stand_in: Some(StandIn { inode, borrows: false }), ..old.clone() })?;
        disk.unlink(&old.path(&disk.layout))?;
        disk.keep_names(RECORDS_FOLDER)
    }

    /// Ends the redirect of a removed stand-in, whose number the disk has given to a new inode.
    ///
    /// For a new file that is optional: it only shows the old inode number.
    fn release(&mut self, disk: &mut Outside, inode: u64) -> Result<(), DiskError> {
        let Some(old) = self.redirects.remove(&inode) else { return Ok(()) };
        self.disk_inodes.remove(&inode_of(&old.lower));
        disk.rename(&old.path(&disk.layout), &Record { stand_in: None, ..old }.path(&disk.layout))?;
        disk.keep_names(RECORDS_FOLDER)
    }
}

fn create_empty(disk: &mut Outside, path: &str) -> Result<(), DiskError> {
    disk.open(path, contract::Open::Create).map(|file| disk.close(file))
}

/// Adds a directory that the program takes to be there already, and whose name it would never sync.
fn create_directory(disk: &mut Outside, path: &str) -> Result<(), DiskError> {
    disk.mkdir(path)?;
    disk.keep_names(path)
}
