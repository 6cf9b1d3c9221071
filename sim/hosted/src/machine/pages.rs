//! Anonymous memory that a process maps for itself. It is real, and is unmapped when the process ends.

use crate::abi::PAGE;
use libc::c_void;
use std::ops::Range;

/// The mappings of one process. An error is an error number.
#[derive(Default)]
pub struct Pages(Vec<Range<usize>>);

fn checked(result: isize) -> Result<usize, i32> {
    usize::try_from(result).map_err(|_| std::io::Error::last_os_error().raw_os_error().unwrap_or(libc::ENOMEM))
}

fn span(at: usize, len: usize) -> Range<usize> {
    at..at.saturating_add(len.saturating_add(PAGE - 1) / PAGE * PAGE)
}

impl Pages {
    /// Whether the process has mapped all of these bytes.
    pub fn owns(&self, at: usize, len: usize) -> bool {
        let wanted = span(at, len);
        let overlap = |it: &Range<usize>| it.end.min(wanted.end).saturating_sub(it.start.max(wanted.start));
        self.0.iter().map(overlap).sum::<usize>() == wanted.len()
    }

    pub fn map(&mut self, at: usize, len: usize, protection: i32, flags: i32) -> Result<usize, i32> {
        let is_fixed = flags & libc::MAP_FIXED != 0;
        if is_fixed && !self.owns(at, len) {
            return Err(libc::ENOMEM);
        }
        // A hint could take an address that is kept for copies.
        let at = if is_fixed { at } else { 0 };
        let flags = flags & libc::MAP_FIXED | libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;
        // SAFETY: it replaces nothing but the process's own memory.
        let at = checked(unsafe { libc::mmap(at as *mut c_void, len, protection, flags, -1, 0) } as isize)?;
        self.forget(&span(at, len));
        self.0.push(span(at, len));
        Ok(at)
    }

    pub fn unmap(&mut self, at: usize, len: usize) -> Result<usize, i32> {
        if !self.owns(at, len) {
            return Err(libc::EINVAL);
        }
        // SAFETY: it is the process's own memory.
        checked(unsafe { libc::munmap(at as *mut c_void, len) } as isize)?;
        self.forget(&span(at, len));
        Ok(0)
    }

    /// Always moves, because whether it could grow in place depends on other runs.
    pub fn remap(&mut self, at: usize, len: usize, new_len: usize, flags: i32) -> Result<usize, i32> {
        if !self.owns(at, len) || flags != libc::MREMAP_MAYMOVE {
            return Err(libc::ENOMEM);
        }
        // SAFETY: it is the process's own memory.
        let moved = checked(unsafe { libc::mremap(at as *mut c_void, len, new_len, flags) } as isize)?;
        self.forget(&span(at, len));
        self.0.push(span(moved, new_len));
        Ok(moved)
    }

    pub fn protect(&self, at: usize, len: usize, protection: i32) -> Result<usize, i32> {
        if !self.owns(at, len) {
            return Err(libc::ENOMEM);
        }
        // SAFETY: it is the process's own memory.
        checked(unsafe { libc::mprotect(at as *mut c_void, len, protection) } as isize)
    }

    /// Of all advice, only this one changes what a program reads.
    pub fn discard(&self, at: usize, len: usize) -> Result<usize, i32> {
        if !self.owns(at, len) {
            return Err(libc::ENOMEM);
        }
        // SAFETY: it is the process's own memory.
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
            // SAFETY: it is the memory of a process that never runs again.
            unsafe { libc::munmap(range.start as *mut c_void, range.len()) };
        }
    }
}
