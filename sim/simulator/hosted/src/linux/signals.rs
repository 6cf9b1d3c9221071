//! Signals: their actions, who blocks them, and which calls they interrupt.

use super::Os;
use super::call::{Call, Reply, Stop, Wait, decline, duration, errno};
use super::job_control::STOPPING;
use super::pending::{FIRST_REAL_TIME, Pending, ThreadSignals, bit};
use super::process::{Exit, INIT, Process};
use super::threads::ThreadId;
use crate::abi::memory::In;
use crate::abi::signal::{Action, Receiver, SignalCall, SignalInfo, SignalStack};
use crate::abi::syscall::{DescriptorCall, SocketCall, Syscall};
use contract::plan::RoleKind;
use contract::{Duration, Time};
use libc::{SIG_DFL, SIG_IGN, timeval};
use std::ops::RangeInclusive;

const SIGNALS: RangeInclusive<i32> = 1..=64;
const UNCATCHABLE: u64 = bit(libc::SIGKILL) | bit(libc::SIGSTOP);
/// By default these signals do nothing.
const IGNORED: [i32; 4] = [libc::SIGCHLD, libc::SIGCONT, libc::SIGURG, libc::SIGWINCH];
/// The processor raises these signals. A handler that has reported one often sends it again.
const FAULTS: [i32; 5] = [libc::SIGBUS, libc::SIGFPE, libc::SIGILL, libc::SIGSEGV, libc::SIGTRAP];

/// A handler that is due.
pub(crate) struct Delivery {
    pub info: SignalInfo,
    pub action: Action,
    /// The mask to restore when it returns.
    pub blocked: u64,
}

impl Os {
    fn own_signals(&mut self) -> &mut ThreadSignals {
        &mut self.threads.running_mut().signals
    }

    pub(super) fn signal_call(&mut self, call: &Call, operation: SignalCall<'_>) -> Reply {
        match operation {
            SignalCall::Action { signal, .. } if !SIGNALS.contains(&signal) => return errno(libc::EINVAL),
            SignalCall::Action { signal, new, old } => {
                let before = self.process().signals.action(signal);
                if let Some(new) = new.read_optional()? {
                    self.set_action(signal, new)?;
                }
                old.write_optional(before)?;
            }
            SignalCall::Mask { how, new, old } => {
                let before = self.own_signals().blocked;
                self.set_blocked(match (how, new.read_optional()?) {
                    (_, None) => before,
                    (libc::SIG_BLOCK, Some(given)) => before | given,
                    (libc::SIG_UNBLOCK, Some(given)) => before & !given,
                    (libc::SIG_SETMASK, Some(given)) => given,
                    _ => return errno(libc::EINVAL),
                });
                old.write_optional(before)?;
            }
            SignalCall::Stack { new, old } => {
                if new.read_optional()?.is_some_and(|it| !(0..=libc::SS_DISABLE).contains(&it.flags)) {
                    return decline(libc::EINVAL, "a flag of `sigaltstack`");
                }
                let before = self.own_signals().stack;
                self.own_signals().stack =
                    new.read_optional()?.or(before).filter(|it| it.flags & libc::SS_DISABLE == 0);
                old.write_optional(
                    before.unwrap_or(SignalStack { flags: libc::SS_DISABLE, ..SignalStack::default() }),
                )?;
            }
            SignalCall::Pending { into } => {
                into.write(self.process().signals.pending.set() | self.own_signals().pending.set())?;
            }
            SignalCall::Send { signal: ..0 | 65.., .. } => return errno(libc::EINVAL),
            SignalCall::Send { to: Receiver::Processes(to @ 1..), signal, .. }
                if self.with_observer(|it, linux| it.takes_signal(linux, to as u32, signal)) == Some(true) => {}
            // A container's init passes signals on.
            SignalCall::Send { to: Receiver::Processes(1), signal, .. }
                if self.setup.container().is_some_and(|it| it.has_init) =>
            {
                self.signal_from_init(self.threads.first_number, signal);
            }
            SignalCall::Send { to, signal, info } => self.kill(to, signal, info.map(In::read).transpose()?)?,
            SignalCall::Pause => return Err(Stop::Wait { on: Wait::Time, until: None }),
            SignalCall::Alarm { seconds } => {
                let left = self.alarm_left();
                self.set_alarm(Duration::from_secs(seconds.into()), Duration::ZERO);
                return Ok((left.as_secs_f64().round() as usize).max((!left.is_zero()).into()));
            }
            SignalCall::Timer { which: libc::ITIMER_REAL, new, old } => {
                let before = [self.process().signals.interval, self.alarm_left()].map(to_timeval);
                if let Some([interval, after]) = new.read_optional()? {
                    self.set_alarm(from_timeval(after)?, from_timeval(interval)?);
                }
                old.write_optional(before)?;
            }
            // Computing takes no virtual time, so the other timers never expire.
            SignalCall::Timer { old, .. } => old.write_optional([to_timeval(Duration::ZERO); 2])?,
            SignalCall::Watch { descriptor, set, flags } => return self.watch_signals(descriptor, set.read()?, flags),
            SignalCall::Suspend { mask } => {
                self.wait_with_mask(mask.read()?);
                return Err(Stop::Wait { on: Wait::Signal, until: None });
            }
            SignalCall::Wait { set, info, timeout } => {
                let until = timeout.read_optional()?.map(duration).transpose()?.map(|span| call.began + span);
                let taken = self.await_signal(set.read()?, until)?;
                info.write_optional(taken)?;
                return Ok(taken.signal as usize);
            }
        }
        Ok(0)
    }

