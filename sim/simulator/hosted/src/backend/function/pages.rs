//! The memory that a process maps for itself. It is real, and its addresses follow from the process's own calls.
//!
//! A shared mapping of a file is write-protected until a store makes a page dirty.

use super::image::{HEAP, MAPPINGS};
use crate::abi::{Errno, HEAP_BYTES, MAPPINGS_MAX, PAGE, Registers};
use crate::backend::layout::{Backing, Layout, Mapping, merge, span};
use crate::backend::mapping::{backing, check_memory, sync};
use crate::backend::region::{self, Content, WRITABLE, checked};
use crate::linux::Os;
use crate::linux::mapped::Extent;
use crate::shortage;
use libc::{EINVAL, ENOMEM, PROT_NONE, PROT_WRITE, c_void};
use std::ops::Range;

/// All mappings of a process together, used or not.
const RESERVED_MAX: usize = 4 << 40;
/// The memory in use is measured again each time this many more bytes have become writable.
const COUNT_EVERY: usize = 512 << 20;
/// Each dirty range splits a real mapping, so above this count a whole mapping becomes dirty.
const DIRTY_MAX: usize = 4096;
/// Linux gives out the addresses below this only when all others are taken. Processes have their spaces there.
const SPACES_END: usize = 0x5500_0000_0000;

/// Its methods, apart from [`Pages::move_to`], are for a process that is at its own addresses. They change only memory
/// of that process, to which the host has no reference.
pub struct Pages {
    home: usize,
    /// Where the process is now.
    base: usize,
    pub(super) all: Layout,
    dirty: Vec<Range<usize>>,
    uncounted: usize,
    has_protected_heap: bool,
}

impl Pages {
    /// Answers a system call on mappings.
    pub fn answer(&mut self, os: &mut Os, registers: &Registers) -> Result<usize, Errno> {
        let [number, at, len, argument, flags, ..] = *registers;
        let result = match number as i64 {
            libc::SYS_mmap => {
                backing(os, registers).and_then(|file| self.map(at, len, argument as i32, flags as i32, file))
            }
            libc::SYS_munmap => self.unmap(at, len),
            libc::SYS_mremap => self.remap(at, len, argument, flags as i32),
            libc::SYS_mprotect => self.protect(at, len, argument as i32),
            libc::SYS_madvise => self.advise(at, len, argument as i32),
            _ => sync(&self.all, os, registers),
        };
        check_memory(&self.all, os, registers, result);
        os.release_views();
        result
    }

    /// # Safety
    /// The space at `base` belongs to this process.
    pub unsafe fn new(base: usize) -> Pages {
        Pages { home: base, base, all: Layout::default(), dirty: Vec::new(), uncounted: 0, has_protected_heap: false }
    }

    /// # Safety
    /// As for [`Pages::new`]. No thread of the process runs.
    pub unsafe fn move_to(&mut self, base: usize) {
        for (start, mapping) in self.all.range(self.home + MAPPINGS.start..self.home + MAPPINGS.end) {
            // SAFETY: both spaces are the process's.
            unsafe { region::relocate(start - self.home + self.base, start - self.home + base, mapping.len) };
        }
        self.base = base;
    }

    fn is_in(&self, part: Range<usize>, range: &Range<usize>) -> bool {
        self.home + part.start <= range.start && range.end <= self.home + part.end
    }

    fn is_free(&self, range: &Range<usize>) -> bool {
        self.is_in(MAPPINGS, range) && self.all.parts(range).is_empty()
    }

    /// The lowest free address; 0 if the space has no room, so that Linux must choose.
    fn find_room(&self, len: usize) -> usize {
        self.all.find_room(self.home + MAPPINGS.start..self.home + MAPPINGS.end, len).unwrap_or(0)
    }

