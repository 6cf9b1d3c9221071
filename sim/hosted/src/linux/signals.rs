//! Signals: their actions, who blocks them, and which calls they interrupt.

use super::Os;
use super::call::{Call, Reply, Stop, Wait, duration, errno};
use super::processes::Exit;
use super::threads::ThreadId;
use crate::abi::signal::{Action, SignalCall, SignalStack};
use crate::abi::syscall::{DescriptorCall, SocketCall, Syscall};
use contract::plan::RoleKind;
use contract::{Duration, Time};
use libc::{SIG_DFL, SIG_IGN, timeval};
use scenario::internal::Behaviour;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

const SIGNALS: RangeInclusive<i32> = 1..=64;
const UNCATCHABLE: u64 = bit(libc::SIGKILL) | bit(libc::SIGSTOP);
/// By default these do nothing, or stop a process that then continues at once.
const HARMLESS: [i32; 8] = [
    libc::SIGCHLD,
    libc::SIGCONT,
    libc::SIGSTOP,
    libc::SIGTSTP,
    libc::SIGTTIN,
    libc::SIGTTOU,
    libc::SIGURG,
    libc::SIGWINCH,
];

/// The processor raises these. A handler that has reported one often sends it again.
const FAULTS: [i32; 5] = [libc::SIGBUS, libc::SIGFPE, libc::SIGILL, libc::SIGSEGV, libc::SIGTRAP];

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Those of a process.
#[derive(Clone, Default)]
pub struct Signals {
    actions: BTreeMap<i32, Action>,
    /// Those that every thread blocked when they were sent.
    pending: u64,
    pub alarm: Option<Time>,
    interval: Duration,
    /// Whether a thread may have waited for a semaphore, which a handler can post.
    pub may_post: bool,
}

/// Those of a thread.
#[derive(Clone, Copy, Default)]
pub struct ThreadSignals {
    pub blocked: u64,
    pending: u64,
    /// The mask to restore after a call such as `sigsuspend`.
    saved: Option<u64>,
    /// A hosted function's handlers do not run on it.
    pub stack: Option<SignalStack>,
}

/// A handler that is due.
pub(crate) struct Delivery {
    pub signal: i32,
    pub action: Action,
    /// The mask to restore when it returns.
    pub blocked: u64,
}

impl Signals {
    fn action(&self, signal: i32) -> Action {
        self.actions.get(&signal).copied().unwrap_or_default()
    }

    pub(super) fn for_child(&self) -> Signals {
        Signals { actions: self.actions.clone(), ..Signals::default() }
    }

    pub(super) fn forget_handlers(&mut self) {
        self.actions.retain(|_, action| action.handler == SIG_IGN);
    }

    /// Whether its children stay until it has waited for them.
    pub(super) fn awaits_children(&self) -> bool {
        let action = self.action(libc::SIGCHLD);
        action.handler != SIG_IGN && action.flags as i32 & libc::SA_NOCLDWAIT == 0
    }

    pub fn has_handlers(&self) -> bool {
        self.actions.values().any(|action| action.handler > SIG_IGN)
    }
}

impl Os {
    fn own_signals(&mut self) -> &mut ThreadSignals {
        &mut self.threads.running_mut().signals
    }

