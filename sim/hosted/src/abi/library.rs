//! The private calls with which our C library formats text and looks up names and paths.

use super::Registers;
use super::memory::{Sink, Text};
use super::syscall::{LibraryCall, NameCall, PathAt, Syscall};
use libc::{c_char, c_void};

/// `vsnprintf` in host mode, where it may use the real heap.
pub const FORMAT: i64 = 0x5100;
/// The same for `strftime`.
pub const FORMAT_TIME: i64 = 0x5101;
/// Returns the microseconds that a name lookup takes, or `EAGAIN`.
pub const LOOK_UP: i64 = 0x5102;
/// A path, a buffer and its length. Returns the length that the resolved path needs.
pub const REAL_PATH: i64 = 0x5103;

unsafe extern "C" {
    /// glibc's second name for `vsnprintf`, which is the original in a copy too.
    pub fn __vsnprintf(into: *mut c_char, size: usize, format: *const c_char, arguments: *mut c_void) -> i32;
}

/// # Safety
/// As for [`super::decode()`].
pub(super) unsafe fn library_call(&[number, a, b, c, d, ..]: &Registers) -> Option<Syscall<'_>> {
    // SAFETY: only our C library makes these calls. It passes on the arguments of the C function with the same parameters.
    Some(Syscall::Library(unsafe {
        match number as i64 {
            FORMAT => LibraryCall::Done(__vsnprintf(a as _, b, c as _, d as _) as isize),
            FORMAT_TIME => LibraryCall::Done(libc::strftime(a as _, b, c as _, d as _) as isize),
            LOOK_UP => LibraryCall::LookUp,
            REAL_PATH => {
                let path = PathAt { start: libc::AT_FDCWD, text: Text::new(a, libc::PATH_MAX as usize) };
                return Some(Syscall::Name(NameCall::RealPath { path, into: Sink::new(b, c) }));
            }
            _ => return None,
        }
    }))
}
