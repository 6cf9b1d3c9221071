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
        if !self.owns(at, len) {
            return Err(Errno(libc::EINVAL));
        }
        // SAFETY: the process owns the range, and has asked to give it up.
        checked(unsafe { libc::munmap(at as *mut c_void, len) } as isize)?;
        self.forget(&span(at, len));
        Ok(0)
    }

    /// Always moves, because whether it could grow in place depends on other runs.
    fn remap(&mut self, at: usize, len: usize, new_len: usize, flags: i32) -> Result<usize, Errno> {
        if !self.owns(at, len) || flags != libc::MREMAP_MAYMOVE {
            return Err(Errno(libc::ENOMEM));
        }
        // SAFETY: the process owns the range, and without `MREMAP_FIXED` the new place replaces nothing.
        let moved = checked(unsafe { libc::mremap(at as *mut c_void, len, new_len, flags) } as isize)?;
        self.forget(&span(at, len));
        self.0.push(span(moved, new_len));
        Ok(moved)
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
