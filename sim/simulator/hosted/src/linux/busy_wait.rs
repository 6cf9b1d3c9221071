//! Interrupts a waiting loop whose state never repeats, such as `while (!stop) n++;`, at a repeatable point.
//!
//! A *slice* is the time for which a thread runs without a call, and the slices of an incarnation are numbered. One that
//! reaches the time limit is an *overrun*. Real time has then decided the program's state, so the incarnation is
//! *rewound*: a new one replays the tape up to that slice, and single-steps through it to find the *head* of its loop.
//! From then on, a thread that starts from the same place is stepped, and sleeps whenever it has passed a head a few times.
//!
//! So the run depends only on which slices overrun, and a loop that nothing else interrupts does that on every machine.
//! A computation could overrun on one machine and finish on another. So a slice first gets a *margin* beyond the limit,
//! and fails the run if it ends there. If it outlasts the margin, the back end must prove that its loop is endless, or the
//! run is inconclusive.

use super::call::Wait;
use super::{Next, Os, Problem};
use crate::abi::{PAGE, SPIN_SECONDS, TICKS_PER_SECOND};
use contract::Duration;
use std::cell::Cell;
use std::cmp::Reverse;

/// A thread runs at full speed again after this many instructions without a known head.
const ROUND_STEPS_MAX: u32 = 2_048;
/// A thread sleeps after this many rounds of a known loop.
const ROUNDS: u32 = 4;
/// Each rewind costs the time limit and a replay.
const REWINDS_MAX: usize = 8;
/// If a slice overruns again, its loop begins later than assumed. Each search skips eight times as many instructions.
const SEARCHES_MAX: usize = 3;
/// A loop may check its condition only rarely, so it runs at full speed again after this many sleeps, which take about a
/// second. Each such attempt that overruns makes the next wait four times as long.
const SLEEPS_BEFORE_RETRY: u32 = 64;
/// After this many sleeps, a loop is taken for a long computation, unless it is proved endless or a thread has left one.
const SLEEPS_OF_COMPUTATION: u32 = 4 * SLEEPS_BEFORE_RETRY;
const SHORTEST_SLEEP: Duration = Duration::from_micros(10);
const LONGEST_SLEEP: Duration = Duration::from_millis(50);
/// With its margin, a slice has this multiple of the limit. Machines whose speeds differ by less agree on all runs that pass.
const MARGIN_FACTOR: u32 = 2;
const TICKS_MAX: u32 = SPIN_SECONDS as u32 * TICKS_PER_SECOND;

thread_local! {
    /// The time limit of a slice in the programs that this thread starts. Only tests lower it.
    static SLICE_TICKS: Cell<u32> = const { Cell::new(TICKS_MAX) };
}

/// Lowers the time for which the programs that this thread starts may compute without a call, so that tests are quick.
pub fn limit_slices(ticks: u32) {
    SLICE_TICKS.set(ticks);
}

/// What an incarnation knows about its waiting loops. Signal handlers use it, so `step` and `tick` never allocate.
pub struct BusyWaits {
    /// The number of the current slice.
    slice: u64,
    ticks: u32,
    ticks_max: u32,
    mode: Mode,
    /// The addresses of the known loops.
    heads: Vec<usize>,
    /// The places from which threads have entered them: see `BusyThread::origin`.
    origins: Vec<usize>,
    sleeps_before_retry: u32,
    has_left_a_loop: bool,
    /// Whether the running thread has slept in a loop since its last call.
    was_interrupted: bool,
    /// Whether an overrun of this slice could be taken for a waiting loop.
    may_be_waiting: bool,
    /// Whether a thread has computed for so long that another machine might have treated it differently.
    pub(super) is_borderline: bool,
    /// Whether the incarnation has ended only to be rewound.
    pub wants_rewind: bool,
    /// Whether the slice that has just overrun was in a provably endless loop.
    pub is_endless: bool,
    /// Whether this slice has overrun without such a proof before the rewind, and where its thread has now stopped.
    needs_proof: bool,
    suspect: Option<Snapshot>,
    /// Whether a loop has overrun that might have ended by itself on a faster machine.
    pub has_unproved_loop: bool,
}

