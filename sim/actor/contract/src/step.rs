//! The steps of a workload, as the simulator hands them out.
//!
//! A step is one operation with its random draws. A shrunk scenario lists the steps, so that any one can be removed.

use crate::time::Duration;

/// What a workload does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NextStep {
    /// The scenario lists no steps, so the workload decides.
    Any,
    /// The next step of the list.
    Listed {
        /// Its number among the steps of the process.
        id: u64,
        /// How long it is until the step is due, if it has a time.
        wait: Option<Duration>,
    },
    /// All listed steps were taken.
    Done,
}

/// Scales 64 random bits to a number below `bound` (Lemire's multiply-shift).
#[inline]
pub fn below(bits: u64, bound: u64) -> u64 {
    ((u128::from(bits) * u128::from(bound)) >> 64) as u64
}

/// Keeps the steps of one process. Its place among them outlives a crash.
pub trait Steps {
    /// The step that [`Steps::begin`] would begin.
    fn next_step(&self) -> NextStep;
    /// Begins the next step, and returns its id. The random draws of the process belong to it until it ends.
    fn begin(&mut self) -> u64;
    /// Makes the simulator's later choices for this process follow from the step `id` alone, so that removing earlier steps
    /// does not change them. Returns a seed for the choices that the process makes itself, or `None` if the scenario
    /// switches this off.
    fn reseed(&mut self, id: u64) -> Option<u64>;
    /// Records a number below `bound` that the process has drawn itself, or replaces it with the listed one.
    fn draw(&mut self, drawn: u64, bound: u64) -> u64;
    /// Says in words what the step does.
    fn describe(&mut self, words: &str);
    /// Ends the step, if one has begun.
    fn end(&mut self);
}
