//! Runs candidates and finds the first that fails the same way.

use super::Options;
use super::failure::{Failure, Outcome};
use super::others::{OtherFailure, Others};
use crate::run_limit::RunLimit;
use contract::Time;
use contract::time::Duration;
use kernel::{Cut, Decision, FaultKind, Step};
use scenario::engine::Alarm;
use scenario::{Scenario, parallel};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use xxhash_rust::xxh3::xxh3_64;

/// A candidate counts as stuck after the time of this many runs, which leaves room for its controls.
const RUNS_A_CANDIDATE: u32 = 16;

/// Runs candidates and remembers those that did not fail.
pub struct Trials<'a> {
    pub failure: Failure<'a>,
    /// Whether each stall must be stuck, and not only the result.
    pub demands_stuck: bool,
    pub(super) others: Others,
    jobs: usize,
    limit: &'a RunLimit,
    /// Whether a candidate has exceeded that limit. It might have failed, so the result need not be minimal.
    pub has_given_up: bool,
    /// The length of the original run. No candidate may be longer.
    events_max: u64,
    /// The steps of the original run. No candidate may take more.
    steps_max: usize,
    /// Candidates that do not fail, by the hash of their text.
    passed: BTreeSet<u64>,
    /// Runs so far, not counting those that only another thread had started.
    pub runs: u64,
    /// Events of those runs.
    pub events: u64,
    /// Whether the time is up or the user has interrupted the search. From then on, no candidate is run.
    pub is_stopped: bool,
}

/// A run that fails the same way.
#[derive(Clone)]
pub struct Failing {
    pub injections: Vec<Injection>,
    /// The kinds of fault that took effect.
    pub fired: Vec<FaultKind>,
    /// The length of the run. A stall counts up to the healing: the wait after that is not something to shorten.
    pub events: u64,
    /// The time of the liveness check, if the failure is in a healed copy of the run.
    pub copied_at: Option<Time>,
    /// The steps that the workloads took.
    pub steps: Arc<[Step]>,
}

/// An occurrence of a fault, or its effect on one message.
#[derive(Clone, Copy)]
pub(crate) struct Injection {
    pub decision: Decision,
    pub lasts: Duration,
    /// The effect that it cut off, if it is a crash.
    pub before: Option<Cut>,
    /// The id of the step that its victim held, if it is a crash at a point.
    pub held: Option<u64>,
}

impl Injection {
    /// The index of its fault in the scenario.
    pub fn slot(&self) -> usize {
        self.decision.slot as usize
    }
}

/// The first of several candidates that fails the same way.
pub struct Found {
    /// Its place in the list.
    pub index: usize,
    pub scenario: Scenario,
    /// Its run.
    pub failing: Failing,
}

/// The result of trying a candidate.
enum Attempt {
    /// It was tried before, or the original scenario does not allow it.
    Skipped,
    /// It does not fail, or fails in another way.
    Passed {
        hash: Option<u64>,
        events: u64,
        other: Option<Box<OtherFailure>>,
    },
    Fails {
        found: Box<Found>,
        events: u64,
    },
    /// Its run exceeded the limit.
    GivenUp,
    Stopped,
}

impl<'a> Trials<'a> {
    /// Tries candidates for `failure`, until `limit` is due.
    pub fn new(failure: Failure<'a>, original: &Failing, options: &Options, limit: &'a RunLimit) -> Self {
        Trials {
            events_max: original.events,
            steps_max: original.steps.len(),
            failure,
            demands_stuck: false,
            others: Others::default(),
            limit,
            has_given_up: false,
            jobs: options.jobs.max(1),
            passed: BTreeSet::new(),
            runs: 0,
            events: 0,
            is_stopped: false,
        }
    }

    /// The first candidate, in the order of the list, that fails the same way.
    pub fn first(&mut self, candidates: impl IntoIterator<Item = Scenario, IntoIter: Send>) -> Option<Found> {
        self.first_within(u64::MAX, candidates)
    }

