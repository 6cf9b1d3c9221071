//! The way from guest mode to the simulated Linux and back.

use super::fiber::{self, PORT};
use super::pages::Pages;
use super::trap::Watch;
use crate::abi::syscall::Syscall;
use crate::abi::{Registers, decode};
use crate::os::call::Call;
use crate::os::{End, Next, Os};
use std::arch::asm;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The state through which the threads of one process reach the host.
pub(crate) struct Port {
    pub os: *mut Os,
    pub pages: Pages,
    /// The thread pointer of the real thread that runs the process now.
    pub thread_pointer: usize,
    pub watch: *const Watch,
    /// Stack pointers: the scheduler's while a thread runs, and the thread's once it has stopped.
    pub scheduler: usize,
    pub thread: usize,
}

impl Port {
    pub fn new(os: *mut Os) -> Port {
        Port { os, pages: Pages::default(), thread_pointer: 0, watch: std::ptr::null(), scheduler: 0, thread: 0 }
    }
}

/// Begins a thread.
///
/// # Safety
/// The arguments are those that `Fiber::new` stored.
pub unsafe extern "C" fn enter(
    port: *mut Port,
    pointer: usize,
    entry: extern "C" fn(usize) -> !,
    argument: usize,
) -> ! {
    // SAFETY: `pointer` belongs to this new fiber, and only the program's code runs afterwards.
    unsafe { to_guest(port, pointer) };
    entry(argument)
}

/// # Safety
/// `pointer` is the running fiber's, and the caller uses no thread-local variable.
#[inline(always)]
unsafe fn to_guest(port: *mut Port, pointer: usize) {
    // SAFETY: the fiber has thread-local variables at `pointer`, and `Process::run` has stored this real thread's watch.
    unsafe {
        asm!("wrfsbase {}", in(reg) pointer, options(nostack, preserves_flags));
        (*(*port).watch).trap_calls();
    }
}

/// Answers a system call. A negative result is an error number.
///
/// # Safety
/// The thread is in guest mode, and the program keeps the promises of [`crate::abi`].
pub unsafe extern "C" fn serve(registers: &Registers) -> isize {
    const CLOCK: [usize; 2] = [libc::SYS_clock_gettime as usize, libc::CLOCK_MONOTONIC as usize];
    let port: *mut Port;
    // SAFETY: `Fiber::new` stored the port above this thread's pointer.
    unsafe { asm!("mov {}, fs:{PORT}", out(reg) port, PORT = const PORT, options(nostack, readonly, preserves_flags)) };
    let [number, clock, into, ..] = *registers;
    if [number, clock as u32 as usize] == CLOCK && into != 0 {
        // SAFETY: nothing else refers to the `Os` while a thread runs, and `clock_gettime` may write one `timespec`.
        unsafe {
            if let Some(reading) = (*(*port).os).quick_clock() {
                (into as *mut libc::timespec).write_unaligned(reading);
                return 0;
            }
        }
    }
    // SAFETY: the thread is in guest mode. Reading the guard is a fault, after which this thread never continues.
    unsafe {
        // The host's frames would no longer fit, and a fault in host mode ends the test program.
        if fiber::is_beyond_stack(std::ptr::from_ref(registers) as usize) {
            asm!("test byte ptr [{}], 0", in(reg) fiber::guard(), options(nostack));
        }
    }
    let pointer = fiber::thread_pointer();
    // SAFETY: the port describes the real thread, also after a switch has moved the process to another one. This
    // function uses no thread-local variable, and `answer` is not inlined.
    unsafe {
        (*(*port).watch).allow_calls();
        asm!("wrfsbase {}", in(reg) (*port).thread_pointer, options(nostack, preserves_flags));
        let result = answer(port, registers);
        to_guest(port, pointer);
        result
    }
}

/// Tries the call until it has a result. A process that dies is never resumed, so this frame owns nothing.
#[inline(never)]
unsafe fn answer(port: *mut Port, registers: &Registers) -> isize {
    let mut call = Call::new(registers[0] as i64);
    // SAFETY: the program has made this call, which returns only after this function. No other thread uses the port now.
    let syscall = unsafe {
        match (*port).pages.answer(registers) {
            Some(result) => Syscall::Mapped(result),
            None => decode(registers),
        }
    };
    loop {
        // SAFETY: the scheduler holds no reference to the `Os` while a thread runs, and resumes each thread once.
        unsafe {
            let next = attempt(&mut *(*port).os, &mut call, &syscall);
            if !matches!(next, Next::Return(_)) {
                fiber::switch(&raw mut (*port).thread, (*port).scheduler);
            }
            if let Next::Return(result) | Next::Yield(result) = next {
                return result;
            }
        }
    }
}

/// Not inlined, so that no address of a thread-local variable is kept across a switch.
#[inline(never)]
fn attempt(os: &mut Os, call: &mut Call, syscall: &Syscall<'_>) -> Next {
    catch_unwind(AssertUnwindSafe(|| os.attempt(call, syscall))).unwrap_or_else(|payload| {
        os.end = Some(End::Unwound(payload));
        Next::Retry
    })
}
