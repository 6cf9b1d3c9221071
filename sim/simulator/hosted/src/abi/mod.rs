//! The interface between a hosted program and its simulated Linux.
//!
//! [`decode()`] turns registers into a [`syscall::Syscall`], whose pointers are the permissions of [`memory`]. The handlers
//! in `linux` get nothing else. So they cannot forge a pointer, choose its type, length or direction, or keep it after they
//! return; and threads are switched only after that.
//!
//! # What is trusted
//!
//! An executable has [its own memory](remote), so nothing about its pointers is trusted.
//! A hosted function shares the simulator's address space: this is no sandbox. It must keep these promises, as safe Rust does:
//!
//! 1. No pointer argument points to the simulator's own memory. One that points to nothing gives `EFAULT`.
//! 2. An array of `iovec` does not change during its call, neither by another thread nor as the call's own output.
//! 3. It makes no [`private`] call itself, and calls the C library with the documented preconditions.
//! 4. It does not write to memory that it does not own, or change its thread pointer.
//!
//! The program in turn trusts the results of `linux`, as it would trust a kernel: that `read` has stored as many bytes as it
//! reports, or that a thread starts once. Types cannot ensure that; the conformance tests compare the results with Linux.

mod arguments;
pub mod copy;
mod decode;
pub mod flags;
pub mod library;
pub mod memory;
pub mod messages;
pub mod names;
pub mod plain;
pub mod process;
pub mod remote;
pub mod signal;
pub mod support;
pub mod syscall;
pub mod table;

pub use decode::{decode, decode_remote};

/// Seconds of processor time that a thread may compute without a system call.
pub const SPIN_SECONDS: u8 = 5;
/// A real timer interrupts a running program at this rate, measured in its processor time.
pub const TICKS_PER_SECOND: u32 = 250;
/// How many processors a node reports.
pub const PROCESSORS: usize = 2;
/// The heap of a process. It may use as much again in mappings.
pub const HEAP_BYTES: usize = 2 << 30;
/// The most mappings of a process. It is well below Linux's usual `vm.max_map_count`, so that it holds everywhere.
pub const MAPPINGS_MAX: usize = 32_768;
/// The most threads of a node at a time, in all its processes.
pub const THREADS_MAX: usize = 4096;
pub const PAGE: usize = 4096;
/// The stack of an executable's main thread.
pub const STACK: std::ops::Range<usize> = 0x5eff_ff80_0000..0x5f00_0000_0000;

/// The number of a system call and its six arguments.
pub type Registers = [usize; 7];

/// Where the address of the host's function that answers calls is stored: above a simulated thread's thread pointer, and
/// beyond glibc's `struct pthread`. A copy of the program that called it by name would get its own.
pub const SERVE: usize = PAGE - 16;
/// Where glibc keeps a thread's id, which its mutexes use.
pub const THREAD_ID: usize = 0x2d0;
/// The id of the user who starts the program and owns all files, and of that user's group.
pub const USER: u32 = 1000;

/// An error number of Linux.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Errno(pub i32);

/// The device whose lines the observer of a Linux supplies, without its leading slash.
pub const FEED: &str = "dev/steps";

/// Calls that Linux does not have, from our C library and our signal handler.
pub mod private {
    /// Starts a thread: its function, its argument and the size of its stack.
    pub const SPAWN: i64 = 0x5000;
    /// The main function has returned this error.
    pub const FAIL: i64 = 0x5001;
    pub const FACT: i64 = 0x5002;
    /// A message and a place. Returns only if the scenario expects the panic.
    pub const PANIC: i64 = 0x5003;
    /// A panic is about to unwind. Returns only if the scenario expects it.
    pub const UNWIND: i64 = 0x5004;
    /// Whether an allocation has failed before.
    pub const ABORT: i64 = 0x5005;
    /// The function with this stub was called.
    pub const REFUSE: i64 = 0x5006;
    /// The thread has made no call for a long time.
    pub const SPIN: i64 = 0x5007;
    /// Whether the workload wants another step. Returns the nanoseconds until the next one, or -1 if there is none.
    pub const NEXT_STEP: i64 = 0x5008;
    /// Returns the id of the step.
    pub const BEGIN_STEP: i64 = 0x5009;
    /// A number and its bound. Returns the number to use instead.
    pub const DRAW: i64 = 0x500a;
    /// A text, and the id of the step.
    pub const DESCRIBE_STEP: i64 = 0x500b;
    /// These three take the data of a waker and the number of its table.
    pub const CLONE_WAKER: i64 = 0x500c;
    pub const WAKE: i64 = 0x500d;
    pub const DROP_WAKER: i64 = 0x500e;
    /// A signal from the processor, whether the stack has overflowed, and whether the address was null.
    pub const CRASH: i64 = 0x500f;
    /// Random bits. Returns the bits to use instead.
    pub const LABEL_STEP: i64 = 0x5010;
    /// The thread is at the atomic instruction that the seed has picked.
    pub const PREEMPT: i64 = 0x5011;
    /// The thread has executed `pause` many times.
    pub const PAUSE: i64 = 0x5012;
    /// The thread is in a loop that only another one can end.
    pub const CYCLE: i64 = 0x5013;
    /// Returns the time stamp counter.
    pub const COUNTER: i64 = 0x5014;
    /// Does nothing, but the gate then stops trapping atomic instructions.
    pub const DISARM: i64 = 0x5015;
    /// The thread has gone round a loop that is known to wait.
    pub const BUSY_WAIT: i64 = 0x5016;
}
