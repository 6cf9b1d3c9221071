//! Shows the progress of a sweep, as a bar or as occasional lines.

use super::Pace;
use super::bar::{Bar, clock};
use crate::console::Console;
use scenario::units::counted;
use scenario::{Scenario, Verdict};
use search::sweep::Watcher;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// With this many cells, the bar and its text fit into 60 columns.
const CELLS: usize = 12;
/// Without a bar, a slow run says this often what it is doing.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Shows progress.
pub struct Progress<'a, 'c> {
    console: &'a mut Console<'c>,
    pace: Pace,
    bar: Option<Bar>,
    /// The bar reads it between runs too.
    status: Arc<Mutex<Status>>,
    /// Whether each failed run is printed as a JSON line.
    pub json: bool,
    /// The first failure, so that a long sweep can go on while somebody looks at it.
    first: String,
    /// What the second line of the bar says about failures.
    failures: String,
}

/// How far a sweep has come.
#[derive(Clone, Copy, Default)]
struct Status {
    runs: u64,
    planned: Option<u64>,
    /// After this time, the sweep starts no more runs.
    limit: Option<Duration>,
    /// The runs since the sweep was last resumed. Only they tell its speed.
    timed: u64,
    /// When the latest of them ended.
    timed_until: Duration,
}

impl Status {
    /// When the sweep should end, counted from its start.
    fn end(&self) -> Option<Duration> {
        let by_speed = self.planned.filter(|_| self.timed > 0).and_then(|planned| {
            let in_all = 1.0 + planned.saturating_sub(self.runs) as f64 / self.timed as f64;
            Duration::try_from_secs_f64(self.timed_until.as_secs_f64() * in_all).ok()
        });
        by_speed.into_iter().chain(self.limit).min()
    }

    fn count(&self) -> String {
        counted(self.planned.map_or(self.runs.to_string(), |planned| format!("{} of {planned}", self.runs)), "run")
    }

    /// The time that is left, after a comma; empty while that is unknown.
    fn estimate(&self, elapsed: Duration) -> String {
        let Some(end) = self.end() else { return String::new() };
        let about = if Some(end) == self.limit { "" } else { "about " };
        match end.saturating_sub(elapsed).as_secs_f64().ceil() as u64 {
            0 => ", finishing".to_owned(),
            seconds @ 1..100 => format!(", {about}{seconds} s left"),
            seconds @ 100..6_000 => format!(", {about}{} min left", (seconds + 30) / 60),
            seconds => format!(", {about}{:.1} h left", seconds as f64 / 3600.0),
        }
    }

    /// The line for a terminal. It has no bar if nobody knows when the sweep ends.
    fn line(&self, elapsed: Duration) -> String {
        let by_runs = self.planned.map(|planned| self.runs as f64 / planned.max(1) as f64);
        let by_time = self.limit.map(|limit| elapsed.div_duration_f64(limit));
        let cells = by_runs.into_iter().chain(by_time).reduce(f64::max).map_or_default(|done| {
            let full = (done.min(1.0) * CELLS as f64) as usize;
            format!("{}{} ", "█".repeat(full), "░".repeat(CELLS - full))
        });
        format!("{cells}{} {}{}", clock(elapsed), self.count(), self.estimate(elapsed))
    }
}

fn lock(status: &Mutex<Status>) -> MutexGuard<'_, Status> {
    status.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<'a, 'c> Progress<'a, 'c> {
    /// Starts the clock. Prints only occasional lines by default.
    pub fn new(console: &'a mut Console<'c>) -> Self {
        let (pace, status) = (Pace::start(), Arc::default());
        Progress { console, pace, bar: None, status, json: false, first: String::new(), failures: String::new() }
    }

    /// Replaces the lines by a bar, on a terminal. `limit` is the time after which the sweep ends at the latest.
    pub fn show_bar(&mut self, limit: Option<Duration>) {
        lock(&self.status).limit = limit;
        let status = Arc::clone(&self.status);
        self.bar = Bar::show(self.console, Box::new(move |elapsed| lock(&status).line(elapsed)));
    }

    /// Clears the bar; returns how long the sweep took.
    pub fn end(mut self) -> Duration {
        self.bar = None;
        self.pace.started.elapsed()
    }

    fn print<T>(&mut self, print: impl FnOnce(&mut Console<'_>) -> T) -> T {
        match &self.bar {
            Some(bar) => bar.above(|| print(self.console)),
            None => print(self.console),
        }
    }
}

impl Watcher for Progress<'_, '_> {
    fn finished(&mut self, _: usize, scenario: &Scenario, verdict: &Verdict) -> io::Result<()> {
        lock(&self.status).timed += 1;
        if self.first.is_empty() && verdict.failed() && !scenario.is_negative() {
            self.first = format!(", first seed {} of {}", verdict.seed, scenario.path);
        }
        if self.json && verdict.failed() { self.print(|it| writeln!(it.out, "{}", verdict.object())) } else { Ok(()) }
    }

    fn tick(&mut self, runs: u64, planned: Option<u64>, failed: u64) {
        let elapsed = self.pace.started.elapsed();
        let status = Status { runs, planned, timed_until: elapsed, ..*lock(&self.status) };
        *lock(&self.status) = status;
        let failures = (failed > 0).then(|| format!("{failed} failed{}", self.first));
        if let Some(bar) = &self.bar {
            self.failures = failures.unwrap_or_else(|| "no failure so far".to_owned());
            bar.remark(self.failures.clone());
        } else {
            let failures = failures.map_or_default(|failures| format!(", {failures}"));
            self.pace.tell(self.console, || format!("{}{}{failures}", status.count(), status.estimate(elapsed)));
        }
    }

    fn note(&mut self, message: &str) {
        self.print(|console| console.note(message));
    }

    fn waits_for(&mut self, activity: &str) {
        match &self.bar {
            Some(bar) if self.first.is_empty() => bar.remark(activity.to_owned()),
            Some(bar) => bar.remark(format!("{}; {activity}", self.failures)),
            None if self.pace.last.elapsed() >= SILENCE_MAX => self.pace.tell(self.console, || activity.to_owned()),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(status: Status, seconds: u64) -> String {
        status.line(Duration::from_secs(seconds))
    }

    #[test]
    fn the_estimate_counts_down_between_slow_runs_and_ignores_resumed_ones() {
        let begun = Status { planned: Some(10), ..Status::default() };
        assert_eq!(line(begun, 7), "░░░░░░░░░░░░ 0:07 0 of 10 runs");
        let half = Status { runs: 5, timed: 5, timed_until: Duration::from_secs(50), ..begun };
        assert_eq!(line(half, 50), "██████░░░░░░ 0:50 5 of 10 runs, about 50 s left");
        assert!(line(half, 58).ends_with("about 42 s left") && line(half, 101).ends_with("finishing"));
        assert!(line(Status { timed: 1, ..half }, 50).ends_with("about 4 min left"));
    }

    #[test]
    fn a_timed_sweep_shows_its_time_and_an_endless_one_no_bar() {
        let endless = Status { runs: 3, timed: 3, ..Status::default() };
        assert_eq!(line(endless, 3_661), "1:01:01 3 runs");
        let timed = Status { limit: Some(Duration::from_secs(8 * 3_600)), ..endless };
        assert_eq!(line(timed, 7_200), "███░░░░░░░░░ 2:00:00 3 runs, 6.0 h left");
        assert_eq!(line(timed, 30_000), "████████████ 8:20:00 3 runs, finishing");
    }
}
