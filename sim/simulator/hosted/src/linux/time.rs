//! Clocks, sleep and `timerfd`.

use super::Os;
use super::call::{Call, Reply, Stop, Wait, duration, errno, timespec};
use super::descriptors::Object;
use super::ids::Handle;
use crate::abi::memory::{In, Out};
use crate::abi::syscall::TimeCall;
use crate::outside::Random;
use contract::time::nanos;
use contract::{Duration, Time};

/// What the monotonic clock shows when the node starts. Programs subtract from an `Instant`.
const UPTIME: Duration = Duration::from_secs(1_000_000);
/// A reading of a clock takes this long, so that each is later than the one before. Linux needs a fortieth of it, but
/// computing takes no time here, and .NET times a loop until its clock has moved by a microsecond.
pub const READING_NANOS: u64 = 1_000;
/// The first number that names no clock.
const UNKNOWN_CLOCKS: i32 = libc::CLOCK_TAI + 1;

/// A `timerfd`.
#[derive(Debug)]
pub struct Timer {
    clock: i32,
    due: Option<Time>,
    /// What the wall clock shows at the first expiry, if that decides.
    date: Option<Duration>,
    interval: Duration,
    /// The timer has expired this many times since it was last read.
    pub expirations: u64,
}

/// What a node's clocks remember. The time itself comes from outside.
#[derive(Default)]
pub struct Clock {
    /// The descriptions of the open `timerfd`s.
    timers: Vec<Handle>,
    has_wall_deadlines: bool,
    last_counter: u64,
    /// The nanoseconds that all readings have taken, and those of them that the host has yet to hear of.
    spent: u64,
    unreported: u64,
}

impl Clock {
    /// Whether anything has ever waited for a date.
    pub fn has_wall_deadlines(&self) -> bool {
        self.has_wall_deadlines
    }

    pub fn close_timer(&mut self, handle: Handle) {
        self.timers.retain(|timer| *timer != handle);
    }

    /// The time stamp counter runs at 2 GHz, and no two readings are equal.
    pub fn counter(&mut self, monotonic: Duration) -> usize {
        let advance = 20 + Random(self.last_counter).below(64) as u64;
        self.last_counter = nanos(monotonic).saturating_mul(2).max(self.last_counter.saturating_add(advance));
        self.last_counter as usize
    }
}

