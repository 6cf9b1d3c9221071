//! Runs candidates and finds the first that fails the same way.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a search ends when its time is up, and says so"
)]

use super::Options;
use crate::draw;
use crate::exit::Exit;
use crate::parallel;
use crate::registry::Registry;
use crate::run::{self, Keep};
use crate::scenario::Scenario;
use crate::scenario::write::{Comments, write};
use crate::verdict::Verdict;
use contract::time::Duration;
use kernel::Decision;
use std::collections::BTreeSet;
use std::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

/// A candidate's event limit is this multiple of the original run's events ...
const EVENTS_FACTOR: u64 = 2;
/// ... plus this many.
const EVENTS_MORE: u64 = 2_000;

/// A run that does not converge has to fail the same way if it waits this long.
const STEADY: Duration = Duration::from_secs(60);

/// The candidate with more time to converge.
fn waiting(candidate: &Scenario, patience: Duration) -> Scenario {
    let mut patient = candidate.clone();
    patient.limits.liveness = patience;
    patient
}

/// Runs candidates and remembers those that did not fail.
pub struct Bench<'a> {
    registry: &'a Registry,
    signature: String,
    events_max: u64,
    /// How long the original run waited for convergence.
    patience: Duration,
    jobs: usize,
    deadline: Option<Instant>,
    /// Candidates that do not fail, by the hash of their text.
    passed: BTreeSet<u64>,
    /// Runs so far, not counting those that only another thread had started.
    pub runs: u64,
    /// Events of those runs.
    pub events: u64,
    /// Whether the time is up. From then on, no candidate is run.
    pub is_late: bool,
}

/// A run that fails the same way.
#[derive(Clone)]
pub struct Failing {
    /// The strikes of its faults, each with its duration.
    pub struck: Vec<(Decision, Duration)>,
    pub events: u64,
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
enum Tried {
    /// It was tried before and does not fail.
    Known,
    /// It does not fail, or fails in another way.
    Passed {
        hash: Option<u64>,
        events: u64,
    },
    Fails(Box<Found>),
    Late,
}

impl<'a> Bench<'a> {
    /// A bench for candidates that should fail like `verdict`.
    pub fn new(registry: &'a Registry, patience: Duration, verdict: &Verdict, options: &Options) -> Self {
        Bench {
            registry,
            patience,
            signature: verdict.signature.clone().unwrap_or_default(),
            events_max: match verdict.oracle.is_none() && verdict.exit == Exit::NotConverged {
                // A livelock is recognised only when the run has used up its events.
                true => u64::MAX,
                false => verdict.events.saturating_mul(EVENTS_FACTOR).saturating_add(EVENTS_MORE),
            },
            jobs: options.jobs.max(1),
            deadline: options.time.and_then(|time| Instant::now().checked_add(time)),
            passed: BTreeSet::new(),
            runs: 0,
            events: 0,
            is_late: false,
        }
    }

    /// The first candidate, in the order of the list, that fails the same way.
    pub fn first(&mut self, candidates: impl IntoIterator<Item = Scenario, IntoIter: Send>) -> Option<Found> {
        self.first_within(self.events_max, candidates)
    }

    /// Like [`Bench::first`], for runs of at most `events_max` events.
    pub fn first_within(
        &mut self,
        events_max: u64,
        candidates: impl IntoIterator<Item = Scenario, IntoIter: Send>,
    ) -> Option<Found> {
        // The limit is part of the hash, because a run that was cut short may fail with more events.
        let text = |candidate: &Scenario| format!("{events_max}\n{}", write(candidate, &Comments::default()));
        self.search(events_max, &mut candidates.into_iter(), &|candidate| Some(xxh3_64(text(candidate).as_bytes())))
    }

    /// Like [`Bench::first_within`], for candidates that never come again. Remembering one costs a third of a short run.
    pub fn first_of_new(
        &mut self,
        events_max: u64,
        mut candidates: impl Iterator<Item = Scenario> + Send,
    ) -> Option<Found> {
        self.search(events_max, &mut candidates, &|_| None)
    }

    fn search(
        &mut self,
        events_max: u64,
        candidates: &mut (dyn Iterator<Item = Scenario> + Send),
        hash: &(dyn Fn(&Scenario) -> Option<u64> + Sync),
    ) -> Option<Found> {
        let this = &*self;
        let mut tried = Vec::new();
        parallel::in_order(
            this.jobs,
            candidates.enumerate(),
            |(index, candidate)| this.attempt(index, hash(&candidate), candidate, events_max),
            |result| {
                let goes_on = matches!(result, Tried::Known | Tried::Passed { .. });
                tried.push(result);
                goes_on
            },
        );
        self.take(tried)
    }

    /// Records what was tried. Only the last candidate can have failed.
    fn take(&mut self, tried: Vec<Tried>) -> Option<Found> {
        for result in tried {
            match result {
                Tried::Known => {}
                Tried::Passed { hash, events } => {
                    if hash.is_none_or(|hash| self.passed.insert(hash)) {
                        (self.runs, self.events) = (self.runs + 1, self.events + events);
                    }
                }
                Tried::Fails(found) => {
                    (self.runs, self.events) = (self.runs + 1, self.events + found.failing.events);
                    return Some(*found);
                }
                Tried::Late => self.is_late = true,
            }
        }
        None
    }

    /// Whether a scenario fails the same way even if it waits as long as the original run did.
    pub fn outlasts(&self, candidate: &Scenario) -> bool {
        candidate.limits.liveness >= self.patience || self.run(&waiting(candidate, self.patience), u64::MAX).is_ok()
    }

    fn attempt(&self, index: usize, hash: Option<u64>, candidate: Scenario, events_max: u64) -> Tried {
        if self.is_late || self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Tried::Late;
        }
        if hash.is_some_and(|hash| self.passed.contains(&hash)) {
            return Tried::Known;
        }
        match self.run(&candidate, events_max) {
            Ok(failing) => Tried::Fails(Box::new(Found { index, scenario: candidate, failing })),
            Err(events) => Tried::Passed { hash, events },
        }
    }

    /// Runs a candidate. If it does not fail the same way, the error is the number of events this took, or 0 if its
    /// plan cannot be built.
    fn run(&self, candidate: &Scenario, events_max: u64) -> Result<Failing, u64> {
        let seed = candidate.seed.unwrap_or_default();
        let drawn = draw::draw(candidate, seed, Keep::LITTLE.trace, Keep::LITTLE.narrate);
        let mut drawn = drawn.map_err(|_| 0_u64)?;
        // A failing run continues to the end of its time slice. If it were cut before that, it would look shorter than
        // it is.
        let cut = events_max.saturating_mul(EVENTS_FACTOR).saturating_add(EVENTS_MORE).min(self.events_max);
        drawn.settings.events_max = drawn.settings.events_max.min(cut);
        let mut engine = run::checked(candidate, self.registry, &drawn);
        engine.explains = false;
        let finished = run::finished(candidate, drawn.seed, engine.run());
        let world = &finished.world;
        if finished.verdict.signature.as_ref() != Some(&self.signature) || world.events() > events_max {
            return Err(world.events());
        }
        let patience = self.patience.min(STEADY);
        if finished.verdict.exit == Exit::NotConverged && candidate.limits.liveness < patience {
            // It may only be slow.
            self.run(&waiting(candidate, patience), self.events_max)?;
        }
        let struck = world.decisions().iter().map(|decision| (*decision, world.lasting(decision))).collect();
        Ok(Failing { struck, events: world.events() })
    }
}
