//! Access to the memory that the arguments of a system call point to.
//!
//! Each type here is a permission: to read or to write one range, until the call `'c` returns. Only the decoder creates
//! them. Every access checks its bounds and copies, so no handler ever holds a reference into the program's memory, and
//! ranges may overlap. An address that is not mapped gives `EFAULT`; an access out of bounds is a defect of the handler, and panics.

use super::Errno;
use super::copy::{copy_in, copy_out, string_len};
use super::plain::{Plain, zeroed};
use contract::Fact;
use std::borrow::Cow;
use std::marker::PhantomData;

/// `IOV_MAX`.
const PARTS_MAX: i32 = 1024;
/// Linux transfers no more in one call.
pub(super) const TRANSFER_MAX: usize = 0x7fff_f000;

/// Values that the call may read.
#[derive(Clone, Copy)]
pub(crate) struct In<'c, T> {
    at: *const T,
    len: usize,
    call: PhantomData<&'c ()>,
}

impl<T: Plain> In<'_, T> {
    /// # Safety
    /// `at` is null, or `len` values there are readable during the call. They need not be aligned or initialised.
    #[inline]
    pub(super) unsafe fn new(at: usize, len: usize) -> Self {
        In { at: at as *const T, len, call: PhantomData }
    }

    pub fn len(self) -> usize {
        self.len
    }

    /// The first `most` values, or all if there are fewer.
    pub fn truncated(self, most: usize) -> Self {
        In { len: self.len.min(most), ..self }
    }

    #[inline]
    pub fn read(self) -> Result<T, Errno> {
        assert!(self.len > 0, "a call reads only within its argument");
        check_null(self.at, 1)?;
        let mut value: T = zeroed();
        // SAFETY: the range has a first value, `value` is a local variable, and all bytes are valid for a `Plain` type.
        unsafe { copy_in(self.at as usize, (&raw mut value).cast(), size_of::<T>()) }?;
        Ok(value)
    }

    /// Returns `None` for a null pointer. Any other bad address is an error.
    pub fn read_optional(self) -> Result<Option<T>, Errno> {
        if self.at.is_null() { Ok(None) } else { self.read().map(Some) }
    }

    pub fn to_vec(self) -> Result<Vec<T>, Errno> {
        let mut values = Vec::new();
        self.append_to(&mut values)?;
        Ok(values)
    }

    #[inline]
    fn append_to(self, values: &mut Vec<T>) -> Result<(), Errno> {
        check_null(self.at, self.len)?;
        values.try_reserve(self.len).or(Err(Errno(libc::EFAULT)))?;
        // SAFETY: the range is readable, and the copy initialises exactly the values for which room was just reserved.
        unsafe {
            copy_in(self.at as usize, values.as_mut_ptr().add(values.len()).cast(), self.len * size_of::<T>())?;
            values.set_len(values.len() + self.len);
        }
        Ok(())
    }
}

/// Room for values that the call may write, but not read.
#[derive(Clone, Copy)]
pub(crate) struct Out<'c, T> {
    at: *mut T,
    len: usize,
    call: PhantomData<&'c ()>,
}

impl<T: Plain> Out<'_, T> {
    /// Stands for an output that this form of a call does not have.
    pub(super) const ABSENT: Self = Out { at: std::ptr::null_mut(), len: 1, call: PhantomData };

    /// # Safety
    /// `at` is null, or `len` values there are writable during the call. They need not be aligned or initialised.
    #[inline]
    pub(super) unsafe fn new(at: usize, len: usize) -> Self {
        Out { at: at as *mut T, len, call: PhantomData }
    }

    pub fn is_null(self) -> bool {
        self.at.is_null()
    }

    pub fn len(self) -> usize {
        self.len
    }

    #[inline]
    pub fn write(self, value: T) -> Result<(), Errno> {
        self.write_at(0, &[value])
    }

    /// Does nothing for a null pointer. Any other bad address is an error.
    #[inline]
    pub fn write_optional(self, value: T) -> Result<(), Errno> {
        if self.is_null() { Ok(()) } else { self.write(value) }
    }

    #[inline]
    pub fn write_at(self, index: usize, values: &[T]) -> Result<(), Errno> {
        assert!(index <= self.len && values.len() <= self.len - index, "a call writes only within its argument");
        check_null(self.at, values.len())?;
        let to = self.at.wrapping_add(index) as usize;
        // SAFETY: the destination is within the writable range. `values` cannot overlap it, because the host has no
        // reference into the program's memory, and all its bytes are initialised, because `Plain` types have no padding.
        unsafe { copy_out(values.as_ptr().cast(), to, size_of_val(values)) }
    }
}

