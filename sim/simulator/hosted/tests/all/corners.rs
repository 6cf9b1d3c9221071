//! Corners of Linux and of the C library that few programs visit.

#![allow(unsafe_code, clippy::wildcard_imports, reason = "the programs call the C library themselves")]

use crate::conformance::{Notes, conform};
use crate::harness::{alone, said, say};
use libc::*;
use std::fs::File;
use std::io::{self, Read, Write};
use std::mem::zeroed;
use std::net::{TcpListener, TcpStream};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::ptr::{null, null_mut};
use std::sync::atomic::{AtomicI32, Ordering::SeqCst};
use std::thread::{sleep, spawn};
use std::time::Duration;

conform!(
    edges_and_nested_epolls,
    an_accepted_connection_keeps_its_port,
    closing_a_duplicate_drops_the_locks,
    mappings_shrink_and_grow,
    small_calls,
    keys_are_used_again,
    a_robust_mutex_locks,
    each_thread_has_its_own_rounding,
    signals_reach_their_handlers,
);

fn checked(result: impl TryInto<usize>) -> io::Result<usize> {
    result.try_into().map_err(|_| io::Error::last_os_error())
}

fn edges_and_nested_epolls(_: &Path, notes: &mut Notes) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let mut accepted = listener.accept().unwrap().0;
    accepted.write_all(b"x").unwrap();
    // SAFETY: each pointer is to a local variable of the right type.
    unsafe {
        let [outer, inner] = [epoll_create1(0), epoll_create1(0)];
        let mut event = epoll_event { events: (EPOLLIN | EPOLLET) as u32, u64: 0 };
        epoll_ctl(outer, EPOLL_CTL_ADD, client.as_raw_fd(), &raw mut event);
        notes.value("the edge", epoll_wait(outer, &raw mut event, 1, -1));
        client.set_ttl(9).unwrap();
        notes.value("edges after an option", epoll_wait(outer, &raw mut event, 1, 0));

        let mut counter = File::from_raw_fd(eventfd(1, 0));
        event.events = EPOLLIN as u32;
        epoll_ctl(inner, EPOLL_CTL_ADD, counter.as_raw_fd(), &raw mut event);
        let mut asked = pollfd { fd: inner, events: POLLIN, revents: 0 };
        notes.value("with an event", poll(&raw mut asked, 1, 0));
        counter.read_exact(&mut [0; 8]).unwrap();
        notes.value("after it is drained", poll(&raw mut asked, 1, 0));
        notes.result("nested", checked(epoll_ctl(outer, EPOLL_CTL_ADD, inner, &raw mut event)));
        notes.result("in a circle", checked(epoll_ctl(inner, EPOLL_CTL_ADD, outer, &raw mut event)));
        notes.value("closed", [close(outer), close(inner)]);
    }
}

fn an_accepted_connection_keeps_its_port(_: &Path, notes: &mut Notes) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let _client = TcpStream::connect(address).unwrap();
    let _accepted = listener.accept().unwrap();
    drop(listener);
    for reuses in [false, true] {
        let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
        socket.set_reuse_address(reuses).unwrap();
        notes.result("bind", socket.bind(&address.into()));
    }
}

fn closing_a_duplicate_drops_the_locks(folder: &Path, notes: &mut Notes) {
    let [first, second] = [(); 2].map(|()| File::create(folder.join("locked")).unwrap());
    // SAFETY: zero is a valid `flock`, which covers the whole file.
    unsafe {
        let lock = flock { l_type: F_WRLCK as i16, ..zeroed() };
        notes.result("locked", checked(fcntl(first.as_raw_fd(), F_SETLK, &raw const lock)));
        notes.result("a rival", checked(fcntl(second.as_raw_fd(), F_OFD_SETLK, &raw const lock)));
        drop(first.try_clone());
        notes.result("the rival again", checked(fcntl(second.as_raw_fd(), F_OFD_SETLK, &raw const lock)));
    }
}

