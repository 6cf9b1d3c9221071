//! The system calls on signals, and their structures.

use super::memory::{In, Out};
use super::plain::Plain;
use libc::{timespec, timeval};

/// Linux's `struct sigaction`, which is not that of the C library.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C)]
pub(crate) struct Action {
    pub handler: usize,
    pub flags: u64,
    pub restorer: usize,
    pub mask: u64,
}

/// `stack_t`.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C)]
pub(crate) struct SignalStack {
    pub start: usize,
    pub flags: i32,
    pub gap: u32,
    pub len: usize,
}

/// `siginfo_t`, with the fields of a signal that a process sends or causes.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C)]
pub(crate) struct SignalInfo {
    pub signal: i32,
    pub error: i32,
    pub code: i32,
    pub gap: u32,
    pub process: u32,
    pub user: u32,
    /// The status of a child, or the value that was given to `sigqueue`.
    pub value: u64,
    pub rest: [u64; 12],
}

const _: () = assert!(size_of::<SignalInfo>() == size_of::<libc::siginfo_t>());

impl SignalInfo {
    /// The first four words of the structure, for a signal frame.
    pub fn words(&self) -> [usize; 4] {
        let pair = |low: u32, high: u32| low as usize | (high as usize) << 32;
        let first = pair(self.signal as u32, self.error as u32);
        [first, pair(self.code as u32, 0), pair(self.process, self.user), self.value as usize]
    }
}

// SAFETY: it consists of integers, and has a field for its gap.
unsafe impl Plain for SignalInfo {}
// SAFETY: it consists of integers of one size.
unsafe impl Plain for Action {}
// SAFETY: it consists of integers, and has a field for its gap.
unsafe impl Plain for SignalStack {}

/// Who gets a signal. `Processes` has the first argument of `kill`.
#[derive(Clone, Copy)]
pub(crate) enum Receiver {
    Processes(i32),
    Thread { process: Option<u32>, thread: u32 },
}

/// `Watch` is `signalfd`. Each pair of `Timer` is an interval and the time until the next expiry.
#[derive(Clone, Copy)]
pub(crate) enum SignalCall<'c> {
    Action { signal: i32, new: In<'c, Action>, old: Out<'c, Action> },
    Mask { how: i32, new: In<'c, u64>, old: Out<'c, u64> },
    Stack { new: In<'c, SignalStack>, old: Out<'c, SignalStack> },
    Pending { into: Out<'c, u64> },
    Send { to: Receiver, signal: i32, info: Option<In<'c, SignalInfo>> },
    Pause,
    Alarm { seconds: u32 },
    Timer { which: i32, new: In<'c, [timeval; 2]>, old: Out<'c, [timeval; 2]> },
    Watch { descriptor: i32, set: In<'c, u64>, flags: i32 },
    Suspend { mask: In<'c, u64> },
    Wait { set: In<'c, u64>, info: Out<'c, SignalInfo>, timeout: In<'c, timespec> },
}
