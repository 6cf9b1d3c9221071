//! Recognises a loop that only waits for another thread: step by step, its registers and memory go round in a cycle.
//!
//! While the registers repeat, so does all that is stored from them. That leaves the instructions that compute in memory,
//! so a state includes their operand.
//!
//! A real timer decides when to look, but that leaves no trace. Each round ends as it began, and the thread stops at a
//! state that only the cycle determines.

use super::x86::{self, Update, WINDOW};
use crate::abi::PAGE;
use crate::outside::Digest;
use libc::{REG_EFL, REG_RIP, REG_RSP};
use std::hash::Hasher;

/// The bits of `rflags` that a program computes.
const COMPUTED_FLAGS: usize = 0xcd5;
/// A cycle counts after this many rounds, because even the parity of a counter never repeats three times.
const ROUNDS: usize = 3;
/// The detector watches at most this many steps, so the cycles that it finds are shorter.
pub(super) const STEPS_MAX: usize = 1 << 16;
/// A step takes some microseconds, so a long computation loses about a tenth of its time.
const STEPS_PER_TICK: usize = 32;

/// The least state of a cycle is in the loop's own function, and so never in the middle of `malloc`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct State {
    depth: std::cmp::Reverse<usize>,
    instruction: usize,
    /// A hash of all registers.
    registers: u64,
    /// The value in memory that the instruction is about to update, or 0.
    operand: u64,
}

impl State {
    /// Observes a stopped thread. `get` reads a register by its constant `REG_*`, and `read` copies mapped memory.
    pub fn new(
        get: impl Fn(i32) -> usize,
        vectors: &[usize],
        thread_pointer: usize,
        read: impl Fn(usize, &mut [u8]),
    ) -> State {
        let mut hash = Digest::default();
        hash.write_u64((get(REG_EFL) & COMPUTED_FLAGS) as u64);
        for register in 0..REG_RSP {
            hash.write_u64(get(register) as u64);
        }
        for word in vectors {
            hash.write_u64(*word as u64);
        }
        let instruction = get(REG_RIP);
        let (mut code, mut operand) = ([0; WINDOW], [0; 8]);
        // Each page is read by itself, because the code may end with the first one.
        let (near, far) = code.split_at_mut(WINDOW.min(PAGE - instruction % PAGE));
        read(instruction, near);
        if !far.is_empty() {
            read(instruction.wrapping_add(near.len()), far);
        }
        if let Some(Update { access, is_thread_local }) = x86::update(&code) {
            let address = access.address(&get, instruction.wrapping_add(x86::length(&code, 0)));
            let segment = if is_thread_local { thread_pointer } else { 0 };
            read(segment.wrapping_add(address), &mut operand[..access.register.bytes]);
        }
        let depth = std::cmp::Reverse(get(REG_RSP));
        State { depth, instruction, registers: hash.finish(), operand: u64::from_ne_bytes(operand) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Unknown,
    Progress,
    /// The thread is at the least state of a cycle.
    Cycle,
}

/// It runs in a signal handler, and so never allocates.
pub struct Detector {
    states: Vec<State>,
    wanted: usize,
    period: usize,
    least: Option<State>,
    /// The instructions of the last cycle, by their offsets in a copy.
    known: Vec<u32>,
}

impl Default for Detector {
    fn default() -> Detector {
        Detector {
            states: Vec::with_capacity(2 * STEPS_MAX),
            wanted: 0,
            period: 0,
            least: None,
            known: Vec::with_capacity(STEPS_MAX),
        }
    }
}

impl Detector {
    /// Starts watching a thread that has made no call for `ticks` ticks.
    pub fn begin(&mut self, ticks: u32, instruction: usize) {
        // A program tends to wait in the same loop again.
        let for_last_loop = if self.known.contains(&(instruction as u32)) { (ROUNDS + 1) * self.period } else { 0 };
        self.begin_for(for_last_loop.max(STEPS_PER_TICK * ticks as usize));
    }

    /// Begins to look at a thread that goes on in the loop that was found last.
    pub fn begin_again(&mut self) {
        self.begin_for((ROUNDS + 1) * self.period);
    }

    /// The steps in one round of the last cycle.
    pub fn period(&self) -> usize {
        self.period
    }

    fn begin_for(&mut self, steps: usize) {
        self.states.clear();
        (self.wanted, self.least) = (steps.clamp(STEPS_PER_TICK, STEPS_MAX), None);
    }

    pub fn step(&mut self, state: State) -> Finding {
        self.states.push(state);
        let count = self.states.len();
        if count == self.wanted {
            // The first round may still have values from before the loop.
            let recent = &self.states[count / (ROUNDS + 1)..];
            let repeats = |period: &usize| recent[*period..] == recent[..recent.len() - period];
            let Some(period) = (1..=recent.len() / ROUNDS).find(repeats) else { return Finding::Progress };
            (self.period, self.least) = (period, recent[..period].iter().min().copied());
            self.known.clear();
            self.known.extend(recent[..period].iter().map(|state| state.instruction as u32));
        }
        match self.least {
            Some(_) if state != self.states[count - 1 - self.period] => Finding::Progress,
            Some(least) if least == state => Finding::Cycle,
            _ => Finding::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watch(first: usize, registers: fn(usize) -> u64) -> (Finding, usize) {
        let mut detector = Detector::default();
        detector.begin(2, 9);
        let state = |step| State {
            depth: std::cmp::Reverse(0),
            instruction: step % 5,
            registers: registers(step / 5),
            operand: 0,
        };
        (first..9_999).map(|step| (detector.step(state(step)), step % 5)).find(|it| it.0 != Finding::Unknown).unwrap()
    }

    #[test]
    fn a_cycle_ends_at_one_state_wherever_it_was_met_and_a_counter_is_no_cycle() {
        for first in 0..2_000 {
            assert_eq!(watch(first, |_| 7), (Finding::Cycle, 0));
            assert_eq!(watch(first, |round| u64::from((round as u8).count_ones() % 2)).0, Finding::Progress);
        }
    }
}