    fn set_action(&mut self, signal: i32, action: Action) -> Result<(), Stop> {
        if bit(signal) & UNCATCHABLE != 0 {
            return errno(libc::EINVAL);
        }
        self.process_mut().signals.actions.insert(signal, action);
        // POSIX discards a pending signal that becomes ignored, even if it is blocked.
        if action.handler == SIG_IGN || action.handler == SIG_DFL && IGNORED.contains(&signal) {
            self.discard_pending(signal);
        }
        Ok(())
    }

    pub(super) fn discard_pending(&mut self, signal: i32) {
        self.process_mut().signals.pending.discard(signal);
        for thread in Vec::from_iter(self.threads.of(self.process().id)) {
            self.threads[thread].signals.pending.discard(signal);
        }
    }

    /// Answers `kill`, `tgkill` and their relatives. Those for `sigqueue` pass the sender's own information as `given`.
    fn kill(&mut self, to: Receiver, signal: i32, given: Option<SignalInfo>) -> Result<(), Stop> {
        let (mut processes, thread) = match to {
            Receiver::Processes(..=0) if given.is_some() => return errno(libc::ESRCH),
            Receiver::Processes(selector) => (Vec::from_iter(self.selected(selector).map(|process| process.id)), None),
            Receiver::Thread { thread: 0, .. } => return errno(libc::EINVAL),
            Receiver::Thread { process, thread } => {
                let thread = self.threads.find(thread)?;
                let owner = self.threads[thread].process;
                (Vec::from_iter(process.is_none_or(|id| id == owner).then_some(owner)), Some(thread))
            }
        };
        let own = self.process();
        let usual = own.signal(signal, if thread.is_some() { libc::SI_TKILL } else { libc::SI_USER });
        let info = SignalInfo { signal, ..given.unwrap_or(usual) };
        let &[first, ..] = &processes[..] else { return errno(libc::ESRCH) };
        if given.is_some() && first != own.id && matches!(info.code, 0.. | libc::SI_TKILL) {
            // rt_sigqueueinfo(2) lets nobody pose as the kernel or as a caller of `kill`.
            return errno(libc::EPERM);
        } else if signal >= FIRST_REAL_TIME && info.code != libc::SI_USER && self.is_queue_full(first)? {
            return errno(libc::EAGAIN);
        }
        // The sender comes last, because the signal may end it.
        processes.sort_by_key(|id| *id == own.id);
        if signal != 0 && processes[0] != own.id {
            self.note_manager();
        }
        for id in processes {
            self.within(id, |os| os.control_job(signal));
            self.within(id, |os| match thread {
                Some(thread) => os.send_to_thread(info, thread),
                None => os.send_signal(info, os.threads.current),
            });
        }
        Ok(())
    }

    fn is_queue_full(&self, process: u32) -> Result<bool, Stop> {
        let limit = self.processes.find(process)?.limits[libc::RLIMIT_SIGPENDING as usize].rlim_cur as usize;
        Ok(self.queues(process).map(Pending::count).sum::<usize>() >= limit)
    }

    /// Sends a signal as a service manager that runs as root would.
    pub(super) fn signal_from_init(&mut self, process: u32, signal: i32) {
        let sender = if self.setup.is_process_one() { 0 } else { INIT };
        let info = SignalInfo { signal, code: libc::SI_USER, process: sender, ..SignalInfo::default() };
        self.within(process, |os| os.send_signal(info, ThreadId::default()));
    }

