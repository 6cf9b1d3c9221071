//! What the C library knows about the process and its user without a system call.

use super::{call, with_errno};
use crate::abi::PAGE;
use libc::{c_char, passwd};
use std::ffi::CStr;
use std::sync::OnceLock;

/// The only user, who has the same number as its group.
const USER: u32 = 1000;
const NAME: &CStr = c"user";

/// The real vector has the test program's random bytes, and a vDSO with the real clocks.
pub(super) extern "C" fn getauxval(kind: libc::c_ulong) -> usize {
    static RANDOM: OnceLock<[u8; 16]> = OnceLock::new();
    match kind {
        libc::AT_PAGESZ => PAGE,
        libc::AT_CLKTCK => 100,
        libc::AT_UID | libc::AT_EUID | libc::AT_GID | libc::AT_EGID => USER as usize,
        libc::AT_RANDOM => RANDOM.get_or_init(random_bytes).as_ptr() as usize,
        libc::AT_SECURE | libc::AT_HWCAP | libc::AT_HWCAP2 => 0,
        _ => {
            with_errno(-libc::ENOENT as isize);
            0
        }
    }
}

fn random_bytes() -> [u8; 16] {
    let mut bytes = [0; 16];
    // SAFETY: only a copy calls this, and the buffer has that length.
    unsafe { call(libc::SYS_getrandom, [bytes.as_mut_ptr() as usize, bytes.len()]) };
    bytes
}

/// The entry points to constants, so it needs no buffer.
pub(super) unsafe extern "C" fn getpwuid_r(
    user: u32,
    entry: *mut passwd,
    _buffer: *mut c_char,
    _len: usize,
    found: *mut *mut passwd,
) -> i32 {
    let text = |text: &'static CStr| text.as_ptr().cast_mut();
    let known = passwd {
        pw_name: text(NAME),
        pw_passwd: text(c"x"),
        pw_uid: USER,
        pw_gid: USER,
        pw_gecos: text(c""),
        pw_dir: text(c"/"),
        pw_shell: text(c"/bin/sh"),
    };
    // SAFETY: the caller passes writable places for the entry and for its address.
    unsafe {
        entry.write(known);
        found.write(if user == USER { entry } else { std::ptr::null_mut() });
    }
    0
}
