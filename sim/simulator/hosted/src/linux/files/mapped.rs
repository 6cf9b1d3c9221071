//! Mapped files. Each has a real file in memory as its page cache, which all its mappings share.
//!
//! Stores reach the simulated disk before the next system call, as writes that are not synced. So a crash of the
//! process keeps them, and a power loss treats them like any others.

#![allow(clippy::disallowed_types, reason = "a page cache must be a real file to be mapped")]

use super::Kind;
use crate::abi::Errno;
use crate::linux::call::{Call, Stop};
use crate::linux::descriptors::Object;
use crate::linux::ids::Handle;
use crate::linux::{Os, Problem};
use crate::outside::{Change, Touched};
use crate::shortage::{NO_MEMORY, Needed};
use contract::DiskError;
use contract::disk::Storage;
use contract::machine::DiskTiming;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

const CHUNK: u64 = 256 << 10;
/// Filling a page cache reads the holes of its file too, which takes real time.
const MAPPED_FILE_BYTES_MAX: u64 = 64 << 30;

/// What one call of `mmap` has mapped.
pub struct View {
    pub cache: Arc<std::fs::File>,
    pub is_shared: bool,
    pub may_write: bool,
    /// A mapping keeps its description open.
    handle: Handle,
    pub(super) file: contract::File,
    pub inode: u64,
}

/// A part of a mapped file.
pub(crate) struct Extent {
    pub view: Arc<View>,
    pub range: Range<u64>,
}

fn number(stop: impl Into<Stop>) -> Errno {
    if let Stop::Errno(number) = stop.into() { Errno(number) } else { Errno(libc::ENODEV) }
}

impl super::Files {
    /// Drops the mappings of a program that has ended.
    pub(in crate::linux) fn forget_views(&mut self) {
        self.views.clear();
    }
}

impl Os {
    /// `None` stands for zeros. `new_cache` makes an empty file in memory.
    pub fn map_file(
        &mut self,
        descriptor: i32,
        is_shared: bool,
        writes: bool,
        new_cache: fn() -> std::fs::File,
    ) -> Result<Option<Arc<View>>, Errno> {
        if let Object::Zero = self.descriptors[self.handle(descriptor).map_err(number)?].object {
            return Ok(None);
        }
        let open = self.file_at(descriptor, libc::ENODEV).map_err(number)?;
        let Kind::Regular { file, .. } = self.files[open.id].kind else { return Err(Errno(libc::ENODEV)) };
        let (inode, may_write) = (self.files[open.id].inode, self.may_write(open));
        if !self.may_read(open) || is_shared && writes && !may_write {
            return Err(Errno(libc::EACCES));
        }
        let known = self.files.views.iter().find(|view| view.inode == inode).map(|view| Arc::clone(&view.cache));
        let is_new = known.is_none();
        let cache = known.unwrap_or_else(|| Arc::new(new_cache()));
        let view = Arc::new(View { cache, is_shared, may_write, handle: open.handle, file, inode });
        if is_new {
            self.cached(|os| os.load(&view, &Change::Appended)).map_err(number)?;
        }
        if may_write && self.outside.has_tmpfs {
            self.cached(|os| os.inherit_mutexes(&view)).map_err(number)?;
        }
        self.hold(&mut Call::new(libc::SYS_mmap), descriptor);
        self.files.views.push(Arc::clone(&view));
        self.outside.touched.get_or_insert_default();
        Ok(Some(view))
    }

    /// Closes the files that are no longer mapped.
    pub fn release_views(&mut self) {
        while let Some(nth) = self.files.views.iter().position(|view| Arc::strong_count(view) == 1) {
            let handle = self.files.views.remove(nth).handle;
            self.release(handle);
        }
        if self.files.views.is_empty() {
            self.outside.touched = None;
        }
    }

    fn cached<T>(&mut self, work: impl FnOnce(&mut Os) -> T) -> T {
        self.with_timing(DiskTiming::Cached, work)
    }

