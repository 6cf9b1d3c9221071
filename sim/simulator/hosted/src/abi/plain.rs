//! The types that may be copied to and from a program's memory.

/// Plain data.
///
/// # Safety
/// Every bit pattern is a valid value, and every byte belongs to a field.
pub(crate) unsafe trait Plain: Copy {}

macro_rules! plain {
    ($($type:ty),+) => { $(unsafe impl Plain for $type {})+ };
}

// SAFETY: integers have neither invalid values nor padding.
plain!(u8, i32, u32, u64, usize);
// SAFETY: each consists of integers of one size.
plain!(libc::itimerspec, libc::rlimit, libc::rusage, libc::timespec, libc::timeval, libc::utsname);
// SAFETY: each consists of integers. On x86-64 `epoll_event` is packed, and the others have a field for every gap.
plain!(libc::epoll_event, libc::pollfd, libc::stat, libc::statfs64, libc::statx, Flock, SystemInfo);
// SAFETY: an array has no bytes but those of its elements.
unsafe impl<T: Plain, const N: usize> Plain for [T; N] {}

#[inline]
pub fn zeroed<T: Plain>() -> T {
    // SAFETY: zero is one of the bit patterns, which are all valid.
    unsafe { std::mem::zeroed() }
}

/// `struct flock`, with fields for its padding.
#[derive(Clone, Copy)]
#[repr(C)]
pub(crate) struct Flock {
    pub l_type: i16,
    pub l_whence: i16,
    pub gap: u32,
    pub l_start: i64,
    pub l_len: i64,
    pub l_pid: i32,
    pub tail: u32,
}

/// `struct sysinfo`, with fields for its padding.
#[derive(Clone, Copy)]
#[repr(C)]
pub(crate) struct SystemInfo {
    pub uptime_and_loads: [u64; 4],
    pub totalram: u64,
    pub freeram: u64,
    pub other_counts: [u64; 7],
    pub mem_unit: u32,
    pub tail: u32,
}

const _: () = assert!(size_of::<Flock>() == size_of::<libc::flock>());
const _: () = assert!(size_of::<SystemInfo>() == size_of::<libc::sysinfo>());
// The program's buffer has the size of Linux, whichever fields the crate `libc` knows.
const _: () = assert!(size_of::<libc::statx>() == 256);
