//! Proves that a thread cannot leave its loop while no other thread runs. See decision 0099.
//!
//! Both proofs interpret the loop on a copy of the thread's state, and make the values that change unknown. The
//! *induction* follows one path: if a round needs no unknown value and changes no known one, so does every later round.
//! The *exploration* follows both ways of each branch on an unknown value, until it finds no new state.

pub(super) use super::interpreter::Memory;

use super::interpreter::{Interpreter, State, Value};
use super::{spin, x86};
use crate::linux::busy_wait::Snapshot;
use libc::{REG_EFL, REG_RIP};
use std::collections::{BTreeMap, BTreeSet};

/// A carry or a copy may show only in a later round that more bytes change.
const ROUNDS_MAX: usize = 4;
/// The instructions that each proof of [`is_waiting`] may interpret. An exploration keeps a state for each.
const EXPLORATION_STEPS: usize = 20_000;
const INDUCTION_STEPS: usize = 200_000;

/// Reads a thread's registers by their constants `REG_*`. It does not allocate.
pub(super) fn snapshot(get: impl Fn(i32) -> usize, thread_pointer: usize) -> Snapshot {
    let registers = std::array::from_fn(|number| get(x86::name(number as u8)));
    Snapshot { registers, flags: get(REG_EFL), instruction: get(REG_RIP), thread_pointer }
}

/// Whether interpreting at most `steps` instructions proves that a running thread will reach the time limit.
///
/// Real time decides where this begins, so it must change nothing but the cost of a run. So it never succeeds for a
/// short cycle, which [`spin`] interrupts in another way.
pub(super) fn will_overrun(thread: &Snapshot, memory: impl Memory, steps: usize) -> bool {
    prove(interpreter(thread, memory, steps), spin::STEPS_MAX).is_some()
}

/// Whether a loop that has reached the time limit would reach it on a machine of any speed.
pub(super) fn is_waiting(thread: &Snapshot, memory: impl Memory + Copy) -> bool {
    explore(interpreter(thread, memory, EXPLORATION_STEPS)).is_some()
        || prove(interpreter(thread, memory, INDUCTION_STEPS), 0).is_some()
}

fn interpreter<M: Memory>(thread: &Snapshot, memory: M, steps: usize) -> Interpreter<M> {
    let values = thread.registers.iter().chain([&thread.flags]).map(|bits| Value::of(*bits as u64)).collect();
    let state = State { instruction: thread.instruction as u64, calls: Vec::new(), values };
    Interpreter::new(state, memory, thread.thread_pointer as u64, steps)
}

/// Fails if any path leads to an instruction that is not interpreted, such as a system call.
fn explore(mut thread: Interpreter<impl Memory>) -> Option<()> {
    thread.explores = true;
    let mut seen = BTreeMap::new();
    let mut open = vec![thread.state.clone()];
    while let Some(mut state) = open.pop() {
        thread.complete(&mut state);
        let place = (state.instruction, state.calls.clone());
        if let Some(earlier) = seen.get_mut(&place) {
            thread.complete(earlier);
            state.widen(earlier);
            if state == *earlier {
                continue;
            }
        }
        seen.insert(place, state.clone());
        thread.state = state;
        thread.step()?;
        open.extend(thread.other_way.take().map(|instruction| State { instruction, ..thread.state.clone() }));
        open.push(thread.state.clone());
    }
    Some(())
}

/// Searches for a round with which the induction succeeds. A cycle of at most `short` instructions does not count.
fn prove(mut thread: Interpreter<impl Memory>, short: usize) -> Option<()> {
    // The first rounds may still have values from before the loop.
    (0..short).try_for_each(|_| thread.step())?;
    let mut start = thread.state.clone();
    let mut tried = BTreeSet::new();
    let mut period = 0;
    loop {
        thread.step()?;
        period += 1;
        if thread.state.instruction != start.instruction {
            continue;
        }
        thread.complete(&mut start);
        let pairs = start.values.iter().zip(&thread.state.values).rev();
        let changed = pairs.fold(0_u128, |set, (old, new)| set << 1 | u128::from(old != new));
        if changed == 0 {
            return (period > short).then_some(());
        }
        // The rounds of an inner loop all change the same values, and a whole round of the outer loop changes others.
        if period > short && tried.insert(changed) {
            let mut reached = thread.state.clone();
            if induce(&mut thread, start.clone(), period).is_some() {
                return Some(());
            }
            thread.complete(&mut reached);
            thread.state = reached;
        }
    }
}