fn mappings_shrink_and_grow(_: &Path, notes: &mut Notes) {
    let flags = MAP_PRIVATE | MAP_ANONYMOUS;
    // SAFETY: it touches only its own mapping.
    unsafe {
        let at = mmap(null_mut(), 3 << 12, PROT_READ | PROT_WRITE, flags, -1, 0);
        at.cast::<u8>().write(7);
        notes.value("shrinks in place", mremap(at, 3 << 12, 1 << 12, 0) == at);
        let taken = mmap(at, 1 << 12, PROT_READ, flags | MAP_FIXED_NOREPLACE, -1, 0);
        notes.result("no replacing", checked(taken as isize));
        let grown = mremap(at, 1 << 12, 1 << 20, MREMAP_MAYMOVE);
        notes.value("grows", (grown.cast::<u8>().read(), grown.cast::<u8>().add(1 << 19).read()));
        notes.result("unaligned", checked(munmap(grown.add(1), 1)));
        notes.result("unmapped", checked(munmap(grown, 1 << 20)));
    }
}

fn small_calls(folder: &Path, notes: &mut Notes) {
    let mut bytes = [1; 4];
    File::open("/dev/zero").unwrap().read_exact(&mut bytes).unwrap();
    notes.value("/dev/zero", bytes);
    let file = File::options().write(true).create_new(true).custom_flags(O_DSYNC).open(folder.join("f")).unwrap();
    // SAFETY: each pointer is null or to a local variable of the right type.
    unsafe {
        notes.value("O_DSYNC", fcntl(file.as_raw_fd(), F_GETFL) & O_SYNC);
        let mut time: timespec = zeroed();
        notes.result("an unknown clock", checked(clock_gettime(99, &raw mut time)));
        notes.result("no time of day", checked(syscall(SYS_gettimeofday, 0, 0)));
        let mut counter = File::from_raw_fd(eventfd(0, EFD_NONBLOCK));
        for added in [u64::MAX, u64::MAX - 1, 1] {
            notes.result("eventfd", counter.write(&added.to_ne_bytes()));
        }
        notes.result("dup3", checked(dup3(counter.as_raw_fd(), counter.as_raw_fd(), 0)));
        let mut action = [u64::MAX; 4];
        syscall(SYS_rt_sigaction, SIGVTALRM, 0, action.as_mut_ptr(), 8);
        notes.value("an old action", action);
    }
}

fn keys_are_used_again(_: &Path, notes: &mut Notes) {
    let mut fresh = 0;
    for _ in 0..2_000 {
        let mut key = 0;
        // SAFETY: the key has no destructor, so its value is never used.
        unsafe {
            assert_eq!(pthread_key_create(&raw mut key, None), 0);
            fresh += u32::from(pthread_getspecific(key).is_null());
            pthread_setspecific(key, std::ptr::dangling());
            pthread_key_delete(key);
        }
    }
    notes.value("keys without a value", fresh);
}

fn a_robust_mutex_locks(_: &Path, notes: &mut Notes) {
    // SAFETY: both structures are initialised before they are used, and do not move.
    unsafe {
        let (mut kind, mut mutex): (pthread_mutexattr_t, pthread_mutex_t) = zeroed();
        pthread_mutexattr_init(&raw mut kind);
        pthread_mutexattr_setrobust(&raw mut kind, PTHREAD_MUTEX_ROBUST);
        pthread_mutex_init(&raw mut mutex, &raw const kind);
        notes.value("results", [pthread_mutex_lock(&raw mut mutex), pthread_mutex_unlock(&raw mut mutex)]);
    }
}

fn each_thread_has_its_own_rounding(_: &Path, notes: &mut Notes) {
    const DOWNWARD: i32 = 0x400;
    unsafe extern "C" {
        safe fn fegetround() -> i32;
        safe fn fesetround(mode: i32) -> i32;
    }
    let other = spawn(|| {
        fesetround(DOWNWARD);
        sleep(Duration::from_millis(1));
        fegetround()
    });
    notes.value("modes", [other.join().unwrap(), fegetround()]);
}

fn signals_reach_their_handlers(_: &Path, notes: &mut Notes) {
    static SUM: AtomicI32 = AtomicI32::new(0);
    extern "C" fn count(signal: i32) {
        SUM.fetch_add(signal, SeqCst);
    }
    // SAFETY: the handler only adds, and no other test uses this signal. Each pointer is null or to a local variable.
    unsafe {
        notes.value("the default", signal(SIGUSR2, count as *const () as usize));
        notes.value("raised", (raise(SIGUSR2), SUM.load(SeqCst)));
        let [mut set, mut old]: [sigset_t; 2] = zeroed();
        sigaddset(&raw mut set, SIGUSR2);
        pthread_sigmask(SIG_BLOCK, &raw const set, null_mut());
        notes.value("blocked", (raise(SIGUSR2), raise(SIGUSR2), SUM.load(SeqCst)));
        let inherited = spawn(move || {
            pthread_sigmask(SIG_BLOCK, null(), &raw mut old);
            sigismember(&raw const old, SIGUSR2)
        });
        notes.value("a new thread blocks it", inherited.join().unwrap());
        pthread_sigmask(SIG_UNBLOCK, &raw const set, null_mut());
        notes.value("unblocked", SUM.load(SeqCst));
        notes.value("the old handler", signal(SIGUSR2, SIG_IGN) == count as *const () as usize);
        notes.value("ignored", (raise(SIGUSR2), raise(SIGWINCH), SUM.load(SeqCst)));
        notes.value("uncatchable", signal(SIGKILL, SIG_IGN) == SIG_ERR);
    }
}

