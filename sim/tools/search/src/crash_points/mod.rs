//! Certifies crash recovery for one scenario: crashes a passing run at every effect boundary, restarts what crashed,
//! runs to convergence and checks the result; then again with a second crash during each recovery.
//!
//! ```text
//! base run ──▶ boundaries ──▶ walk: the run once more, a copy at each boundary ──▶ workers: crash the copy,
//! lists effects  in order      (when a worker is free: few copies exist at a time)  run it to its end, judge
//! ```
//!
//! Samples are drawn from the seed and results are processed in order: the number of threads does not matter.

pub(crate) mod base;
pub(crate) mod boundary;
mod certify;
mod crash;
mod sample;
mod tally;

pub use base::Background;
pub use boundary::{Boundary, CrashKind, CrashPoint};
pub use certify::{Certificate, Failure, Options};

pub use tally::CRASH_KINDS as STRIKES;
pub use tally::{CRASH_KINDS, Count, Group};

use base::{BaseRun, CrashTarget};
use clap::ValueEnum;
use scenario::token::quoted_for_shell;

impl BaseRun<'_> {
    /// The command that repeats these crashes, or the whole certificate if there are none.
    pub fn command(&self, points: &[CrashPoint]) -> String {
        let CrashTarget { scenario, seed, background, .. } = self.subject;
        let mut command = format!("crash-points {} --seed {seed}", quoted_for_shell(&scenario.path));
        if background != Background::default_for(scenario) {
            let word = background.to_possible_value().map_or_default(|value| value.get_name().to_owned());
            command += &format!(" --faults {word}");
        }
        if !points.is_empty() {
            command += &format!(" --at {}", CrashPoint::write_all(points, &self.drawn.plan));
        }
        command
    }
}
