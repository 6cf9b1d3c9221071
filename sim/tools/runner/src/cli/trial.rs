//! The sweep that `mutants` starts in its instrumented program.
//!
//! `mutants` counts processor time, and ends the sweep with a signal. That is this sweep's normal end, so it still reports
//! what its runs have missed. To repeat those runs without the mutant, `mutants` gives their number.

use super::progress::Progress;
use super::{Error, Outcome, Session};
use scenario::{Exit, Scenario, Verdict};
use search::sweep::{self, Options, Watcher, changed, reports};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Ends the sweep after a number of runs.
struct Limited<'a, 'c> {
    progress: Progress<'a, 'c>,
    runs_max: u64,
    stop: &'a AtomicBool,
}

/// The most runs, if `mutants` has started this program.
pub fn runs_max() -> Option<u64> {
    std::env::var(changed::TRIAL_RUNS).ok()?.parse().ok()
}

/// Prints each failed run and the summary as JSON.
pub fn sweep(session: &mut Session<'_, '_>, scenarios: &[Scenario], options: &Options, runs_max: u64) -> Outcome {
    let mut watcher = Limited { progress: Progress::new(session.console), runs_max, stop: &options.interrupted };
    watcher.progress.json = true;
    let mut tallies =
        sweep::sweep(scenarios, session.registry, options, None, &mut watcher).map_err(Error::infrastructure)?;
    let wall = watcher.progress.end();
    let mut exit = Exit::Passed;
    for tally in &mut tallies {
        tally.cut_short = false;
        exit = exit.or_graver(tally.outcome().0);
    }
    session.console.say(reports::json(&tallies, wall, exit));
    Ok(exit)
}

impl Watcher for Limited<'_, '_> {
    fn finished(&mut self, index: usize, scenario: &Scenario, verdict: &Verdict) -> std::io::Result<()> {
        self.progress.finished(index, scenario, verdict)
    }

    fn tick(&mut self, runs: u64, _: Option<u64>, _: u64) {
        if runs >= self.runs_max {
            self.stop.store(true, Relaxed);
        }
    }
}
