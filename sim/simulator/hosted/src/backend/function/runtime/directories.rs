//! The functions on directories and paths that are not simply a system call.

use super::{call, heap, with_errno};
use crate::abi::library::REAL_PATH;
use libc::{c_char, dirent64};
use std::ptr::null_mut;

const BUFFER: usize = 4096;
const PATH_MAX: usize = libc::PATH_MAX as usize;

/// `DIR`.
#[repr(C, align(8))]
pub(super) struct Listing {
    /// With room for a whole `dirent64` at the last entry, for callers that copy one.
    entries: [u8; BUFFER + size_of::<dirent64>()],
    next: usize,
    end: usize,
    descriptor: i32,
}

pub(super) extern "C" fn fdopendir(descriptor: i32) -> *mut Listing {
    Box::into_raw(Box::new(Listing { entries: [0; _], next: 0, end: 0, descriptor }))
}

pub(super) unsafe extern "C" fn opendir(path: *const c_char) -> *mut Listing {
    // SAFETY: the only pointer is the caller's path, a C string.
    match with_errno(unsafe { call(libc::SYS_open, [path as usize, (libc::O_DIRECTORY | libc::O_CLOEXEC) as usize]) }) {
        -1 => null_mut(),
        descriptor => fdopendir(descriptor as i32),
    }
}

pub(super) unsafe extern "C" fn readdir(listing: &mut Listing) -> *mut dirent64 {
    let entries = listing.entries.as_mut_ptr();
    // SAFETY: the buffer has that size, and the call fills it with whole entries.
    unsafe {
        if listing.next == listing.end {
            let read = with_errno(call(libc::SYS_getdents64, [listing.descriptor as usize, entries as usize, BUFFER]));
            (listing.next, listing.end) = (0, read.max(0) as usize);
            if read <= 0 {
                return null_mut();
            }
        }
        let entry = entries.add(listing.next).cast::<dirent64>();
        listing.next += usize::from((*entry).d_reclen);
        entry
    }
}

pub(super) extern "C" fn rewinddir(listing: &mut Listing) {
    (listing.next, listing.end) = (0, 0);
    // SAFETY: `lseek` takes no pointer.
    unsafe { call(libc::SYS_lseek, [listing.descriptor as usize, 0, libc::SEEK_SET as usize]) };
}

pub(super) extern "C" fn dirfd(listing: &Listing) -> i32 {
    listing.descriptor
}

pub(super) unsafe extern "C" fn closedir(listing: *mut Listing) -> i32 {
    // SAFETY: `fdopendir` has boxed the listing, and the caller closes it once.
    with_errno(unsafe { call(libc::SYS_close, [Box::from_raw(listing).descriptor as usize]) }) as i32
}

pub(super) unsafe extern "C" fn getcwd(into: *mut u8, size: usize) -> *mut u8 {
    // SAFETY: the buffer has `size` bytes, whether it is the caller's or new. If `malloc` fails, the call rejects null.
    unsafe {
        let size = if into.is_null() && size == 0 { PATH_MAX } else { size };
        let into = if into.is_null() { heap::malloc(size) } else { into };
        if with_errno(call(libc::SYS_getcwd, [into as usize, size])) < 0 { null_mut() } else { into }
    }
}

/// It makes two calls, because shrunk files depend on the points at which threads may switch.
pub(super) unsafe extern "C" fn realpath(path: *const c_char, into: *mut u8) -> *mut u8 {
    let mut bytes = vec![0_u8; PATH_MAX];
    // SAFETY: the path is a C string. The caller's buffer has `PATH_MAX` bytes, and a new one the length of the result.
    unsafe {
        if with_errno(call(libc::SYS_access, [path as usize, libc::F_OK as usize])) < 0 {
            return null_mut();
        }
        let len = call(REAL_PATH, [path as usize, bytes.as_mut_ptr() as usize, PATH_MAX]);
        if with_errno(if len > PATH_MAX as isize { -libc::ENAMETOOLONG as isize } else { len }) < 0 {
            return null_mut();
        }
        let into = if into.is_null() { heap::malloc(len as usize) } else { into };
        if !into.is_null() {
            into.copy_from_nonoverlapping(bytes.as_ptr(), len as usize);
        }
        into
    }
}

pub(super) unsafe extern "C" fn remove(path: usize) -> isize {
    // SAFETY: the path is a C string.
    with_errno(unsafe {
        let result = call(libc::SYS_unlink, [path]);
        if result == -libc::EISDIR as isize { call(libc::SYS_rmdir, [path]) } else { result }
    })
}

pub(super) unsafe extern "C" fn utimes(path: usize, times: Option<&[libc::timeval; 2]>) -> isize {
    let precise =
        |time: libc::timeval| libc::timespec { tv_sec: time.tv_sec, tv_nsec: time.tv_usec.saturating_mul(1_000) };
    let times = times.map(|both| both.map(precise));
    let times = times.as_ref().map_or(0, |both| both.as_ptr() as usize);
    // SAFETY: the path is a C string, and the times are null or a local array.
    with_errno(unsafe { call(libc::SYS_utimensat, [libc::AT_FDCWD as usize, path, times, 0]) })
}

/// Also `fpathconf`: the limits are the same for all files.
pub(super) extern "C" fn pathconf(_: usize, name: i32) -> isize {
    match name {
        libc::_PC_NAME_MAX => 255,
        libc::_PC_PATH_MAX | libc::_PC_PIPE_BUF | libc::_PC_REC_XFER_ALIGN | libc::_PC_REC_MIN_XFER_SIZE => 4096,
        libc::_PC_LINK_MAX => 65_000,
        libc::_PC_FILESIZEBITS => 64,
        libc::_PC_NO_TRUNC | libc::_PC_CHOWN_RESTRICTED | libc::_PC_2_SYMLINKS => 1,
        _ => with_errno(-libc::EINVAL as isize),
    }
}

pub(super) unsafe extern "C" fn futimens(descriptor: usize, times: usize) -> isize {
    // SAFETY: `times` is null or points to two `timespec`s, and a null path selects the descriptor.
    with_errno(unsafe { call(libc::SYS_utimensat, [descriptor, 0, times, 0]) })
}

/// `CALL` takes a path or a descriptor, and fills a `statfs`.
pub(super) unsafe extern "C" fn statvfs<const CALL: i64>(subject: usize, into: *mut libc::statvfs) -> isize {
    // SAFETY: zero is valid for both structures. The call fills the local one, and the caller has room for the other.
    unsafe {
        let (mut it, mut all): (libc::statfs, libc::statvfs) = std::mem::zeroed();
        let result = with_errno(call(CALL, [subject, &raw mut it as usize]));
        (all.f_bsize, all.f_frsize, all.f_namemax) = (it.f_bsize as u64, it.f_frsize as u64, it.f_namelen as u64);
        (all.f_blocks, all.f_bfree, all.f_bavail) = (it.f_blocks, it.f_bfree, it.f_bavail);
        (all.f_files, all.f_ffree, all.f_favail) = (it.f_files, it.f_ffree, it.f_ffree);
        if result == 0 {
            into.write(all);
        }
        result
    }
}
