//! Makes virtual time advance although computing takes next to none: a program that polls or never pauses must sleep.

use crate::outside::Random;
use contract::{Duration, Time};

/// A thread must sleep after this many consecutive calls that only poll or yield.
pub(super) const IDLE_CALLS: u32 = 256;
/// And after this many polls that have all found something at once.
const HITS: u32 = 32;
const FIRST_BACKOFF: Duration = Duration::from_micros(10);
pub(super) const LONGEST_BACKOFF: Duration = Duration::from_millis(10);
/// A thread must sleep once a turn has had this many system calls.
const TURN_CALLS: u32 = 20_000;
/// A process that reaches `TURN_CALLS` in this many turns is taken to be in an endless loop.
const FULL_TURNS_MAX: u32 = 1_000;
/// The number of calls after which that happens.
pub(super) const ENDLESS_CALLS: u32 = FULL_TURNS_MAX * TURN_CALLS;

/// Each process is busy for one of these times after its threads have run. It sees the packets that arrive meanwhile
/// together, and in an order that the seed chooses.
const BUSY_MICROS: [u64; 4] = [2, 10, 50, 200];

pub struct Pace {
    idle_calls: u32,
    turn_calls: u32,
    /// The calls of earlier turns.
    earlier_calls: u64,
    full_turns: u32,
    backoff: Duration,
    busy_for: Duration,
    busy_until: Time,
    /// Whether this turn only takes a packet in.
    is_busy: bool,
}

impl Pace {
    pub(super) fn draw(mut random: Random) -> Pace {
        Pace {
            idle_calls: 0,
            turn_calls: 0,
            earlier_calls: 0,
            full_turns: 0,
            backoff: FIRST_BACKOFF,
            busy_for: Duration::from_micros(BUSY_MICROS[random.below(BUSY_MICROS.len())]),
            busy_until: Time::ZERO,
            is_busy: false,
        }
    }

    /// Only a simulated run is ended for an endless loop.
    #[inline]
    pub(super) fn begin_turn(&mut self, now: Time, has_packet: bool, is_simulated: bool) {
        self.full_turns += u32::from(self.is_turn_full() && is_simulated);
        self.earlier_calls += u64::from(std::mem::take(&mut self.turn_calls));
        self.is_busy = now < self.busy_until && has_packet;
    }

    #[inline]
    pub(super) fn end_turn(&mut self, now: Time) {
        if self.turn_calls > 0 {
            self.busy_until = now + self.busy_for;
        }
    }

    /// The system calls of this incarnation.
    pub fn calls(&self) -> u64 {
        self.earlier_calls + u64::from(self.turn_calls)
    }

    #[inline]
    pub(super) fn is_busy(&self) -> bool {
        self.is_busy
    }

    #[inline]
    pub(super) fn busy_until(&self) -> Time {
        self.busy_until
    }

    #[inline]
    fn is_turn_full(&self) -> bool {
        self.turn_calls >= TURN_CALLS
    }

    #[inline]
    pub(super) fn is_endless(&self) -> bool {
        self.full_turns >= FULL_TURNS_MAX
    }

    #[inline]
    pub(super) fn count_call(&mut self, is_idle: bool) {
        self.idle_calls = if is_idle { self.idle_calls + 1 } else { 0 };
        self.turn_calls += 1;
    }

    /// Counts a call that neither polls nor makes progress. Returns whether the turn has room for more.
    #[inline]
    pub(super) fn count_quiet_call(&mut self) -> bool {
        self.turn_calls += 1;
        !self.is_turn_full()
    }

    /// Counts a reading of the clock, unless the thread would have to back off after it. Returns whether it has counted.
    #[inline(always)]
    pub(super) fn count_quick_reading(&mut self) -> bool {
        if self.idle_calls >= IDLE_CALLS - 1 || self.turn_calls >= TURN_CALLS - 1 {
            return false;
        }
        (self.idle_calls, self.turn_calls) = (self.idle_calls + 1, self.turn_calls + 1);
        true
    }

    /// How many times the program may read a clock without a system call, before it must back off.
    pub fn free_readings(&self) -> u32 {
        (IDLE_CALLS - 1).saturating_sub(self.idle_calls)
    }

    pub fn count_readings(&mut self, count: u32) {
        self.idle_calls += count;
    }

    /// Notes that a thread has begun to wait, so the program is not polling.
    #[inline]
    pub(super) fn note_wait(&mut self) {
        (self.idle_calls, self.backoff) = (0, FIRST_BACKOFF);
    }

    /// Returns a growing pause if the running thread must sleep now.
    #[inline]
    pub(super) fn back_off(&mut self) -> Option<Duration> {
        (self.idle_calls >= IDLE_CALLS || self.is_turn_full()).then(|| {
            (self.idle_calls, self.backoff) = (0, LONGEST_BACKOFF.min(2 * self.backoff));
            // No machine makes the calls of a full turn in less time.
            if self.is_turn_full() { LONGEST_BACKOFF } else { self.backoff }
        })
    }
}

/// Adds to the `misses` of a thread that has found nothing. Returns a growing pause if it never blocks.
///
/// Calls that succeed in between do not count as progress: Erlang's poller waits by waking itself through a pipe.
pub(super) fn count_miss(misses: &mut u32) -> Option<Duration> {
    *misses = misses.wrapping_add(1);
    nth_pause(*misses)
}

/// Adds to the `hits` of a thread whose poll has found something. Returns a growing pause if it never blocks.
///
/// While it collects garbage, V8 wakes its own event loop again and again until some milliseconds have passed.
pub(super) fn count_hit(hits: &mut u32) -> Option<Duration> {
    *hits = hits.wrapping_add(1);
    nth_pause(hits.wrapping_mul(IDLE_CALLS / HITS))
}

/// The growing pause that is due after this many fruitless calls, if any.
pub(super) fn nth_pause(calls: u32) -> Option<Duration> {
    calls
        .is_multiple_of(IDLE_CALLS)
        .then(|| LONGEST_BACKOFF.min(FIRST_BACKOFF * 4_u32.saturating_pow(calls / IDLE_CALLS)))
}
