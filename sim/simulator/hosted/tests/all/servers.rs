//! The calls that packaged servers rely on, made through the C library.

#![allow(unsafe_code, clippy::wildcard_imports, reason = "the programs call the C library themselves")]

use crate::conformance::{Notes, conform};
use crate::harness::{alone, said, say};
use libc::*;
use std::collections::BTreeSet;
use std::ffi::CString;
use std::fs::File;
use std::io::{Read, Write};
use std::mem::zeroed;
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;
use std::ptr::null_mut;

conform!(copies, vectors_with_flags, watches, descriptors_of_timers_and_signals, netlink, bad_flags);

/// Calls a function, and notes its result.
macro_rules! note {
    ($notes:ident, $function:ident $arguments:tt) => {
        let result = usize::try_from($function $arguments).map_err(|_| std::io::Error::last_os_error());
        $notes.result(stringify!($function), result);
    };
}

fn c_path(path: &Path) -> CString {
    CString::new(path.as_os_str().as_bytes()).unwrap()
}

fn copies(folder: &Path, notes: &mut Notes) {
    std::fs::write(folder.join("from"), "abcdefgh").unwrap();
    let (from, to) = (File::open(folder.join("from")).unwrap(), File::create(folder.join("to")).unwrap());
    let [first, second] = [(); 2].map(|()| std::io::pipe().unwrap());
    let (source, sink) = (from.as_raw_fd(), to.as_raw_fd());
    let mut offset = 2;
    // SAFETY: each pointer is null or to a local offset.
    unsafe {
        note!(notes, sendfile(first.1.as_raw_fd(), source, &raw mut offset, 3));
        note!(notes, tee(first.0.as_raw_fd(), second.1.as_raw_fd(), 3, 0));
        note!(notes, splice(second.0.as_raw_fd(), null_mut(), sink, null_mut(), 3, 0));
        note!(notes, copy_file_range(source, null_mut(), sink, null_mut(), 2, 0));
    }
    notes.value("copied", (offset, std::fs::read_to_string(folder.join("to")).unwrap()));
}

fn vectors_with_flags(folder: &Path, notes: &mut Notes) {
    let mut file = File::create_new(folder.join("file")).unwrap();
    file.write_all(b"ab").unwrap();
    let mut bytes = *b"cd";
    let part = iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    // SAFETY: the vector describes a local array.
    unsafe {
        note!(notes, pwritev2(file.as_raw_fd(), &raw const part, 1, 0, RWF_APPEND));
        note!(notes, preadv2(file.as_raw_fd(), &raw const part, 1, -1, 0));
    }
    notes.value("contents", (bytes, std::fs::read_to_string(folder.join("file")).unwrap()));
}

fn watches(folder: &Path, notes: &mut Notes) {
    let mut event = [0; 64];
    // SAFETY: the paths are C strings, and nothing else owns the descriptor.
    unsafe {
        let mut watcher = File::from_raw_fd(inotify_init1(IN_NONBLOCK));
        note!(notes, inotify_add_watch(watcher.as_raw_fd(), c_path(folder).as_ptr(), IN_CREATE));
        note!(notes, mkfifo(c_path(&folder.join("pipe")).as_ptr(), 0o600));
        notes.result("read", watcher.read(&mut event));
        note!(notes, inotify_rm_watch(watcher.as_raw_fd(), 1));
    }
    notes.value("event", event);
    notes.value("is a named pipe", folder.join("pipe").metadata().unwrap().file_type().is_fifo());
}

fn descriptors_of_timers_and_signals(_: &Path, notes: &mut Notes) {
    let mut info = [0; size_of::<signalfd_siginfo>()];
    // SAFETY: the pointers are to local variables, for which zero is valid, and nothing else owns the descriptors.
    unsafe {
        let timer = File::from_raw_fd(timerfd_create(CLOCK_MONOTONIC, 0));
        let mut setting = itimerspec { it_interval: timespec { tv_sec: 7, tv_nsec: 0 }, ..zeroed() };
        note!(notes, timerfd_gettime(timer.as_raw_fd(), &raw mut setting));
        notes.value("interval", setting.it_interval.tv_sec);
        let mut set = zeroed();
        sigaddset(&raw mut set, SIGURG);
        note!(notes, pthread_sigmask(SIG_BLOCK, &raw const set, null_mut()));
        let mut signals = File::from_raw_fd(signalfd(-1, &raw const set, SFD_NONBLOCK));
        note!(notes, raise(SIGURG));
        notes.result("read", signals.read(&mut info));
    }
    notes.value("signal", &info[..4]);
}

fn netlink(_: &Path, notes: &mut Notes) {
    let socket = socket2::Socket::new(AF_NETLINK.into(), SOCK_RAW.into(), Some(NETLINK_ROUTE.into()));
    notes.result("socket", socket.map(drop));
}

fn bad_flags(_: &Path, notes: &mut Notes) {
    // SAFETY: no call takes a pointer.
    unsafe {
        note!(notes, epoll_create1(1));
        note!(notes, eventfd(0, 4));
        note!(notes, inotify_init1(1));
    }
}

#[test]
fn the_process_id_of_a_function_is_often_the_same_and_otherwise_new() {
    let sim = alone(|| say(std::process::id()));
    let ids = BTreeSet::from_iter((0..16).flat_map(|seed| said(&sim, seed)));
    assert!((3..15).contains(&ids.len()), "{ids:?}");
}
