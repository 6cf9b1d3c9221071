//! Prepares a real thread for guest mode: Linux traps its `syscall` instructions, and a timer notices long silences.

use super::Unsupported;
use super::fiber::{GUARD, Stack};
use super::handlers::{self, Header, SIGNAL_STACK, SIGNALS};
use super::port::Watch;
use crate::abi::TICKS_PER_SECOND;
use std::cell::Cell;
use std::ptr::null_mut;
use std::sync::Once;

// From linux/prctl.h.
const PR_SET_SYSCALL_USER_DISPATCH: i32 = 59;
const DISPATCH_OFF: usize = 0;
const DISPATCH_ON: usize = 1;
/// The length of glibc's code that returns from a signal handler, and a little more.
const RESTORER_BYTES: usize = 16;

struct Trap {
    watch: Watch,
    signal_stack: Stack,
    /// Set while system calls are watched.
    timer: Cell<Option<libc::timer_t>>,
}

thread_local! {
    static TRAP: Trap =
        Trap { watch: Watch::default(), signal_stack: Stack::new(GUARD + SIGNAL_STACK), timer: Cell::new(None) };
    static IS_STARTED: Cell<bool> = const { Cell::new(false) };
}

/// The watch lives as long as the thread.
#[inline]
pub fn enable() -> Result<*const Watch, Unsupported> {
    TRAP.with(|trap| {
        if !IS_STARTED.get() {
            trap.start()?;
            IS_STARTED.set(true);
        }
        Ok(&raw const trap.watch)
    })
}

impl Trap {
    #[cold]
    fn start(&self) -> Result<(), Unsupported> {
        /// A child inherits neither the trap nor the timer.
        extern "C" fn after_fork() {
            IS_STARTED.set(false);
        }
        static AT_FORK: Once = Once::new();
        let refused = |what: &str, remedy: &str| {
            Unsupported(format!("Linux refuses {what} ({}): {remedy}", std::io::Error::last_os_error()))
        };
        let restorer = handlers::install();
        let start = self.signal_stack.end() - SIGNAL_STACK;
        // SAFETY: zero is valid for these structures. The header is inside the stack, and `drop` withdraws all addresses.
        unsafe {
            AT_FORK.call_once(|| _ = libc::pthread_atfork(None, None, Some(after_fork)));
            (start as *mut Header).write(Header::new(&raw const self.watch));
            let stack = libc::stack_t { ss_sp: start as *mut _, ss_flags: 0, ss_size: SIGNAL_STACK };
            libc::sigaltstack(&raw const stack, null_mut());
            let mut signals: libc::sigset_t = std::mem::zeroed();
            for signal in SIGNALS {
                libc::sigaddset(&raw mut signals, signal);
            }
            libc::pthread_sigmask(libc::SIG_UNBLOCK, &raw const signals, null_mut());
            let selector = self.watch.selector.as_ptr();
            if libc::prctl(PR_SET_SYSCALL_USER_DISPATCH, DISPATCH_ON, restorer, RESTORER_BYTES, selector) != 0 {
                return Err(refused("syscall user dispatch", "use Linux 5.11 or later, without Valgrind or gVisor"));
            }
            let mut event: libc::sigevent = std::mem::zeroed();
            (event.sigev_notify, event.sigev_signo) = (libc::SIGEV_THREAD_ID, libc::SIGSYS);
            event.sigev_notify_thread_id = libc::gettid();
            let mut timer = null_mut();
            if libc::timer_create(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut event, &raw mut timer) != 0 {
                return Err(refused("a timer", "raise `ulimit -i`"));
            }
            let tick = libc::timespec { tv_sec: 0, tv_nsec: (1_000_000_000 / TICKS_PER_SECOND).into() };
            let every_tick = libc::itimerspec { it_interval: tick, it_value: tick };
            libc::timer_settime(timer, 0, &raw const every_tick, null_mut());
            self.timer.set(Some(timer));
        }
        Ok(())
    }
}

impl Drop for Trap {
    fn drop(&mut self) {
        let none = libc::stack_t { ss_sp: null_mut(), ss_flags: libc::SS_DISABLE, ss_size: 0 };
        // SAFETY: the timer is this thread's, and the other calls only make Linux forget an address.
        unsafe {
            if let Some(timer) = self.timer.take().filter(|_| IS_STARTED.get()) {
                libc::timer_delete(timer);
            }
            libc::prctl(PR_SET_SYSCALL_USER_DISPATCH, DISPATCH_OFF, 0_usize, 0_usize, 0_usize);
            libc::sigaltstack(&raw const none, null_mut());
        }
    }
}
