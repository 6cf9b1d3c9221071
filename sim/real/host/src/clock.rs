//! The machine's two clocks, as the contract's two types.

use contract::{Time, Wall};
use rustix::time::{ClockId, Timespec, clock_gettime};
use std::sync::atomic::{AtomicI64, Ordering};

static DATE_SHIFT: AtomicI64 = AtomicI64::new(0);

/// Moves the date that this process sees by so many nanoseconds, for a scenario that sets `date`.
pub fn shift_date(nanos: i64) {
    DATE_SHIFT.store(nanos, Ordering::Relaxed);
}

/// `CLOCK_BOOTTIME`: one reading for all processes of the machine, so facts of several can be merged. Unlike
/// `CLOCK_MONOTONIC` it counts while the machine is suspended: a lease that ended meanwhile has ended for its holder, too.
pub(crate) fn monotonic() -> Time {
    Time(u64::try_from(nanos(clock_gettime(ClockId::Boottime))).unwrap_or(0))
}

/// `CLOCK_REALTIME`: the machine's idea of the date.
pub(crate) fn wall() -> Wall {
    Wall(nanos(clock_gettime(ClockId::Realtime)).saturating_add(DATE_SHIFT.load(Ordering::Relaxed)))
}

fn nanos(reading: Timespec) -> i64 {
    reading.tv_sec.saturating_mul(1_000_000_000).saturating_add(reading.tv_nsec)
}