#[test]
fn tokio_hears_a_signal_that_the_program_raises() {
    let program = || async {
        let mut terminated = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate()).unwrap();
        // SAFETY: neither call takes a pointer.
        unsafe { kill(getpid(), SIGTERM) };
        say(terminated.recv().await);
    };
    assert_eq!(said(&alone(program), 0), ["Some(())"]);
}

/// On Linux the same needs a guess at when the reader has begun to wait.
#[test]
fn a_read_that_waits_keeps_its_description() {
    let program = || {
        let (old, mut to_old) = io::pipe().unwrap();
        let number = old.as_raw_fd();
        let reader = spawn(move || {
            let mut byte = 0_u8;
            // SAFETY: it reads one byte into one.
            unsafe { read(number, (&raw mut byte).cast(), 1) };
            byte
        });
        sleep(Duration::from_secs(1));
        drop(old);
        let (new, mut to_new) = io::pipe().unwrap();
        assert_eq!(new.as_raw_fd(), number);
        to_new.write_all(b"n").unwrap();
        sleep(Duration::from_secs(1));
        to_old.write_all(b"o").unwrap();
        say((char::from(reader.join().unwrap()), to_old.write_all(b"o").map_err(|error| error.kind())));
    };
    assert_eq!(said(&alone(program), 0), ["('o', Err(BrokenPipe))"]);
}

/// These would change the whole test program on Linux, or depend on its file system.
#[test]
fn limits_direct_writes_and_the_main_thread() {
    let program = || {
        let file = File::options().write(true).create_new(true).custom_flags(O_DIRECT).open("direct").unwrap();
        let room = [0_u8; 1_025];
        let aligned = &room[room.as_ptr().align_offset(512)..];
        assert_eq!(file.write_at(&aligned[1..513], 0).unwrap_err().raw_os_error(), Some(EINVAL));
        let write = |len: usize, offset| file.write_at(&aligned[..len], offset).map_err(|error| error.kind());
        say([write(512, 512), write(100, 0), write(512, 3)]);
        for most in [10, 2_000] {
            // SAFETY: the pointer is to one `rlimit`.
            assert_eq!(unsafe { setrlimit(RLIMIT_NOFILE, &rlimit { rlim_cur: most, rlim_max: 2_000 }) }, 0);
            let opened: Vec<File> = std::iter::from_fn(|| file.try_clone().ok()).collect();
            say(opened.last().map(File::as_raw_fd));
        }
        // SAFETY: the handle is that of a running thread, and the mapping is the program's own.
        unsafe {
            say(pthread_detach(pthread_self()));
            let at = mmap(null_mut(), 3 << 12, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
            say([munmap(at.add(1 << 12), 1 << 12), munmap(at, 3 << 12)]);
        }
        say(std::env::home_dir());
    };
    let expected =
        ["[Ok(512), Err(InvalidInput), Err(InvalidInput)]", "Some(9)", "Some(1999)", "0", "[0, 0]", "Some(\"/\")"];
    assert_eq!(said(&alone(program), 0), expected);
}

#[test]
fn a_run_sees_nothing_of_earlier_runs_or_of_the_test_program() {
    let program = || {
        // SAFETY: the block has that size. Reading it with `volatile` is what C programs do by mistake.
        unsafe {
            let word = malloc(300_000).cast::<u64>().add(30_000);
            say(word.read_volatile());
            word.write_volatile(7);
            say((getauxval(AT_SYSINFO_EHDR), (getauxval(AT_RANDOM) as *const u64).read()));
        }
    };
    let first = said(&alone(program), 1);
    assert!(first[0] == "0" && first[1].starts_with("(0, "), "{first:?}");
    assert_eq!(said(&alone(program), 1), first);
    assert_ne!(said(&alone(program), 2), first);
}
