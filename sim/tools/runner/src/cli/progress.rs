//! Shows the progress of a sweep, as a bar or as occasional lines, and writes its results, one JSON line per run.

use super::Pace;
use crate::console::Console;
use scenario::units::counted;
use scenario::{Scenario, Verdict};
use search::sweep::Watcher;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::time::Duration;

/// Draws how many runs are done, how many are planned (if known), and a note.
type Bar = Box<dyn FnMut(u64, Option<u64>, String)>;

/// Shows progress and writes results.
pub struct Progress<'a, 'c> {
    console: &'a mut Console<'c>,
    pace: Pace,
    bar: Option<Bar>,
    /// Receives each run as a JSON line.
    pub results: Option<BufWriter<File>>,
    /// Whether each failed run is printed as a JSON line.
    pub json: bool,
    /// The first failure, so that a long sweep can go on while somebody looks at it.
    first: String,
}

impl<'a, 'c> Progress<'a, 'c> {
    /// Starts the clock. Prints only occasional lines by default.
    pub fn new(console: &'a mut Console<'c>) -> Self {
        let pace = Pace::start();
        Progress { console, pace, bar: None, results: None, json: false, first: String::new() }
    }

    /// Replaces the lines by a bar, on a terminal.
    pub fn show_bar(&mut self) {
        self.bar = if self.console.live { bar() } else { None };
    }

    /// Clears the bar and flushes the results; returns how long the sweep took.
    pub fn end(mut self) -> io::Result<Duration> {
        drop(self.bar);
        self.results.as_mut().map_or(Ok(()), Write::flush)?;
        Ok(self.pace.started.elapsed())
    }
}

impl Watcher for Progress<'_, '_> {
    fn finished(&mut self, _: usize, scenario: &Scenario, verdict: &Verdict) -> io::Result<()> {
        if self.first.is_empty() && verdict.failed() && !scenario.is_negative() {
            self.first = format!(", first seed {} of {}", verdict.seed, scenario.path);
        }
        if let Some(results) = &mut self.results {
            writeln!(results, "{}", verdict.record())?;
        }
        if self.json && verdict.failed() { writeln!(self.console.out, "{}", verdict.object()) } else { Ok(()) }
    }

    fn tick(&mut self, runs: u64, planned: Option<u64>, failed: u64) {
        // If the next run gets stuck, the program exits without another call. An error shows again at the end.
        let _ = self.results.as_mut().map(Write::flush);
        let failures = if failed == 0 { String::new() } else { format!(", {failed} failed{}", self.first) };
        if let Some(bar) = &mut self.bar {
            bar(runs, planned, failures);
        } else {
            let of = planned.map_or(String::new(), |planned| format!(" of {planned}"));
            self.pace.tell(self.console, || format!("{}{failures}", counted(format!("{runs}{of}"), "run")));
        }
    }

    fn note(&mut self, message: &str) {
        self.console.note(message);
    }
}

/// A bar for a terminal, which is cleared when it is dropped. Without the feature `terminal` there is none.
#[cfg(not(feature = "terminal"))]
fn bar() -> Option<Bar> {
    None
}

/// A bar for a terminal, which is cleared when it is dropped.
#[cfg(feature = "terminal")]
fn bar() -> Option<Bar> {
    use indicatif::{ProgressBar, ProgressDrawTarget, ProgressFinish, ProgressStyle};
    let style = ProgressStyle::with_template("{bar:30} {pos}/{len} runs {per_sec} eta {eta}{msg}");
    let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr_with_hz(5));
    let bar = bar.with_finish(ProgressFinish::AndClear);
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    Some(Box::new(move |runs, planned, note| {
        if let Some(planned) = planned {
            bar.set_length(planned);
        }
        bar.set_position(runs);
        bar.set_message(note);
    }))
}
