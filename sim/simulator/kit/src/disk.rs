//! A fake disk for directed tests: a page cache over durable contents, with injected errors, corruption and wrong reads.
//!
//! A failed sync of a file or directory drops the changes it had to write. Later syncs report success without them.

use contract::disk::{Space, Stat, Storage};
use contract::{DiskError, File, Open};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The disk of one node.
#[derive(Clone, Debug, Default, Hash)]
pub struct FakeDisk {
    inodes: Vec<Inode>,
    names: BTreeMap<String, usize>,
    durable_names: BTreeMap<String, usize>,
    /// Names created, or removed if there is no inode, since the last sync.
    pending_names: Vec<(String, Option<usize>)>,
    handles: Vec<Option<usize>>,
    injected_errors: Vec<InjectedError>,
    capacity: Option<u64>,
    /// The calls made, such as `append bank.log`; see [`log_of`].
    pub calls: Vec<String>,
    /// How many more calls succeed before all of them fail; `None` for no limit.
    pub fuel: Option<u32>,
    /// Whether `write_at` is allowed. Logs never write in place.
    pub in_place: bool,
}

#[derive(Clone, Debug, Default, Hash)]
struct Inode {
    cache: Vec<u8>,
    durable: Vec<u8>,
    /// Ranges that a failed sync dropped from the cache's dirty data. Later syncs do not write them.
    forgotten: Vec<Range<usize>>,
    /// Bytes that cannot be read.
    bad: Vec<Range<usize>>,
    /// What the next reads return instead of the contents.
    misread: Vec<Vec<u8>>,
}

/// An injected error.
#[derive(Clone, Debug, Hash)]
struct InjectedError {
    call: &'static str,
    path: &'static str,
    left: u32,
    error: DiskError,
    /// Whether the call takes effect anyway.
    done: bool,
}

/// The path up to the first `-` with a digit after it, which is where the number of a log's file begins.
pub fn log_of(path: &str) -> &str {
    let number = |at: &usize| path[at + 1..].starts_with(|c: char| c.is_ascii_digit());
    path.match_indices('-').map(|(at, _)| at).find(number).map_or(path, |at| &path[..at])
}

impl FakeDisk {
    /// Makes the next `times` calls of this kind fail on paths that start with `path`. An empty `path` matches all.
    pub fn fail(&mut self, call: &'static str, path: &'static str, times: u32, error: DiskError) {
        self.injected_errors.push(InjectedError { call, path, left: times, error, done: false });
    }

    /// Like [`FakeDisk::fail`], but the failing calls still take effect.
    pub fn fail_when_done(&mut self, call: &'static str, path: &'static str, times: u32, error: DiskError) {
        self.injected_errors.push(InjectedError { call, path, left: times, error, done: true });
    }

    /// Limits the bytes of all visible files. An append beyond that is short, or fails with [`DiskError::NoSpace`].
    pub fn set_capacity(&mut self, bytes: u64) {
        self.capacity = Some(bytes);
    }

    /// The bytes of all visible files.
    pub fn used(&self) -> u64 {
        let named: BTreeSet<usize> = self.names.values().copied().collect();
        named.into_iter().map(|ino| self.inodes[ino].cache.len() as u64).sum()
    }

    fn free(&self) -> u64 {
        self.capacity.map_or(u64::MAX, |capacity| capacity.saturating_sub(self.used()))
    }

    /// Removes all injected errors.
    pub fn relieve(&mut self) {
        self.injected_errors.clear();
    }

    /// Cuts the power: only durable contents survive.
    pub fn power_loss(&mut self) {
        self.names = self.durable_names.clone();
        self.pending_names.clear();
        for inode in &mut self.inodes {
            inode.cache = inode.durable.clone();
            inode.forgotten.clear();
        }
        self.process_crash();
    }

    /// Crashes the process: the page cache survives, open handles do not.
    pub fn process_crash(&mut self) {
        self.handles.clear();
        self.fuel = None;
    }

    /// The path of a log's only file. Ignores the copies that a repair keeps.
    pub fn file(&self, log: &str) -> String {
        let is_copy = |path: &str| path.ends_with("-damaged") || path.ends_with("-cut");
        let mut files = self.names.keys().filter(|path| log_of(path) == log && !is_copy(path));
        let file = files.next().expect("there is a file of that log").clone();
        assert_eq!(files.next(), None, "there is one file of that log");
        file
    }