    pub(super) fn signal_call(&mut self, call: &Call, operation: SignalCall<'_>) -> Reply {
        match operation {
            SignalCall::Action { signal, .. } if !SIGNALS.contains(&signal) => return errno(libc::EINVAL),
            SignalCall::Action { signal, new, old } => {
                let before = self.signals.action(signal);
                match new.read_optional() {
                    Some(_) if bit(signal) & UNCATCHABLE != 0 => return errno(libc::EINVAL),
                    new => self.signals.actions.extend(new.map(|new| (signal, new))),
                }
                old.write_optional(before);
            }
            SignalCall::Mask { how, new, old } => {
                let before = self.own_signals().blocked;
                self.set_blocked(match (how, new.read_optional()) {
                    (_, None) => before,
                    (libc::SIG_BLOCK, Some(given)) => before | given,
                    (libc::SIG_UNBLOCK, Some(given)) => before & !given,
                    (libc::SIG_SETMASK, Some(given)) => given,
                    _ => return errno(libc::EINVAL),
                });
                old.write_optional(before);
            }
            SignalCall::Stack { new, old } => {
                let before = self.own_signals().stack;
                self.own_signals().stack = new.read_optional().or(before).filter(|it| it.flags & libc::SS_DISABLE == 0);
                old.write_optional(before.unwrap_or(SignalStack { flags: libc::SS_DISABLE, ..SignalStack::default() }));
            }
            SignalCall::Pending { into } => into.write(self.signals.pending | self.own_signals().pending)?,
            SignalCall::Kill { signal: ..0 | 65.., .. } | SignalCall::KillThread { signal: ..0 | 65.., .. } => {
                return errno(libc::EINVAL);
            }
            SignalCall::Kill { process, signal } => self.kill(process, signal)?,
            SignalCall::KillThread { thread, signal } => {
                let thread = self.threads.living().find(|it| self.threads[*it].number == thread as u32);
                let thread = thread.ok_or(Stop::Errno(libc::ESRCH))?;
                self.within(self.threads[thread].process, |os| os.send_to_thread(signal, thread));
            }
            SignalCall::Alarm { seconds } => {
                let left = self.alarm_left();
                self.set_alarm(Duration::from_secs(seconds.into()), Duration::ZERO);
                return Ok((left.as_secs_f64().round() as usize).max((!left.is_zero()).into()));
            }
            SignalCall::Timer { which: libc::ITIMER_REAL, new, old } => {
                let before = [self.signals.interval, self.alarm_left()].map(to_timeval);
                if let Some([interval, after]) = new.read_optional() {
                    self.set_alarm(from_timeval(after)?, from_timeval(interval)?);
                }
                old.write_optional(before);
            }
            // Computing takes no virtual time, so the other timers never expire.
            SignalCall::Timer { old, .. } => old.write_optional([to_timeval(Duration::ZERO); 2]),
            SignalCall::Watch { descriptor, set, flags } => return self.watch_signals(descriptor, set.read()?, flags),
            SignalCall::Suspend { mask } => {
                self.wait_with_mask(mask.read()?);
                return Err(Stop::Wait { on: Wait::Signal, until: None });
            }
            SignalCall::Wait { set, info, timeout } => {
                let until = timeout.read_optional().map(duration).transpose()?.map(|span| call.began + span);
                let signal = self.await_signal(set.read()?, until)?;
                info.write_optional(std::array::from_fn(|nth| if nth == 0 { signal } else { 0 }));
                return Ok(signal as usize);
            }
        }
        Ok(0)
    }

    fn kill(&mut self, selector: i32, signal: i32) -> Result<(), Stop> {
        let mut processes = self.selected(selector);
        // The sender comes last, because the signal may end it.
        processes.sort_by_key(|id| *id == self.threads.process);
        for id in &processes {
            self.within(*id, |os| os.send_signal(signal, os.threads.current));
        }
        if processes.is_empty() { errno(libc::ESRCH) } else { Ok(()) }
    }

    /// Raises `SIGPIPE` for a call that fails with `EPIPE`. A function begins with it ignored, like any Rust program.
    #[cold]
    pub(super) fn break_pipe(&mut self, syscall: &Syscall<'_>) -> isize {
        let raises = match syscall {
            Syscall::Socket { operation: SocketCall::Send(message), .. } => message.flags & libc::MSG_NOSIGNAL == 0,
            _ => matches!(syscall, Syscall::Descriptor { operation: DescriptorCall::Write { .. }, .. }),
        };
        if raises && (self.setup.executable().is_some() || self.signals.actions.contains_key(&libc::SIGPIPE)) {
            self.send_to_thread(libc::SIGPIPE, self.threads.current);
        }
        -libc::EPIPE as isize
    }

