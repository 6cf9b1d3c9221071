//! Signals, and the rough edges of waiting.

#![allow(unsafe_code, reason = "std has no signals")]

use crate::conformance::{Notes, conform};
use crate::harness::{alone, said, say};
use facade::hosted::Sim;
use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::sync::{Condvar, Mutex};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant, UNIX_EPOCH};

conform!(interrupted_calls, awaited_signals);

static HANDLED: AtomicU32 = AtomicU32::new(0);

fn handle(signal: i32, sa_flags: i32) {
    extern "C" fn count(_: i32) {
        HANDLED.fetch_add(1, SeqCst);
    }
    // SAFETY: zero is a valid action, and the handler only counts.
    unsafe {
        let action = libc::sigaction { sa_sigaction: count as *const () as usize, sa_flags, ..std::mem::zeroed() };
        assert_eq!(libc::sigaction(signal, &raw const action, std::ptr::null_mut()), 0);
    }
}

fn interrupted_calls(_: &Path, notes: &mut Notes) {
    use std::os::unix::thread::JoinHandleExt;
    let signal = libc::SIGRTMIN() + 3;
    for flags in [0, libc::SA_RESTART] {
        handle(signal, flags);
        let (mut reader, mut writer) = std::io::pipe().unwrap();
        let thread = spawn(move || {
            let began = Instant::now();
            sleep(Duration::from_millis(30));
            // SAFETY: it polls nothing.
            let polled = unsafe { libc::poll(std::ptr::null_mut(), 0, -1) };
            (began.elapsed().as_millis() >= 30, polled, reader.read(&mut [0]).map_err(|error| error.kind()))
        });
        for round in (0..).take_while(|_| !thread.is_finished()) {
            // SAFETY: the thread has not been joined.
            unsafe { libc::pthread_kill(thread.as_pthread_t(), signal) };
            sleep(Duration::from_millis(5));
            if round == 20 && flags != 0 {
                writer.write_all(b"x").unwrap();
            }
        }
        notes.value("sleep, poll and read", thread.join().unwrap());
    }
}

fn awaited_signals(_: &Path, notes: &mut Notes) {
    let signal = libc::SIGRTMIN() + 4;
    let soon = libc::timespec { tv_sec: 0, tv_nsec: 1_000 };
    // SAFETY: zero is an empty set, and the signal goes only to this thread, which blocks it.
    unsafe {
        let [mut set, mut pending]: [libc::sigset_t; 2] = std::mem::zeroed();
        libc::sigaddset(&raw mut set, signal);
        libc::pthread_sigmask(libc::SIG_BLOCK, &raw const set, std::ptr::null_mut());
        libc::raise(signal);
        for _ in 0..2 {
            libc::sigpending(&raw mut pending);
            notes.value("pending", libc::sigismember(&raw const pending, signal));
            notes.value("taken", libc::sigtimedwait(&raw const set, std::ptr::null_mut(), &raw const soon));
        }
        handle(signal, libc::SA_RESTART);
        let none: libc::sigset_t = std::mem::zeroed();
        for _ in 0..2 {
            libc::raise(signal);
            notes.value(
                "ppoll",
                [(); 2].map(|()| libc::ppoll(std::ptr::null_mut(), 0, &raw const soon, &raw const none)),
            );
        }
    }
}

#[test]
fn an_alarm_ends_a_pause() {
    fn program() {
        handle(libc::SIGALRM, libc::SA_RESTART);
        let began = Instant::now();
        // SAFETY: they take no pointer.
        say((unsafe { (libc::alarm(9), libc::alarm(2), libc::pause()) }, began.elapsed().as_secs(), &HANDLED));
    }
    assert_eq!(said(&alone(program), 0), ["((0, 9, -1), 2, 1)"]);
}

/// All that a server says over some seeds, when `table` strikes it after two seconds.
fn struck<F: hosted::Main<K>, K>(server: F, table: &str) -> BTreeSet<String> {
    let sim = Sim::new()
        .servers("server", 1, server)
        .nodes(1, hosted::client("client", "waits", || sleep(Duration::from_secs(30))));
    let sim = sim.with(&format!("[swarm]\nfaults = false\nsafety = false\n{table}\nat = \"2s\""));
    (0..12).flat_map(|seed| said(&sim, seed)).collect()
}