    /// The visible contents of a file.
    pub fn bytes(&self, path: &str) -> &[u8] {
        &self.inodes[self.names[path]].cache
    }

    /// Changes a file's contents at rest, both cached and durable.
    pub fn change(&mut self, path: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let inode = &mut self.inodes[self.names[path]];
        change(&mut inode.cache);
        inode.durable = inode.cache.clone();
    }

    /// Makes a range of bytes unreadable.
    pub fn spoil(&mut self, path: &str, range: Range<usize>) {
        self.inodes[self.names[path]].bad.push(range);
    }

    /// Makes the next read of the file return `bytes`. A second call applies to the read after that.
    pub fn misread(&mut self, path: &str, bytes: Vec<u8>) {
        self.inodes[self.names[path]].misread.push(bytes);
    }

    /// All visible paths.
    pub fn paths(&self) -> Vec<&str> {
        self.names.keys().map(String::as_str).collect()
    }

    /// The log of each visible file.
    pub fn logs(&self) -> Vec<&str> {
        self.names.keys().map(|path| log_of(path)).collect()
    }

    /// Records a call. Returns whether it takes effect, and what it reports.
    fn call(&mut self, call: &'static str, path: &str) -> (bool, Result<(), DiskError>) {
        self.calls.push(format!("{call} {}", log_of(path)));
        if let Some(fuel) = &mut self.fuel {
            if *fuel == 0 {
                return (false, Err(DiskError::Io));
            }
            *fuel -= 1;
        }
        match self.injected_errors.iter_mut().find(|o| o.left > 0 && o.call == call && path.starts_with(o.path)) {
            Some(injected) => {
                injected.left -= 1;
                (injected.done, Err(injected.error))
            }
            None => (true, Ok(())),
        }
    }

    fn is_cut(&self) -> bool {
        self.fuel == Some(0)
    }

    /// Applies changes of names if the call takes effect.
    fn change_names(
        &mut self,
        call: &'static str,
        path: &str,
        changes: Vec<(String, Option<usize>)>,
    ) -> Result<(), DiskError> {
        let (done, result) = self.call(call, path);
        for (name, ino) in changes.into_iter().filter(|_| done) {
            match ino {
                Some(ino) => _ = self.names.insert(name.clone(), ino),
                None => _ = self.names.remove(&name),
            }
            self.pending_names.push((name, ino));
        }
        result
    }

    fn name_of(&self, ino: usize) -> String {
        let found = self.names.iter().find(|(_, it)| **it == ino);
        found.map_or_else(|| "unlinked".to_owned(), |(name, _)| name.clone())
    }

    fn ino(&self, file: File) -> Result<usize, DiskError> {
        self.handles.get(file.0 as usize).copied().flatten().ok_or(DiskError::BadHandle)
    }

    fn known(&self, path: &str) -> Result<usize, DiskError> {
        self.names.get(path).copied().ok_or(DiskError::NotFound)
    }
}

impl Storage for FakeDisk {
    fn open(&mut self, path: &str, mode: Open) -> Result<File, DiskError> {
        let ino = match (self.known(path), mode) {
            (Ok(_), Open::CreateNew) => return Err(DiskError::Exists),
            (Ok(ino), Open::Read) => {
                self.call("open", path).1?;
                ino
            }
            (Ok(ino), _) => ino,
            (Err(error), Open::Read | Open::Write) => return Err(error),
            (Err(_), Open::Create | Open::CreateNew) => {
                let ino = self.inodes.len();
                self.inodes.push(Inode::default());
                self.change_names("create", path, vec![(path.to_owned(), Some(ino))])?;
                ino
            }
        };
        self.handles.push(Some(ino));
        Ok(File(self.handles.len() as u32 - 1))
    }

    fn close(&mut self, file: File) {
        self.handles[file.0 as usize] = None;
    }

    fn append(&mut self, file: File, bytes: &[u8]) -> Result<usize, DiskError> {
        let ino = self.ino(file)?;
        let fitting = self.free().min(bytes.len() as u64) as usize;
        if fitting == 0 && !bytes.is_empty() {
            return Err(DiskError::NoSpace);
        }
        let bytes = &bytes[..fitting];
        let (done, result) = self.call("append", &self.name_of(ino));
        // A failed append still writes half of the bytes: the caller must deal with a torn tail.
        let written = if done { bytes.len() } else { bytes.len().div_ceil(2) };
        if done || !self.is_cut() {
            self.inodes[ino].cache.extend_from_slice(&bytes[..written]);
        }
        result.map(|()| written)
    }