    /// Runs disk calls that are not those of the running system call.
    pub(super) fn with_timing<T>(&mut self, timing: DiskTiming, work: impl FnOnce(&mut Os) -> T) -> T {
        let (timing, touched) = (std::mem::replace(&mut self.outside.timing, timing), self.outside.touched.take());
        let result = work(self);
        (self.outside.timing, self.outside.touched) = (timing, touched);
        result
    }

    /// Reads from the disk what has changed, because a call that fails may have done any part of its work.
    pub(super) fn load(&mut self, view: &View, change: &Change) -> Result<(), DiskError> {
        let (old_len, len) = (view.cache.metadata().or_report_shortage(NO_MEMORY).len(), self.outside.len(view.file)?);
        if len != old_len {
            view.cache.set_len(len).or_report_shortage(NO_MEMORY);
        }
        let Range { mut start, end } = match change {
            Change::Written(range) => range.start..range.end.min(len),
            Change::Appended => old_len..len,
            Change::Resized => return Ok(()),
        };
        if end.saturating_sub(start) > MAPPED_FILE_BYTES_MAX {
            let limit = MAPPED_FILE_BYTES_MAX >> 30;
            self.give_up(Problem::Limit(format!("a mapped file has more than {limit} GiB: configure a smaller one")));
            return Err(DiskError::Io);
        }
        while start < end {
            let mut bytes = vec![0; CHUNK.min(end - start) as usize];
            let count @ 1.. = self.outside.read_at(view.file, start, &mut bytes)? else { return Err(DiskError::Io) };
            if start < old_len || !crate::outside::is_zeros(&bytes) {
                view.cache.write_all_at(&bytes[..count], start).or_report_shortage(NO_MEMORY);
            }
            start += count as u64;
        }
        Ok(())
    }

    /// Shows the mappings what the last call has changed.
    #[cold]
    pub(in crate::linux) fn refresh_mapped(&mut self) {
        for Touched { file, change } in self.outside.touched.replace(Vec::new()).unwrap_or_default() {
            let has_file = |kind: &Kind| matches!(kind, Kind::Regular { file: open, .. } if *open == file);
            let views: Vec<_> = match self.files.open.iter().flatten().find(|open| has_file(&open.kind)) {
                Some(open) => {
                    self.files.views.iter().filter(|view| view.inode == open.inode).take(1).cloned().collect()
                }
                // `truncate` has closed its file again.
                None => self.files.views.clone(),
            };
            for view in views {
                // Linux too keeps the pages that it has when a sector goes bad.
                let _ = self.cached(|os| os.load(&view, &change));
            }
        }
    }

    /// Returns whether the program goes on.
    #[cold]
    pub fn write_back(&mut self, dirty: Vec<Extent>) -> bool {
        for extent in dirty {
            if let Err(error) = self.cached(|os| os.store(&extent)) {
                self.crash(libc::SIGBUS, &format!("a bus error, because a store to a mapped file failed: {error}"));
                return false;
            }
            self.note_modified(extent.view.inode);
        }
        true
    }

    fn store(&mut self, Extent { view, range }: &Extent) -> Result<(), DiskError> {
        let (mut start, end) = (range.start, range.end.min(self.outside.len(view.file)?));
        while start < end {
            let mut bytes = vec![0; CHUNK.min(end - start) as usize];
            view.cache.read_exact_at(&mut bytes, start).or_report_shortage(NO_MEMORY);
            start += self.outside.write_at(view.file, start, &bytes)? as u64;
        }
        Ok(())
    }

    /// `msync`.
    pub fn sync_mapped(&mut self, extents: &[Extent]) -> Result<usize, Errno> {
        for Extent { view, range } in extents.iter().filter(|extent| extent.view.may_write) {
            self.outside.sync_range(view.file, range.clone()).map_err(number)?;
        }
        Ok(0)
    }
}
