//! The address space of a process: a real child, and the record of its mappings.
//!
//! A shared mapping of a file is write-protected until a store makes a page dirty.

use super::child::{Calls, NO_CHILD, STUB, call, check_machine, path_of};
use super::context::Context;
use super::link::Link;
use super::patches::{self, Site};
use super::stack::CodeMap;
use crate::abi::{Errno, MAPPINGS_MAX, PAGE};
use crate::backend::layout::{Backing, Layout, Mapping, merge};
use crate::backend::region::WRITABLE;
use crate::linux::mapped::Extent;
use crate::linux::robust::Place;
use crate::shortage::Needed;
use contract::program::Checkpoints;
use libc::{
    MAP_ANONYMOUS, MAP_FIXED, MAP_NORESERVE, MAP_PRIVATE, MAP_SHARED, O_RDONLY, O_RDWR, SYS_mmap, SYS_mprotect,
};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

/// The addresses that a program may use.
pub const USABLE: Range<usize> = 0x1_0000..STUB;
pub const HEAP_START: usize = 0x1800_0000_0000;
/// Each dirty range splits a real mapping, so above this count a whole mapping becomes dirty.
const DIRTY_MAX: usize = 4096;
/// From asm/prctl.h.
const ARCH_SET_CPUID: usize = 0x1012;

/// What a new mapping shows.
pub(super) enum Source<'s> {
    Zeros,
    /// Child processes share them.
    SharedZeros,
    #[allow(clippy::disallowed_types, reason = "only a real file can be mapped")]
    Segment {
        id: usize,
        file: &'s std::fs::File,
    },
    /// A file of the node's disk.
    Stored(Backing),
    /// A file of this machine. Its symbols can be read later only if it `lasts`.
    Real {
        path: &'s Path,
        offset: usize,
        lasts: bool,
    },
}

/// Where a segment of System V was attached.
#[derive(Clone)]
struct Attachment {
    id: usize,
    range: Range<usize>,
}

pub(super) struct Space {
    pub link: Link,
    pub layout: Layout,
    pub code: Arc<CodeMap>,
    /// `brk` returns this address, which need not be aligned.
    pub heap_end: usize,
    /// The mappings that other processes may have too, and that are no files.
    shared_memory: Layout,
    attachments: Vec<Attachment>,
    dirty: Vec<Range<usize>>,
    has_processor_traps: bool,
}

impl Space {
    /// An empty one, and the registers with which it starts.
    pub fn new(checkpoints: &Checkpoints, is_shared_start: bool) -> (Space, Context) {
        check_machine();
        let (link, context) = Link::spawn(checkpoints, is_shared_start).or_report_shortage(NO_CHILD);
        let space = Space {
            link,
            layout: Layout::default(),
            code: Arc::default(),
            heap_end: HEAP_START,
            shared_memory: Layout::default(),
            attachments: Vec::new(),
            dirty: Vec::new(),
            has_processor_traps: false,
        };
        (space, context)
    }

    pub fn fork(&mut self) -> Space {
        assert!(self.dirty.is_empty(), "each call first takes the dirty pages");
        Space {
            link: self.link.fork().or_report_shortage(NO_CHILD),
            layout: self.layout.clone(),
            code: Arc::clone(&self.code),
            heap_end: self.heap_end,
            shared_memory: self.shared_memory.clone(),
            attachments: self.attachments.clone(),
            dirty: Vec::new(),
            has_processor_traps: self.has_processor_traps,
        }
    }

    /// How often a segment of `shmget` is attached here.
    pub fn count_attachments(&self, segment: usize) -> usize {
        self.attachments.iter().filter(|it| it.id == segment && !self.is_free(&it.range)).count()
    }

    /// Fails unless a mapping may be made or changed there.
    pub fn check_room(&self, range: &Range<usize>) -> Result<(), Errno> {
        let fits = USABLE.start <= range.start && range.end <= USABLE.end && self.layout.len() < MAPPINGS_MAX;
        if fits { Ok(()) } else { Err(Errno(libc::ENOMEM)) }
    }