fn set<const N: usize>(words: [&str; N]) -> BTreeSet<String> {
    words.map(str::to_owned).into()
}

#[test]
fn a_planned_restart_lets_a_server_save_its_state_but_does_not_wait_for_ever() {
    async fn server<const SECONDS: u64>() -> hosted::Result {
        let mut stop = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
        say(["stopping", "saved"].map(|name| Path::new(name).exists()));
        stop.recv().await;
        std::fs::write("stopping", "")?;
        tokio::time::sleep(Duration::from_secs(SECONDS)).await;
        Ok(std::fs::write("saved", "")?)
    }
    let restart = "[[operator]]\naction = \"rolling_restart\"";
    assert_eq!(struck(server::<1>, restart), set(["[false, false]", "[true, true]"]));
    assert_eq!(struck(server::<60>, restart), set(["[false, false]", "[true, false]"]));
}

#[test]
fn a_pause_may_interrupt_epoll() {
    let server = || {
        let result = mio::Poll::new().unwrap().poll(&mut mio::Events::with_capacity(1), Some(Duration::from_secs(9)));
        say(result.map_err(|error| error.kind()));
    };
    assert_eq!(struck(server, "[[fault]]\nkind = \"pause\"\nlasts = \"1s\""), set(["Err(Interrupted)", "Ok(())"]));
}

#[test]
fn a_sleep_until_a_date_follows_the_wall_clock() {
    fn server() {
        let (began, date) = (Instant::now(), UNIX_EPOCH.elapsed().unwrap().as_secs() + 9);
        let until = libc::timespec { tv_sec: date as i64, tv_nsec: 0 };
        // SAFETY: the time is a local variable.
        unsafe {
            libc::clock_nanosleep(libc::CLOCK_REALTIME, libc::TIMER_ABSTIME, &raw const until, std::ptr::null_mut())
        };
        assert!(UNIX_EPOCH.elapsed().unwrap().as_secs() >= date);
        say(began.elapsed().as_secs() < 7);
    }
    assert!(struck(server, "[[fault]]\nkind = \"clock_jump\"\namount = \"1m\"\nlasts = \"5s\"").contains("true"));
}

#[test]
fn a_hung_disk_stalls_only_the_thread_that_uses_it() {
    fn longest(work: fn()) -> u64 {
        let round = |_| {
            let began = Instant::now();
            work();
            sleep(Duration::from_millis(100));
            began.elapsed().as_secs()
        };
        (0..40).map(round).max().unwrap()
    }
    let server = || {
        let writer = spawn(|| longest(|| std::fs::File::create("log").unwrap().sync_all().unwrap()));
        say((longest(|| ()), writer.join().unwrap() >= 2));
    };
    assert_eq!(struck(server, "[[fault]]\nkind = \"hung_disk\"\nlasts = \"5s\""), set(["(0, true)"]));
}

#[test]
fn waits_end_late_and_sometimes_without_a_cause() {
    fn program() {
        let (lock, timeout) = (Mutex::new(()), Duration::from_millis(20));
        for _ in 0..40 {
            let began = Instant::now();
            drop(Condvar::new().wait_timeout(lock.lock().unwrap(), timeout));
            // Both this function and the wait read the clock.
            say(began.elapsed().cmp(&(timeout + Duration::from_micros(2))));
        }
    }
    let all = |sim: Sim| (0..20).flat_map(|seed| said(&sim, seed)).collect::<BTreeSet<_>>();
    assert_eq!(all(alone(program)), set(["Greater", "Less"]));
    assert_eq!(all(alone(program).with("swarm.quirks = false")), set(["Equal"]));
}

#[test]
fn a_server_that_only_waits_for_its_handler_is_no_deadlock() {
    fn server() {
        handle(libc::SIGTERM, 0);
        while HANDLED.load(SeqCst) == 0 {
            // SAFETY: the word is a static, and there is no timeout.
            unsafe { libc::syscall(libc::SYS_futex, HANDLED.as_ptr(), libc::FUTEX_WAIT, 0, 0_usize) };
        }
        say(&HANDLED);
    }
    assert_eq!(struck(server, "[[fault]]\nkind = 'process_crash'\nvariant = 'sigterm'"), set(["1"]));
}
