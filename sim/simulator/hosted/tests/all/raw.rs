//! Calls that the standard library does not make, and unusual pointers. A wrong row of the decoder shows here.

#![allow(unsafe_code, clippy::wildcard_imports, reason = "the programs make system calls themselves")]

use crate::conformance::{Notes, conform};
use libc::*;
use std::fs::File;
use std::mem::zeroed;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

conform!(
    null_and_overlapping_buffers,
    calls_relative_to_a_directory,
    structures_are_filled_to_their_size,
    a_loop_that_counts_in_memory_ends,
    bad_optional_pointers,
    descriptors_close_on_exec_only_if_asked,
    queued_signals_keep_their_senders
);

/// Makes a system call, and notes its result.
macro_rules! note {
    ($notes:ident, $call:ident $(, $argument:expr)*) => {
        let result = syscall($call $(, $argument as usize)*);
        $notes.result(stringify!($call), usize::try_from(result).map_err(|_| std::io::Error::last_os_error()));
    };
}

fn null_and_overlapping_buffers(_: &Path, notes: &mut Notes) {
    let pair = UnixDatagram::pair().unwrap();
    let socket = pair.0.as_raw_fd();
    pair.1.send(b"abcdefgh").unwrap();
    let mut bytes = [0_u8; 4];
    let mut parts = [iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: 3 }; 2];
    // SAFETY: each pointer is null or to a local variable of the given length, and zero is a valid `msghdr`.
    unsafe {
        note!(notes, SYS_write, socket, 0, 1);
        note!(notes, SYS_sendmsg, socket, 0, 0);
        note!(notes, SYS_recvmsg, socket, 0, 0);
        note!(notes, SYS_recvmsg, -1_i32, 0, 0);
        note!(notes, SYS_readv, socket, 0, 1);
        note!(notes, SYS_readv, socket, &raw const parts, 2_000);
        note!(notes, SYS_getsockname, socket, 0, 0);
        note!(notes, SYS_open, 0, O_RDONLY);
        note!(notes, SYS_pipe, 0);
        let mut request = pollfd { fd: socket, events: POLLIN, revents: 0 };
        note!(notes, SYS_ppoll, &raw mut request, 1, 0, 0, 0);
        let mut header = msghdr { msg_iov: parts.as_mut_ptr(), msg_iovlen: 2, ..zeroed() };
        note!(notes, SYS_recvmsg, socket, &raw mut header, 0);
        notes.value("received", (request.revents, bytes, header.msg_flags));
        let mut len = 1_u32;
        note!(notes, SYS_getsockname, socket, &raw mut bytes, &raw mut len);
        notes.value("truncated name", (bytes, len));
    }
}

fn calls_relative_to_a_directory(folder: &Path, notes: &mut Notes) {
    std::fs::write(folder.join("a"), "text").unwrap();
    let directory = File::open(folder).unwrap();
    let at = directory.as_raw_fd();
    let [a, b, c] = [c"a", c"b", c"c"].map(|name| name.as_ptr());
    let times = [timespec { tv_sec: 7, tv_nsec: 0 }; 2];
    // SAFETY: the names are C strings, the other pointers are to local variables, and zero is a valid `stat`.
    unsafe {
        note!(notes, SYS_linkat, at, a, at, b, 0);
        note!(notes, SYS_renameat2, at, a, at, b, RENAME_NOREPLACE);
        note!(notes, SYS_renameat, at, b, at, c);
        note!(notes, SYS_mkdirat, at, b, 0o700);
        note!(notes, SYS_unlinkat, at, b, AT_REMOVEDIR);
        note!(notes, SYS_fchmodat, at, c, 0o640);
        note!(notes, SYS_fchownat, at, c, -1_i32, -1_i32, 0);
        note!(notes, SYS_faccessat, at, c, X_OK);
        note!(notes, SYS_utimensat, at, c, &raw const times, 0);
        let mut found: stat = zeroed();
        note!(notes, SYS_newfstatat, at, a, &raw mut found, 0);
        notes.value("stat", (found.st_size, found.st_mode, found.st_nlink, found.st_mtime));
    }
}

