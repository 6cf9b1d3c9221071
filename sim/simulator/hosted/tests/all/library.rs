//! Functions of the C library that bundled C code uses.

#![allow(unsafe_code, clippy::wildcard_imports, reason = "the programs call the C library themselves")]

use crate::conformance::{Notes, conform};
use crate::harness::{alone, failure, said, say};
use libc::*;
use std::ffi::{CStr, CString};
use std::mem::zeroed;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::ptr::null_mut;

conform!(formats, streams, dates, selecting, small_questions);

unsafe extern "C" {
    static stderr: *mut FILE;
    fn asprintf(result: *mut *mut c_char, format: *const c_char, ...) -> i32;
    fn __snprintf_chk(into: *mut c_char, size: usize, flag: i32, room: usize, format: *const c_char, ...) -> i32;
    fn __sprintf_chk(into: *mut c_char, flag: i32, room: usize, format: *const c_char, ...) -> i32;
}

fn formats(_: &Path, notes: &mut Notes) {
    let mut room = [0; 64];
    let into = room.as_mut_ptr();
    // SAFETY: the arguments match the formats, and the texts fit or are cut.
    unsafe {
        let mut note = |len: i32| notes.value("text", (len, CStr::from_ptr(into)));
        note(sprintf(into, c"%d %s %.2f %d %d %d %d %g".as_ptr(), 1, c"a".as_ptr(), 0.5, 2, 3, 4, 5, 1e9));
        note(snprintf(into, 9, c"%.*f".as_ptr(), 2_000_000, 1.5));
        note(__snprintf_chk(into, 64, 1, 64, c"%2$d %1$d".as_ptr(), 1, 2));
        note(__sprintf_chk(into, 1, 64, c"%x%%".as_ptr(), 255));
        let mut new = null_mut();
        notes.value("new", (asprintf(&raw mut new, c"%0100d".as_ptr(), 7), CStr::from_ptr(new)));
        free(new.cast());
    }
}

fn streams(folder: &Path, notes: &mut Notes) {
    let path = CString::new(folder.join("file").to_str().unwrap()).unwrap();
    let mut room = [0; 16];
    // SAFETY: the texts are C strings, the buffer is large enough, and the stream is open.
    unsafe {
        notes.value("absent", (fopen(path.as_ptr(), c"r".as_ptr()), CStr::from_ptr(strerror(*__errno_location()))));
        let file = fopen(path.as_ptr(), c"w+".as_ptr());
        notes.value(
            "write",
            (fprintf(file, c"%d\n".as_ptr(), 42), fwrite(c"abcd".as_ptr().cast(), 2, 2, file), fputc(65, file)),
        );
        notes.value("seek", (fflush(file), ftell(file), fseek(file, 0, SEEK_SET)));
        notes.value("line", CStr::from_ptr(fgets(room.as_mut_ptr(), 16, file)));
        notes.value("rest", (fread(room.as_mut_ptr().cast(), 2, 8, file), feof(file), ferror(file), fgetc(file)));
        notes.value("end", (fclose(file), remove(path.as_ptr())));
    }
}

fn dates(_: &Path, notes: &mut Notes) {
    let mut room = [0; 99];
    // SAFETY: zero is a valid `tm`, and the buffer has that length.
    unsafe {
        let mut date = zeroed();
        for seconds in (-40..40).map(|nth| nth * 1_999_999_937).chain([-1, 951_782_400, 1_767_225_599, 4_107_542_400]) {
            strftime(room.as_mut_ptr(), 99, c"%c %j %V %z %Z %%s".as_ptr(), gmtime_r(&seconds, &raw mut date));
            (date.tm_mon, date.tm_mday) = (date.tm_mon - 17, 70);
            notes.value("date", (CStr::from_ptr(room.as_ptr()), timegm(&raw mut date), date.tm_yday));
        }
        notes.value("too late", gmtime_r(&i64::MAX, &raw mut date));
        strftime(room.as_mut_ptr(), 99, c"%s".as_ptr(), localtime_r(&1_000_000, &raw mut date));
        notes.value("local", (CStr::from_ptr(room.as_ptr()), mktime(&raw mut date)));
    }
}