    /// Like [`Trials::first`], for runs of at most `events_max` events.
    pub fn first_within(
        &mut self,
        events_max: u64,
        candidates: impl IntoIterator<Item = Scenario, IntoIter: Send>,
    ) -> Option<Found> {
        // The limits are part of the hash, because a run that was cut short may fail if it goes on.
        let patience = self.failure.patience;
        let text = |candidate: &Scenario| format!("{events_max} {patience:?}\n{}", candidate.text());
        // Functions with one seed need the same addresses, so their runs would only wait for each other.
        let jobs = if self.failure.has_functions { 1 } else { self.jobs };
        self.search(jobs, events_max, &mut candidates.into_iter(), &|candidate| {
            Some(xxh3_64(text(candidate).as_bytes()))
        })
    }

    /// Like [`Trials::first_within`], for candidates that never come again. Remembering one costs a third of a short run.
    pub fn first_of_new(
        &mut self,
        events_max: u64,
        mut candidates: impl Iterator<Item = Scenario> + Send,
    ) -> Option<Found> {
        self.search(self.jobs, events_max, &mut candidates, &|_| None)
    }

    fn search(
        &mut self,
        jobs: usize,
        events_max: u64,
        candidates: &mut (dyn Iterator<Item = Scenario> + Send),
        hash: &(dyn Fn(&Scenario) -> Option<u64> + Sync),
    ) -> Option<Found> {
        let (mut attempts, is_decided) = (Vec::new(), Arc::<AtomicBool>::default());
        parallel::in_order(
            jobs,
            candidates.enumerate(),
            |(index, candidate)| self.attempt(index, hash(&candidate), candidate, events_max, &is_decided),
            |attempt| {
                let goes_on = matches!(attempt, Attempt::Skipped | Attempt::GivenUp | Attempt::Passed { .. });
                attempts.push(attempt);
                is_decided.store(!goes_on, Relaxed);
                goes_on
            },
        );
        // Recording only now keeps `passed` the same for every thread, whenever it looks.
        for attempt in attempts {
            match attempt {
                Attempt::Skipped => {}
                Attempt::Passed { hash, events, other } => {
                    if let Some(other) = other {
                        self.others.add(*other);
                    }
                    if hash.is_none_or(|hash| self.passed.insert(hash)) {
                        self.runs += 1;
                        self.events += events;
                    }
                }
                Attempt::Fails { found, events } => {
                    self.runs += 1;
                    self.events += events;
                    return Some(*found);
                }
                Attempt::GivenUp => self.has_given_up = true,
                Attempt::Stopped => self.is_stopped = true,
            }
        }
        None
    }

    /// The run ends once the search `is_decided`, because nobody looks at its result then.
    fn attempt(
        &self,
        index: usize,
        hash: Option<u64>,
        candidate: Scenario,
        events_max: u64,
        is_decided: &Arc<AtomicBool>,
    ) -> Attempt {
        if self.is_stopped || is_decided.load(Relaxed) || self.limit.is_due() {
            return Attempt::Stopped;
        }
        if hash.is_some_and(|hash| self.passed.contains(&hash)) || !self.failure.envelope.allows(&candidate) {
            return Attempt::Skipped;
        }
        let test = |limit: Option<Alarm>| {
            let is_decided = Arc::clone(is_decided);
            let alarm = move |runs| is_decided.load(Relaxed) || limit.as_ref().is_some_and(|limit| limit(runs));
            self.failure.test(&candidate, events_max.min(self.events_max), Some(Arc::new(alarm)))
        };
        let Outcome { failing, other, spent: events, is_late } =
            self.limit.watch(&candidate, RUNS_A_CANDIDATE, "a smaller version", test);
        let failing = failing.filter(|failing| failing.steps.len() <= self.steps_max);
        match failing.filter(|_| !self.demands_stuck || self.failure.is_stuck(&candidate) == Some(true)) {
            Some(failing) => Attempt::Fails { found: Box::new(Found { index, scenario: candidate, failing }), events },
            // The deadline may also have ended one of its controls.
            None if self.limit.is_due() => Attempt::Stopped,
            None if is_late => Attempt::GivenUp,
            None => Attempt::Passed { hash, events, other: other.map(Box::new) },
        }
    }
}