/// A buffer whose length is a value-result argument, as for `getsockname`.
#[derive(Clone, Copy)]
pub(crate) struct ValueResult<'c> {
    /// Its length is read only once, because [`ValueResult::store`] may replace it with a larger one.
    buffer: Result<Out<'c, u8>, Errno>,
    len: Out<'c, u32>,
}

impl ValueResult<'_> {
    /// # Safety
    /// `len` is null or points to a writable `socklen_t`, and `at` is null or points to that many writable bytes.
    pub(super) unsafe fn new(at: usize, len: usize) -> Self {
        // SAFETY: these are the two ranges that the caller guarantees, and a negative length gives no buffer.
        unsafe {
            let room = In::new(len, 1).read().and_then(length);
            ValueResult { buffer: room.map(|room| Out::new(at, room)), len: Out::new(len, 1) }
        }
    }

    pub fn room(self) -> Result<usize, Errno> {
        Ok(self.buffer?.len)
    }

    /// Stores as many of the bytes as fit, and reports their full number.
    pub fn store(self, bytes: &[u8]) -> Result<(), Errno> {
        self.buffer?.write_at(0, &bytes[..bytes.len().min(self.room()?)])?;
        self.len.write(bytes.len() as u32)
    }
}

/// A C string.
#[derive(Clone, Copy)]
pub(crate) struct Text<'c>(In<'c, u8>);

impl Text<'_> {
    /// # Safety
    /// `at` is null, or is readable during the call up to the first zero byte or for `most` bytes, whichever is less.
    pub(super) unsafe fn new(at: usize, most: usize) -> Self {
        // SAFETY: the search stops where the caller's guarantee ends, and the range is the bytes that it has passed.
        Text(unsafe {
            let len = if at == 0 { Ok(0) } else { string_len(at, most) };
            len.map_or(In::new(0, 1), |len| In::new(at, len))
        })
    }

    pub fn is_null_or_empty(self) -> bool {
        self.0.len == 0
    }

    /// The bytes before the zero.
    pub fn to_vec(self) -> Result<Vec<u8>, Errno> {
        check_null(self.0.at, 1)?;
        self.0.to_vec()
    }

    pub fn to_string_lossy(self) -> Result<String, Errno> {
        Ok(String::from_utf8_lossy(&self.to_vec()?).into_owned())
    }
}

/// A fact in the program's memory. Handlers must not clone it: its `'static` names end when the process dies.
#[derive(Clone, Copy)]
pub(crate) struct GuestFact<'c>(pub(super) &'c Fact);

impl GuestFact<'_> {
    /// A copy that shares no memory with the process.
    pub fn to_fact(self) -> Fact {
        let Fact { kind, fields } = self.0;
        let owned = |name: &str| Cow::Owned(name.to_owned());
        Fact { kind: owned(kind), fields: fields.iter().map(|(name, value)| (owned(name), value.clone())).collect() }
    }
}

/// The data of `write`, `writev` and similar calls.
pub(crate) type Source<'c> = Buffers<In<'c, u8>>;
/// The room for the data of `read`, `readv` and similar calls.
pub(crate) type Sink<'c> = Buffers<Out<'c, u8>>;

