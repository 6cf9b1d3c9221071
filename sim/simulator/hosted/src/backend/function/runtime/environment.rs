//! Arguments and environment variables. A process has only those of its scenario, so that a run is the same on every machine.

use super::heap;
use crate::setup::Setup;
use libc::c_char;
use std::ffi::{CStr, CString};
use std::ptr::null_mut;

static mut NONE: [*mut c_char; 1] = [null_mut()];
/// `environ`. Its arrays and texts are never freed, because the program may still point to them.
static mut ENVIRON: *mut *mut c_char = (&raw mut NONE).cast();

/// Sets the variables of a process that has a heap and no other thread yet. Returns its `argv`.
pub(super) unsafe fn begin(setup: &Setup) -> *const *const c_char {
    // SAFETY: the heap is ready, and no other thread runs during the assignment.
    unsafe {
        ENVIRON = copy(&setup.env);
        copy(&setup.args).cast()
    }
}

/// An array of copies that ends with a null pointer. It is no `Vec`, because the program's own allocator may need its
/// constructor first.
unsafe fn copy(texts: &[CString]) -> *mut *mut c_char {
    // SAFETY: the array is zeroed, and has room for each text and the null pointer.
    unsafe {
        let array: *mut *mut c_char = heap::calloc(texts.len() + 1, size_of::<*mut c_char>()).cast();
        for (nth, text) in texts.iter().enumerate() {
            array.add(nth).write(heap::strdup(text.as_ptr().cast()).cast());
        }
        array
    }
}

pub(super) fn environ() -> usize {
    &raw const ENVIRON as usize
}

pub(super) fn variables() -> *const *mut c_char {
    // SAFETY: only one thread of the process runs at a time, and nothing holds a reference to the static.
    unsafe { ENVIRON }
}

fn entries() -> impl Iterator<Item = *mut c_char> {
    // SAFETY: the array ends with a null pointer.
    (0..).map(|nth| unsafe { *variables().add(nth) }).take_while(|entry| !entry.is_null())
}

/// The value in `entry`, if it is for `name`.
unsafe fn value(entry: *mut c_char, name: *const c_char) -> Option<*mut c_char> {
    // SAFETY: both end with a zero byte.
    let (entry, name) = unsafe { (CStr::from_ptr(entry).to_bytes_with_nul(), CStr::from_ptr(name).to_bytes()) };
    Some(entry.strip_prefix(name)?.strip_prefix(b"=")?.as_ptr().cast_mut().cast())
}

unsafe fn replace(name: *const c_char, entry: Option<*mut c_char>) -> i32 {
    // SAFETY: the name and all entries are C strings, and no other thread runs during the assignment.
    unsafe {
        let others = entries().filter(|other| value(*other, name).is_none());
        ENVIRON = others.chain(entry).chain([null_mut()]).collect::<Vec<_>>().leak().as_mut_ptr();
    }
    0
}

pub(super) unsafe extern "C" fn getenv(name: *const c_char) -> *mut c_char {
    // SAFETY: the caller passes a C string, and every entry is one.
    entries().find_map(|entry| unsafe { value(entry, name) }).unwrap_or(null_mut())
}

pub(super) unsafe extern "C" fn setenv(name: *const c_char, value: *const c_char, overwrites: i32) -> i32 {
    // SAFETY: the caller passes two C strings, and the new entry ends with the zero byte of the value.
    unsafe {
        if overwrites == 0 && !getenv(name).is_null() {
            return 0;
        }
        let entry = [CStr::from_ptr(name).to_bytes(), b"=", CStr::from_ptr(value).to_bytes_with_nul()].concat();
        replace(name, Some(heap::strdup(entry.as_ptr().cast()).cast()))
    }
}

pub(super) unsafe extern "C" fn unsetenv(name: *const c_char) -> i32 {
    // SAFETY: the caller passes a C string.
    unsafe { replace(name, None) }
}