/// The registers of a stopped thread.
pub(crate) struct Snapshot {
    /// The general ones, by their numbers in instructions.
    pub registers: [usize; 16],
    pub flags: usize,
    pub instruction: usize,
    pub thread_pointer: usize,
}

/// The least position of a round is in the loop's own function, and so never in the middle of `malloc`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    depth: Reverse<usize>,
    instruction: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Free,
    /// The least position of the last [`ROUND_STEPS_MAX`] steps becomes a head.
    Searching {
        steps_left: u32,
        least: Option<Position>,
    },
    Counting {
        steps_left: u32,
        rounds_left: u32,
    },
}

const FIRST_ROUND: Mode = Mode::Counting { steps_left: ROUND_STEPS_MAX, rounds_left: ROUNDS };

impl Default for BusyWaits {
    fn default() -> BusyWaits {
        BusyWaits {
            slice: 0,
            ticks: 0,
            ticks_max: SLICE_TICKS.get(),
            mode: Mode::Free,
            heads: Vec::new(),
            origins: Vec::new(),
            sleeps_before_retry: SLEEPS_BEFORE_RETRY,
            has_left_a_loop: false,
            was_interrupted: false,
            may_be_waiting: false,
            is_borderline: false,
            wants_rewind: false,
            is_endless: false,
            needs_proof: false,
            suspect: None,
            has_unproved_loop: false,
        }
    }
}

impl BusyWaits {
    /// Whether the back end must report each instruction of the running thread to [`BusyWaits::step`].
    #[inline(always)]
    pub fn is_stepping(&self) -> bool {
        !matches!(self.mode, Mode::Free)
    }

    /// Observes a single step. Returns whether the thread must sleep here.
    pub fn step(&mut self, instruction: usize, stack_pointer: usize) -> bool {
        // Stepping is slow, and its time is not the program's.
        self.ticks = 0;
        let here = Position { depth: Reverse(stack_pointer), instruction };
        let is_head = self.heads.contains(&instruction);
        let must_sleep = is_head && matches!(self.mode, Mode::Counting { rounds_left: 0, .. });
        self.mode = match self.mode {
            Mode::Searching { steps_left: 0, least } => {
                self.heads.push(least.unwrap_or(here).instruction);
                FIRST_ROUND
            }
            Mode::Searching { steps_left, least } => {
                let least = (steps_left <= ROUND_STEPS_MAX).then(|| least.map_or(here, |least| least.min(here)));
                Mode::Searching { steps_left: steps_left - 1, least }
            }
            Mode::Counting { rounds_left: left @ 1.., .. } if is_head => {
                Mode::Counting { steps_left: ROUND_STEPS_MAX, rounds_left: left - 1 }
            }
            Mode::Counting { steps_left: left @ 1.., rounds_left } if !is_head => {
                Mode::Counting { steps_left: left - 1, rounds_left }
            }
            Mode::Counting { .. } | Mode::Free => Mode::Free,
        };
        must_sleep
    }

    /// Records where the thread sleeps. A signal handler cannot judge the loop itself, because that allocates.
    pub(crate) fn stop_at(&mut self, thread: Snapshot) {
        self.suspect = self.needs_proof.then_some(thread);
    }

    /// Asks for the proof that the loop of a sleeping thread is endless, if it has just overrun.
    #[cold]
    pub(crate) fn judge_loop(&mut self, is_waiting: impl FnOnce(&Snapshot) -> bool) {
        self.has_unproved_loop |= self.suspect.take().is_some_and(|thread| !is_waiting(&thread));
    }

    /// Counts a tick of processor time. Returns whether the slice has overrun.
    pub fn tick(&mut self) -> bool {
        self.ticks += 1;
        let has_margin = self.may_be_waiting && !self.was_interrupted;
        let limit = if has_margin { MARGIN_FACTOR * self.ticks_max } else { self.ticks_max };
        self.is_borderline |= (has_margin || self.was_interrupted) && self.ticks > limit / MARGIN_FACTOR;
        self.ticks > limit
    }
}