    /// The handler for a fault of the running thread, if it has one and does not block it.
    pub fn take_fault(&mut self, signal: i32) -> Option<Delivery> {
        let action = self.signals.action(signal);
        (action.handler > SIG_IGN && self.own_signals().blocked & bit(signal) == 0)
            .then(|| self.deliver(signal, action))
    }

    /// Replaces the mask until the call ends, or until the handler returns that interrupts it.
    pub(super) fn wait_with_mask(&mut self, mask: u64) {
        let own = self.own_signals();
        own.saved.get_or_insert(own.blocked);
        self.set_blocked(mask);
    }

    pub(super) fn restore_mask(&mut self) {
        if let Some(saved) = self.own_signals().saved.take() {
            self.set_blocked(saved);
        }
    }

    fn await_signal(&mut self, set: u64, until: Option<Time>) -> Result<i32, Stop> {
        match self.dequeue(set) {
            Some(signal) => Ok(signal),
            None if until.is_some_and(|until| until <= self.outside.now) => errno(libc::EAGAIN),
            None => Err(Stop::Wait { on: Wait::Signal, until }),
        }
    }

    fn alarm_left(&self) -> Duration {
        self.signals.alarm.map_or(Duration::ZERO, |due| due.since(self.outside.now))
    }

    fn set_alarm(&mut self, after: Duration, interval: Duration) {
        self.signals.alarm = (!after.is_zero()).then(|| self.outside.now + after);
        self.signals.interval = interval;
    }

    #[inline]
    pub(super) fn next_alarm(&self) -> Option<Time> {
        let Some((parked, _)) = self.processes.next_alarm() else { return self.signals.alarm };
        Some(self.signals.alarm.map_or(parked, |own| own.min(parked)))
    }

    #[inline]
    pub(super) fn expire_alarm(&mut self) {
        while let Some((_, id)) = self.processes.next_alarm().filter(|(due, _)| *due <= self.outside.now) {
            self.within(id, Os::expire_own_alarm);
        }
        self.expire_own_alarm();
    }

    #[inline]
    fn expire_own_alarm(&mut self) {
        if self.signals.alarm.is_some_and(|due| due <= self.outside.now) {
            self.set_alarm(self.signals.interval, self.signals.interval);
            self.send_signal(libc::SIGALRM, ThreadId::default());
        }
    }

    /// Whether a handler may yet wake threads that all wait for each other, as that of the crate ctrlc does.
    pub(super) fn expects_signal(&self) -> bool {
        let can_wake = self.signals.may_post
            || self.outside.behaves_as(Behaviour::EXACT_CALLS)
            || self.setup.executable().is_some();
        self.next_alarm().is_some()
            || can_wake && self.setup.kind == RoleKind::System && !self.is_terminating && self.intercepts(libc::SIGTERM)
    }

    /// Whether the oldest process has changed what the signal does.
    pub(super) fn intercepts(&self, signal: i32) -> bool {
        let id = self.processes.oldest();
        let signals = self.processes.parked_signals(id).unwrap_or(&self.signals);
        let is_blocked = self.threads.of(id).all(|thread| self.threads[thread].signals.blocked & bit(signal) != 0);
        self.threads.count() > 0 && (is_blocked || signals.action(signal).handler != SIG_DFL)
    }

    /// Sends a signal to the process. The `preferred` thread gets it, unless it blocks it.
    pub(super) fn send_signal(&mut self, signal: i32, preferred: ThreadId) {
        let takes = |thread: &ThreadId| signal == 0 || self.threads[*thread].signals.blocked & bit(signal) == 0;
        match self.threads.of(self.threads.process).filter(takes).min_by_key(|thread| *thread != preferred) {
            Some(thread) => self.send_to_thread(signal, thread),
            None => {
                self.signals.pending |= bit(signal);
                self.announce_pending();
            }
        }
    }

