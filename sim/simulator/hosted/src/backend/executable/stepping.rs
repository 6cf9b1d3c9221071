//! Runs a thread until it does something that the simulation sees.
//!
//! Real ticks stop it in between, but leave no trace unless they end the incarnation.

use super::child::{Child, Counters};
use super::context::{Cause, Context, SINGLE_STEP};
use crate::abi::remote::{ProcessMemory, RemoteMemory};
use crate::backend::endless::{self, Memory};
use crate::backend::spin::{Detector, Finding, State};
use crate::linux::busy_wait::{BusyWaits, Snapshot};
use crate::linux::pauses::PlannedPause;
use libc::{REG_EFL, REG_R11, REG_RIP, REG_RSP};
use std::cell::RefCell;

/// Single steps are slow, so a thread is watched only if its stack hardly moves, or after `SUSPECT_TICKS`.
const LOOP_STACK_BYTES: usize = 256;
const SUSPECT_TICKS: u32 = 64;
/// At these ticks the simulator tries to prove that a slice never ends. The detector of cycles uses the powers of two.
const PROOF_TICKS: [u32; 3] = [12, 160, 640];
/// A proof may interpret this many instructions for each tick so far, which takes less time than the tick did.
const PROOF_STEPS_PER_TICK: usize = 50_000;

thread_local! {
    /// It remembers the last loop, which only makes it faster.
    static DETECTOR: RefCell<Detector> = RefCell::default();
}

#[derive(Clone, Copy)]
pub(super) enum Event {
    Call,
    /// The thread has faulted, possibly at an emulated instruction or at the first store to a mapped page.
    Fault(Cause),
    Preempted,
    /// It is about to access shared memory, and must pause first.
    Pause(PlannedPause),
    /// It is in a loop that only another thread can end.
    Cycle(Cycle),
    /// It has gone round a loop that is known to wait.
    BusyWait,
    /// It has computed for too long, or is sure to.
    Silent,
    /// Real time has passed. Run it on with the same [`TimeSlice`].
    Tick,
}

#[derive(Clone, Copy)]
pub(super) struct Cycle {
    /// Where the thread has stopped.
    state: State,
    period: usize,
}

/// The time from one event of a thread to the next.
pub(super) struct TimeSlice {
    pub counters: Counters,
    ticks: u32,
    /// The stack pointer at the last tick.
    depth: usize,
    mode: Mode,
    /// The cycle in which it began, and the steps that are left of one round.
    round: Option<(Cycle, usize)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Free,
    /// The stub counts single steps down to a preemption.
    Counting,
    /// The detector sees each step.
    Watched,
    /// [`BusyWaits`] sees each step.
    Stepped,
}

impl TimeSlice {
    /// The thread is preempted after `countdown` instructions, unless that is 0.
    pub fn new(clocks: Counters, countdown: u32, cycle: Option<Cycle>) -> TimeSlice {
        let mode = if countdown > 0 {
            Mode::Counting
        } else if cycle.is_some() {
            // Most such loops go on, and a tick would take long to notice.
            Mode::Watched
        } else {
            Mode::Free
        };
        TimeSlice {
            counters: Counters { steps: countdown.saturating_sub(1) as usize, ..clocks },
            ticks: 0,
            depth: 0,
            mode,
            round: cycle.filter(|_| countdown == 0).map(|cycle| (cycle, cycle.period)),
        }
    }

    /// A slice that begins with the single steps that [`BusyWaits`] has asked for.
    pub fn stepped(clocks: Counters) -> TimeSlice {
        TimeSlice { mode: Mode::Stepped, ..TimeSlice::new(clocks, 0, None) }
    }

    /// Whether nothing steps through it.
    pub fn is_free(&self) -> bool {
        self.mode == Mode::Free
    }

    /// Whether the stub counts single steps down to a preemption.
    pub fn is_counting(&self) -> bool {
        self.mode == Mode::Counting
    }

    /// Ends the slice with [`Event::Preempted`] after the next instruction.
    pub fn step_once(&mut self) {
        self.counters.steps = 0;
        self.mode = Mode::Counting;
    }

    /// Goes on at full speed after [`TimeSlice::step_once`].
    pub fn resume(&mut self) {
        self.mode = Mode::Free;
    }

