//! The interface between a hosted program and its simulated Linux.

pub mod memory;

/// Seconds of processor time that a thread may compute without a system call.
pub const SPIN_SECONDS: u8 = 5;
/// How many processors a node reports.
pub const PROCESSORS: usize = 2;
pub const PAGE: usize = 4096;

/// The number of a system call and its six arguments.
pub type Registers = [usize; 7];

/// Calls that Linux does not have, from our C library and our signal handler.
pub mod private {
    /// Starts a thread: its function, its argument and the size of its stack.
    pub const SPAWN: i64 = 0x5000;
    /// The main function has returned this error.
    pub const FAIL: i64 = 0x5001;
    pub const MARK: i64 = 0x5002;
    /// A message and a place. Returns only if the scenario expects the panic.
    pub const PANIC: i64 = 0x5003;
    /// A panic is about to unwind.
    pub const UNWIND: i64 = 0x5004;
    pub const ABORT: i64 = 0x5005;
    /// The function with this stub was called.
    pub const REFUSE: i64 = 0x5006;
    /// The thread has made no call for a long time.
    pub const SPIN: i64 = 0x5007;
}