fn selecting(_: &Path, notes: &mut Notes) {
    let (reader, writer) = std::io::pipe().unwrap();
    let descriptor = reader.as_raw_fd();
    // SAFETY: zero is an empty set, and the pointers are to local variables.
    unsafe {
        let mut set = zeroed();
        let set = &raw mut set;
        let mut timeout = timeval { tv_sec: 0, tv_usec: 2_000 };
        FD_SET(descriptor, set);
        let count = select(descriptor + 1, set, null_mut(), null_mut(), &raw mut timeout);
        notes.value("silent", (count, FD_ISSET(descriptor, set), timeout.tv_usec));
        let closer = std::thread::spawn(move || drop(writer));
        FD_SET(descriptor, set);
        let count = pselect(descriptor + 1, set, null_mut(), null_mut(), null_mut(), null_mut());
        notes.value("closed", (count, FD_ISSET(descriptor, set)));
        closer.join().unwrap();
    }
}

fn small_questions(_: &Path, notes: &mut Notes) {
    // SAFETY: the texts are C strings, and both accounts exist.
    unsafe {
        srand(7);
        notes.value("random", [rand(), rand()]);
        notes.value("error", CStr::from_ptr(strerror(9_999)));
        notes.value("root", ((*getpwnam(c"root".as_ptr())).pw_uid, CStr::from_ptr((*getgrgid(0)).gr_name)));
        notes.value("limits", (pathconf(c"/".as_ptr(), _PC_NAME_MAX), sched_get_priority_max(SCHED_FIFO)));
        notes.value("interfaces", [c"lo", c"absent"].map(|name| if_nametoindex(name.as_ptr())));
        notes.value("first interface", CStr::from_ptr(if_indextoname(1, [0; IF_NAMESIZE].as_mut_ptr())));
    }
}

#[test]
fn a_node_knows_its_interfaces_and_has_no_privileges() {
    // SAFETY: the list is valid until it is freed, and the buffer has that length.
    let program = || unsafe {
        let mut first = null_mut();
        getifaddrs(&raw mut first);
        for entry in std::iter::successors(first.as_ref(), |entry| entry.ifa_next.as_ref()) {
            let mut name = [0; 64];
            let len = if i32::from((*entry.ifa_addr).sa_family) == AF_INET { 16 } else { 28 };
            assert_eq!(getnameinfo(entry.ifa_addr, len, name.as_mut_ptr(), 64, null_mut(), 0, 0), 0);
            say([entry.ifa_name, name.as_mut_ptr()].map(|text| CStr::from_ptr(text)));
        }
        freeifaddrs(first);
        assert_eq!([nice(5), setpriority(PRIO_PROCESS, 0, 0), getpriority(PRIO_PROCESS, 0), setuid(0)], [5, -1, 5, -1]);
        assert_eq!((getxattr(c"/".as_ptr(), c"user.a".as_ptr(), null_mut(), 0), *__errno_location()), (-1, ENOTSUP));
    };
    assert_eq!(said(&alone(program), 0), [r#"["lo", "localhost"]"#, r#"["eth0", "program-0"]"#].repeat(2));
}

#[test]
fn output_is_kept_and_a_fortified_call_aborts() {
    // SAFETY: the arguments match the formats, and the last call knows the size of its buffer.
    let report = failure(&alone(|| unsafe {
        printf(c"%d ".as_ptr(), 1);
        fprintf(stderr, c"%d ".as_ptr(), 2);
        __sprintf_chk([0; 4].as_mut_ptr(), 1, 4, c"%d".as_ptr(), 1_000);
    }));
    assert!(report.contains("1 2 *** buffer overflow"), "{report}");
}