    /// Replaces whatever is in the range.
    pub fn map(&mut self, range: Range<usize>, protection: i32, source: &Source<'_>) -> Result<usize, Errno> {
        self.check_room(&range)?;
        let file = if let Source::Stored(backing) = source { Some(backing.clone()) } else { None };
        let mapping = Mapping { len: range.len(), protection, file };
        let map = |flags: i32, offset: usize| {
            let flags = (flags | MAP_FIXED | MAP_NORESERVE) as usize;
            call(SYS_mmap, [range.start, range.len(), mapping.real_protection() as usize, flags, 2, offset])
        };
        let map_file = |path: &Path, access: i32, flags: i32, offset: usize| {
            let mut calls = Calls::default();
            calls.open(path, access);
            calls.add(map(flags, offset));
            calls.add(call(libc::SYS_close, [2]));
            calls
        };
        let calls = match source {
            Source::Zeros => [map(MAP_PRIVATE | MAP_ANONYMOUS, 0)].into(),
            Source::SharedZeros => [map(MAP_SHARED | MAP_ANONYMOUS, 0)].into(),
            Source::Segment { file, .. } => map_file(&path_of(*file), O_RDWR, MAP_SHARED, 0),
            Source::Stored(Backing { view, offset }) => {
                let flags = if view.is_shared { MAP_SHARED } else { MAP_PRIVATE };
                map_file(&path_of(&*view.cache), O_RDWR, flags, *offset as usize)
            }
            Source::Real { path, offset, .. } => map_file(path, O_RDONLY, MAP_PRIVATE, *offset),
        };
        if !matches!(source, Source::Zeros | Source::Real { lasts: true, .. }) {
            // What these pages show does not follow from the orders.
            self.link.leave_history();
        }
        self.link.make(calls)?;
        self.shared_memory.forget(&range);
        self.attachments.retain(|it| it.range.end <= range.start || range.end <= it.range.start);
        if let Source::Segment { id, .. } = *source {
            self.attachments.push(Attachment { id, range: range.clone() });
        }
        if matches!(source, Source::SharedZeros | Source::Segment { .. }) {
            self.shared_memory.insert(range.start, mapping.clone());
        }
        if protection & libc::PROT_EXEC != 0 {
            self.add_code(&range, protection, source)?;
        }
        self.layout.replace(range.start, mapping);
        Ok(range.start)
    }

    /// Makes sure that a new executable mapping cannot ask the real processor.
    fn add_code(&mut self, range: &Range<usize>, protection: i32, source: &Source<'_>) -> Result<(), Errno> {
        let Source::Real { path, offset, lasts } = *source else { return self.trap_generated_code() };
        if lasts {
            Arc::make_mut(&mut self.code).add(range.clone(), path, offset);
        }
        let sites = patches::of(path, lasts);
        if sites.is_none() || protection & libc::PROT_WRITE != 0 {
            self.trap_generated_code()?;
        }
        self.set_traps(range, protection, offset, &sites.unwrap_or_default())
    }

    /// Lets the processor trap `RDTSC` and `CPUID` from now on, for code that was not [patched](patches). Forks inherit that.
    pub fn trap_generated_code(&mut self) -> Result<(), Errno> {
        if !std::mem::replace(&mut self.has_processor_traps, true) {
            self.link.make([call(libc::SYS_prctl, [libc::PR_SET_TSC as usize, libc::PR_TSC_SIGSEGV as usize])])?;
            // Many AMD processors cannot trap `CPUID`.
            let _ = self.link.make([call(libc::SYS_arch_prctl, [ARCH_SET_CPUID, 0])]);
        }
        Ok(())
    }

    /// Changes a private mapping of a file, which begins at `offset` in that file.
    fn set_traps(&mut self, range: &Range<usize>, protection: i32, offset: usize, sites: &[Site]) -> Result<(), Errno> {
        if sites.is_empty() {
            return Ok(());
        }
        let protect = |protection: i32| [call(SYS_mprotect, [range.start, range.len(), protection as usize])];
        self.link.make(protect(WRITABLE))?;
        for site in sites.iter().filter(|site| (offset..offset + range.len()).contains(&site.offset)) {
            self.link.memory.write(range.start + (site.offset - offset), &[site.byte])?;
        }
        self.link.make(protect(protection)).map(drop)
    }

    pub fn unmap(&mut self, range: &Range<usize>) -> Result<usize, Errno> {
        if range.end > USABLE.end {
            return Err(Errno(libc::EINVAL));
        }
        self.link.make([call(libc::SYS_munmap, [range.start, range.len()])])?;
        self.layout.forget(range);
        self.shared_memory.forget(range);
        Ok(0)
    }

