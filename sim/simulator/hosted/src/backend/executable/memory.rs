//! The system calls on a child's mappings. The simulator chooses every address.

use super::child::call;
use super::space::{HEAP_START, Source, Space};
use crate::abi::{Errno, PAGE, Registers};
use crate::backend::layout::{Mapping, span};
use crate::backend::mapping;
use crate::backend::region::WRITABLE;
use crate::linux::Os;
use libc::{EACCES, EINVAL, ENOMEM, PROT_WRITE, SYS_brk, SYS_madvise, SYS_mmap, SYS_mprotect, SYS_mremap, SYS_munmap};
use std::ops::Range;

/// Where mappings go without a wish, and with `MAP_32BIT`.
pub const ANYWHERE: Range<usize> = 0x2000_0000_0000..0x5e00_0000_0000;
const LOW: Range<usize> = 0x4000_0000..0x8000_0000;

impl Space {
    #[allow(non_upper_case_globals, reason = "they are the names of Linux")]
    pub fn answer(&mut self, os: &mut Os, registers: &Registers) -> Result<usize, Errno> {
        let [number, at, len, argument, flags, target, _] = *registers;
        let result = match number as i64 {
            SYS_brk => Ok(self.move_heap_end(at).unwrap_or(self.heap_end)),
            SYS_mmap => self.map_new(os, registers),
            SYS_munmap => self.unmap(&span(at, len)?),
            SYS_mremap => self.remap(&span(at, len)?, argument, flags as i32, target),
            SYS_mprotect => self.protect(&span(at, len)?, argument as i32),
            SYS_madvise => self.advise(&span(at, len)?, argument as i32),
            _ => mapping::sync(&self.layout, os, registers),
        };
        mapping::check_memory(&self.layout, os, registers, result);
        os.release_views();
        result
    }

    pub fn is_free(&self, range: &Range<usize>) -> bool {
        self.check_room(range).is_ok() && self.layout.parts(range).is_empty()
    }

    fn move_heap_end(&mut self, end: usize) -> Option<usize> {
        let old = self.heap_end.next_multiple_of(PAGE);
        let new = (HEAP_START..ANYWHERE.start).contains(&end).then(|| end.next_multiple_of(PAGE))?;
        if new < old {
            self.unmap(&(new..old)).ok()?;
        } else if new > old {
            self.is_free(&(old..new)).then(|| self.map(old..new, WRITABLE, &Source::Zeros))?.ok()?;
        }
        self.heap_end = end;
        Some(end)
    }

    fn map_new(&mut self, os: &mut Os, registers: &Registers) -> Result<usize, Errno> {
        let [_, at, len, protection, flags, descriptor, offset] = *registers;
        let has = |flag: i32| flags as i32 & flag != 0;
        let asked = span(if has(libc::MAP_FIXED | libc::MAP_FIXED_NOREPLACE) { at } else { at / PAGE * PAGE }, len)?;
        let start = if len == 0 {
            return Err(Errno(EINVAL));
        } else if has(libc::MAP_HUGETLB) {
            return Err(Errno(ENOMEM));
        } else if self.is_free(&asked) || has(libc::MAP_FIXED) && !has(libc::MAP_FIXED_NOREPLACE) {
            asked.start
        } else if has(libc::MAP_FIXED_NOREPLACE) {
            return Err(Errno(libc::EEXIST));
        } else {
            self.layout
                .find_room(if has(libc::MAP_32BIT) { LOW } else { ANYWHERE }, asked.len())
                .ok_or(Errno(ENOMEM))?
        };
        let mounted = os.mounted_file(descriptor as i32).filter(|_| !has(libc::MAP_ANONYMOUS));
        let source = match &mounted {
            Some(_) if has(libc::MAP_SHARED) && protection as i32 & PROT_WRITE != 0 => return Err(Errno(EACCES)),
            Some(file) => Source::Real { path: &file.source, offset, lasts: true },
            None => match mapping::backing(os, registers)? {
                Some(backing) => Source::Stored(backing),
                None if has(libc::MAP_SHARED) => Source::SharedZeros,
                None => Source::Zeros,
            },
        };
        self.map(start..start + asked.len(), protection as i32, &source)
    }

    fn remap(&mut self, old: &Range<usize>, len: usize, flags: i32, target: usize) -> Result<usize, Errno> {
        const MOVES: i32 = libc::MREMAP_MAYMOVE | libc::MREMAP_FIXED;
        let parts = self.layout.whole(old).or(Err(Errno(libc::EFAULT)))?;
        let in_place = span(old.start, len)?;
        let start = match flags {
            _ if old.is_empty() || len == 0 || flags & !MOVES != 0 || flags == libc::MREMAP_FIXED => {
                return Err(Errno(EINVAL));
            }
            MOVES => target,
            _ if in_place.end == old.end => return Ok(old.start),
            _ if in_place.end < old.end => return self.unmap(&(in_place.end..old.end)).and(Ok(old.start)),
            _ if self.is_free(&(old.end..in_place.end)) => old.start,
            0 => return Err(Errno(ENOMEM)),
            _ => self.layout.find_room(ANYWHERE, in_place.len()).ok_or(Errno(ENOMEM))?,
        };
        self.check_room(&span(start, len)?)?;
        let how = if start == old.start { 0 } else { MOVES as usize };
        self.link.make([call(SYS_mremap, [old.start, old.len(), in_place.len(), how, start])])?;
        self.layout.forget(old);
        self.layout.insert(start, parts[&old.start].part(0, in_place.len()));
        Ok(start)
    }

    fn protect(&mut self, range: &Range<usize>, protection: i32) -> Result<usize, Errno> {
        self.check_room(range)?;
        if protection & libc::PROT_EXEC != 0 {
            self.trap_generated_code()?;
        }
        for (start, part) in self.layout.whole(range)? {
            if protection & PROT_WRITE != 0 && part.shared().is_some_and(|file| !file.view.may_write) {
                return Err(Errno(EACCES));
            }
            let part = Mapping { protection: protection & !libc::PROT_GROWSDOWN, ..part };
            self.link.make([call(SYS_mprotect, [start, part.len, part.real_protection() as usize])])?;
            self.layout.replace(start, part);
        }
        Ok(0)
    }

    fn advise(&mut self, range: &Range<usize>, advice: i32) -> Result<usize, Errno> {
        // With `MADV_FREE`, what a program reads would depend on the machine's load.
        let advice = if advice == libc::MADV_FREE { libc::MADV_DONTNEED } else { advice };
        match advice {
            libc::MADV_DONTNEED | libc::MADV_WIPEONFORK | libc::MADV_KEEPONFORK => {
                self.layout.whole(range)?;
                if advice == libc::MADV_WIPEONFORK {
                    // A checkpoint is a fork, and would lose these pages.
                    self.link.leave_history();
                }
                self.link.make([call(SYS_madvise, [range.start, range.len(), advice as usize])])
            }
            libc::MADV_REMOVE => Err(Errno(libc::EOPNOTSUPP)),
            0..=libc::MADV_POPULATE_WRITE => Ok(0),
            _ => Err(Errno(EINVAL)),
        }
    }
}