    pub fn map(
        &mut self,
        at: usize,
        len: usize,
        protection: i32,
        flags: i32,
        file: Option<Backing>,
    ) -> Result<usize, Errno> {
        let is_fixed = flags & (libc::MAP_FIXED | libc::MAP_FIXED_NOREPLACE) != 0;
        let asked = span(if is_fixed { at } else { at / PAGE * PAGE }, len)?;
        let at = match is_fixed {
            _ if len == 0 => return Err(Errno(EINVAL)),
            _ if self.is_free(&asked) => asked.start,
            false => self.find_room(asked.len()),
            true if flags & libc::MAP_FIXED_NOREPLACE != 0 => return Err(Errno(libc::EEXIST)),
            true if self.is_in(MAPPINGS, &asked) => at,
            true => self.all.whole(&asked).and(Ok(at))?,
        };
        self.insert(at, Mapping { len: asked.len(), protection, file })
    }

    /// Maps a stack whose first bytes are a guard. A thread's start does not count the memory in use, which takes long.
    pub fn map_stack(&mut self, len: usize, guard: usize) -> Result<usize, Errno> {
        let uncounted = std::mem::take(&mut self.uncounted);
        let start = self.map(0, len, WRITABLE, 0, None)?;
        self.protect(start, guard, PROT_NONE)?;
        self.uncounted = uncounted;
        Ok(start)
    }

    /// `at` is 0, or begins a range of the process.
    fn insert(&mut self, at: usize, mapping: Mapping) -> Result<usize, Errno> {
        self.check_limits(&mapping)?;
        let reserved = || self.all.values().map(|it| it.len).fold(mapping.len, usize::saturating_add);
        if at == 0 && reserved() > RESERVED_MAX {
            return Err(Errno(ENOMEM));
        }
        let content = mapping.file.as_ref().map_or(Content::Zeros, |Backing { view, offset }| Content::File {
            file: &view.cache,
            offset: *offset,
            is_shared: view.is_shared,
        });
        // SAFETY: it replaces only pages of the process.
        let start = unsafe { region::map(at, mapping.len, mapping.real_protection(), content) }?;
        let is_among_spaces = start < SPACES_END && start + mapping.len > scenario::program::COPIES.start as usize;
        if at == 0 && is_among_spaces {
            shortage::fail("the programs have reserved all addresses: use fewer `--jobs`");
        }
        if mapping.shared().is_some() {
            self.dirty.reserve(DIRTY_MAX + 2 * MAPPINGS_MAX);
        }
        self.all.insert(start, mapping);
        Ok(start)
    }

    fn check_limits(&mut self, new: &Mapping) -> Result<(), Errno> {
        if self.all.len() >= MAPPINGS_MAX || self.uncounted > COUNT_EVERY && self.uses_too_much() {
            return Err(Errno(ENOMEM));
        } else if self.uncounted > COUNT_EVERY {
            self.uncounted = 0;
        }
        if new.protection & PROT_WRITE != 0 {
            self.uncounted = self.uncounted.saturating_add(new.len);
        }
        Ok(())
    }

    fn uses_too_much(&self) -> bool {
        let usable = || self.all.iter().filter(|(_, it)| it.file.is_none() && it.protection != PROT_NONE);
        if usable().map(|(_, it)| it.len).sum::<usize>() <= HEAP_BYTES {
            return false;
        }
        let mut pages = 0;
        for (&start, mapping) in usable() {
            let mut states = vec![0_u8; mapping.len.min(2 * HEAP_BYTES) / PAGE];
            // SAFETY: the vector has a byte for each page.
            unsafe { libc::mincore(start as *mut c_void, states.len() * PAGE, states.as_mut_ptr()) };
            pages += states.iter().filter(|state| *state & 1 == 1).count();
        }
        pages * PAGE > HEAP_BYTES
    }

    pub fn unmap(&mut self, at: usize, len: usize) -> Result<usize, Errno> {
        let gone = span(at, len).ok().filter(|_| len > 0).ok_or(Errno(EINVAL))?;
        for (start, part) in self.all.parts(&gone) {
            // SAFETY: the process owns the range, and has asked to give it up.
            unsafe { region::unmap(start, part.len) };
        }
        self.all.forget(&gone);
        Ok(0)
    }