/// One or more buffers, each of which grants the permission `P`.
#[derive(Clone, Copy)]
pub(crate) struct Buffers<P>(Parts, PhantomData<P>);

#[derive(Clone, Copy)]
enum Parts {
    One(libc::iovec),
    /// A slice of the simulator itself, which stays borrowed for the lifetime of the permission.
    Own(libc::iovec),
    Many {
        at: *const libc::iovec,
        count: usize,
    },
}

impl<P: Copy> Buffers<P> {
    /// # Safety
    /// The range meets the conditions of `P::new`.
    #[inline]
    pub(super) unsafe fn new(at: usize, len: usize) -> Self {
        Buffers(Parts::One(libc::iovec { iov_base: at as *mut _, iov_len: len.min(TRANSFER_MAX) }), PhantomData)
    }

    /// # Safety
    /// `at` is null or points to `count` initialised `iovec`s, which stay unchanged during the call. Each of their ranges
    /// meets the conditions of `P::new`.
    pub(super) unsafe fn vectored(at: usize, count: i32) -> Result<Self, Errno> {
        if !(0..=PARTS_MAX).contains(&count) {
            return Err(Errno(libc::EINVAL));
        }
        let at = at as *const libc::iovec;
        let mut total = 0_usize;
        for nth in 0..count as usize {
            // SAFETY: the entry is within the caller's array.
            let [_, len] = unsafe { In::<[usize; 2]>::new(at.wrapping_add(nth) as usize, 1) }.read()?;
            total = total.checked_add(len).filter(|total| *total <= isize::MAX as usize).ok_or(Errno(libc::EINVAL))?;
        }
        Ok(Buffers(Parts::Many { at, count: count as usize }, PhantomData))
    }

    #[inline]
    pub fn len(self) -> usize {
        self.parts().map(|part| part.iov_len).sum()
    }

    /// The address and the length of each buffer in the program's memory.
    pub fn ranges(self) -> impl Iterator<Item = [usize; 2]> {
        self.parts()
            .filter(move |_| !matches!(self.0, Parts::Own(_)))
            .map(|part| [part.iov_base as usize, part.iov_len])
    }

    #[inline]
    fn parts(self) -> impl Iterator<Item = libc::iovec> {
        let count = if let Parts::Many { count, .. } = self.0 { count } else { 1 };
        (0..count).map(move |nth| match self.0 {
            Parts::One(part) | Parts::Own(part) => part,
            Parts::Many { at, .. } => {
                // SAFETY: `nth` is within the array that `vectored` was given.
                let entry = unsafe { In::<[usize; 2]>::new(at.wrapping_add(nth) as usize, 1) };
                let [start, iov_len] = entry.read().unwrap_or_default();
                libc::iovec { iov_base: start as *mut _, iov_len }
            }
        })
    }
}

impl<'c> Source<'c> {
    /// Lets a handler write bytes that it has read itself.
    pub fn of(bytes: &'c [u8]) -> Self {
        Buffers(
            Parts::Own(libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() }),
            PhantomData,
        )
    }

    /// Copies at most `most` bytes, after the first `skip`.
    #[inline]
    pub fn gather(self, mut skip: usize, most: usize) -> Result<Vec<u8>, Errno> {
        if let Parts::Own(own) = self.0 {
            // SAFETY: this is the slice that `of` has borrowed.
            let all = unsafe { std::slice::from_raw_parts(own.iov_base.cast::<u8>(), own.iov_len) };
            let rest = all.get(skip..).unwrap_or_default();
            return Ok(rest[..most.min(rest.len())].to_vec());
        }
        let mut bytes = Vec::with_capacity(self.len().saturating_sub(skip).min(most).min(TRANSFER_MAX));
        for part in self.parts() {
            check_null(part.iov_base, part.iov_len)?;
            let skipped = skip.min(part.iov_len);
            skip -= skipped;
            // SAFETY: each part of a source is readable, and this is the end of one.
            let rest = unsafe { In::new((part.iov_base as usize).wrapping_add(skipped), part.iov_len - skipped) };
            rest.truncated(most - bytes.len()).append_to(&mut bytes)?;
        }
        Ok(bytes)
    }
}

