//! The private calls with which our C library formats text and looks up names and paths.

use libc::{c_char, c_void};

/// This call runs `vsnprintf` in host mode, where it may use the real heap.
pub const FORMAT: i64 = 0x5100;
/// This call runs `strftime` in host mode, where it may use the real heap.
pub const FORMAT_TIME: i64 = 0x5101;
/// Returns the microseconds that a name lookup takes, or `EAGAIN`.
pub const LOOK_UP: i64 = 0x5102;
/// A path, a buffer and its length. Returns the length that the resolved path needs.
pub const REAL_PATH: i64 = 0x5103;

unsafe extern "C" {
    /// glibc's second name for `vsnprintf`, which is the original in a copy too.
    pub fn __vsnprintf(into: *mut c_char, size: usize, format: *const c_char, arguments: *mut c_void) -> i32;
}