    fn send_to_thread(&mut self, signal: i32, thread: ThreadId) {
        if signal == 0 || self.threads.has_ended(thread) {
            return;
        }
        if self.threads[thread].signals.blocked & bit(signal) != 0 {
            self.threads[thread].signals.pending |= bit(signal);
            return self.announce_pending();
        }
        match self.signals.action(signal).handler {
            SIG_IGN => {}
            SIG_DFL if HARMLESS.contains(&signal) => {}
            SIG_DFL if signal == libc::SIGABRT => self.abort(),
            SIG_DFL if FAULTS.contains(&signal) && self.setup.executable().is_some() => {
                self.crash_by(signal, false, false);
            }
            SIG_DFL => self.exit(Exit::Signal(signal)),
            _ => {
                self.threads[thread].signals.pending |= bit(signal);
                self.threads.interrupt(thread);
            }
        }
    }

    /// Those of a process and of all its threads.
    pub(super) fn pending_signals(&self, process: u32) -> u64 {
        let signals =
            if process == self.threads.process { Some(&self.signals) } else { self.processes.parked_signals(process) };
        let shared = signals.map_or(0, |signals| signals.pending);
        self.threads.of(process).fold(shared, |all, thread| all | self.threads[thread].signals.pending)
    }

    /// Takes the lowest pending signal of a set.
    pub(super) fn dequeue(&mut self, set: u64) -> Option<i32> {
        let due = (self.signals.pending | self.own_signals().pending) & set;
        let signal = (due != 0).then(|| due.trailing_zeros() as i32 + 1)?;
        self.signals.pending &= !bit(signal);
        self.own_signals().pending &= !bit(signal);
        Some(signal)
    }

    #[inline(never)]
    pub fn set_blocked(&mut self, mask: u64) {
        let mut freed = std::mem::replace(&mut self.own_signals().blocked, mask & !UNCATCHABLE) & !mask;
        while let Some(signal) = self.dequeue(freed) {
            freed &= !bit(signal);
            self.send_to_thread(signal, self.threads.current);
        }
    }

    /// Whether the running thread has a handler to run.
    #[inline]
    pub fn has_signal(&self) -> bool {
        let own = &self.threads[self.threads.current].signals;
        own.pending & !own.blocked != 0
    }

    /// Whether the next handler lets the call that it interrupts begin again.
    pub(super) fn restarts_calls(&mut self) -> bool {
        let ThreadSignals { pending, blocked, .. } = *self.own_signals();
        self.signals.action((pending & !blocked).trailing_zeros() as i32 + 1).flags as i32 & libc::SA_RESTART != 0
    }

    /// Not inlined, because the gate changes the thread pointer around it.
    #[inline(never)]
    pub fn take_signal(&mut self) -> Option<Delivery> {
        let blocked = self.own_signals().blocked;
        let signal = self.dequeue(!blocked)?;
        let action = self.signals.action(signal);
        if action.handler <= SIG_IGN {
            self.send_to_thread(signal, self.threads.current);
            return self.take_signal();
        }
        Some(self.deliver(signal, action))
    }

    fn deliver(&mut self, signal: i32, action: Action) -> Delivery {
        let blocked = self.own_signals().blocked;
        if action.flags as i32 & libc::SA_RESETHAND != 0 {
            self.signals.actions.remove(&signal);
        }
        // Go interrupts its own threads with this one all the time.
        if signal != libc::SIGURG {
            self.outside.narrate(format_args!("handles signal {signal}"));
        }
        let own = self.own_signals();
        own.blocked |=
            action.mask & !UNCATCHABLE | if action.flags as i32 & libc::SA_NODEFER == 0 { bit(signal) } else { 0 };
        Delivery { signal, action, blocked: own.saved.take().unwrap_or(blocked) }
    }
}

fn from_timeval(timeval { tv_sec, tv_usec }: timeval) -> Result<Duration, Stop> {
    duration(libc::timespec { tv_sec, tv_nsec: tv_usec.saturating_mul(1_000) })
}

fn to_timeval(span: Duration) -> timeval {
    timeval { tv_sec: span.as_secs() as i64, tv_usec: span.subsec_micros().into() }
}
