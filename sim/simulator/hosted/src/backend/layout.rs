//! Which addresses of a process are mapped, and how. This module records mappings, and makes none.

use crate::abi::{Errno, PAGE};
use crate::linux::mapped::{Extent, View};
use libc::{EINVAL, ENOMEM, PROT_WRITE};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

#[derive(Clone)]
pub(crate) struct Mapping {
    pub len: usize,
    pub protection: i32,
    pub file: Option<Backing>,
}

/// The part of a file that a mapping begins with.
#[derive(Clone)]
pub(crate) struct Backing {
    pub view: Arc<View>,
    pub offset: u64,
}

impl Mapping {
    pub fn shared(&self) -> Option<&Backing> {
        self.file.as_ref().filter(|file| file.view.is_shared)
    }

    pub fn real_protection(&self) -> i32 {
        let is_watched = self.shared().is_some() && self.protection & PROT_WRITE != 0;
        if is_watched { self.protection & !PROT_WRITE | libc::PROT_READ } else { self.protection }
    }

    /// `len` bytes, after the first `skip`.
    pub fn part(&self, skip: usize, len: usize) -> Mapping {
        let file = self.file.clone().map(|file| Backing { offset: file.offset + skip as u64, ..file });
        Mapping { len, protection: self.protection, file }
    }
}

pub fn span(at: usize, len: usize) -> Result<Range<usize>, Errno> {
    let end = len.checked_next_multiple_of(PAGE).and_then(|len| at.checked_add(len)).ok_or(Errno(ENOMEM))?;
    if at.is_multiple_of(PAGE) { Ok(at..end) } else { Err(Errno(EINVAL)) }
}

/// Sorts dirty ranges, and joins those that touch.
pub fn merge(dirty: &mut Vec<Range<usize>>) {
    // The order in which `memcpy` reaches the pages depends on the processor.
    dirty.sort_by_key(|range| range.start);
    dirty.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        last.end = if touches { last.end.max(next.end) } else { last.end };
        touches
    });
}

#[derive(Clone, Default)]
pub(crate) struct Layout {
    /// The mappings are keyed by their start address.
    all: BTreeMap<usize, Mapping>,
}

impl Layout {
    /// The parts of mappings that are in a range, with their starts.
    pub fn parts(&self, range: &Range<usize>) -> BTreeMap<usize, Mapping> {
        let mut parts = BTreeMap::new();
        for (&start, mapping) in self.all.range(..range.end).rev() {
            let both = start.max(range.start)..(start + mapping.len).min(range.end);
            if both.is_empty() {
                break;
            }
            parts.insert(both.start, mapping.part(both.start - start, both.len()));
        }
        parts
    }

    /// Returns the parts of a range, or `ENOMEM` if it has holes.
    pub fn whole(&self, range: &Range<usize>) -> Result<BTreeMap<usize, Mapping>, Errno> {
        let parts = self.parts(range);
        if parts.values().map(|part| part.len).sum::<usize>() == range.len() { Ok(parts) } else { Err(Errno(ENOMEM)) }
    }

    pub fn forget(&mut self, range: &Range<usize>) {
        for edge in [range.start, range.end] {
            if let Some((&start, mapping)) =
                self.all.range_mut(..edge).next_back().filter(|(at, it)| *at + it.len > edge)
            {
                let rest = mapping.part(edge - start, start + mapping.len - edge);
                mapping.len -= rest.len;
                self.all.insert(edge, rest);
            }
        }
        self.all.extract_if(range.clone(), |_, _| true).for_each(drop);
    }

    /// The parts of files that a range shares.
    pub fn extents(&self, at: usize, len: usize) -> Result<Vec<Extent>, Errno> {
        let mut extents = Vec::new();
        for part in self.whole(&span(at, len)?)?.values() {
            if let Some(Backing { view, offset }) = part.shared() {
                extents.push(Extent { view: Arc::clone(view), range: *offset..offset + part.len as u64 });
            }
        }
        Ok(extents)
    }

    /// Puts a mapping in the place of whatever is there.
    pub fn insert(&mut self, start: usize, mapping: Mapping) {
        self.forget(&(start..start + mapping.len));
        self.all.insert(start, mapping);
    }

    /// Inserts a part with a new protection, and joins it to the preceding mapping if they are alike.
    pub fn replace(&mut self, start: usize, part: Mapping) {
        self.forget(&(start..start + part.len));
        // An allocator may commit a reserved range in very many small steps.
        let continues =
            |at: usize, it: &Mapping| at + it.len == start && it.protection == part.protection && it.file.is_none();
        match self.all.range_mut(..start).next_back() {
            Some((&at, before)) if part.file.is_none() && continues(at, before) => before.len += part.len,
            _ => _ = self.all.insert(start, part),
        }
    }

    /// The lowest free address in a range.
    pub fn find_room(&self, within: Range<usize>, len: usize) -> Option<usize> {
        let before = self.all.range(..within.start).next_back();
        let mut at = before.map_or(0, |(start, mapping)| start + mapping.len).max(within.start);
        for (start, mapping) in self.all.range(within.clone()) {
            if start - at >= len {
                break;
            }
            at = start + mapping.len;
        }
        (within.end.checked_sub(at)? >= len).then_some(at)
    }
}

impl std::ops::Deref for Layout {
    type Target = BTreeMap<usize, Mapping>;
    fn deref(&self) -> &Self::Target {
        &self.all
    }
}
