//! The headers of `sendmsg` and `recvmsg`, and the arrays of them that `sendmmsg` and `recvmmsg` take.

use super::Errno;
use super::memory::{In, Out, Sink, Source, ValueResult};
use super::syscall::{Incoming, Outgoing};
use libc::{mmsghdr, msghdr};
use std::mem::offset_of;

/// Linux ignores further messages.
const BATCH_MAX: usize = 1024;

/// The address of a field. Without a structure it is null too.
fn field(at: usize, offset: usize) -> usize {
    if at == 0 { 0 } else { at.wrapping_add(offset) }
}

/// # Safety
/// `at` is null or points to a `msghdr` that is valid for `sendmsg` during `'c`.
pub(super) unsafe fn outgoing<'c>(at: usize, flags: i32) -> Outgoing<'c> {
    // SAFETY: the header's seven words begin with three readable ranges, each a pointer and a length.
    unsafe {
        let header = In::<[usize; 7]>::new(at, 1).read();
        let [name, name_len, parts, count, control, control_len, _] = header.unwrap_or_default();
        Outgoing {
            from: header.and(Source::vectored(parts, count.try_into().unwrap_or(i32::MAX))),
            flags,
            to: (name != 0 && name_len as u32 != 0).then(|| In::new(name, name_len as u32 as usize)),
            control: In::new(control, control_len),
        }
    }
}

/// # Safety
/// `at` is null or points to a `msghdr` that is valid for `recvmsg` during `'c`.
pub(super) unsafe fn incoming<'c>(at: usize, flags: i32) -> Incoming<'c> {
    // SAFETY: the header's three ranges are writable, and so are its own two lengths and flags.
    unsafe {
        let header = In::<[usize; 7]>::new(at, 1).read();
        let [name, _, parts, count, control, control_len, _] = header.unwrap_or_default();
        Incoming {
            into: header.and(Sink::vectored(parts, count.try_into().unwrap_or(i32::MAX))),
            flags,
            sender: (name != 0).then(|| ValueResult::new(name, field(at, offset_of!(msghdr, msg_namelen)))),
            control: Out::new(control, if control == 0 { 0 } else { control_len }),
            control_len: Out::new(field(at, offset_of!(msghdr, msg_controllen)), 1),
            result_flags: Out::new(field(at, offset_of!(msghdr, msg_flags)), 1),
        }
    }
}

/// An array of `mmsghdr`, each of which stands for a message `M`.
#[derive(Clone, Copy)]
pub(crate) struct Batch<M> {
    at: usize,
    len: usize,
    flags: i32,
    decode: unsafe fn(usize, i32) -> M,
}

impl<M: Copy> Batch<M> {
    /// # Safety
    /// `at` is null or points to `len` writable `mmsghdr`s, whose headers meet the conditions of `decode`.
    pub(super) unsafe fn new(at: usize, len: u32, flags: i32, decode: unsafe fn(usize, i32) -> M) -> Self {
        Batch { at, len: BATCH_MAX.min(len as usize), flags, decode }
    }

    pub fn len(self) -> usize {
        self.len
    }

    /// Take a message only until it is answered: that may enlarge the length of its name.
    pub fn message(self, nth: usize) -> M {
        // SAFETY: an entry of the array begins with its header.
        unsafe { (self.decode)(self.entry(nth), self.flags) }
    }

    /// Reports how many bytes a message had.
    pub fn set_count(self, nth: usize, count: usize) -> Result<(), Errno> {
        // SAFETY: the field is an integer of 32 bits in a writable entry.
        unsafe { Out::new(field(self.entry(nth), offset_of!(mmsghdr, msg_len)), 1) }.write(count as u32)
    }

    fn entry(self, nth: usize) -> usize {
        assert!(nth < self.len, "a call stays within its argument");
        field(self.at, nth * size_of::<mmsghdr>())
    }
}