    pub fn run(&mut self, child: &mut Child, context: &mut Context, busy: &mut BusyWaits) -> Event {
        loop {
            let cause = run_to_signal(child, context, &mut self.counters, self.mode != Mode::Free);
            match (cause.signal, cause.code, self.mode) {
                (libc::SIGPROF, ..) => {
                    let has_overrun = busy.tick();
                    // After the rewind, the loop's first calls may still lead through the dynamic linker.
                    busy.is_endless = if has_overrun {
                        endless::is_waiting(&snapshot(context), child.memory)
                    } else {
                        self.will_overrun(child, context)
                    };
                    return if has_overrun || busy.is_endless { Event::Silent } else { self.tick(context) };
                }
                (libc::SIGSYS, ..) => {
                    // `syscall` has copied the flags there.
                    context[REG_R11] &= !SINGLE_STEP;
                    return Event::Call;
                }
                (libc::SIGTRAP, libc::TRAP_TRACE, Mode::Counting) => return Event::Preempted,
                (libc::SIGTRAP, libc::TRAP_TRACE, Mode::Watched) => {
                    if let Some(cycle) = self.watch(state(child, context)) {
                        return Event::Cycle(cycle);
                    }
                }
                (libc::SIGTRAP, libc::TRAP_TRACE, Mode::Stepped) => {
                    if busy.step(context[REG_RIP], context[REG_RSP]) {
                        busy.stop_at(snapshot(context));
                        busy.judge_loop(|thread| endless::is_waiting(thread, child.memory));
                        return Event::BusyWait;
                    } else if !busy.is_stepping() {
                        self.mode = Mode::Free;
                    }
                }
                _ => {
                    // A loop with a trap is no cycle, because the trap may change something.
                    if self.mode == Mode::Watched {
                        self.mode = Mode::Free;
                        self.round = None;
                    }
                    return Event::Fault(cause);
                }
            }
        }
    }

    fn will_overrun(&self, child: &Child, context: &Context) -> bool {
        self.mode == Mode::Free
            && PROOF_TICKS.contains(&self.ticks)
            && endless::will_overrun(&snapshot(context), child.memory, self.ticks as usize * PROOF_STEPS_PER_TICK)
    }

    fn watch(&mut self, state: State) -> Option<Cycle> {
        match self.round.take() {
            Some((cycle, 1)) if cycle.state == state => return Some(cycle),
            Some((_, 1)) => self.mode = Mode::Free,
            Some((cycle, left)) => self.round = Some((cycle, left - 1)),
            None => match DETECTOR.with_borrow_mut(|detector| detector.step(state)) {
                Finding::Unknown => {}
                Finding::Progress => self.mode = Mode::Free,
                Finding::Cycle => return Some(Cycle { state, period: DETECTOR.with_borrow(Detector::period) }),
            },
        }
        None
    }

    fn tick(&mut self, context: &Context) -> Event {
        self.ticks += 1;
        let has_stayed =
            std::mem::replace(&mut self.depth, context[REG_RSP]).abs_diff(context[REG_RSP]) < LOOP_STACK_BYTES;
        let is_suspect = has_stayed || self.ticks >= SUSPECT_TICKS;
        if self.mode == Mode::Free && is_suspect && self.ticks.is_power_of_two() {
            DETECTOR.with_borrow_mut(|detector| detector.begin(self.ticks, context[REG_RIP]));
            self.mode = Mode::Watched;
        }
        Event::Tick
    }
}

/// Runs a thread again that is known to stop by itself, or where the stub ends its count. Returns its last registers.
pub(super) fn repeat(child: &mut Child, start: &Context, mut counters: Counters, is_counting: bool) -> Context {
    let mut context = start.clone();
    while run_to_signal(child, &mut context, &mut counters, is_counting).signal == libc::SIGPROF {}
    context
}

/// Runs a thread until a tick, or a signal that it has caused itself.
fn run_to_signal(child: &mut Child, context: &mut Context, counters: &mut Counters, is_stepping: bool) -> Cause {
    loop {
        context[REG_EFL] |= if is_stepping { SINGLE_STEP } else { 0 };
        child.run(context, counters);
        context[REG_EFL] &= !SINGLE_STEP;
        let cause = context.cause();
        match (cause.signal, cause.code) {
            (libc::SIGPROF, _) => {
                child.count_time();
                return cause;
            }
            // Someone on the real machine has sent it.
            (_, ..=0) => {}
            (libc::SIGTRAP, libc::TRAP_TRACE) if !is_stepping => {}
            _ => return cause,
        }
    }
}

fn state(child: &Child, context: &Context) -> State {
    let read = |at, into: &mut [u8]| _ = child.memory.read(at, into);
    State::new(|register| context[register], &context.vectors()[4..], context.thread_pointer, read)
}

fn snapshot(context: &Context) -> Snapshot {
    endless::snapshot(|register| context[register], context.thread_pointer)
}

impl Memory for ProcessMemory {
    fn load<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        (self.read(address as usize, &mut bytes) == N).then_some(bytes)
    }

    fn is_writable(&self, word: u64) -> bool {
        self.load::<8>(word).is_some_and(|same| self.write(word as usize, &same) == same.len())
    }
}