/// Widens `assumed` until each state that it stands for leads to another such state in `period` steps.
fn induce(thread: &mut Interpreter<impl Memory>, mut assumed: State, period: usize) -> Option<()> {
    for _ in 0..ROUNDS_MAX {
        thread.complete(&mut assumed);
        thread.state.widen(&assumed);
        if thread.state == assumed {
            return Some(());
        }
        assumed.clone_from(&thread.state);
        (0..period).try_for_each(|_| thread.step())?;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The code is at address 0 and cannot be written. All other memory is zero.
    struct Code(Vec<u8>);

    impl Memory for &Code {
        fn load<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
            Some(std::array::from_fn(|nth| self.0.get(address as usize + nth).copied().unwrap_or(0)))
        }

        fn is_writable(&self, word: u64) -> bool {
            word >= 0x100
        }
    }

    /// Whether the induction alone proves the loop, and whether it counts as waiting.
    fn proofs(code: &str) -> (bool, bool) {
        let bytes = code.split(' ').map(|byte| u8::from_str_radix(byte, 16).unwrap());
        let code = Code(bytes.chain([x86::TRAP]).collect());
        let registers = std::array::from_fn(|number| number << 12);
        let thread = Snapshot { registers, flags: 0, instruction: 0, thread_pointer: 0 };
        (prove(interpreter(&thread, &code, 10_000), 64).is_some(), is_waiting(&thread, &code))
    }

    #[test]
    fn plain_counting_loops_are_proved_before_the_limit() {
        for (meaning, code) in [
            ("do n++; while (!stop)", "48 ff c0 83 3f 00 74 f8"),
            ("the counter is checked for overflow", "48 ff c0 74 05 83 3f 00 74 f6"),
            ("the counter is beside the flag", "f0 83 47 04 01 83 3f 00 74 f6"),
            ("a function counts", "e8 02 00 00 00 eb f9 55 48 89 e5 48 ff 07 c9 c3"),
            ("a long inner loop repeats", "b9 00 02 00 00 83 e9 01 7f fb eb f4"),
            ("its rounds are counted", "b9 00 02 00 00 83 e9 01 7f fb ff 07 eb f2"),
        ] {
            assert_eq!(proofs(code), (true, true), "{meaning}");
        }
    }

    #[test]
    fn loops_that_may_become_short_cycles_are_proved_only_after_the_limit() {
        for (meaning, code) in [
            ("while (!stop)", "83 3f 00 74 fb"),
            ("a short inner loop repeats", "b9 04 00 00 00 83 e9 01 7f fb eb f4"),
            ("the counter stops at a bound", "3d 00 00 00 70 73 f9 ff c0 eb f5"),
            ("every 16th round reads the flag", "ff c0 a8 0f 75 fa 83 3f 00 74 f5"),
            ("the counter is multiplied", "6b c0 05 ff c0 83 3f 00 74 f6"),
            ("the counter is a double", "83 3f 00 f2 0f 58 c1 74 f7"),
        ] {
            assert_eq!(proofs(code), (false, true), "{meaning}");
        }
    }

    #[test]
    fn loops_that_can_end_by_themselves_are_never_proved() {
        for (meaning, code) in [
            ("the rounds of an inner loop have a bound", "b9 00 02 00 00 83 e9 01 7f fb ff 07 79 f2"),
            ("the counter has a bound", "48 ff c0 48 3d 00 00 00 70 72 f5"),
            ("the counter rises to zero", "48 c7 c0 00 00 00 80 48 ff c0 75 fb"),
            ("a double has a bound", "31 c0 f2 0f 58 c1 66 0f 2e c2 73 f6"),
            ("the counter carries into the flag", "48 83 07 01 83 7f 04 00 74 f6"),
            ("a late round sets the flag", "ff c0 79 02 ff 07 83 3f 00 74 f5"),
            ("the counter is an address", "48 ff c7 80 3f 00 74 f8"),
            ("the store would fault", "ff 04 25 80 00 00 00 eb f7"),
            ("the loop makes a call", "48 ff c3 0f 05 eb f9"),
        ] {
            assert_eq!(proofs(code), (false, false), "{meaning}");
        }
    }
}
