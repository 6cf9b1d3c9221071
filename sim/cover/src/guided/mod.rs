//! A search in which runs learn from each other.
//!
//! The [corpus](corpus) keeps one run for each trait that was ever seen: a probe or a kind of mark, with how often it
//! occurred. Most new runs [vary](vary) one that has a rare trait, and the others are plain seeds. Each run is a scenario
//! with all its draws written out, so a failure replays in a build without probes.

mod corpus;
mod folder;
mod vary;

pub use folder::Folder;

use corpus::{Corpus, Run};
use scenario::draw::{self, Draws, below};
use scenario::run::{self, Keep};
use scenario::verdict::Verdict;
use scenario::{Registry, Scenario, parallel};
use search::shrink::explicit;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// One of so many runs is a plain seed.
const PLAIN: u64 = 4;

/// What to search, and for how long.
pub struct Search<'a> {
    /// The scenarios.
    pub scenarios: &'a [Scenario],
    /// What they can name.
    pub registry: &'a Registry,
    /// All choices follow from it, as far as they do not depend on which run ends first.
    pub seed: u64,
    /// When to stop.
    pub time: Duration,
    /// A run that takes longer is a failure.
    pub run_limit: Duration,
    /// Worker threads.
    pub threads: usize,
    /// Stops after so many kinds of failure.
    pub failures_max: usize,
    /// Set to stop early.
    pub interrupted: &'a AtomicBool,
}

/// A scenario with all its draws written out, and its seed set.
#[derive(Clone)]
pub struct Input {
    /// The index of the scenario that it comes from.
    pub origin: usize,
    /// The scenario.
    pub scenario: Arc<Scenario>,
}

/// The first run with some signature.
pub struct Failure {
    /// What ran.
    pub input: Input,
    /// How it ended.
    pub verdict: Verdict,
}

/// What a search has found so far.
#[derive(Default)]
pub struct Found {
    /// How many runs there were.
    pub runs: u64,
    /// How often each probe ran.
    pub counts: Vec<u64>,
    /// By signature.
    pub failures: BTreeMap<String, Failure>,
    /// The runs that are worth keeping.
    pub corpus: Vec<Input>,
}

impl Search<'_> {
    /// Repeats the `known` runs, and searches on from them. Calls `tick` after each run.
    pub fn run(&self, known: &[Input], tick: &mut dyn FnMut(&Found)) -> Found {
        let (shared, deadline) = (Mutex::new(Corpus::new(self.scenarios.len())), Instant::now() + self.time);
        let corpus = || shared.lock().unwrap_or_else(PoisonError::into_inner);
        let numbers = (0..).take_while(|_| Instant::now() < deadline && !self.interrupted.load(Relaxed));
        let work = |number: usize| {
            let input = known.get(number).cloned().or_else(|| self.next(number, &shared))?;
            let run = self.try_out(input)?;
            if !run.verdict.failed() {
                corpus().add(&run);
            }
            Some(run)
        };
        let (mut found, mut tried) = (Found::default(), 0);
        parallel::in_order(self.threads, numbers, work, |run| {
            tried += 1;
            run.into_iter().for_each(|run| found.add(run));
            tick(&found);
            found.failures.len() < self.failures_max
        });
        // What there was no time to repeat is not known to be useless.
        found.corpus = corpus().inputs().chain(known.iter().skip(tried).cloned()).collect();
        found
    }

    /// `None` if the roles reject the knobs.
    fn next(&self, number: usize, corpus: &Mutex<Corpus>) -> Option<Input> {
        let mut rng = Draws { seed: self.seed }.stream(&format!("guided/{number}"));
        let mut below = |bound: u64| below(&mut rng, bound);
        let (origin, parent) = {
            let corpus = corpus.lock().unwrap_or_else(PoisonError::into_inner);
            let origin = corpus.least_tried();
            (origin, (below(PLAIN) > 0).then(|| corpus.choose(origin, &mut below)).flatten())
        };
        // Seeds are integers of a scenario file.
        let (source, seed) = (&self.scenarios[origin], below(i64::MAX.cast_unsigned()));
        let plain = explicit(source, &draw::draw(source, seed, 0, false).ok()?);
        let scenario = match parent {
            Some(parent) => vary::varied(&parent, plain, source, &mut below),
            None => plain,
        };
        Some(Input { origin, scenario: Arc::new(scenario) })
    }

    fn try_out(&self, input: Input) -> Option<Run> {
        let (scenario, seed, begun) = (&input.scenario, input.scenario.seed?, Instant::now());
        probe::take();
        let drawn = draw::draw(scenario, seed, Keep::LITTLE.trace, false).ok()?;
        let mut engine = run::checked(scenario, self.registry, &drawn);
        let limit = self.run_limit;
        engine.alarm = Some(Arc::new(move || !limit.is_zero() && begun.elapsed() > limit));
        let verdict = run::finished(scenario, seed, engine.run()).verdict;
        Some(Run { counts: probe::take(), took: begun.elapsed(), verdict, input })
    }
}

impl Found {
    fn add(&mut self, Run { input, verdict, counts, .. }: Run) {
        self.runs += 1;
        self.counts.resize(counts.len(), 0);
        self.counts.iter_mut().zip(counts).for_each(|(sum, count)| *sum += u64::from(count));
        if let Some(signature) = verdict.signature.clone().filter(|_| verdict.failed()) {
            self.failures.entry(signature).or_insert(Failure { input, verdict });
        }
    }
}