    /// `shmdt`.
    pub fn detach(&mut self, start: usize) -> Result<usize, Errno> {
        let len = self.shared_memory.get(&start).ok_or(Errno(libc::EINVAL))?.len;
        self.unmap(&(start..start + len))
    }

    /// `None` unless the address is in a shared mapping of a file.
    pub fn place_in_file(&self, address: usize) -> Option<Place> {
        let (start, mapping) = self.layout.range(..=address).next_back()?;
        let Backing { view, offset } = mapping.shared().filter(|_| address - start < mapping.len)?;
        Some(Place { inode: view.inode, offset: offset + (address - start) as u64 })
    }

    /// Identifies a futex among all processes of the node. `own` is a number that no other space has.
    pub fn futex_key(&self, own: usize, address: usize) -> usize {
        let around = |layout: &Layout| {
            let (start, mapping) = layout.range(..=address).next_back()?;
            (address - start < mapping.len).then(|| mapping.part(address - start, 1))
        };
        match around(&self.layout).as_ref().and_then(Mapping::shared) {
            Some(Backing { view, offset }) => (1 << 63 | view.inode << 32 | offset) as usize,
            None if around(&self.shared_memory).is_some() => {
                match self.attachments.iter().find(|it| it.range.contains(&address)) {
                    // Inodes count up from the other end of these bits.
                    Some(Attachment { id, range }) => !id << 32 | (address - range.start),
                    None => address,
                }
            }
            None => (own + 1) << 47 | address,
        }
    }

    /// The mappings that other processes may have too, with their starts.
    fn shared(&self) -> impl Iterator<Item = (usize, Mapping)> {
        let files = self.layout.iter().filter(|(_, it)| it.shared().is_some()).map(|(start, it)| (*start, it.clone()));
        files.chain(self.shared_memory.iter().flat_map(|(start, it)| self.layout.parts(&(*start..start + it.len))))
    }

    pub fn has_shared(&self) -> bool {
        self.shared().next().is_some()
    }

    pub fn is_shared(&self, address: usize) -> bool {
        self.shared().any(|(start, mapping)| (start..start + mapping.len).contains(&address))
    }

    /// Makes every access to shared memory fault, or undoes that. A dirty page then faults once more, which does no harm.
    pub fn hide_shared(&mut self, is_hidden: bool) {
        let protect = |(start, mapping): (usize, Mapping)| {
            let protection = if is_hidden { libc::PROT_NONE } else { mapping.real_protection() };
            call(SYS_mprotect, [start, mapping.len, protection as usize])
        };
        let calls = Vec::from_iter(self.shared().map(protect));
        crate::backend::region::needed(self.link.make(calls));
    }

    /// Makes the pages of files in a range dirty, if the program may write to them. Returns whether there are any.
    pub fn allow_stores(&mut self, at: usize, len: usize) -> bool {
        let mut pages = at / PAGE * PAGE..at.saturating_add(len).min(USABLE.end).next_multiple_of(PAGE);
        if self.dirty.len() >= DIRTY_MAX
            && let Some((start, mapping)) =
                self.layout.range(..=at).next_back().filter(|(start, it)| at - *start < it.len)
        {
            pages = *start..pages.end.max(start + mapping.len);
        }
        let mut calls = Vec::new();
        for (start, part) in self.layout.parts(&pages) {
            if part.real_protection() != part.protection {
                calls.push(call(SYS_mprotect, [start, part.len, part.protection as usize]));
                self.dirty.push(start..start + part.len);
            }
        }
        !calls.is_empty() && self.link.make(calls).is_ok()
    }

    /// Returns what has been stored to, and watches it again.
    pub fn take_dirty(&mut self) -> Vec<Extent> {
        let mut extents = Vec::new();
        let mut calls = Vec::new();
        merge(&mut self.dirty);
        for range in self.dirty.drain(..) {
            for (start, part) in self.layout.parts(&range) {
                calls.push(call(SYS_mprotect, [start, part.len, part.real_protection() as usize]));
            }
            extents
                .extend(self.layout.extents(range.start, range.len()).expect("each call first takes the dirty pages"));
        }
        crate::backend::region::needed(self.link.make(calls));
        extents
    }
}