    pub fn remap(&mut self, at: usize, len: usize, new_len: usize, flags: i32) -> Result<usize, Errno> {
        let (old, new) = (span(at, len)?, span(at, new_len)?);
        if len == 0 || new_len == 0 || flags & !libc::MREMAP_MAYMOVE != 0 {
            return Err(Errno(EINVAL));
        }
        let parts = self.all.whole(&old).or(Err(Errno(libc::EFAULT)))?;
        if new.end <= old.end {
            return if new.end < old.end { self.unmap(new.end, old.end - new.end).and(Ok(at)) } else { Ok(at) };
        }
        let grown = parts[&at].part(0, new.len());
        if self.is_free(&(old.end..new.end)) {
            return self.insert(old.end, grown.part(old.len(), new.end - old.end)).and(Ok(at));
        } else if flags == 0 {
            return Err(Errno(ENOMEM));
        }
        let to = self.insert(self.find_room(new.len()), grown)?;
        for (start, part) in parts {
            // SAFETY: the process owns both ranges, and nothing uses the new one.
            unsafe { region::relocate(start, start - at + to, part.len) };
        }
        self.all.forget(&old);
        Ok(to)
    }

    pub fn protect(&mut self, at: usize, len: usize, protection: i32) -> Result<usize, Errno> {
        let range = span(at, len)?;
        if self.is_in(HEAP, &range) {
            self.has_protected_heap = true;
            // SAFETY: the heap is the process's.
            return unsafe { region::protect(at, len, protection) };
        }
        for (start, part) in self.all.whole(&range)? {
            if protection & PROT_WRITE != 0 && part.shared().is_some_and(|file| !file.view.may_write) {
                return Err(Errno(libc::EACCES));
            }
            let part = Mapping { protection, ..part };
            self.check_limits(&part)?;
            // SAFETY: the process owns the range.
            unsafe { region::protect(start, part.len, part.real_protection()) }?;
            self.all.replace(start, part);
        }
        Ok(0)
    }

    pub fn advise(&self, at: usize, len: usize, advice: i32) -> Result<usize, Errno> {
        let range = span(at, len)?;
        match advice {
            // Only this advice changes what a program reads.
            libc::MADV_DONTNEED if self.is_in(HEAP, &range) || self.all.whole(&range).is_ok() => {
                // SAFETY: the process owns the range, and has asked to lose its contents.
                checked(unsafe { libc::madvise(at as *mut c_void, len, advice) } as isize)
            }
            libc::MADV_DONTNEED => Err(Errno(ENOMEM)),
            0..=libc::MADV_POPULATE_WRITE => Ok(0),
            _ => Err(Errno(EINVAL)),
        }
    }

    /// Lets a store go on that has faulted, if it is the first one to a page of a file. It does not allocate.
    pub fn allow_store(&mut self, address: usize) -> bool {
        let Some((&start, mapping)) = self.all.range(..=address).next_back() else { return false };
        if address >= start + mapping.len || mapping.real_protection() == mapping.protection {
            return false;
        }
        let page = address / PAGE * PAGE;
        let range = if self.dirty.len() < DIRTY_MAX { page..page + PAGE } else { start..start + mapping.len };
        match self.dirty.last_mut() {
            Some(last) if last.end == range.start => last.end = range.end,
            _ => self.dirty.push(range.clone()),
        }
        // SAFETY: the process owns the range.
        unsafe { region::protect(range.start, range.len(), mapping.protection) }.is_ok()
    }

    #[inline]
    pub fn is_dirty(&self) -> bool {
        !self.dirty.is_empty()
    }

    /// Returns what has been stored to, and watches it again.
    pub fn take_dirty(&mut self) -> Vec<Extent> {
        let mut extents = Vec::new();
        merge(&mut self.dirty);
        for range in &self.dirty {
            for (start, part) in self.all.parts(range) {
                // SAFETY: the process owns the range.
                region::needed(unsafe { region::protect(start, part.len, part.real_protection()) });
            }
            extents.extend(self.all.extents(range.start, range.len()).expect("each call first takes the dirty pages"));
        }
        self.dirty.clear();
        extents
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        // SAFETY: the ranges belong to a process that never runs again.
        unsafe {
            region::unmap(self.base + MAPPINGS.start, MAPPINGS.len());
            for (&start, mapping) in self.all.iter() {
                if !self.is_in(MAPPINGS, &(start..start + mapping.len)) {
                    region::unmap(start, mapping.len);
                }
            }
            if self.has_protected_heap {
                region::needed(region::protect(self.base + HEAP.start, HEAP.len(), WRITABLE));
            }
        }
    }
}
