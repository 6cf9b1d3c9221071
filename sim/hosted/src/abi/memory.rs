//! The memory that the arguments of a system call point to.
//!
//! A program makes a system call in an `unsafe` block, and vouches for its pointers there. That is the argument for
//! every block of this file. Unlike Linux, we notice only null pointers.

use crate::os::call::Stop;
use contract::Mark;
use std::borrow::Cow;
use std::ffi::CStr;

/// `IOV_MAX`.
const PARTS_MAX: usize = 1024;

/// An argument that is an address. Use it only until the call returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pointer(pub usize);

impl Pointer {
    pub fn is_null(self) -> bool {
        self.0 == 0
    }

    /// The address of element `index` of an array.
    pub fn nth<T>(self, index: usize) -> Pointer {
        Pointer(self.0 + index * size_of::<T>())
    }

    #[inline]
    fn checked<T>(self) -> Result<*mut T, Stop> {
        if self.is_null() { Err(Stop::Errno(libc::EFAULT)) } else { Ok(self.0 as *mut T) }
    }

    /// `T` is an integer or a structure of the C library.
    #[inline]
    pub fn read<T: Copy>(self) -> Result<T, Stop> {
        // SAFETY: see the top of the file.
        Ok(unsafe { self.checked::<T>()?.read_unaligned() })
    }

    /// `None` for a null pointer.
    pub fn optional<T: Copy>(self) -> Option<T> {
        self.read().ok()
    }

    #[inline]
    pub fn write<T: Copy>(self, value: T) -> Result<(), Stop> {
        // SAFETY: see the top of the file.
        unsafe { self.checked::<T>()?.write_unaligned(value) };
        Ok(())
    }

    /// Clears a structure of the C library, and lets `fill` set its fields.
    pub fn fill<T: Copy>(self, fill: impl FnOnce(&mut T)) -> Result<(), Stop> {
        self.bytes_mut(size_of::<T>())?.fill(0);
        let mut value = self.read()?;
        fill(&mut value);
        self.write(value)
    }

    #[inline]
    pub fn bytes<'c>(self, len: usize) -> Result<&'c [u8], Stop> {
        // SAFETY: see the top of the file.
        Ok(if len == 0 { &[] } else { unsafe { std::slice::from_raw_parts(self.checked()?, len) } })
    }

    /// The bytes may be uninitialised: write them, but do not read them.
    #[inline]
    pub fn bytes_mut<'c>(self, len: usize) -> Result<&'c mut [u8], Stop> {
        // SAFETY: see the top of the file.
        Ok(if len == 0 { &mut [] } else { unsafe { std::slice::from_raw_parts_mut(self.checked()?, len) } })
    }

    /// The bytes before the first zero.
    pub fn string<'c>(self) -> Result<&'c [u8], Stop> {
        // SAFETY: see the top of the file.
        Ok(unsafe { CStr::from_ptr(self.checked()?) }.to_bytes())
    }

    /// A copy of a mark that shares no memory with the process, whose `'static` ends when it dies.
    pub fn mark(self) -> Result<Mark, Stop> {
        // SAFETY: only `guest::handle::mark` makes this call, with a reference.
        let Mark { kind, facts } = unsafe { &*self.checked::<Mark>()? };
        let owned = |name: &str| Cow::Owned(name.to_owned());
        Ok(Mark { kind: owned(kind), facts: facts.iter().map(|(name, value)| (owned(name), value.clone())).collect() })
    }
}

/// The buffer of `read` or `write`, or the buffers of their vectored forms.
#[derive(Clone, Copy, Debug)]
pub enum Buffers {
    One { at: Pointer, len: usize },
    Many { at: Pointer, count: usize },
}

impl Buffers {
    /// From an array of `iovec`.
    pub fn vectored(at: Pointer, count: usize) -> Result<Buffers, Stop> {
        match count {
            0 => Ok(Buffers::One { at, len: 0 }),
            1..=PARTS_MAX => at.checked::<u8>().map(|_| Buffers::Many { at, count }),
            _ => Err(Stop::Errno(libc::EINVAL)),
        }
    }

    #[inline]
    fn parts(self) -> impl Iterator<Item = libc::iovec> {
        let count = if let Buffers::Many { count, .. } = self { count } else { 1 };
        (0..count).filter_map(move |nth| match self {
            Buffers::One { at, len } => Some(libc::iovec { iov_base: at.0 as *mut _, iov_len: len }),
            Buffers::Many { at, .. } => at.nth::<libc::iovec>(nth).optional(),
        })
    }

    #[inline]
    pub fn len(self) -> usize {
        self.parts().map(|part| part.iov_len).sum()
    }

    /// At most `most` bytes, after the first `skip`.
    #[inline]
    pub fn gather<'c>(self, mut skip: usize, most: usize) -> Result<Cow<'c, [u8]>, Stop> {
        let mut all: Cow<'c, [u8]> = Cow::Borrowed(&[]);
        for part in self.parts() {
            let bytes = Pointer(part.iov_base as usize).bytes(part.iov_len)?;
            let rest = bytes.get(skip..).unwrap_or_default();
            let rest = &rest[..rest.len().min(most - all.len())];
            skip = skip.saturating_sub(bytes.len());
            if all.is_empty() {
                all = Cow::Borrowed(rest);
            } else if !rest.is_empty() {
                all.to_mut().extend_from_slice(rest);
            }
        }
        Ok(all)
    }

    /// Stores as many of `bytes` as fit after the first `skip`, and returns their number.
    #[inline]
    pub fn scatter(self, mut skip: usize, bytes: &[u8]) -> Result<usize, Stop> {
        let mut stored = 0;
        for part in self.parts() {
            let room = Pointer(part.iov_base as usize).bytes_mut(part.iov_len)?.get_mut(skip..).unwrap_or_default();
            let count = room.len().min(bytes.len() - stored);
            room[..count].copy_from_slice(&bytes[stored..stored + count]);
            (stored, skip) = (stored + count, skip.saturating_sub(part.iov_len));
        }
        Ok(stored)
    }
}