impl Os {
    /// Begins a slice of the running thread. Nothing may use the host between this and the program's next instruction.
    #[inline]
    pub fn begin_slice(&mut self, stack_pointer: usize) {
        self.busy.slice += 1;
        self.busy.ticks = 0;
        self.busy.may_be_waiting = !self.is_alone();
        if !self.outside.tape.overruns.is_empty() {
            self.busy.mode = self.mode_of_slice(stack_pointer);
        }
    }

    #[cold]
    fn mode_of_slice(&mut self, stack_pointer: usize) -> Mode {
        let busy = &mut self.busy;
        let thread = &mut self.threads.running_mut().busy;
        let origin = *thread.origin.get_or_insert(stack_pointer % PAGE);
        busy.was_interrupted = thread.sleeps > 0;
        let tape = &self.outside.tape;
        busy.needs_proof = tape.overruns_of(busy.slice) > 0 && !tape.proved_overruns.contains(&busy.slice);
        let is_retry = thread.sleeps >= busy.sleeps_before_retry;
        let Some(repeats) = self.outside.tape.overruns_of(busy.slice).checked_sub(1) else {
            return if busy.origins.contains(&origin) && !is_retry { FIRST_ROUND } else { Mode::Free };
        };
        if is_retry {
            busy.sleeps_before_retry *= 4;
        }
        busy.origins.push(origin);
        busy.heads.reserve(1);
        self.outside.end_rewind_at(busy.slice);
        Mode::Searching { steps_left: (2 * ROUND_STEPS_MAX) << (3 * repeats), least: None }
    }

    /// Asks for a rewind if the slice that has overrun may be waiting for something. The caller ends the incarnation.
    #[cold]
    pub fn note_overrun(&mut self) {
        let is_computing = self.threads.running_mut().busy.sleeps >= SLEEPS_OF_COMPUTATION
            && self.busy.has_unproved_loop
            && !self.busy.has_left_a_loop;
        let tape = &self.outside.tape;
        let is_exhausted = tape.overruns.len() >= REWINDS_MAX || tape.overruns_of(self.busy.slice) >= SEARCHES_MAX;
        if !self.outside.is_replay() && !self.is_alone() && !is_computing && !is_exhausted {
            self.outside.tape.overruns.push(self.busy.slice);
            self.outside.tape.proved_overruns.extend(self.busy.is_endless.then_some(self.busy.slice));
            self.busy.wants_rewind = true;
        }
    }

    /// Notes that the running thread has made a system call, and so has left any waiting loop.
    #[inline]
    pub(super) fn note_call(&mut self) {
        if !self.outside.tape.overruns.is_empty() {
            self.busy.has_left_a_loop |= std::mem::take(&mut self.threads.running_mut().busy).sleeps > 0;
        }
        self.preemption.note_call();
    }

    /// Fails the run of a thread whose slice has ended near the time limit.
    #[cold]
    pub(super) fn fail_borderline(&mut self) -> Next {
        self.give_up(Problem::Overrun(format!(
            "a thread computed for about {SPIN_SECONDS} s without a system call, so the run depends on the speed \
                 of this machine: call `sched_yield` in its loop"
        )));
        Next::Retry
    }

    /// Lets other threads run. The sleeps grow, so that a long wait costs few.
    #[cold]
    pub(super) fn sleep_in_loop(&mut self) -> Next {
        let thread = self.threads.running_mut();
        thread.spins += 1;
        thread.busy.sleeps += 1;
        let sleep = LONGEST_SLEEP.min(SHORTEST_SLEEP * thread.busy.sleeps.saturating_pow(2));
        self.threads.suspend(Wait::Spin, Some(self.outside.now + sleep));
        Next::Yield(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_margin_separates_the_computations_that_pass_from_the_waiting_loops() {
        let after = |ticks: u32| {
            let mut busy = BusyWaits { may_be_waiting: true, ..BusyWaits::default() };
            ((0..ticks).any(|_| busy.tick()), busy.is_borderline)
        };
        assert_eq!(after(TICKS_MAX), (false, false));
        assert_eq!([after(TICKS_MAX + 1), after(2 * TICKS_MAX)], [(false, true); 2]);
        assert!(after(2 * TICKS_MAX + 1).0);
    }
}
