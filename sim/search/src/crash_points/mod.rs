//! Certifies crash recovery for one scenario: crashes a passing run at every effect boundary, restarts what crashed,
//! runs to convergence and checks the result; then again with a second crash during each recovery.
//!
//! ```text
//! base run ──▶ boundaries ──▶ walk: the run once more, a copy at each boundary ──▶ workers: crash the copy,
//! lists effects  in order      (when a worker is free: few copies exist at a time)  run it to its end, judge
//! ```
//!
//! Samples are drawn from the seed and results are processed in order: the number of threads does not matter.

mod base;
mod boundary;
mod certify;
mod crash;
mod sample;
mod tally;

pub use base::{Background, Base, Subject};
pub use boundary::{Boundary, CrashKind, CrashPoint};
pub use certify::{Certificate, Failure, Options, certify};
pub use crash::replay;
#[doc(hidden)]
pub use tally::CRASH_KINDS as STRIKES;
pub use tally::{CRASH_KINDS, Count, Group};

use clap::ValueEnum;
use scenario::token::quoted_for_shell;

/// The command that repeats these crashes, or the whole certificate if there are none.
pub fn command(points: &[CrashPoint], base: &Base<'_>) -> String {
    let Subject { scenario, seed, background, .. } = base.subject;
    let mut command = format!("crash-points {} --seed {seed}", quoted_for_shell(&scenario.path));
    if background != Background::usual(scenario) {
        let word = background.to_possible_value().map_or(String::new(), |value| value.get_name().to_owned());
        command += &format!(" --faults {word}");
    }
    if !points.is_empty() {
        command += &format!(" --at {}", CrashPoint::write_all(points, &base.drawn.plan));
    }
    command
}
