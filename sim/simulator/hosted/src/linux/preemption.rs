//! Switches between threads where they make no system call: at atomic instructions, and in loops that wait.
//!
//! As in PCT (Burckhardt and others, 2010), the seed picks a few points at which the running thread gets the lowest
//! priority. Counting instructions is slow, so each point is counted from a system call just before it.

use super::call::Wait;
use super::{Next, Os};
use crate::outside::Random;
use crate::setup::Setup;
use contract::Duration;
use contract::plan::RoleKind;
use contract::report::ProcessEvent;

/// The number in `swarm.preempt` that stands for scheduling by priority. The others stand for preemptions.
const PRIORITIES: u32 = 0;
/// The nth chance is taken with a probability of about this over n, so short and long programs both get a few.
const DENSITY: usize = 4;
/// The chances count from here after a new seed, and no count goes beyond the second number.
const CHANCES_AFTER_SEED: usize = 64;
const CHANCES_MAX: usize = 1024;
/// Single-stepping makes a preemption dearer by about this factor, so each chance then has this weight.
const STEPPING_COST: usize = 4;
/// A small test may have its race far from any call.
const LONG_BURST: Burst = Burst { atomics: 1_000, one_in: 24, has_long_pauses: false };
/// A race between threads that start may be open only once, for two or three instructions. A thread must pause just
/// there, and for as long as another one takes to start and to overtake it.
const SHORT_BURST: Burst = Burst { atomics: 128, one_in: 8, has_long_pauses: true };
const LONGEST_PAUSE_NANOS: usize = 5_000_000;
/// The locks of std, parking_lot and crossbeam pause fewer times before they make a call.
const PAUSES_MAX: u32 = 256;
/// A process is taken to be stuck after this many consecutive spins without a system call.
const SPINS_MAX: u32 = 4_000;
const LONGEST_SPIN: Duration = Duration::from_millis(50);

/// A client begins with a burst: each of its first `atomics` atomic instructions is preempted with odds of 1 in `one_in`.
#[derive(Default)]
struct Burst {
    atomics: u32,
    one_in: usize,
    has_long_pauses: bool,
}

pub struct Preemption {
    /// A stream of its own, so that a preemption that is switched off shifts nothing else.
    random: Random,
    /// `swarm.preempt`; empty in the incarnations that the seed leaves alone.
    allowed: u32,
    /// Whether all instructions count, because the atomic ones of an executable are not known. Each is a single step.
    counts_all: bool,
    chances: usize,
    /// The atomic instructions until the next preemption; 0 if none is planned.
    countdown: u32,
    /// Random bits that say how long it lasts.
    length: u64,
    /// What is left of the burst, which begins at the first chance.
    burst: Burst,
    burst_seed: u64,
    /// `pauses` and `spins` count from the last system call.
    pauses: u32,
    spins: u32,
}

impl Preemption {
    pub(super) fn new(mut random: Random, allowed: u32, setup: &Setup) -> Preemption {
        let allowed = match random.below(4) {
            0 => 0,
            1 => allowed & !(1 << PRIORITIES),
            _ => allowed,
        };
        let mut burst_random = Random(!random.0);
        let counts_all = setup.capabilities.preempts_anywhere;
        let has_burst = !counts_all && setup.kind == RoleKind::Workload && allowed >> 1 != 0;
        let burst = if !has_burst {
            Burst::default()
        } else if burst_random.one_in(3) {
            LONG_BURST
        } else {
            SHORT_BURST
        };
        Preemption {
            random,
            allowed,
            counts_all,
            chances: 0,
            countdown: 0,
            length: 0,
            burst,
            burst_seed: burst_random.bits(),
            pauses: 0,
            spins: 0,
        }
    }

    pub(super) fn has_priorities(&self) -> bool {
        self.allowed & 1 << PRIORITIES != 0
    }

    pub(super) fn reseed(&mut self, random: Random) {
        (self.random, self.chances, self.countdown, self.burst.atomics) = (random, CHANCES_AFTER_SEED, 0, 0);
    }