    fn read_at(&mut self, file: File, offset: u64, into: &mut [u8]) -> Result<usize, DiskError> {
        let ino = self.ino(file)?;
        self.call("read", &self.name_of(ino)).1?;
        let inode = &mut self.inodes[ino];
        let wanted = offset as usize..offset as usize + into.len();
        if inode.bad.iter().any(|bad| bad.start < wanted.end && wanted.start < bad.end) {
            return Err(DiskError::Io);
        }
        let wrong = if inode.misread.is_empty() { None } else { Some(inode.misread.remove(0)) };
        let bytes = wrong.as_ref().unwrap_or(&inode.cache);
        let rest = bytes.get(offset as usize..).unwrap_or_default();
        let count = rest.len().min(into.len());
        into[..count].copy_from_slice(&rest[..count]);
        Ok(count)
    }

    fn write_at(&mut self, file: File, offset: u64, bytes: &[u8]) -> Result<usize, DiskError> {
        assert!(self.in_place, "nothing is written in place");
        let ino = self.ino(file)?;
        self.call("write", &self.name_of(ino)).1?;
        let cache = &mut self.inodes[ino].cache;
        let offset = offset as usize;
        cache.resize(cache.len().max(offset + bytes.len()), 0);
        cache[offset..offset + bytes.len()].copy_from_slice(bytes);
        Ok(bytes.len())
    }

    fn truncate(&mut self, file: File, len: u64) -> Result<(), DiskError> {
        let ino = self.ino(file)?;
        let (done, result) = self.call("truncate", &self.name_of(ino));
        if done {
            let inode = &mut self.inodes[ino];
            inode.cache.resize(len as usize, 0);
            inode.forgotten.retain(|range| range.start < len as usize);
        }
        result
    }

    fn len(&mut self, file: File) -> Result<u64, DiskError> {
        Ok(self.inodes[self.ino(file)?].cache.len() as u64)
    }

    fn sync(&mut self, file: File) -> Result<(), DiskError> {
        let ino = self.ino(file)?;
        let (done, result) = self.call("sync", &self.name_of(ino));
        let cut = self.is_cut();
        let inode = &mut self.inodes[ino];
        if done {
            inode.durable = inode.cache.clone();
            for range in &inode.forgotten {
                let end = range.end.min(inode.durable.len());
                inode.durable[range.start.min(end)..end].fill(0);
            }
        } else if !cut {
            inode.forgotten.push(inode.durable.len()..inode.cache.len());
        }
        result
    }

    fn sync_dir(&mut self, path: &str) -> Result<(), DiskError> {
        let (done, result) = self.call("sync_dir", path);
        let pending = if self.is_cut() && !done { Vec::new() } else { std::mem::take(&mut self.pending_names) };
        for (name, ino) in pending.into_iter().filter(|_| done) {
            match ino {
                Some(ino) => _ = self.durable_names.insert(name, ino),
                None => _ = self.durable_names.remove(&name),
            }
        }
        result
    }

    fn rename(&mut self, from: &str, to: &str) -> Result<(), DiskError> {
        let ino = self.known(from)?;
        self.change_names("rename", to, vec![(from.to_owned(), None), (to.to_owned(), Some(ino))])
    }

    fn link(&mut self, existing: &str, to: &str) -> Result<(), DiskError> {
        let ino = self.known(existing)?;
        if self.known(to).is_ok() {
            return Err(DiskError::Exists);
        }
        self.change_names("link", to, vec![(to.to_owned(), Some(ino))])
    }

    fn unlink(&mut self, path: &str) -> Result<(), DiskError> {
        self.known(path)?;
        self.change_names("unlink", path, vec![(path.to_owned(), None)])
    }

    fn mkdir(&mut self, _: &str) -> Result<(), DiskError> {
        panic!("no directory is made");
    }

    fn list(&mut self, _: &str) -> Result<Vec<String>, DiskError> {
        Ok(self.names.keys().cloned().collect())
    }

    fn stat(&mut self, path: &str) -> Result<Stat, DiskError> {
        let ino = self.known(path)?;
        Ok(Stat { len: self.inodes[ino].cache.len() as u64, directory: false, inode: ino as u64 })
    }

    fn space(&mut self) -> Result<Space, DiskError> {
        let total = self.capacity.ok_or(DiskError::Invalid)?;
        Ok(Space::new(self.free(), total))
    }
}
