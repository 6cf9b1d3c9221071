//! Directories: lookups, links, renames and unlinks.

use super::change::{Change, Entry, Pending};
use super::{Body, Doer, FileSystem, Ino, Inode, ROOT};
use contract::admission::is_data;
use contract::disk::Stat;
use contract::{DiskError, Open};
use std::collections::BTreeMap;

/// Number of unlinks between two searches for unreachable inodes.
const COLLECT_EVERY: u32 = 32;
const ENOTEMPTY: i32 = 39;

impl FileSystem {
    /// The inode at a path.
    pub fn resolve(&self, path: &str) -> Result<Ino, DiskError> {
        if path.starts_with('/') {
            return Err(DiskError::Invalid);
        }
        let found = names(path).try_fold(ROOT, |at, name| entry(self.directory(at)?, name).ok_or(DiskError::NotFound));
        // No directory has an entry `..`, so only paths that were not found need to be checked for it.
        found.map_err(|error| if path.split('/').any(|part| part == "..") { DiskError::Invalid } else { error })
    }

    /// Opens a file; the second result says whether it was created.
    pub fn open(&mut self, path: &str, mode: Open, doer: Doer) -> Result<(Ino, bool), DiskError> {
        match (self.resolve(path), mode) {
            (Ok(_), Open::CreateNew) => Err(DiskError::Exists),
            (Ok(ino), _) => match &self.inode(ino)?.body {
                Body::File(_) => Ok((ino, false)),
                Body::Directory(_) => Err(DiskError::IsDirectory),
            },
            (Err(DiskError::NotFound), Open::Create | Open::CreateNew) => {
                let (parent, name) = self.parent(path)?;
                let ino = self.add_inode(Body::File(super::Image::default()))?;
                let order = self.next_order(doer);
                self.change_entries(parent, vec![(name.into(), None, Some(ino))], order, doer);
                self.has_held_data = self.has_held_data || is_data(path);
                Ok((ino, true))
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Creates a directory.
    pub fn mkdir(&mut self, path: &str, doer: Doer) -> Result<(), DiskError> {
        if self.resolve(path).is_ok() {
            return Err(DiskError::Exists);
        }
        let (parent, name) = self.parent(path)?;
        let ino = self.add_inode(Body::Directory(BTreeMap::new()))?;
        let order = self.next_order(doer);
        self.change_entries(parent, vec![(name.into(), None, Some(ino))], order, doer);
        Ok(())
    }

    /// Gives a file a second name.
    pub fn link(&mut self, existing: &str, to: &str, doer: Doer) -> Result<(), DiskError> {
        const EPERM: i32 = 1;
        let ino = self.resolve(existing)?;
        if matches!(self.inode(ino)?.body, Body::Directory(_)) {
            return Err(DiskError::Other(EPERM));
        }
        if self.resolve(to).is_ok() {
            return Err(DiskError::Exists);
        }
        let (parent, name) = self.parent(to)?;
        let order = self.next_order(doer);
        self.change_entries(parent, vec![(name.into(), None, Some(ino))], order, doer);
        Ok(())
    }

    /// Renames, replacing a file or an empty directory atomically. Between two directories the two changes are
    /// atomic to observers, but a power loss may keep only one of them under [`posix-min`](crate::Profile::PosixMin).
    pub fn rename(&mut self, from: &str, to: &str, doer: Doer) -> Result<(), DiskError> {
        let ino = self.resolve(from)?;
        let (source, old_name) = self.parent(from)?;
        let (target, new_name) = self.parent(to)?;
        let replaced = self.directory(target)?.get(new_name).copied();
        if replaced == Some(ino) {
            return Ok(());
        }
        match (self.directory(ino).is_ok(), replaced.map(|replaced| self.directory(replaced))) {
            (false, Some(Ok(_))) => return Err(DiskError::IsDirectory),
            (true, Some(Ok(entries))) if !entries.is_empty() => return Err(DiskError::Other(ENOTEMPTY)),
            (true, Some(Err(error))) => return Err(error),
            _ => {}
        }
        let away = (old_name.into(), Some(ino), None);
        let here = (new_name.into(), replaced, Some(ino));
        let order = self.next_order(doer);
        if let (Some(ledger), Some(_)) = (&mut self.ledger, replaced) {
            ledger.replacements.insert(order, (ino, doer));
        }
        if source == target {
            self.change_entries(source, vec![away, here], order, doer);
            return Ok(());
        }
        self.change_entries(target, vec![here], order, doer);
        self.change_entries(source, vec![away], order, doer);
        Ok(())
    }

    /// Removes a name.
    pub fn unlink(&mut self, path: &str, doer: Doer) -> Result<(), DiskError> {
        let ino = self.resolve(path)?;
        if matches!(self.inode(ino)?.body, Body::Directory(_)) {
            return Err(DiskError::IsDirectory);
        }
        let (parent, name) = self.parent(path)?;
        let order = self.next_order(doer);
        self.change_entries(parent, vec![(name.into(), Some(ino), None)], order, doer);
        Ok(())
    }

    /// Removes an empty directory.
    pub fn rmdir(&mut self, path: &str, doer: Doer) -> Result<(), DiskError> {
        let ino = self.resolve(path)?;
        if !self.directory(ino)?.is_empty() {
            return Err(DiskError::Other(ENOTEMPTY));
        }
        let (parent, name) = self.parent(path)?;
        let order = self.next_order(doer);
        self.change_entries(parent, vec![(name.into(), Some(ino), None)], order, doer);
        Ok(())
    }

    /// The names in a directory, sorted.
    pub fn list(&self, path: &str) -> Result<Vec<String>, DiskError> {
        Ok(self.directory(self.resolve(path)?)?.keys().map(|name| name.to_string()).collect())
    }

    /// Length, kind and inode number.
    pub fn stat(&self, path: &str) -> Result<Stat, DiskError> {
        let ino = self.resolve(path)?;
        let (len, directory) = match &self.inode(ino)?.body {
            Body::File(image) => (image.len() as u64, false),
            Body::Directory(_) => (0, true),
        };
        Ok(Stat { len, directory, inode: u64::from(ino) })
    }

    /// The directory that holds `path`, and its last component.
    pub fn parent<'p>(&self, path: &'p str) -> Result<(Ino, &'p str), DiskError> {
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        if name.is_empty() || name == "." {
            return Err(DiskError::Invalid);
        }
        let parent = self.resolve(directory)?;
        self.directory(parent)?;
        Ok((parent, name))
    }

    /// A visible path of the inode, for reports. Searches the whole tree.
    pub fn path_of(&self, wanted: Ino) -> Option<String> {
        if wanted == ROOT {
            return Some(".".to_owned());
        }
        let mut todo = vec![(String::new(), ROOT)];
        while let Some((folder, at)) = todo.pop() {
            let Ok(entries) = self.directory(at) else { continue };
            for (name, ino) in entries {
                let path = format!("{folder}{name}");
                if *ino == wanted {
                    return Some(path);
                }
                todo.push((format!("{path}/"), *ino));
            }
        }
        None
    }

    /// Every visible file and directory, with its length and whether it is fully synced.
    pub fn survey(&self) -> Vec<(String, u64, bool)> {
        let mut out = Vec::new();
        let mut todo = vec![(String::new(), ROOT)];
        while let Some((path, at)) = todo.pop() {
            let Ok(inode) = self.inode(at) else { continue };
            let synced = !inode.pending.iter().any(Pending::is_unsynced);
            match &inode.body {
                Body::File(image) => out.push((path, image.len() as u64, synced)),
                Body::Directory(entries) => {
                    out.push((format!("{path}/"), 0, synced));
                    todo.extend(entries.iter().rev().map(|(name, ino)| (format!("{path}/{name}"), *ino)));
                }
            }
        }
        out
    }

    pub(crate) fn directory(&self, ino: Ino) -> Result<&BTreeMap<Box<str>, Ino>, DiskError> {
        match &self.inode(ino)?.body {
            Body::Directory(entries) => Ok(entries),
            Body::File(_) => Err(DiskError::NotDirectory),
        }
    }

    fn add_inode(&mut self, body: Body) -> Result<Ino, DiskError> {
        if self.named >= self.named_max {
            return Err(DiskError::NoSpace);
        }
        let inode = Inode { created: self.upcoming_order(), ..Inode::new(body) };
        if let Some(ino) = self.free.pop() {
            assert!(self.inodes[ino as usize].is_none(), "a number is given to one file at a time");
            self.inodes[ino as usize] = Some(inode);
            return Ok(ino);
        }
        self.inodes.push(Some(inode));
        Ok(self.inodes.len() as Ino - 1)
    }

    /// Changes entries of a directory that exists.
    fn change_entries(&mut self, directory: Ino, entries: Vec<Entry>, order: u64, doer: Doer) {
        for (name, _, now) in &entries {
            self.set_entry(directory, name, *now);
        }
        if let Ok(inode) = self.inode_mut(directory) {
            inode.settle(doer.event);
            inode.pending.push(Pending::new(doer, order, Change::Entries(entries)));
            inode.touch(doer.process);
        }
        if self.unlinks >= COLLECT_EVERY {
            self.collect();
        }
    }

    /// Sets one entry and updates the link counts, the number of named inodes and the used space.
    pub(super) fn set_entry(&mut self, directory: Ino, name: &str, now: Option<Ino>) {
        let Ok(Inode { body: Body::Directory(entries), .. }) = self.inode_mut(directory) else {
            unreachable!("only directories have entries");
        };
        let before = match now {
            Some(ino) => entries.insert(name.into(), ino),
            None => entries.remove(name),
        };
        if let Some(inode) = now.and_then(|ino| self.inodes[ino as usize].as_mut()) {
            inode.links += 1;
            if inode.links == 1 {
                self.named += 1;
                self.used += inode.space();
            }
        }
        if let Some(inode) = before.and_then(|ino| self.inodes[ino as usize].as_mut()) {
            inode.links -= 1;
            if inode.links == 0 {
                self.named -= 1;
                self.used = self.used.saturating_sub(inode.space());
                self.unlinks += 1;
            }
        }
    }

    /// Counts an open handle. It keeps the inode alive without a name.
    pub fn pin(&mut self, ino: Ino) {
        if let Ok(inode) = self.inode_mut(ino) {
            inode.handles += 1;
        }
    }

    /// Counts a closed handle.
    pub fn unpin(&mut self, ino: Ino) {
        if let Ok(inode) = self.inode_mut(ino) {
            assert!(inode.handles > 0, "each handle is closed once");
            inode.handles -= 1;
        }
    }

    /// Drops inodes that no name, open handle or pending change refers to.
    pub(super) fn collect(&mut self) {
        self.unlinks = 0;
        let mut reachable = vec![false; self.inodes.len()];
        let mut reach = |ino: Ino| {
            if let Some(is_reachable) = reachable.get_mut(ino as usize) {
                *is_reachable = true;
            }
        };
        for inode in self.inodes.iter().flatten() {
            if let Body::Directory(entries) = &inode.body {
                for ino in entries.values().copied() {
                    reach(ino);
                }
            }
            for ino in inode.pending.iter().flat_map(Pending::named_inodes) {
                reach(ino);
            }
        }
        for ((ino, inode), reachable) in (0..).zip(&mut self.inodes).zip(reachable) {
            if !reachable && ino != ROOT && inode.as_ref().is_some_and(|inode| inode.handles == 0) {
                *inode = None;
                self.free.push(ino);
            }
        }
    }
}

/// Looks a name up. Most names differ in length, so in a small directory it is faster to try each than to order them.
fn entry(directory: &BTreeMap<Box<str>, Ino>, name: &str) -> Option<Ino> {
    if directory.len() > 8 {
        return directory.get(name).copied();
    }
    directory.iter().find_map(|(other, ino)| (**other == *name).then_some(*ino))
}

/// The components of a path. They are short, so checking each byte is faster than searching for the next slash.
fn names(mut path: &str) -> impl Iterator<Item = &str> {
    let next = move || {
        let end = path.bytes().position(|byte| byte == b'/').unwrap_or(path.len());
        let name = path.get(..end).filter(|_| !path.is_empty())?;
        path = path.get(end + 1..).unwrap_or_default();
        Some(name)
    };
    std::iter::from_fn(next).filter(|name| !name.is_empty() && *name != ".")
}

impl Inode {
    pub(super) fn space(&self) -> u64 {
        match &self.body {
            Body::File(image) => image.space() as u64,
            Body::Directory(_) => 0,
        }
    }

    pub(super) fn size(&self) -> u64 {
        match &self.body {
            Body::File(image) => image.len() as u64,
            Body::Directory(_) => 0,
        }
    }
}
