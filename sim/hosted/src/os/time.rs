//! Clocks, sleep and `timerfd`.

use super::Os;
use super::call::{Call, Reply, Stop, Wait, duration, errno, timespec};
use super::descriptors::Object;
use contract::time::nanos;
use contract::{Duration, Time};

/// What the monotonic clock shows when the node starts. Programs subtract from an `Instant`.
const UPTIME: Duration = Duration::from_secs(1_000_000);

/// A `timerfd`.
#[derive(Debug)]
pub struct Timer {
    clock: i32,
    due: Option<Time>,
    interval: Duration,
    /// Since it was last read.
    pub expirations: u64,
}

impl Os {
    #[inline]
    pub(super) fn clock(&mut self, clock: i32) -> Duration {
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
                Duration::from_nanos(self.outside.wall().0.max(0) as u64)
            }
            // Computing takes no virtual time.
            ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID => Duration::ZERO,
            _ => self.monotonic(),
        }
    }

    #[inline]
    pub(super) fn monotonic(&self) -> Duration {
        Duration::from_nanos(self.outside.now.0.saturating_add(nanos(UPTIME)))
    }

    /// When `clock` will show `reading`, unless it is set meanwhile.
    pub(super) fn when(&mut self, clock: i32, reading: Duration) -> Time {
        let left = reading.saturating_sub(self.clock(clock));
        self.outside.now + left
    }

    pub(super) fn time_call(&mut self, call: &Call) -> Reply {
        match call.number {
            libc::SYS_clock_getres if call.pointer(1).is_null() => {}
            libc::SYS_clock_getres => call.pointer(1).write(timespec(Duration::from_nanos(1)))?,
            libc::SYS_gettimeofday => {
                let libc::timespec { tv_sec, tv_nsec } = timespec(self.clock(libc::CLOCK_REALTIME));
                call.pointer(0).write(libc::timeval { tv_sec, tv_usec: tv_nsec / 1_000 })?;
            }
            libc::SYS_time => {
                let seconds = self.clock(libc::CLOCK_REALTIME).as_secs();
                let _ = call.pointer(0).write(seconds);
                return Ok(seconds as usize);
            }
            libc::SYS_nanosleep => self.sleep_until(call.began + duration(call.pointer(0).read()?)?)?,
            libc::SYS_clock_nanosleep => {
                let span = duration(call.pointer(2).read()?)?;
                let is_absolute = call.int(1) & libc::TIMER_ABSTIME != 0;
                let until = if is_absolute { self.when(call.int(0), span) } else { call.began + span };
                self.sleep_until(until)?;
            }
            libc::SYS_timerfd_create => {
                let timer = Timer { clock: call.int(0), due: None, interval: Duration::ZERO, expirations: 0 };
                let opened = self.descriptors.open(Object::Timer(timer), call.int(1) | libc::O_RDWR)?;
                self.timers.push(opened.handle);
                return Ok(opened.descriptor);
            }
            libc::SYS_timerfd_settime => self.set_timer(call)?,
            _ => return Err(Stop::Wait { on: Wait::Time, until: None }),
        }
        Ok(0)
    }

    fn sleep_until(&self, until: Time) -> Result<(), Stop> {
        if until <= self.outside.now { Ok(()) } else { Err(Stop::Wait { on: Wait::Time, until: Some(until) }) }
    }

    fn set_timer(&mut self, call: &Call) -> Result<(), Stop> {
        let (handle, now) = (self.descriptors.handle(call.int(0))?, self.outside.now);
        let Object::Timer(Timer { clock, due, interval, .. }) = self.descriptors[handle].object else {
            return errno(libc::EINVAL);
        };
        let libc::itimerspec { it_interval, it_value } = call.pointer(2).read()?;
        let left = timespec(due.map_or(Duration::ZERO, |due| due.since(now)));
        let _ = call.pointer(3).write(libc::itimerspec { it_interval: timespec(interval), it_value: left });
        let due = match duration(it_value)? {
            Duration::ZERO => None,
            reading if call.int(1) & libc::TFD_TIMER_ABSTIME != 0 => Some(self.when(clock, reading)),
            span => Some(now + span),
        };
        let timer = Timer { clock, due, interval: duration(it_interval)?, expirations: 0 };
        self.descriptors[handle].object = Object::Timer(timer);
        self.expire_timers();
        Ok(())
    }

    pub(super) fn expire_timers(&mut self) {
        let now = self.outside.now;
        for &handle in &self.timers {
            let Object::Timer(timer) = &mut self.descriptors[handle].object else { continue };
            let Some(due) = timer.due.take_if(|due| *due <= now) else { continue };
            let periods = (now.0 - due.0).checked_div(nanos(timer.interval));
            timer.expirations += 1 + periods.unwrap_or(0);
            timer.due = periods.map(|periods| due + Duration::from_nanos((periods + 1) * nanos(timer.interval)));
            self.changed.push(handle);
        }
    }

    pub(super) fn next_expiry(&self) -> Option<Time> {
        let due = |handle| if let Object::Timer(timer) = &self.descriptors[handle].object { timer.due } else { None };
        self.timers.iter().copied().filter_map(due).min()
    }
}