fn structures_are_filled_to_their_size(_: &Path, notes: &mut Notes) {
    let mut room = [0xAA_u8; 512];
    let at = &raw mut room as usize;
    let root = c"/".as_ptr() as usize;
    for (call, [a, b, c, d, e]) in [
        (SYS_uname, [at, 0, 0, 0, 0]),
        (SYS_sysinfo, [at, 0, 0, 0, 0]),
        (SYS_getrusage, [0, at, 0, 0, 0]),
        (SYS_prlimit64, [0, RLIMIT_NOFILE as usize, 0, at, 0]),
        (SYS_getcpu, [at, 0, 0, 0, 0]),
        (SYS_time, [at, 0, 0, 0, 0]),
        (SYS_gettimeofday, [at, 0, 0, 0, 0]),
        (SYS_clock_getres, [0, at, 0, 0, 0]),
        (SYS_stat, [root, at, 0, 0, 0]),
        (SYS_statfs, [root, at, 0, 0, 0]),
        (SYS_statx, [0, root, 0, 0, at]),
    ] {
        // SAFETY: `at` is the address of `room`, which is larger than each of the structures.
        let written = unsafe {
            assert!(syscall(call, a, b, c, d, e) >= 0, "call {call}");
            (at as *mut [u8; 512]).replace([0xAA; 512])
        };
        notes.value("last byte", (call, written.iter().rposition(|byte| *byte != 0xAA)));
    }
}

fn bad_optional_pointers(_: &Path, notes: &mut Notes) {
    const BAD: usize = 8;
    let mut zeros = [0_u64; 2];
    let zeros = &raw mut zeros;
    // SAFETY: each pointer is null, unmapped, or to enough zeros for a timeout, a futex or a set of signals.
    unsafe {
        note!(notes, SYS_clock_gettime, CLOCK_MONOTONIC, BAD);
        note!(notes, SYS_clock_getres, CLOCK_MONOTONIC, BAD);
        note!(notes, SYS_gettimeofday, 0, BAD);
        note!(notes, SYS_time, BAD);
        note!(notes, SYS_getcpu, 0, BAD, 0);
        note!(notes, SYS_getrlimit, RLIMIT_NOFILE, 0);
        note!(notes, SYS_prlimit64, 0, RLIMIT_NOFILE, BAD, 0);
        note!(notes, SYS_rt_sigaction, SIGUSR1, BAD, 0, 8);
        note!(notes, SYS_rt_sigprocmask, SIG_BLOCK, 0, BAD, 8);
        note!(notes, SYS_rt_sigtimedwait, zeros, 0, BAD, 8);
        note!(notes, SYS_futex, zeros, FUTEX_WAIT, 0, BAD);
        note!(notes, SYS_select, 0, 0, 0, 0, BAD);
        note!(notes, SYS_ppoll, 0, 0, zeros, BAD, 8);
        note!(notes, SYS_pselect6, 0, 0, 0, 0, zeros, BAD);
    }
}

fn descriptors_close_on_exec_only_if_asked(_: &Path, notes: &mut Notes) {
    for flags in [0, EFD_CLOEXEC] {
        // SAFETY: the calls take no pointer, and the descriptor is new.
        unsafe {
            let descriptor = eventfd(0, flags);
            note!(notes, SYS_fcntl, descriptor, F_GETFD);
            note!(notes, SYS_dup2, descriptor, i32::MAX);
            close(descriptor);
        }
    }
}

fn queued_signals_keep_their_senders(_: &Path, notes: &mut Notes) {
    let signals = [SIGRTMIN() + 5, SIGWINCH];
    let (set, now) = (signals.iter().map(|signal| 1 << (signal - 1)).sum::<u64>(), [0_u64; 2]);
    // SAFETY: the pointers are to local variables, and the signals go only to this thread, which blocks them.
    unsafe {
        note!(notes, SYS_rt_sigprocmask, SIG_BLOCK, &raw const set, 0, 8);
        for signal in signals.repeat(2) {
            note!(notes, SYS_tgkill, getpid(), syscall(SYS_gettid), signal);
        }
        for _ in 0..4 {
            let mut info: siginfo_t = zeroed();
            note!(notes, SYS_rt_sigtimedwait, &raw const set, &raw mut info, &raw const now, 8);
            notes.value("sender", (info.si_code, (info.si_pid(), info.si_uid()) == (getpid(), getuid())));
        }
    }
}

/// Each round leaves the same registers and flags, and the loop lasts for several ticks of the spin detector.
fn a_loop_that_counts_in_memory_ends(_: &Path, notes: &mut Notes) {
    let mut count = -4_000_000_i64 << 8;
    // SAFETY: the loop changes only the local variable.
    unsafe { std::arch::asm!("2: add qword ptr [{}], 256; lfence; jnz 2b", in(reg) &raw mut count) };
    notes.value("count", count);
}
