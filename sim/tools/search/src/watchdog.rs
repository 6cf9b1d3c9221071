//! Ends the program when a run is stuck in a handler or an oracle.
//!
//! A run checks its time limit between two slices, so a stuck run never does. No thread can be stopped safely from outside.
//! So another thread names the run and exits.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a stuck run shows only in real time")]

use contract::time::Duration;
use scenario::{Blame, ChildTime, Exit, Scenario, Verdict, parallel};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// The variable that is set in the sweeps that `mutants` starts.
pub(crate) const TRIAL_RUNS: &str = "STORMPROOF_TRIAL_RUNS";
/// The folder in which Linux describes the calling thread.
const THIS_THREAD: &str = "/proc/thread-self";
const SAMPLE_EVERY: Duration = Duration::from_millis(250);
/// Even with a tiny limit, a slow slice may end, and a hosted program in an endless loop gets its own verdict.
const ALLOWED_MIN: Duration = Duration::from_secs(15);
const FAILURES_MAX: usize = 100;

/// The thread of a job.
pub(crate) struct Thread {
    folder: Option<PathBuf>,
    children: ChildTime,
    /// How often it was found blocked in its current slice.
    blocked_samples: AtomicU32,
}

impl Thread {
    fn current() -> Arc<Thread> {
        let folder = std::fs::read_link(THIS_THREAD).ok().map(|own| Path::new("/proc").join(own));
        Arc::new(Thread { folder, children: ChildTime::of_this_thread(), blocked_samples: AtomicU32::new(0) })
    }

    /// How long it and its executables have run on a processor, if the system says so. Linux does.
    pub(crate) fn processor_time(&self) -> Option<Duration> {
        let text = std::fs::read_to_string(self.folder.as_ref()?.join("schedstat")).ok()?;
        Some(Duration::from_nanos(text.split(' ').next()?.parse().ok()?) + self.children.get())
    }

    /// Records that it begins a slice.
    pub(crate) fn note_progress(&self) {
        self.blocked_samples.store(0, Relaxed);
    }
}

/// Watches the runs of one command. Its thread ends after the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Watchdog {
    limit: Duration,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    next_id: u64,
    jobs: BTreeMap<u64, Job>,
    /// A replay command for each scenario and signature that has failed.
    failures: BTreeMap<String, String>,
}

/// Some runs on one thread.
struct Job {
    thread: Arc<Thread>,
    description: String,
    allowed: Duration,
    /// The thread also blocks while an executable computes or waits for a processor.
    may_block: bool,
    /// The thread's processor time at the first sample.
    first_sample: Option<Duration>,
}

/// A job is watched until this is dropped.
pub(crate) struct Guard<'w> {
    state: &'w Mutex<State>,
    id: u64,
    pub thread: Arc<Thread>,
}

impl Watchdog {
    /// `limit` is the processor time of one run, or zero for any.
    pub(crate) fn start(limit: Duration) -> Watchdog {
        let state = Arc::default();
        // `mutants` detects a stuck run itself, and would misread the exit.
        if !limit.is_zero() && std::env::var_os(TRIAL_RUNS).is_none() {
            let state = Arc::downgrade(&state);
            parallel::in_background(move || exit_when_stuck(&state));
        }
        Watchdog { limit, state }
    }

    /// Gives this thread the time of so many runs.
    pub(crate) fn watch(&self, scenario: &Scenario, runs: u32, description: String) -> Guard<'_> {
        let thread = Thread::current();
        let job = Job {
            thread: Arc::clone(&thread),
            description,
            allowed: self.limit.saturating_mul(runs).max(ALLOWED_MIN),
            may_block: scenario.kind.has_executables(),
            first_sample: None,
        };
        let mut state = lock(&self.state);
        let id = state.next_id;
        state.next_id += 1;
        state.jobs.insert(id, job);
        Guard { state: &self.state, id, thread }
    }

    /// Keeps a failure for the last message, because a stuck sweep prints no report.
    pub(crate) fn note_failure(&self, verdict: &Verdict) {
        let failures = &mut lock(&self.state).failures;
        if failures.len() < FAILURES_MAX {
            let signature = verdict.signature().unwrap_or_default();
            failures.entry(format!("{}: {signature}", verdict.scenario)).or_insert_with(|| verdict.replay());
        }
    }
}

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        lock(self.state).jobs.remove(&self.id);
    }
}

impl Job {
    /// Returns whether its time is up. Waiting for a processor does not count, and neither does a suspension.
    fn sample(&mut self) -> bool {
        let Thread { folder, blocked_samples, .. } = &*self.thread;
        let now = self.thread.processor_time();
        let worked = now.map(|now| now.saturating_sub(*self.first_sample.get_or_insert(now)));
        // If the system reports no processor time, all of the slice's time counts.
        if worked.is_none() || !self.may_block && folder.as_deref().is_some_and(is_blocked) {
            blocked_samples.fetch_add(1, Relaxed);
        }
        worked.unwrap_or_default().max(SAMPLE_EVERY * blocked_samples.load(Relaxed)) > self.allowed
    }
}

impl State {
    /// The last message, if a job is stuck.
    fn sample(&mut self) -> Option<String> {
        let job = self.jobs.values_mut().find_map(|job| job.sample().then_some(job))?;
        let mut lines = Vec::new();
        for (failure, replay) in &self.failures {
            lines.push(format!("failed so far: {failure}\nreplay: {replay}"));
        }
        let seconds = job.allowed.as_secs();
        let culprit = if job.may_block { "a program, a handler" } else { "a handler" };
        lines.push(format!("error: time limit: {culprit} or an oracle does not return; given up after {seconds} s"));
        lines.push(format!("stuck: {}", job.description));
        lines.push(Blame::Limit.line());
        lines.push("help: a debugger shows where it is stuck; if it is only slow, raise --run-limit".to_owned());
        Some(lines.join("\n"))
    }
}

fn exit_when_stuck(state: &Weak<Mutex<State>>) {
    while let Some(state) = state.upgrade() {
        if let Some(message) = lock(&state).sample() {
            // The main thread holds the lock of standard output, and a test would capture `eprintln`.
            let _ = writeln!(std::io::stderr(), "\n{message}");
            std::process::exit(Exit::NotConverged.code().into());
        }
        std::thread::sleep(SAMPLE_EVERY);
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

fn is_blocked(thread: &Path) -> bool {
    let text = std::fs::read_to_string(thread.join("stat")).unwrap_or_default();
    text.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with('S'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Instant;

    #[test]
    #[cfg(target_os = "linux")]
    fn the_time_of_a_thread_includes_that_of_its_executables() {
        let day = Duration::from_secs(86_400);
        ChildTime::of_this_thread().add(day);
        assert!(Thread::current().processor_time().is_none_or(|time| time >= day));
    }

    #[test]
    fn a_thread_that_computes_uses_up_its_time() {
        let thread = Thread::current();
        let mut job =
            Job { thread, description: String::new(), allowed: SAMPLE_EVERY, may_block: true, first_sample: None };
        assert!(!job.sample());
        let start = Instant::now();
        while !job.sample() {
            assert!(start.elapsed() < Duration::from_secs(60));
        }
    }
}
