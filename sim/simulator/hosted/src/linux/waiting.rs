//! How a call waits, with the rough edges of Linux: interruptions, spurious wake-ups, late timers and a slow disk.

use super::call::{Call, Wait};
use super::descriptors::Object;
use super::{Next, Observation, Os};
use crate::abi::syscall::{DataCall, DescriptorCall, NameCall, Syscall};
use crate::outside::Random;
use contract::machine::Notice;
use contract::time::nanos;
use contract::{Duration, Time};

/// Linux's default `timer_slack_ns`.
const SLACK_NANOS: usize = 50_000;
/// On a busy machine a timer may wait for a whole time slice.
const SLICE_NANOS: usize = 4_000_000;
/// If an incarnation has very late or spurious wake-ups, this is the mean number of waits per such wake-up.
const ODD_ONE_IN: usize = 16;

/// What `swarm.quirks` has drawn for an incarnation.
pub struct Quirks {
    pub random: Random,
    is_loaded: bool,
    wakes_spuriously: bool,
    /// Name lookups take time, as if no cache had the names.
    pub has_slow_lookups: bool,
}

impl Quirks {
    pub fn draw(mut random: Random) -> Quirks {
        Quirks {
            is_loaded: random.one_in(8),
            wakes_spuriously: random.one_in(4),
            has_slow_lookups: random.one_in(4),
            random,
        }
    }

    fn lateness(&mut self) -> Duration {
        let is_late = self.is_loaded && self.random.one_in(ODD_ONE_IN);
        Duration::from_nanos(1 + self.random.below(if is_late { SLICE_NANOS } else { SLACK_NANOS }) as u64)
    }

    /// Draws whether a wait on a futex wakes spuriously, and its delay of between microseconds and a second.
    fn spurious_wake(&mut self) -> Option<Duration> {
        (self.wakes_spuriously && self.random.one_in(ODD_ONE_IN)).then(|| {
            let longest = 1 << (14 + self.random.below(17));
            Duration::from_nanos(1 + self.random.below(longest) as u64)
        })
    }
}

impl Os {
    /// Suspends the running thread in a call. Returns how it goes on instead, if it is interrupted.
    #[inline]
    pub(super) fn wait_in(&mut self, call: &mut Call, on: Wait, mut until: Option<Time>) -> Option<Next> {
        call.has_waited = true;
        if let Some(mask) = call.mask {
            self.wait_with_mask(mask);
        }
        if self.threads.has_ended(self.threads.current) {
            return None;
        } else if on != Wait::Stall
            && (self.has_signal() || self.threads.running_mut().was_stopped)
            && let Some(next) = self.interruption(call, on, until)
        {
            return Some(next);
        } else if self.outside.conditions.has_quirks && on != Wait::Stall {
            // A stall is never late, so that the observer can repeat the times of a run with it.
            until = until.map(|until| until + self.quirks.lateness());
            if let Wait::Futex { .. } = on {
                call.spurious_at = self.quirks.spurious_wake().map(|after| self.outside.now + after);
                until = until.into_iter().chain(call.spurious_at).min();
            }
        }
        self.threads.suspend(on, until);
        None
    }

    /// The rules are those of signal(7).
    #[cold]
    fn interruption(&mut self, call: &mut Call, on: Wait, until: Option<Time>) -> Option<Next> {
        use libc::{
            SYS_epoll_pwait, SYS_epoll_wait, SYS_poll, SYS_ppoll, SYS_pselect6, SYS_rt_sigtimedwait, SYS_select,
        };
        let fails_after_stop = [SYS_epoll_wait, SYS_epoll_pwait, SYS_rt_sigtimedwait].contains(&call.number)
            || matches!(on, Wait::Description(_)) && until.is_some();
        let never_restarts = fails_after_stop
            || until.is_some()
            || matches!(on, Wait::Time | Wait::Signal)
            || [SYS_poll, SYS_ppoll, SYS_select, SYS_pselect6].contains(&call.number);
        self.threads.running_mut().was_stopped = false;
        if self.end.is_some() || !self.has_signal() && !fails_after_stop {
            None
        } else if call.progress > 0 {
            Some(Next::Return(call.progress as isize))
        } else if call.number >= crate::abi::private::SPAWN || !never_restarts && self.restarts_calls() {
            Some(Next::Restart)
        } else {
            self.outside.narrate(format_args!("a system call fails with EINTR"));
            Some(Next::Return(-libc::EINTR as isize))
        }
    }

    /// Keeps the running thread from running. No signal ends that.
    pub(super) fn stall(&mut self, time: Duration) {
        self.threads.suspend(Wait::Stall, Some(self.outside.now + time));
    }

    /// A change of the disk takes effect at the start of its call or at the end. Returns whether the thread waits first.
    pub(super) fn stalls_before(&mut self, call: &mut Call, syscall: &Syscall<'_>) -> bool {
        let is_file =
            |descriptor| self.handle(descriptor).is_ok_and(|it| matches!(self.descriptors[it].object, Object::File(_)));
        let is_sync = match *syscall {
            Syscall::Data { descriptor, .. } | Syscall::Descriptor { descriptor, .. }
                if self.outside.has_tmpfs && self.is_in_memory(descriptor) =>
            {
                return false;
            }
            Syscall::Name(NameCall::Rename { old: path, .. } | NameCall::Remove { path, .. })
                if self.outside.has_tmpfs && self.names_memory(path) =>
            {
                return false;
            }
            Syscall::Data { operation: DataCall::Sync { .. }, .. } => true,
            Syscall::Data { operation: DataCall::WriteAt { .. } | DataCall::Truncate { .. }, .. }
            | Syscall::Name(NameCall::Rename { .. } | NameCall::Remove { .. }) => false,
            Syscall::Descriptor { descriptor, operation: DescriptorCall::Write { .. } } if is_file(descriptor) => false,
            _ => return false,
        };
        if call.is_prepaid || self.outside.random.one_in(2) {
            return false;
        }
        call.is_prepaid = true;
        let time = self.outside.ask_machine(|machine| nanos(machine.draw_disk_time(is_sync)));
        self.stall(Duration::from_nanos(time));
        true
    }

    pub fn wants(&self, notice: Notice) -> bool {
        match notice {
            Notice::Terminate => self.intercepts_sigterm(),
            Notice::Continued => self.outside.conditions.has_quirks && self.threads.count() > 0,
            Notice::ClockSet => self.outside.conditions.has_quirks && self.clock.has_wall_deadlines(),
            Notice::DiskRecovered => true,
            Notice::KillChild => self.child_to_kill().is_some(),
            Notice::Healed => self.descriptors.awaits_healing(),
            _ => self.attached.get().is_some_and(|observer| observer.wants(notice)),
        }
    }

    #[cold]
    pub(super) fn take_notice(&mut self, notice: Notice) {
        match notice {
            Notice::Terminate => self.begin_termination(),
            // A pause also stands for a frozen machine, which its programs do not notice.
            Notice::Continued if self.quirks.random.one_in(2) => {
                self.threads.continue_all();
                self.signal_from_init(self.processes.oldest().id, libc::SIGCONT);
            }
            Notice::DiskRecovered => self.threads.wake(|on, _| on == Wait::Stall),
            Notice::Healed => self.changed.extend(self.descriptors.heal()),
            Notice::ClockSet => {
                self.follow_wall_clock();
                self.threads.wake(|on, until| matches!(on, Wait::Futex { .. } | Wait::Time) && until.is_some());
            }
            Notice::KillChild => self.kill_child(),
            Notice::Continued => {}
            _ => self.observe(Observation::Notice(notice)),
        }
        self.expire();
    }
}
