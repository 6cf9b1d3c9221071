//! Runs many seeds on all cores.

use crate::story::Log;
use net::planted::{self, Defect};
use std::cell::RefCell;
use std::fmt;
use std::ops::Range;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The result of a sweep.
pub struct Swept {
    seeds: u64,
    took: Duration,
    passed: u64,
    /// The first seed that failed.
    pub failure: Option<Failure>,
}

/// A seed that broke a promise.
pub struct Failure {
    pub seed: u64,
    pub why: String,
    /// What the seed did to the cluster, line by line.
    pub log: Vec<String>,
}

impl fmt::Display for Swept {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} seeds in {:.0?}, {} checks passed", self.seeds, self.took, self.passed)
    }
}

thread_local! {
    /// Where and why the simulation on this thread panicked.
    static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// What one seed does. It returns how many checks passed, and panics if a promise is broken.
pub type Story = fn(u64, &Log) -> u64;

/// Runs every seed, in order, until one fails.
pub fn sweep(story: Story, seeds: Range<u64>, defect: Option<Defect>) -> Swept {
    panic::set_hook(Box::new(|info| PANIC.set(Some(info.to_string()))));
    let (next, passed) = (AtomicU64::new(seeds.start), AtomicU64::new(0));
    let (failure, started) = (Mutex::new(None::<Failure>), Instant::now());
    let work = || {
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                break;
            }
            match one(story, seed, defect) {
                Ok(checks) => drop(passed.fetch_add(checks, Ordering::Relaxed)),
                Err(found) => {
                    next.store(seeds.end, Ordering::Relaxed);
                    let mut first = failure.lock().unwrap_or_else(PoisonError::into_inner);
                    if first.as_ref().is_none_or(|first| found.seed < first.seed) {
                        *first = Some(found);
                    }
                }
            }
            let done = seed + 1 - seeds.start;
            if done.is_multiple_of(1000) && defect.is_none() {
                eprintln!("{done} seeds, {:.0?}", started.elapsed());
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let failure = failure.into_inner().unwrap_or_else(PoisonError::into_inner);
    let (took, passed) = (started.elapsed(), passed.into_inner());
    Swept { seeds: seeds.end - seeds.start, took, passed, failure }
}

/// Runs one seed and returns how many checks it passed.
fn one(story: Story, seed: u64, defect: Option<Defect>) -> Result<u64, Failure> {
    // madsim keys the standard library's hashers only on a thread that has not used one yet.
    let run = thread::Builder::new().spawn(move || {
        planted::plant(defect);
        let log = Log::default();
        let ended = panic::catch_unwind(AssertUnwindSafe(|| story(seed, &log)));
        ended.map_err(|_| Failure { seed, why: PANIC.take().unwrap_or_default(), log: log.lines() })
    });
    match run.map(thread::JoinHandle::join) {
        Ok(Ok(ended)) => ended,
        Ok(Err(_)) | Err(_) => {
            Err(Failure { seed, why: "the thread of the simulation failed".into(), log: Vec::new() })
        }
    }
}