    /// Raises `SIGPIPE` for a call that fails with `EPIPE`.
    #[cold]
    pub(super) fn break_pipe(&mut self, syscall: &Syscall<'_>) -> isize {
        let raises = match syscall {
            Syscall::Socket { operation: SocketCall::Send(message), .. } => message.flags & libc::MSG_NOSIGNAL == 0,
            Syscall::Copy(_) | Syscall::WriteWithFlags { .. } => true,
            _ => matches!(syscall, Syscall::Descriptor { operation: DescriptorCall::Write { .. }, .. }),
        };
        if raises
            && (!self.setup.capabilities.ignores_sigpipe || self.process().signals.actions.contains_key(&libc::SIGPIPE))
        {
            self.send_to_thread(self.process().signal(libc::SIGPIPE, libc::SI_USER), self.threads.current);
        }
        -libc::EPIPE as isize
    }

    /// The handler for a fault of the running thread, if it has one and does not block it.
    pub fn take_fault(&mut self, signal: i32) -> Option<Delivery> {
        let action = self.process().signals.action(signal);
        (action.handler > SIG_IGN && self.own_signals().blocked & bit(signal) == 0)
            .then(|| self.deliver(from_kernel(signal), action))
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

    fn await_signal(&mut self, set: u64, until: Option<Time>) -> Result<SignalInfo, Stop> {
        match self.dequeue(set) {
            Some(info) => Ok(info),
            None if until.is_some_and(|until| until <= self.outside.now) => errno(libc::EAGAIN),
            None => Err(Stop::Wait { on: Wait::Signal, until }),
        }
    }

    fn alarm_left(&self) -> Duration {
        self.process().signals.alarm.map_or_default(|due| due.since(self.outside.now))
    }

    fn set_alarm(&mut self, after: Duration, interval: Duration) {
        self.process_mut().signals.alarm = (!after.is_zero()).then(|| self.outside.now + after);
        self.process_mut().signals.interval = interval;
    }

    #[inline]
    pub(super) fn next_alarm(&self) -> Option<Time> {
        self.processes.iter().filter_map(|process| process.signals.alarm).min()
    }

    #[inline]
    pub(super) fn expire_alarm(&mut self) {
        while self.next_alarm().is_some_and(|due| due <= self.outside.now) {
            let due = self.processes.iter().filter(|it| it.signals.alarm.is_some_and(|due| due <= self.outside.now));
            let first = due.min_by_key(|it| it.signals.alarm).expect("an alarm is due");
            let interval = first.signals.interval;
            self.within(first.id, |os| {
                os.set_alarm(interval, interval);
                os.send_signal(from_kernel(libc::SIGALRM), ThreadId::default());
            });
        }
    }

    /// Whether a handler may yet wake threads that all wait for each other, as that of the crate ctrlc does.
    pub(super) fn expects_signal(&self) -> bool {
        self.next_alarm().is_some()
            || self.setup.kind == RoleKind::System && !self.is_terminating() && self.intercepts_sigterm()
    }

    /// Whether a process has changed what the signal does.
    pub(super) fn intercepts(&self, process: &Process, signal: i32) -> bool {
        let mut threads = self.threads.of(process.id).peekable();
        threads.peek().is_some()
            && (process.signals.action(signal).handler != SIG_DFL
                || threads.all(|thread| self.threads[thread].signals.blocked & bit(signal) != 0))
    }

    /// Sends a signal to the current process. The `preferred` thread gets it, unless it blocks it.
    pub(super) fn send_signal(&mut self, info: SignalInfo, preferred: ThreadId) {
        let signal = info.signal;
        self.note_signal(signal);
        let takes = |thread: &ThreadId| signal == 0 || self.threads[*thread].signals.blocked & bit(signal) == 0;
        match self.threads.of(self.process().id).filter(takes).min_by_key(|thread| *thread != preferred) {
            Some(thread) => self.send_to_thread(info, thread),
            None => {
                self.process_mut().signals.pending.push(info);
                self.announce_pending();
            }
        }
    }

    fn send_to_thread(&mut self, info: SignalInfo, thread: ThreadId) {
        let signal = info.signal;
        if signal == 0 || self.threads.has_ended(thread) {
            return;
        }
        if self.threads[thread].signals.blocked & bit(signal) != 0 {
            self.threads[thread].signals.pending.push(info);
            return self.announce_pending();
        }
        match self.process().signals.action(signal).handler {
            SIG_IGN => {}
            SIG_DFL if IGNORED.contains(&signal) => {}
            // pid_namespaces(7): process 1 gets only the signals that it handles. glibc's `abort` then ends it otherwise.
            SIG_DFL if self.process().id == INIT && signal != libc::SIGABRT && !FAULTS.contains(&signal) => {}
            SIG_DFL if STOPPING.contains(&signal) => self.stop_process(signal),
            // Any other signal ends a stopped process only when it continues.
            SIG_DFL if self.process().is_stopped && signal != libc::SIGKILL => {
                self.threads[thread].signals.pending.push(info);
                self.threads.interrupt(thread);
            }
            SIG_DFL if signal == libc::SIGABRT => self.abort(),
            SIG_DFL if FAULTS.contains(&signal) && self.setup.capabilities.delivers_faults => {
                self.crash_by(signal, false, false);
            }
            SIG_DFL => self.exit(Exit::Signal(signal)),
            _ => {
                self.threads[thread].signals.pending.push(info);
                self.threads.interrupt(thread);
            }
        }
    }

    /// The queues of a process and of all its threads.
    fn queues(&self, process: u32) -> impl Iterator<Item = &Pending> {
        let shared = self.processes.find(process).map(|process| &process.signals.pending);
        self.threads.of(process).map(|thread| &self.threads[thread].signals.pending).chain(shared)
    }

    pub(super) fn pending_signals(&self, process: u32) -> u64 {
        self.queues(process).fold(0, |all, queue| all | queue.set())
    }

    /// Takes a pending signal of a set. Like Linux, it prefers those that were sent to the running thread.
    pub(super) fn dequeue(&mut self, set: u64) -> Option<SignalInfo> {
        self.own_signals().pending.take(set).or_else(|| self.process_mut().signals.pending.take(set))
    }

    #[inline(never)]
    pub fn set_blocked(&mut self, mask: u64) {
        let freed = std::mem::replace(&mut self.own_signals().blocked, mask & !UNCATCHABLE) & !mask;
        // All are taken first, because one that has a handler goes back into the thread's queue.
        for info in Vec::from_iter(std::iter::from_fn(|| self.dequeue(freed))) {
            self.send_to_thread(info, self.threads.current);
        }
    }

    /// Whether the running thread has a handler to run.
    #[inline]
    pub fn has_signal(&self) -> bool {
        let own = &self.threads[self.threads.current].signals;
        own.pending.set() & !own.blocked != 0
    }

    /// Whether the next handler lets the call that it interrupts begin again.
    pub(super) fn restarts_calls(&mut self) -> bool {
        let ThreadSignals { pending, blocked, .. } = self.own_signals();
        let signal = (pending.set() & !*blocked).trailing_zeros() as i32 + 1;
        self.process().signals.action(signal).flags as i32 & libc::SA_RESTART != 0
    }

    /// Not inlined, because the gate changes the thread pointer around it.
    #[inline(never)]
    pub fn take_signal(&mut self) -> Option<Delivery> {
        let blocked = self.own_signals().blocked;
        let info = self.dequeue(!blocked)?;
        let action = self.process().signals.action(info.signal);
        if action.handler <= SIG_IGN {
            self.send_to_thread(info, self.threads.current);
            return self.take_signal();
        }
        Some(self.deliver(info, action))
    }

    fn deliver(&mut self, info: SignalInfo, action: Action) -> Delivery {
        let signal = info.signal;
        let blocked = self.own_signals().blocked;
        if action.flags as i32 & libc::SA_RESETHAND != 0 {
            self.process_mut().signals.actions.remove(&signal);
        }
        // Go interrupts its own threads with this one all the time.
        if signal != libc::SIGURG {
            self.outside.narrate(format_args!("handles signal {signal}"));
        }
        let own = self.own_signals();
        own.blocked |=
            action.mask & !UNCATCHABLE | if action.flags as i32 & libc::SA_NODEFER == 0 { bit(signal) } else { 0 };
        Delivery { info, action, blocked: own.saved.take().unwrap_or(blocked) }
    }
}

pub(super) fn from_kernel(signal: i32) -> SignalInfo {
    SignalInfo { signal, code: libc::SI_KERNEL, ..SignalInfo::default() }
}

fn from_timeval(timeval { tv_sec, tv_usec }: timeval) -> Result<Duration, Stop> {
    duration(libc::timespec { tv_sec, tv_nsec: tv_usec.saturating_mul(1_000) })
}

fn to_timeval(span: Duration) -> timeval {
    timeval { tv_sec: span.as_secs() as i64, tv_usec: span.subsec_micros().into() }
}
