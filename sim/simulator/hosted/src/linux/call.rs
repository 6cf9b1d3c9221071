//! A system call and its outcomes.

use super::ids::Handle;
use crate::abi::memory::In;
use crate::abi::{Errno, Registers, table};
use contract::{Duration, Time};

/// A call in progress. One that has to wait is attempted again whenever its thread wakes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub number: i64,
    /// When it was first attempted.
    pub began: Time,
    /// Whether this is a later attempt.
    pub has_waited: bool,
    /// The bytes that earlier attempts have transferred.
    pub progress: usize,
    /// The description that it waits for.
    pub held: Option<Handle>,
    /// Whether its thread has waited for the disk in advance.
    pub is_prepaid: bool,
    /// The signals that are blocked while it waits, if it names them.
    pub mask: Option<u64>,
    /// The call wakes spuriously at this time.
    pub spurious_at: Option<Time>,
    /// Whether the descriptors that the call opens stay open after `execve`.
    pub opens_inheritable: bool,
    pub(super) timeout: Option<Duration>,
}

impl Call {
    #[inline]
    pub fn new(number: i64) -> Call {
        Call {
            number,
            began: Time::ZERO,
            has_waited: false,
            progress: 0,
            held: None,
            is_prepaid: false,
            mask: None,
            spurious_at: None,
            opens_inheritable: false,
            timeout: None,
        }
    }

    /// The call that a program makes with these registers.
    #[inline]
    pub fn of(registers: &Registers) -> Call {
        Call { opens_inheritable: table::opens_inheritable(registers), ..Call::new(registers[0] as i64) }
    }

    /// Reads its optional timeout. Like Linux, it does so only once.
    pub fn timeout(&mut self, argument: In<'_, libc::timespec>) -> Result<Option<Duration>, Stop> {
        if !self.has_waited {
            self.timeout = argument.read_optional()?.map(duration).transpose()?;
        }
        Ok(self.timeout)
    }
}

pub type Reply = Result<usize, Stop>;

/// Why a call has no result.
#[derive(Debug)]
pub enum Stop {
    /// It fails with this error number.
    Errno(i32),
    /// Attempt it again when this happens, or at `until`.
    Wait { on: Wait, until: Option<Time> },
    /// It is not simulated, and the run ends.
    Refused(Box<Refusal>),
    /// It is not simulated. `Os::answer_gap` turns this into an error number or a refusal.
    Gap(Box<Gap>),
}

impl From<Errno> for Stop {
    fn from(Errno(number): Errno) -> Stop {
        Stop::Errno(number)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// A change of this description.
    Description(Handle),
    /// A change of any description.
    Descriptions,
    Futex {
        address: usize,
        bits: u32,
    },
    /// The release of a lock on a file.
    Lock,
    /// The thread sleeps until its deadline or a signal.
    Time,
    /// The thread waits for the disk or a processor, which no signal interrupts.
    Stall,
    Signal,
    /// The exit of a child.
    Child,
    /// The exit or `execve` of this process, which shares its memory. No signal interrupts that.
    Vfork(u32),
    /// Any work of another thread.
    Spin,
    /// The `SIGCONT` that continues its process.
    Stopped,
}

#[derive(Debug)]
pub struct Refusal {
    /// Completes "… is not simulated".
    pub what: String,
    pub remedy: &'static str,
    /// Whether only its size is the reason.
    pub is_limit: bool,
}

/// Something that Linux may have, and the simulator does not.
#[derive(Debug)]
pub(crate) struct Gap {
    /// Completes "… is not simulated".
    pub what: String,
    /// The error of a Linux that lacks it.
    pub error: i32,
    /// Whether programs can do without it, so that even a strict role gets the error.
    pub has_fallback: bool,
}

/// Fails a call that is not simulated. That ends the run if the role is strict.
#[cold]
pub fn lack<T>(error: i32, what: impl Into<String>) -> Result<T, Stop> {
    Err(Stop::Gap(Box::new(Gap { what: what.into(), error, has_fallback: false })))
}

/// Fails a call that is not simulated, and for which programs have a fallback. The run always goes on.
#[cold]
pub fn decline<T>(error: i32, what: impl Into<String>) -> Result<T, Stop> {
    Err(Stop::Gap(Box::new(Gap { what: what.into(), error, has_fallback: true })))
}

pub fn errno<T>(number: i32) -> Result<T, Stop> {
    Err(Stop::Errno(number))
}

/// Ends the run because the simulator does not support a call.
#[cold]
pub fn refuse<T>(what: impl Into<String>, remedy: &'static str) -> Result<T, Stop> {
    Err(Stop::Refused(Box::new(Refusal { what: what.into(), remedy, is_limit: false })))
}

/// Ends the run because a call would exceed one of the simulator's limits.
#[cold]
pub fn exceed<T>(what: String, remedy: &'static str) -> Result<T, Stop> {
    Err(Stop::Refused(Box::new(Refusal { what, remedy, is_limit: true })))
}

pub fn duration(span: libc::timespec) -> Result<Duration, Stop> {
    match (u64::try_from(span.tv_sec), u32::try_from(span.tv_nsec)) {
        (Ok(seconds), Ok(nanos @ ..1_000_000_000)) => Ok(Duration::new(seconds, nanos)),
        _ => errno(libc::EINVAL),
    }
}

pub fn timespec(span: Duration) -> libc::timespec {
    libc::timespec { tv_sec: span.as_secs() as i64, tv_nsec: span.subsec_nanos().into() }
}
