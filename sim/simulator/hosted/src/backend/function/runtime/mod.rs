//! The C library of a hosted process, and the start of its threads.
//!
//! It has the wrappers of the simulated system calls, and little else. A program that needs more runs as an executable.
//!
//! This code runs inside a copy of the program, in guest mode, so each process has its own instance of every static
//! here. Its threads take turns only at system calls, atomic instructions and waiting loops, so plain access to those
//! statics is safe between these. The functions with C names are bound only in a copy, and have the
//! preconditions of their originals.

mod calendar;
mod directories;
mod downcast;
mod environment;
pub mod facts;
mod format;
pub mod handle;
pub mod heap;
mod identity;
pub mod imports;
mod interfaces;
pub mod jumps;
mod lookup;
mod random;
mod signals;
pub mod start;
pub mod steps;
mod streams;
mod subscriber;
mod threads;
pub mod wakers;
mod wrappers;

use crate::abi::SERVE;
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
    let result;
    // SAFETY: in guest mode the thread pointer is a fiber's, above which `Fiber::new` has stored the function.
    unsafe {
        asm!("call qword ptr fs:{SERVE}", in("rdi") &raw const registers, out("rax") result, SERVE = const SERVE, clobber_abi("C"));
    }
    result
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
