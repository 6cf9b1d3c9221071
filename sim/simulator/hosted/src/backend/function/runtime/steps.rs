//! The steps of a hosted workload. The simulator keeps them, so a shrunk scenario can list those that a failure needs.

use super::handle::{is_simulated, random, text};
use crate::abi::private;
use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// Set only in a copy.
static IS_IN_STEP: AtomicBool = AtomicBool::new(false);

/// Takes `count` steps. What [`choose`](crate::choose) draws until the next one begins belongs to the step.
///
/// A shrunk scenario lists its own steps, and `count` is then ignored. After a crash, the list goes on with the next step.
///
/// ```no_run
/// for step in hosted::steps(40) {
///     let key = hosted::choose(0..16);
///     step.describe(format_args!("write key {key}"));
/// }
/// ```
pub fn steps(count: u64) -> Steps {
    Steps { count, taken: 0 }
}

/// The steps of this process. A listed step may have a time: [`Iterator::next`] blocks the thread until then, so async code
/// calls [`Steps::next_async`].
#[derive(Debug)]
pub struct Steps {
    count: u64,
    taken: u64,
}

/// One step of [`steps`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Step {
    /// Its number. No other step of this process has it, not even after a crash.
    pub id: u64,
}

impl Step {
    /// Random bits for naming what the step makes. The shrinker never lowers them, and other steps do not change them.
    pub(crate) fn label(&self) -> u64 {
        let drawn = random();
        // SAFETY: this is a copy, and the call takes a number.
        if is_simulated() { unsafe { super::call(private::LABEL_STEP, [drawn as usize]) as u64 } } else { drawn }
    }

    /// Makes a number below `bound` a draw of this step, however the caller has weighted it.
    pub(crate) fn record(drawn: usize, bound: usize) -> usize {
        draw(drawn, bound)
    }

    /// Says what it does, for the shrunk scenario and for `explain`.
    pub fn describe(&self, words: impl Display) {
        if is_simulated() {
            let words = text(&words.to_string());
            // SAFETY: this is a copy, and the text ends with a zero byte.
            unsafe { super::call(private::DESCRIBE_STEP, [words.as_ptr() as usize, self.id as usize]) };
        }
    }
}

impl Steps {
    /// The next step. Other tasks run until it is due.
    pub async fn next_async(&mut self) -> Option<Step> {
        let wait = self.wait()?;
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        Some(self.begin())
    }

    /// Ends the current step. Returns how long it is until the next one, or `None` if there is none.
    fn wait(&self) -> Option<Duration> {
        IS_IN_STEP.store(false, Relaxed);
        let has_more = self.taken < self.count;
        if !is_simulated() {
            return has_more.then_some(Duration::ZERO);
        }
        // SAFETY: this is a copy, and the call takes a number.
        let nanos = unsafe { super::call(private::NEXT_STEP, [has_more.into()]) };
        u64::try_from(nanos).ok().map(Duration::from_nanos)
    }

    fn begin(&mut self) -> Step {
        self.taken += 1;
        if !is_simulated() {
            return Step { id: self.taken - 1 };
        }
        IS_IN_STEP.store(true, Relaxed);
        // SAFETY: this is a copy, and the call has no arguments.
        Step { id: unsafe { super::call(private::BEGIN_STEP, []) } as u64 }
    }
}

impl Iterator for Steps {
    type Item = Step;

    #[allow(clippy::disallowed_methods, reason = "it runs in a hosted process")]
    fn next(&mut self) -> Option<Step> {
        let wait = self.wait()?;
        if !wait.is_zero() {
            std::thread::sleep(wait);
        }
        Some(self.begin())
    }
}

impl Drop for Steps {
    fn drop(&mut self) {
        IS_IN_STEP.store(false, Relaxed);
    }
}

/// The number below `bound` that the current step has in place of `drawn`.
pub(super) fn draw(drawn: usize, bound: usize) -> usize {
    // A result that is too large for a system call would be taken for an error.
    if !IS_IN_STEP.load(Relaxed) || isize::try_from(bound).is_err() {
        return drawn;
    }
    // SAFETY: only a copy begins a step, and the call takes two numbers.
    unsafe { super::call(private::DRAW, [drawn, bound]) as usize }
}
