//! The signal state of processes and threads: actions, masks, and pending signals with their senders.

use crate::abi::signal::{Action, SignalInfo, SignalStack};
use contract::{Duration, Time};
use libc::SIG_IGN;
use std::collections::BTreeMap;

/// Signals from this number on are real-time signals, of which several instances can be pending.
pub const FIRST_REAL_TIME: i32 = 32;
/// The most instances that a queue holds, and the hard limit `RLIMIT_SIGPENDING`.
pub const QUEUED_MAX: usize = 4096;

pub const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// The signal state that the threads of a process share.
#[derive(Default)]
pub(crate) struct Signals {
    pub actions: BTreeMap<i32, Action>,
    /// The signals that every thread blocked when they were sent.
    pub pending: Pending,
    pub alarm: Option<Time>,
    pub interval: Duration,
}

impl Signals {
    pub fn action(&self, signal: i32) -> Action {
        self.actions.get(&signal).copied().unwrap_or_default()
    }

    pub fn for_child(&self) -> Signals {
        Signals { actions: self.actions.clone(), ..Signals::default() }
    }

    pub fn forget_handlers(&mut self) {
        self.actions.retain(|_, action| action.handler == SIG_IGN);
    }

    /// Whether children that exit become zombies, which the process must wait for.
    pub fn awaits_children(&self) -> bool {
        let action = self.action(libc::SIGCHLD);
        action.handler != SIG_IGN && action.flags as i32 & libc::SA_NOCLDWAIT == 0
    }

    pub fn has_handlers(&self) -> bool {
        self.actions.values().any(|action| action.handler > SIG_IGN)
    }
}

/// The signal state of one thread.
#[derive(Default)]
pub(crate) struct ThreadSignals {
    pub blocked: u64,
    pub pending: Pending,
    /// The mask to restore after a call such as `sigsuspend`.
    pub saved: Option<u64>,
    /// The alternate stack. The back end decides whether handlers run on it.
    pub stack: Option<SignalStack>,
}

/// Signals that have been sent and not yet taken, in the order of their arrival.
#[derive(Default)]
pub struct Pending {
    queue: Vec<SignalInfo>,
    /// The set of the queued signals, which is checked after every system call.
    set: u64,
}

impl Pending {
    #[inline]
    pub fn set(&self) -> u64 {
        self.set
    }

    pub fn count(&self) -> usize {
        self.queue.len()
    }

    /// A standard signal that is already pending keeps its first sender, as signal(7) says.
    pub fn push(&mut self, info: SignalInfo) {
        if self.set & bit(info.signal) == 0 || info.signal >= FIRST_REAL_TIME && self.queue.len() < QUEUED_MAX {
            self.set |= bit(info.signal);
            self.queue.push(info);
        }
    }

    /// Takes the oldest instance of the lowest signal in `wanted`.
    pub fn take(&mut self, wanted: u64) -> Option<SignalInfo> {
        let signal = (self.set & wanted).trailing_zeros() as i32 + 1;
        let info = self.queue.remove(self.queue.iter().position(|info| info.signal == signal)?);
        if self.queue.iter().all(|other| other.signal != signal) {
            self.set &= !bit(signal);
        }
        Some(info)
    }

    pub fn discard(&mut self, signal: i32) {
        self.queue.retain(|info| info.signal != signal);
        self.set &= !bit(signal);
    }
}
