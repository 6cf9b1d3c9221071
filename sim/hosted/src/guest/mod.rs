//! The C library of a hosted process, and the start of its threads.
//!
//! This code runs inside a copy of the program, in guest mode, so each process has its own instance of every static
//! here. Its threads take turns only at system calls, which makes plain access to those statics safe. The functions
//! with C names are bound only in a copy, and have the preconditions of their originals.

mod calendar;
mod directories;
mod environment;
mod facts;
mod format;
pub mod handle;
pub mod heap;
mod identity;
pub mod imports;
mod interfaces;
mod lookup;
mod random;
mod signals;
pub mod start;
pub mod steps;
mod streams;
mod threads;
pub mod wakers;
mod wrappers;

use crate::abi::{SERVE, Serve};
use std::arch::asm;

/// Makes a system call. A negative result is an error number.
///
/// # Safety
/// The thread is in guest mode, and the arguments are as the call requires.
#[inline]
unsafe fn call<const N: usize>(number: i64, arguments: [usize; N]) -> isize {
    let mut registers = [0; 7];
    registers[0] = number as usize;
    registers[1..=N].copy_from_slice(&arguments);
    let serve: Serve;
    // SAFETY: in guest mode the thread pointer is a fiber's, above which `Fiber::new` has stored the function.
    unsafe {
        asm!("mov {}, fs:{SERVE}", out(reg) serve, SERVE = const SERVE, options(nostack, readonly, preserves_flags));
        serve(&registers)
    }
}

/// Converts the result of a system call to that of the C library.
#[inline]
fn with_errno(result: isize) -> isize {
    if result >= 0 {
        return result;
    }
    // SAFETY: every thread has an `errno`.
    unsafe { *libc::__errno_location() = -result as i32 };
    -1
}
