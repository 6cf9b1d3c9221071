//! Lets virtual time pass in a loop that only wakes itself, or in threads that only wake each other.
//!
//! Each call of such a loop succeeds, so it looks neither like polling nor like sleeping. It shows as a *streak*: many
//! wake-ups with no time between them, and no call that moves data or has an effect outside the node.
//!
//! Threads that pass real work through memory make the same calls. So a streak of threads that block in turn is never
//! charged more than those wake-ups would cost on Linux.

use super::Os;
use super::call::Call;
use super::descriptors::Object;
use super::ids::Handle;
use super::pace::{IDLE_CALLS, nth_pause};
use crate::abi::memory::Source;
use crate::abi::signal::SignalCall;
use crate::abi::syscall::{DescriptorCall, PollCall, SocketCall, Syscall, ThreadCall, TimeCall};
use contract::{Duration, Time};
use std::collections::BTreeMap;

/// About what it takes Linux to wake a thread. A longer gap is a real wait, and ends a streak.
const WAKE_UP_TIME: Duration = Duration::from_micros(5);
/// Most event loops wake themselves with one byte, and some with a small struct, as libuv does for a signal.
const TOKEN_BYTES_MAX: usize = 64;

/// The current streak of a node.
#[derive(Default)]
pub(super) struct Streak {
    wake_ups: u32,
    /// The time of the last wake-up, or the end of the pause after it.
    until: Time,
    /// Whether a thread has blocked since the last pause.
    has_blocked: bool,
    /// The last token that was written to each pipe or Unix socket. One that differs carries data.
    tokens: BTreeMap<Handle, Vec<u8>>,
}

/// What a finished call means for a streak.
enum Effect {
    WakeUp,
    Work,
    Neither,
}

impl Streak {
    /// Returns a growing pause if the running thread must sleep now.
    fn count(&mut self, now: Time) -> Option<Duration> {
        if self.until + WAKE_UP_TIME < now {
            self.end();
        }
        self.until = self.until.max(now);
        self.wake_ups = self.wake_ups.wrapping_add(1);
        let mut pause = nth_pause(self.wake_ups)?;
        if std::mem::take(&mut self.has_blocked) {
            pause = pause.min(WAKE_UP_TIME * IDLE_CALLS);
        }
        self.until = self.until.max(now + pause);
        Some(pause)
    }

    #[inline]
    fn end(&mut self) {
        self.wake_ups = 0;
        self.tokens.clear();
    }
}

impl Os {
    /// Adds a finished call to the streak. Returns a pause if the running thread must sleep now.
    #[inline]
    pub(super) fn extend_streak(&mut self, call: &Call, syscall: &Syscall<'_>, result: isize) -> Option<Duration> {
        self.streak.has_blocked |= call.has_waited;
        match self.effect(call, syscall, result) {
            Effect::WakeUp => return self.streak.count(self.outside.now),
            Effect::Work => self.streak.end(),
            Effect::Neither => {}
        }
        None
    }

    #[inline]
    fn effect(&mut self, call: &Call, syscall: &Syscall<'_>, result: isize) -> Effect {
        match *syscall {
            Syscall::Thread(ThreadCall::Wait(_)) if result == -(libc::ETIMEDOUT as isize) => Effect::WakeUp,
            // `pace` counts the calls that find nothing.
            _ if result < 0 || self.is_empty_poll(call, result) => Effect::Neither,
            Syscall::Poll { operation: PollCall::EpollCtl { .. }, .. } => Effect::Neither,
            Syscall::Poll { .. }
            | Syscall::Thread(ThreadCall::Wait(_))
            | Syscall::Time(TimeCall::Sleep { .. })
            | Syscall::Signal(SignalCall::Send { .. } | SignalCall::Timer { .. }) => Effect::WakeUp,
            Syscall::Descriptor { descriptor, operation: DescriptorCall::Read { .. } }
            | Syscall::Socket { descriptor, operation: SocketCall::Receive(_) } => {
                self.handle(descriptor).map_or(Effect::Work, |handle| self.effect_of_read(handle, result as usize))
            }
            Syscall::Descriptor { descriptor, operation: DescriptorCall::Write { from: Ok(from) } } => {
                self.effect_of_write(descriptor, from)
            }
            Syscall::Socket { descriptor, operation: SocketCall::Send(message) } => {
                message.from.map_or(Effect::Work, |from| self.effect_of_write(descriptor, from))
            }
            Syscall::Socket { .. }
            | Syscall::NewSocket(_)
            | Syscall::Name(_)
            | Syscall::Data { .. }
            | Syscall::Copy(_)
            | Syscall::WriteWithFlags { .. }
            | Syscall::Fact(_) => Effect::Work,
            _ => Effect::Neither,
        }
    }

    /// A read that leaves something behind is working through a backlog, as a shell does byte by byte.
    fn effect_of_read(&self, handle: Handle, count: usize) -> Effect {
        let is_token = count <= TOKEN_BYTES_MAX;
        let is_wake_up = match self.descriptors[handle].object {
            Object::Timer(_) | Object::Signals { .. } => true,
            Object::Counter { value, .. } => value == 0,
            Object::Socket(id) => is_token && self.net.is_pair(id) && self.net.unread(id) == 0,
            Object::Fifo { inode } => is_token && self.files.fifo(inode).bytes.is_empty(),
            _ => false,
        };
        if is_wake_up { Effect::WakeUp } else { Effect::Work }
    }

    /// Only the woken side counts, so that a producer is never held up.
    fn effect_of_write(&mut self, descriptor: i32, from: Source<'_>) -> Effect {
        let Ok(handle) = self.handle(descriptor) else { return Effect::Work };
        let is_local = match self.descriptors[handle].object {
            Object::Counter { .. } => return Effect::Neither,
            Object::Socket(id) => self.net.is_pair(id),
            ref object => matches!(object, Object::Fifo { .. }),
        };
        if !is_local || from.len() > TOKEN_BYTES_MAX {
            return Effect::Work;
        }
        let token = from.gather(0, TOKEN_BYTES_MAX).unwrap_or_default();
        let last = self.streak.tokens.entry(handle).or_insert_with(|| token.clone());
        if *last == token { Effect::Neither } else { Effect::Work }
    }
}
