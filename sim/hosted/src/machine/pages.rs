//! Anonymous memory that a process maps for itself. It is real, and is unmapped when the process ends.

use crate::abi::{Errno, PAGE, Registers};
use libc::c_void;
use std::ops::Range;

/// The mappings of one process.
#[derive(Default)]
pub struct Pages(Vec<Range<usize>>);

fn checked(result: isize) -> Result<usize, Errno> {
    usize::try_from(result).map_err(|_| Errno(std::io::Error::last_os_error().raw_os_error().unwrap_or(libc::ENOMEM)))
}

fn span(at: usize, len: usize) -> Range<usize> {
    at..at.saturating_add(len.saturating_add(PAGE - 1) / PAGE * PAGE)
}

impl Pages {
    /// Carries out a call that changes anonymous mappings; `None` for any other call.
    ///
    /// # Safety
    /// The program has made this call, and so no longer relies on the memory that it gives up.
    #[inline]
    pub unsafe fn answer(
        &mut self,
        &[number, at, len, argument, flags, ..]: &Registers,
    ) -> Option<Result<usize, Errno>> {
        let flags = flags as i32;
        Some(match number as i64 {
            libc::SYS_mmap if flags & libc::MAP_ANONYMOUS != 0 => self.map(at, len, argument as i32, flags),
            libc::SYS_munmap => self.unmap(at, len),
            libc::SYS_mremap => self.remap(at, len, argument, flags),
            libc::SYS_mprotect => self.protect(at, len, argument as i32),
            libc::SYS_madvise => match argument as i32 {
                libc::MADV_DONTNEED => self.discard(at, len),
                0..=libc::MADV_PAGEOUT => Ok(0),
                _ => Err(Errno(libc::EINVAL)),
            },
            _ => return None,
        })
    }

    /// Whether the process has mapped all of these bytes.
    fn owns(&self, at: usize, len: usize) -> bool {
        let wanted = span(at, len);
        let overlap = |it: &Range<usize>| it.end.min(wanted.end).saturating_sub(it.start.max(wanted.start));
        self.0.iter().map(overlap).sum::<usize>() == wanted.len()
    }

    fn map(&mut self, at: usize, len: usize, protection: i32, flags: i32) -> Result<usize, Errno> {
        let is_fixed = flags & libc::MAP_FIXED != 0;
        if is_fixed && !self.owns(at, len) {
            return Err(Errno(libc::ENOMEM));
        } else if flags & libc::MAP_FIXED_NOREPLACE != 0 {
            // Whether an address is free depends on other runs, so none is.
            return Err(Errno(libc::EEXIST));
        }
        // A hint could take an address that is kept for copies.
        let at = if is_fixed { at } else { 0 };
        let flags = flags & libc::MAP_FIXED | libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
        // SAFETY: a fixed mapping replaces only pages that the process owns, and any other replaces nothing.
        let at = checked(unsafe { libc::mmap(at as *mut c_void, len, protection, flags, -1, 0) } as isize)?;
        self.forget(&span(at, len));
        self.0.push(span(at, len));
        Ok(at)
    }

    fn unmap(&mut self, at: usize, len: usize) -> Result<usize, Errno> {
        if len == 0 || !at.is_multiple_of(PAGE) {
            return Err(Errno(libc::EINVAL));
        }
        let gone = span(at, len);
        for owned in &self.0 {
            let both = owned.start.max(gone.start)..owned.end.min(gone.end);
            if !both.is_empty() {
                // SAFETY: the process owns the range, and has asked to give it up.
                checked(unsafe { libc::munmap(both.start as *mut c_void, both.len()) } as isize)?;
            }
        }
        self.forget(&gone);
        Ok(0)
    }

    /// A mapping that grows always moves, because whether it could grow in place depends on other runs.
    fn remap(&mut self, at: usize, len: usize, new_len: usize, flags: i32) -> Result<usize, Errno> {
        let (old, new) = (span(at, len), span(at, new_len));
        if new_len == 0 || !at.is_multiple_of(PAGE) || flags & !libc::MREMAP_MAYMOVE != 0 {
            return Err(Errno(libc::EINVAL));
        } else if !self.owns(at, len) {
            return Err(Errno(libc::EFAULT));
        } else if new.end <= old.end {
            return if new.end < old.end { self.unmap(new.end, old.end - new.end).and(Ok(at)) } else { Ok(at) };
        } else if flags == 0 {
            return Err(Errno(libc::ENOMEM));
        }
        let to = self.map(0, new_len, libc::PROT_NONE, 0)?;
        // SAFETY: the process owns both ranges, and nothing uses the new one.
        let moved = unsafe { libc::mremap(at as *mut c_void, len, new_len, flags | libc::MREMAP_FIXED, to) };
        // If the move fails, the new range stays reserved until the process ends.
        checked(moved as isize)?;
        self.forget(&old);
        Ok(to)
    }

    fn protect(&self, at: usize, len: usize, protection: i32) -> Result<usize, Errno> {
        if !self.owns(at, len) {
            return Err(Errno(libc::ENOMEM));
        }
        // SAFETY: the process owns the range, so the host loses access to none of its own memory.
        checked(unsafe { libc::mprotect(at as *mut c_void, len, protection) } as isize)
    }

    /// Of all advice, only this one changes what a program reads.
    fn discard(&self, at: usize, len: usize) -> Result<usize, Errno> {
        if !self.owns(at, len) {
            return Err(Errno(libc::ENOMEM));
        }
        // SAFETY: the process owns the range, and has asked to lose its contents.
        checked(unsafe { libc::madvise(at as *mut c_void, len, libc::MADV_DONTNEED) } as isize)
    }

    fn forget(&mut self, gone: &Range<usize>) {
        let rest = |it: &Range<usize>| [it.start..it.end.min(gone.start), it.start.max(gone.end)..it.end];
        self.0 = self.0.iter().flat_map(rest).filter(|it| !it.is_empty()).collect();
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        for range in &self.0 {
            // SAFETY: the range belongs to a process that never runs again.
            unsafe { libc::munmap(range.start as *mut c_void, range.len()) };
        }
    }
}
