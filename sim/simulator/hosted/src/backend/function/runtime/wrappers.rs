//! Functions of the C library that make one system call, or none.

use super::{call, with_errno};
use crate::abi::PROCESSORS;
use crate::abi::private;
use libc::timespec;
use std::mem::MaybeUninit;

/// A function that is its system call. Registers without an argument are passed on too, and are ignored.
pub(super) unsafe extern "C" fn plain<const CALL: i64>(
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> isize {
    // SAFETY: `imports` binds this only to functions whose parameters are those of `CALL`.
    with_errno(unsafe { call(CALL, [a, b, c, d, e, f]) })
}

/// The same, for a system call whose last two arguments the function does not have.
pub(super) unsafe extern "C" fn short<const CALL: i64>(a: usize, b: usize, c: usize, d: usize) -> isize {
    // SAFETY: the caller's four arguments are the first of `CALL`, and zeros mean that there is no address.
    with_errno(unsafe { call(CALL, [a, b, c, d]) })
}

/// The same, for a function that returns its error number.
pub(super) unsafe extern "C" fn numbered<const CALL: i64>(a: usize, b: usize, c: usize, d: usize) -> isize {
    // SAFETY: `imports` binds this only to functions with the four parameters of `CALL`.
    -unsafe { call(CALL, [a, b, c, d]) }
}

/// `preadv2` or `pwritev2`. Linux takes a second word for the offset before the flags.
pub(super) unsafe extern "C" fn flagged<const CALL: i64>(
    a: usize,
    b: usize,
    c: usize,
    offset: usize,
    flags: usize,
) -> isize {
    // SAFETY: the caller's first three arguments are those of `CALL`.
    with_errno(unsafe { call(CALL, [a, b, c, offset, 0, flags]) })
}

/// A function that has nothing to do in a simulated process, or nothing to find.
pub(super) extern "C" fn zero() -> isize {
    0
}

pub(super) unsafe extern "C" fn syscall(
    number: i64,
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
    f: usize,
) -> isize {
    // SAFETY: the caller of `syscall` must pass what Linux requires for this number.
    with_errno(unsafe { call(number, [a, b, c, d, e, f]) })
}

/// Called by the stub of a function that is not simulated.
pub(super) unsafe extern "C" fn refuse(stub: usize) {
    // SAFETY: the call takes no pointer.
    unsafe { call(private::REFUSE, [stub]) };
}

pub(super) unsafe extern "C" fn posix_fallocate(descriptor: usize, offset: usize, len: usize) -> isize {
    // SAFETY: `fallocate` takes no pointer.
    -unsafe { call(libc::SYS_fallocate, [descriptor, 0, offset, len]) }
}

pub(super) unsafe extern "C" fn mkfifo(path: usize, mode: u32) -> isize {
    // SAFETY: the caller passes a C string.
    with_errno(unsafe { call(libc::SYS_mknod, [path, (mode | libc::S_IFIFO) as usize]) })
}

pub(super) unsafe extern "C" fn sched_getaffinity(process: usize, size: usize, set: usize) -> isize {
    // SAFETY: the caller's set has `size` writable bytes.
    with_errno(unsafe { call(libc::SYS_sched_getaffinity, [process, size, set]) }).min(0)
}

pub(super) unsafe extern "C" fn getentropy(into: usize, len: usize) -> isize {
    // SAFETY: the caller's buffer has `len` writable bytes.
    with_errno(unsafe { call(libc::SYS_getrandom, [into, len]) }).min(0)
}

pub(super) unsafe extern "C" fn usleep(micros: u32) -> isize {
    let span = timespec { tv_sec: i64::from(micros / 1_000_000), tv_nsec: i64::from(micros % 1_000_000) * 1_000 };
    // SAFETY: `span` outlives the call, and the pointer for the remaining time is null.
    with_errno(unsafe { call(libc::SYS_nanosleep, [&raw const span as usize]) })
}

pub(super) unsafe extern "C" fn sleep(seconds: u32) -> isize {
    let span = timespec { tv_sec: seconds.into(), tv_nsec: 0 };
    // SAFETY: `span` outlives the call, and the pointer for the remaining time is null.
    with_errno(unsafe { call(libc::SYS_nanosleep, [&raw const span as usize]) })
}

pub(super) extern "C" fn isatty() -> i32 {
    with_errno(-libc::ENOTTY as isize);
    0
}

pub(super) unsafe extern "C" fn gethostname(into: *mut u8, size: usize) -> isize {
    let name = super::handle::node() + "\0";
    if name.len() > size {
        return with_errno(-libc::ENAMETOOLONG as isize);
    }
    // SAFETY: the caller's buffer has `size` bytes, and the name is no longer.
    unsafe { into.copy_from_nonoverlapping(name.as_ptr(), name.len()) };
    0
}

pub(super) extern "C" fn sysconf(name: i32) -> isize {
    match name {
        libc::_SC_PAGESIZE => 4096,
        libc::_SC_NPROCESSORS_CONF | libc::_SC_NPROCESSORS_ONLN => PROCESSORS as isize,
        libc::_SC_PHYS_PAGES => 1 << 20,
        libc::_SC_AVPHYS_PAGES => 1 << 19,
        libc::_SC_CLK_TCK => 100,
        libc::_SC_HOST_NAME_MAX => 64,
        libc::_SC_IOV_MAX | libc::_SC_GETPW_R_SIZE_MAX | libc::_SC_GETGR_R_SIZE_MAX => 1024,
        libc::_SC_THREAD_KEYS_MAX => super::threads::KEYS_MAX as isize,
        libc::_SC_OPEN_MAX => soft_limit(libc::RLIMIT_NOFILE),
        libc::_SC_CHILD_MAX => soft_limit(libc::RLIMIT_NPROC),
        libc::_SC_SIGQUEUE_MAX => soft_limit(libc::RLIMIT_SIGPENDING),
        _ => with_errno(-libc::EINVAL as isize),
    }
}

fn soft_limit(resource: u32) -> isize {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: only a copy gets here, and the limit is a local variable.
    unsafe { call(libc::SYS_getrlimit, [resource as usize, &raw mut limit as usize]) };
    limit.rlim_cur as isize
}

/// The check of `_FORTIFY_SOURCE`.
pub(super) fn check_room(len: usize, room: usize) {
    const MESSAGE: &str = "*** buffer overflow detected ***\n";
    if len > room {
        // SAFETY: only a copy gets here, and the message has that length.
        unsafe {
            call(libc::SYS_write, [2, MESSAGE.as_ptr() as usize, MESSAGE.len()]);
            call(private::ABORT, []);
        }
    }
}

/// A fortified call whose third argument is a length. The size of the buffer is inserted as argument `ROOM`, from 0.
pub(super) unsafe extern "C" fn checked<const CALL: i64, const ROOM: usize>(
    a: usize,
    b: usize,
    c: usize,
    d: usize,
    e: usize,
) -> isize {
    check_room(c, [a, b, c, d, e][ROOM]);
    // SAFETY: without that size the arguments are the first of `CALL`, and zeros mean that there is no address.
    with_errno(unsafe { call(CALL, [a, b, c, if ROOM == 3 { e } else { d }]) })
}

/// Unlike the system call, it leaves the timeout as it is.
pub(super) unsafe extern "C" fn pselect(
    count: usize,
    reading: usize,
    writing: usize,
    failing: usize,
    timeout: Option<&timespec>,
    mask: usize,
) -> isize {
    let mut timeout = timeout.copied();
    let timeout = timeout.as_mut().map_or(0, |copy| std::ptr::from_mut(copy) as usize);
    let mask = [mask, size_of::<u64>()];
    // SAFETY: the sets are the caller's, and the other two pointers are to local variables.
    with_errno(unsafe { call(libc::SYS_pselect6, [count, reading, writing, failing, timeout, mask.as_ptr() as usize]) })
}

pub(super) unsafe extern "C" fn getpriority(which: usize, who: usize) -> isize {
    // SAFETY: the call takes no pointer.
    let result = unsafe { call(libc::SYS_getpriority, [which, who]) };
    if result < 0 { with_errno(result) } else { 20 - result }
}

pub(super) unsafe extern "C" fn nice(by: i32) -> isize {
    // SAFETY: neither call takes a pointer.
    unsafe {
        let wanted = (getpriority(0, 0) + by as isize).min(19);
        if call(libc::SYS_setpriority, [0, 0, wanted as usize]) < 0 {
            with_errno(-libc::EPERM as isize)
        } else {
            wanted
        }
    }
}

/// Computing takes no virtual time, so there is no load.
pub(super) unsafe extern "C" fn getloadavg(into: *mut f64, count: i32) -> i32 {
    let count = count.clamp(0, 3);
    // SAFETY: the caller's array has at least that many elements.
    unsafe { into.write_bytes(0, count as usize) };
    count
}

pub(super) extern "C" fn get_nprocs() -> usize {
    PROCESSORS
}

/// glibc's own would allocate the text for an unknown number.
pub(super) extern "C" fn strerror(number: i32) -> *const libc::c_char {
    unsafe extern "C" {
        /// The GNU form, which uses the buffer only for such a text.
        fn strerror_r(number: i32, buffer: *mut libc::c_char, len: usize) -> *const libc::c_char;
    }
    thread_local!(static UNKNOWN: std::cell::Cell<[libc::c_char; 32]> = const { std::cell::Cell::new([0; _]) });
    // SAFETY: the buffer has that length, and lasts as long as the thread.
    UNKNOWN.with(|buffer| unsafe { strerror_r(number, buffer.as_ptr().cast(), size_of_val(buffer)) })
}

/// glibc's own would allocate from the heap of the real process.
pub(super) unsafe extern "C" fn qsort(
    base: *mut MaybeUninit<u8>,
    count: usize,
    size: usize,
    compare: unsafe extern "C" fn(*const u8, *const u8) -> i32,
) {
    if count * size == 0 {
        return;
    }
    // SAFETY: the array has `count * size` bytes, some of which may be padding. It is written only after the sorted copy
    // is complete, and `compare` must not change it.
    unsafe {
        let mut all: Vec<_> = std::slice::from_raw_parts(base, count * size).chunks(size).collect();
        all.sort_by(|a, b| compare(a.as_ptr().cast(), b.as_ptr().cast()).cmp(&0));
        base.copy_from_nonoverlapping(all.concat().as_ptr(), count * size);
    }
}