    /// Called where a thread goes on that is not the only one.
    #[inline]
    pub(super) fn offer(&mut self) {
        if self.allowed >> 1 == 0 {
            return;
        }
        self.chances = if self.counts_all { self.chances + STEPPING_COST } else { CHANCES_MAX.min(self.chances + 1) };
        if self.random.below(self.chances + DENSITY) < DENSITY {
            let least = if self.counts_all { 8 } else { 2 };
            let scale = if self.random.one_in(32) { 2048 } else { least << self.random.below(7) };
            let (countdown, length) = (1 + self.random.below(scale) as u32, self.random.bits());
            if self.allowed & 2 << self.random.below(31) != 0 {
                (self.countdown, self.length) = (countdown, length);
            }
        }
    }

    #[inline]
    pub(super) fn note_call(&mut self) {
        (self.pauses, self.spins) = (0, 0);
    }

    #[inline]
    pub fn is_counting(&self) -> bool {
        self.countdown > 0 || self.burst.atomics > 0 && self.chances > 0
    }

    /// After how many instructions the thread of an executable is preempted, unless it makes a call first; 0 for never.
    pub fn take_countdown(&mut self) -> u32 {
        std::mem::take(&mut self.countdown)
    }

    /// Returns whether the thread has spun long enough.
    pub fn count_pause(&mut self) -> bool {
        self.pauses = (self.pauses + 1) % PAUSES_MAX;
        self.pauses == 0
    }

    /// Grows with each spin, so that a long wait costs few.
    fn spin_time(&self) -> Duration {
        LONGEST_SPIN.min(Duration::from_micros(1 + u64::from(self.spins).pow(2) / 4))
    }
}

impl Os {
    /// Returns whether the running thread is preempted before this atomic instruction.
    pub fn count_atomic(&mut self) -> bool {
        let number = u64::from(self.threads.running_mut().number);
        let (it, thread) = (&mut self.preemption, self.threads.running_mut());
        let is_due = it.countdown == 1;
        it.countdown = it.countdown.saturating_sub(1);
        // Each thread counts for itself, and each instruction once. So a preemption stays in place without the others.
        if it.burst.atomics == 0 || std::mem::take(&mut thread.repeats_atomic) {
            return is_due;
        }
        it.burst.atomics -= 1;
        thread.atomics += 1;
        let mut random = Random(it.burst_seed ^ number << 32 ^ thread.atomics);
        let is_picked = random.one_in(it.burst.one_in) && it.allowed & 2 << random.below(31) != 0;
        if is_picked {
            it.length = random.bits();
        }
        thread.repeats_atomic = is_due || is_picked;
        is_due || is_picked
    }

    #[cold]
    pub(super) fn preempt(&mut self) -> Next {
        let thread = self.threads.name(self.threads.current);
        let place =
            if self.preemption.counts_all { "between two system calls" } else { "before an atomic instruction" };
        self.outside.narrate_event(&|| ProcessEvent::Preempted(format!("{thread} is interrupted {place}")));
        // The others may first have to wake up, or to get their packets.
        let mut random = Random(self.preemption.length);
        let drawn = [1, 300_000, 300_000, LONGEST_PAUSE_NANOS][random.below(4)];
        let burst = &self.preemption.burst;
        let longest = if burst.atomics > 0 && burst.has_long_pauses { LONGEST_PAUSE_NANOS } else { drawn };
        self.threads.demote();
        self.stall(Duration::from_nanos(1 + random.below(longest) as u64));
        Next::Yield(0)
    }

    /// Whether neither another thread nor a signal handler could end a loop of the running thread.
    pub(super) fn is_alone(&self) -> bool {
        self.threads.count() == 1 && !self.process().signals.has_handlers()
    }

    /// `is_cycle` if the loop can never end by itself.
    #[cold]
    pub(super) fn spin(&mut self, is_cycle: bool) -> Next {
        self.preemption.spins += 1;
        let is_alone = self.is_alone();
        if self.preemption.spins > SPINS_MAX || is_cycle && is_alone {
            self.give_up(super::Problem::EndlessLoop);
            return Next::Retry;
        } else if is_alone {
            return Next::Return(0);
        }
        self.threads.running_mut().spins += 1;
        self.threads.suspend(Wait::Spin, (!is_cycle).then(|| self.outside.now + self.preemption.spin_time()));
        Next::Yield(0)
    }
}
