//! Signals that a process sends to itself. A handler runs at once in the sending thread, unless that thread blocks it.

use super::handle::text;
use super::{call, with_errno};
use crate::abi::private;
use libc::{SIG_DFL, SIG_IGN, c_void, siginfo_t, sigset_t, stack_t};
use std::cell::Cell;
use std::ops::RangeInclusive;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

const SIGNALS: RangeInclusive<i32> = 1..=64;
const UNCATCHABLE: [i32; 2] = [libc::SIGKILL, libc::SIGSTOP];
/// By default these do nothing, or stop a process that then continues at once.
const HARMLESS: [i32; 8] = [
    libc::SIGCHLD,
    libc::SIGCONT,
    libc::SIGSTOP,
    libc::SIGTSTP,
    libc::SIGTTIN,
    libc::SIGTTOU,
    libc::SIGURG,
    libc::SIGWINCH,
];

/// By signal. Zeros are the default action.
// SAFETY: zero is a valid `sigaction`.
static mut ACTIONS: [libc::sigaction; *SIGNALS.end() as usize + 1] = unsafe { std::mem::zeroed() };
static PENDING: AtomicU64 = AtomicU64::new(0);

thread_local! {
    pub(super) static BLOCKED: Cell<u64> = const { Cell::new(0) };
    /// Handlers do not run on it.
    static ALTERNATE_STACK: Cell<stack_t> =
        const { Cell::new(stack_t { ss_sp: null_mut(), ss_flags: libc::SS_DISABLE, ss_size: 0 }) };
}

fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

fn invalid() -> i32 {
    with_errno(-libc::EINVAL as isize) as i32
}

pub(super) unsafe extern "C" fn sigaction(signal: i32, new: *const libc::sigaction, old: *mut libc::sigaction) -> i32 {
    if !SIGNALS.contains(&signal) || !new.is_null() && UNCATCHABLE.contains(&signal) {
        return invalid();
    }
    // SAFETY: each pointer is null or to one `sigaction`. No other thread runs, and nothing refers to the static.
    unsafe {
        let before = ACTIONS[signal as usize];
        if !new.is_null() {
            ACTIONS[signal as usize] = new.read();
        }
        if !old.is_null() {
            old.write(before);
        }
    }
    0
}

pub(super) unsafe extern "C" fn signal(signal: i32, handler: usize) -> usize {
    // SAFETY: zero is a valid `sigaction`, and the caller vouches for its handler.
    unsafe {
        let [mut new, mut old]: [libc::sigaction; 2] = std::mem::zeroed();
        (new.sa_sigaction, new.sa_flags) = (handler, libc::SA_RESTART);
        if sigaction(signal, &raw const new, &raw mut old) == 0 { old.sa_sigaction } else { libc::SIG_ERR }
    }
}

pub(super) unsafe extern "C" fn pthread_sigmask(how: i32, new: *const sigset_t, old: *mut sigset_t) -> i32 {
    let before = BLOCKED.get();
    // SAFETY: each pointer is null or to one set, whose first word has all of the signals.
    unsafe {
        if !new.is_null() {
            let given = new.cast::<u64>().read() & !bit(libc::SIGKILL) & !bit(libc::SIGSTOP);
            BLOCKED.set(match how {
                libc::SIG_BLOCK => before | given,
                libc::SIG_UNBLOCK => before & !given,
                libc::SIG_SETMASK => given,
                _ => return libc::EINVAL,
            });
        }
        if !old.is_null() {
            old.write_bytes(0, 1);
            old.cast::<u64>().write(before);
        }
    }
    deliver();
    0
}

pub(super) unsafe extern "C" fn sigprocmask(how: i32, new: *const sigset_t, old: *mut sigset_t) -> i32 {
    // SAFETY: both functions take the same arguments.
    if unsafe { pthread_sigmask(how, new, old) } == 0 { 0 } else { invalid() }
}

pub(super) unsafe extern "C" fn sigaltstack(new: *const stack_t, old: *mut stack_t) -> i32 {
    let before = ALTERNATE_STACK.get();
    // SAFETY: each pointer is null or to one `stack_t`.
    unsafe {
        if !new.is_null() {
            ALTERNATE_STACK.set(new.read());
        }
        if !old.is_null() {
            old.write(before);
        }
    }
    0
}

pub(super) extern "C" fn raise(signal: i32) -> i32 {
    if SIGNALS.contains(&signal) {
        PENDING.fetch_or(bit(signal), Relaxed);
        deliver();
    } else if signal != 0 {
        return invalid();
    }
    0
}

/// A node has no other process.
pub(super) extern "C" fn kill(process: i32, signal: i32) -> i32 {
    let is_own = process == 0 || process.unsigned_abs() == std::process::id();
    if is_own { raise(signal) } else { with_errno(-libc::ESRCH as isize) as i32 }
}

/// Acts on the pending signals that this thread does not block.
fn deliver() {
    while let due @ 1.. = PENDING.load(Relaxed) & !BLOCKED.get() {
        let signal = due.trailing_zeros() as i32 + 1;
        PENDING.fetch_and(!bit(signal), Relaxed);
        // SAFETY: no other thread runs, and nothing refers to the static. Both calls end the process, and the text ends
        // with a zero byte. The program has installed the action.
        unsafe {
            let action = ACTIONS[signal as usize];
            match action.sa_sigaction {
                SIG_IGN => {}
                SIG_DFL if HARMLESS.contains(&signal) => {}
                SIG_DFL if signal == libc::SIGABRT => _ = call(private::ABORT, []),
                SIG_DFL => _ = call(private::FAIL, [text(&format!("killed by signal {signal}")).as_ptr() as usize]),
                _ => run_handler(signal, &action),
            }
        }
    }
}

/// # Safety
/// The program has installed `action`, which names a function.
unsafe fn run_handler(signal: i32, action: &libc::sigaction) {
    type Handler = unsafe extern "C" fn(i32, *mut siginfo_t, *mut c_void);
    let before = BLOCKED.get();
    let itself = if action.sa_flags & libc::SA_NODEFER == 0 { bit(signal) } else { 0 };
    // SAFETY: zero is valid for both structures, and a set begins with the word of its signals. On x86-64 a handler that
    // takes only the number ignores the other arguments.
    unsafe {
        BLOCKED.set(before | itself | (&raw const action.sa_mask).cast::<u64>().read());
        if action.sa_flags & libc::SA_RESETHAND != 0 {
            ACTIONS[signal as usize].sa_sigaction = SIG_DFL;
        }
        let mut info: siginfo_t = std::mem::zeroed();
        let mut context: libc::ucontext_t = std::mem::zeroed();
        info.si_signo = signal;
        std::mem::transmute::<usize, Handler>(action.sa_sigaction)(signal, &raw mut info, (&raw mut context).cast());
    }
    BLOCKED.set(before);
}