impl Os {
    #[inline]
    pub fn clock(&mut self, clock: i32) -> Duration {
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
                Duration::from_nanos(self.outside.wall().0.max(0) as u64)
            }
            // Other computing takes no virtual time.
            ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID => {
                Duration::from_nanos(self.clock.spent)
            }
            _ => self.monotonic(),
        }
    }

    /// Lets the time of these readings pass. It may run in guest mode.
    #[inline(always)]
    pub fn take_readings(&mut self, count: u32) {
        let time = u64::from(count).wrapping_mul(READING_NANOS);
        self.outside.now.0 = self.outside.now.0.saturating_add(time);
        self.clock.spent = self.clock.spent.wrapping_add(time);
        self.clock.unreported = self.clock.unreported.wrapping_add(time);
    }

    /// Tells the host of that time. Call it before any effect, so that no peer hears of a reading before it was made.
    #[inline]
    pub fn spend_readings(&mut self) {
        if self.clock.unreported > 0 {
            let time = Duration::from_nanos(std::mem::take(&mut self.clock.unreported));
            self.outside.tell_machine(|machine| machine.spend(time));
        }
    }

    /// Reads a clock for the program.
    fn reading(&mut self, clock: i32) -> Duration {
        self.take_readings(1);
        self.spend_readings();
        self.clock(clock)
    }

    #[inline]
    pub(super) fn monotonic(&self) -> Duration {
        Duration::from_nanos(self.outside.now.0.saturating_add(nanos(UPTIME)))
    }

    /// When `clock` will show `reading`, unless it is set meanwhile.
    pub(super) fn when(&mut self, clock: i32, reading: Duration) -> Time {
        self.clock.has_wall_deadlines |= clock == libc::CLOCK_REALTIME;
        let left = reading.saturating_sub(self.clock(clock));
        self.outside.now + left
    }

    pub(super) fn time_call(&mut self, call: &mut Call, operation: TimeCall<'_>) -> Reply {
        match operation {
            TimeCall::Read { clock: UNKNOWN_CLOCKS.., .. } => return errno(libc::EINVAL),
            TimeCall::Read { clock, into } => into.write(timespec(self.reading(clock)))?,
            TimeCall::Resolution { into } => into.write_optional(timespec(Duration::from_nanos(1)))?,
            TimeCall::TimeOfDay { into, zone } => {
                let libc::timespec { tv_sec, tv_nsec } = timespec(self.reading(libc::CLOCK_REALTIME));
                into.write_optional(libc::timeval { tv_sec, tv_usec: tv_nsec / 1_000 })?;
                zone.write_optional([0; 2])?;
            }
            TimeCall::Seconds { into } => {
                let seconds = self.reading(libc::CLOCK_REALTIME).as_secs();
                into.write_optional(seconds)?;
                return Ok(seconds as usize);
            }
            TimeCall::Sleep { clock, flags, time, left } => {
                let span = call.timeout(time)?.ok_or(Stop::Errno(libc::EFAULT))?;
                let is_absolute = flags & libc::TIMER_ABSTIME != 0;
                let until = if is_absolute { self.when(clock, span) } else { call.began + span };
                if self.outside.now < until {
                    if !is_absolute && self.has_signal() {
                        left.write_optional(timespec(until.since(self.outside.now)))?;
                    }
                    let least = self.setup.capabilities.shortest_sleep;
                    return Err(Stop::Wait { on: Wait::Time, until: Some(until.max(call.began + least)) });
                }
            }
            TimeCall::CreateTimer { clock, flags } => {
                let timer = Timer { clock, due: None, date: None, interval: Duration::ZERO, expirations: 0 };
                let opened = self.open_object(Object::Timer(timer), flags | libc::O_RDWR)?;
                self.clock.timers.push(opened.handle);
                return Ok(opened.descriptor);
            }
            TimeCall::ReadTimer { descriptor, into } => into.write(self.timer_setting(self.handle(descriptor)?)?)?,
            TimeCall::SetTimer { descriptor, flags, new, old } => self.set_timer(descriptor, flags, new, old)?,
        }
        Ok(0)
    }

    fn set_timer(
        &mut self,
        descriptor: i32,
        flags: i32,
        new: In<'_, libc::itimerspec>,
        old: Out<'_, libc::itimerspec>,
    ) -> Result<(), Stop> {
        let handle = self.handle(descriptor)?;
        let now = self.outside.now;
        let Object::Timer(Timer { clock, .. }) = self.descriptors[handle].object else {
            return errno(libc::EINVAL);
        };
        let libc::itimerspec { it_interval, it_value } = new.read()?;
        old.write_optional(self.timer_setting(handle)?)?;
        let due = match duration(it_value)? {
            Duration::ZERO => None,
            reading if flags & libc::TFD_TIMER_ABSTIME != 0 => Some(self.when(clock, reading)),
            span => Some(now + span),
        };
        let is_date = clock == libc::CLOCK_REALTIME && flags & libc::TFD_TIMER_ABSTIME != 0 && due.is_some();
        let date = is_date.then_some(duration(it_value)?);
        let timer = Timer { clock, due, date, interval: duration(it_interval)?, expirations: 0 };
        self.descriptors[handle].object = Object::Timer(timer);
        self.expire_timers();
        Ok(())
    }

    /// The interval of a `timerfd`, and the time until it expires.
    fn timer_setting(&self, handle: Handle) -> Result<libc::itimerspec, Stop> {
        let Object::Timer(timer) = &self.descriptors[handle].object else { return errno(libc::EINVAL) };
        let left = timer.due.map_or_default(|due| due.since(self.outside.now));
        Ok(libc::itimerspec { it_interval: timespec(timer.interval), it_value: timespec(left) })
    }

    /// Moves the timers that wait for a date, after the wall clock has jumped.
    pub(super) fn follow_wall_clock(&mut self) {
        let wall = self.clock(libc::CLOCK_REALTIME);
        for &handle in &self.clock.timers {
            if let Object::Timer(Timer { due, date: Some(date), .. }) = &mut self.descriptors[handle].object {
                *due = Some(self.outside.now + date.saturating_sub(wall));
            }
        }
    }

    pub(super) fn expire_timers(&mut self) {
        let now = self.outside.now;
        for &handle in &self.clock.timers {
            let Object::Timer(timer) = &mut self.descriptors[handle].object else { continue };
            let Some(due) = timer.due.take_if(|due| *due <= now) else { continue };
            timer.date = None;
            let periods = (now.0 - due.0).checked_div(nanos(timer.interval));
            timer.expirations += 1 + periods.unwrap_or(0);
            timer.due = periods.map(|periods| due + Duration::from_nanos((periods + 1) * nanos(timer.interval)));
            self.changed.push(handle);
        }
    }

    fn expiries(&self) -> impl Iterator<Item = Option<Time>> {
        let due = |handle| if let Object::Timer(timer) = &self.descriptors[handle].object { timer.due } else { None };
        self.clock.timers.iter().copied().map(due)
    }

    pub(super) fn next_expiry(&self) -> Option<Time> {
        self.expiries().flatten().min()
    }

    /// When the waits, `timerfd`s and alarms of the programs end, each with a number for its owner.
    pub fn timers(&self) -> Vec<(u64, Time)> {
        let waits = self.threads.living().map(|it| (self.threads[it].number, self.threads.until(it)));
        let alarms = self.processes.iter().map(|process| (process.id, process.signals.alarm));
        let all =
            waits.chain(alarms).map(|(owner, due)| (u64::from(owner), due)).chain((1 << 32..).zip(self.expiries()));
        all.filter_map(|(owner, due)| Some((owner, due?))).collect()
    }
}
