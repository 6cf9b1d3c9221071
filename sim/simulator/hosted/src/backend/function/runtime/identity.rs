//! What the C library knows about the process and its user without a system call.

use super::{call, with_errno};
use crate::abi::PAGE;
use libc::{c_char, group, passwd};
use std::ffi::CStr;
use std::sync::OnceLock;

/// The user of every process, who has the same number as its group.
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

/// A user, with the group of the same name and number.
pub(super) struct Account {
    id: u32,
    name: &'static CStr,
    home: &'static CStr,
}

const ACCOUNTS: [Account; 2] =
    [Account { id: 0, name: c"root", home: c"/root" }, Account { id: USER, name: NAME, home: c"/" }];

/// A `passwd` or a `group`. It points to constants, so it needs no buffer.
pub(super) trait Entry {
    fn of(account: &Account) -> Self;
}

fn text(text: &'static CStr) -> *mut c_char {
    text.as_ptr().cast_mut()
}

impl Entry for passwd {
    fn of(&Account { id, name, home }: &Account) -> passwd {
        passwd {
            pw_name: text(name),
            pw_passwd: text(c"x"),
            pw_uid: id,
            pw_gid: id,
            pw_gecos: text(c""),
            pw_dir: text(home),
            pw_shell: text(c"/bin/sh"),
        }
    }
}

impl Entry for group {
    fn of(&Account { id, name, .. }: &Account) -> group {
        static NO_MEMBERS: usize = 0;
        group {
            gr_name: text(name),
            gr_passwd: text(c"x"),
            gr_gid: id,
            gr_mem: (&raw const NO_MEMBERS).cast_mut().cast(),
        }
    }
}

/// The key is a C string if `BY_NAME`, and otherwise a number of 32 bits.
unsafe fn entry<E: Entry, const BY_NAME: bool>(key: usize) -> Option<E> {
    // SAFETY: the caller passes a C string.
    let name = BY_NAME.then(|| unsafe { CStr::from_ptr(key as *const c_char) });
    ACCOUNTS.iter().find(|account| name.map_or(account.id == key as u32, |name| account.name == name)).map(E::of)
}

/// `getpwuid_r` and its three relatives.
pub(super) unsafe extern "C" fn find_into<E: Entry, const BY_NAME: bool>(
    key: usize,
    into: *mut E,
    _buffer: *mut c_char,
    _len: usize,
    found: *mut *mut E,
) -> i32 {
    // SAFETY: the caller passes such a key, and writable places for the entry and for its address.
    unsafe {
        found.write(std::ptr::null_mut());
        if let Some(entry) = entry::<E, BY_NAME>(key) {
            into.write(entry);
            found.write(into);
        }
    }
    0
}

/// `getpwuid` and its three relatives. The entry is never freed.
pub(super) unsafe extern "C" fn find<E: Entry, const BY_NAME: bool>(key: usize) -> Option<Box<E>> {
    // SAFETY: the caller passes such a key.
    unsafe { entry::<E, BY_NAME>(key) }.map(Box::new)
}

pub(super) extern "C" fn getlogin() -> *const c_char {
    NAME.as_ptr()
}