impl<'c> Sink<'c> {
    /// Lets a handler read into a buffer of its own.
    pub fn of(room: &'c mut [u8]) -> Self {
        Buffers(Parts::Own(libc::iovec { iov_base: room.as_mut_ptr().cast(), iov_len: room.len() }), PhantomData)
    }

    /// Stores as many of `bytes` as fit after the first `skip`, and returns their number.
    #[inline]
    pub fn scatter(self, mut skip: usize, bytes: &[u8]) -> Result<usize, Errno> {
        if let Parts::Own(own) = self.0 {
            // SAFETY: `of` has borrowed this slice exclusively, and no copy of the sink keeps a reference to it.
            let all = unsafe { std::slice::from_raw_parts_mut(own.iov_base.cast::<u8>(), own.iov_len) };
            let room = all.get_mut(skip..).unwrap_or_default();
            let count = room.len().min(bytes.len());
            room[..count].copy_from_slice(&bytes[..count]);
            return Ok(count);
        }
        let mut stored = 0;
        for part in self.parts() {
            check_null(part.iov_base, part.iov_len)?;
            let skipped = skip.min(part.iov_len);
            skip -= skipped;
            let count = (part.iov_len - skipped).min(bytes.len() - stored);
            // SAFETY: each part of a sink is writable.
            let room = unsafe { Out::new(part.iov_base as usize, part.iov_len) };
            room.write_at(skipped, &bytes[stored..stored + count])?;
            stored += count;
        }
        Ok(stored)
    }
}

/// Converts a length that Linux takes as an `int`.
pub(super) fn length(len: i32) -> Result<usize, Errno> {
    usize::try_from(len).or(Err(Errno(libc::EINVAL)))
}

#[inline]
fn check_null<T>(at: *const T, len: usize) -> Result<(), Errno> {
    if at.is_null() && len > 0 { Err(Errno(libc::EFAULT)) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "only within its argument")]
    fn a_write_beyond_the_length_that_the_program_gave_panics() {
        let mut memory = [0_u8; 8];
        // SAFETY: the array is longer than the range, and outlives it.
        let _ = unsafe { Out::new(&raw mut memory as usize, 4) }.write_at(2, b"abc");
    }

    #[test]
    fn a_reported_length_does_not_enlarge_the_buffer() {
        let mut memory = *b"....";
        let mut len = 2_u32;
        // SAFETY: the array has more than `len` bytes, and both outlive the buffer.
        let buffer = unsafe { ValueResult::new(&raw mut memory as usize, &raw mut len as usize) };
        buffer.store(b"abcd").unwrap();
        buffer.store(b"efgh").unwrap();
        assert_eq!((&memory, len), (b"ef..", 4));
    }

    #[test]
    fn vectored_buffers_may_overlap_and_may_be_null_only_if_empty() {
        let mut memory = *b"....";
        let at = &raw mut memory as usize;
        let parts = [[at, 3], [0, 0], [at + 2, 2], [0, 1]];
        let parts = &raw const parts as usize;
        // SAFETY: each pair has the layout of an `iovec`, and is null or within the array.
        unsafe {
            assert_eq!(Sink::vectored(parts, 3).unwrap().scatter(1, b"abcdef"), Ok(4));
            assert_eq!(Source::vectored(parts, 3).unwrap().gather(1, 3).unwrap(), b"acc");
            assert_eq!(Source::vectored(parts, 4).unwrap().gather(0, 9), Err(Errno(libc::EFAULT)));
        }
        assert_eq!(&memory, b".acd");
    }
}
