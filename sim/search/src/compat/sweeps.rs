//! The released forms of `sweep`.

use crate::shrink;
use crate::sweep::changed::Portion;
use crate::sweep::findings::FirstFailure;
use crate::sweep::journal::Past;
use crate::sweep::recipe::SeedRunner;
use crate::sweep::tally::Tally;
use crate::sweep::{Listener, Options};
use contract::Duration;
use explain::Tracee;
use scenario::explore::Lessons;
use scenario::file::Strategy;
use scenario::internal::{Model, RunResult};
use scenario::verdict::Verdict;
use scenario::{Registry, Scenario};
use serde_json::Value;
use std::path::{Path, PathBuf};

fn models(scenarios: &[Scenario]) -> Vec<Model> {
    scenarios.iter().map(Into::into).collect()
}

/// Receives the result of each run, in seed order.
pub trait Watcher {
    /// Called for each finished run.
    fn finished(&mut self, scenario: &Scenario, verdict: &Verdict) -> std::io::Result<()>;
    /// Called after each chunk: with the number of runs done, planned (if known) and failed.
    fn tick(&mut self, runs: u64, planned: Option<u64>, failed: u64);
    /// Called when the queue fails, and when it works again.
    fn note(&mut self, _message: &str) {}
}

struct Released<'a> {
    watcher: &'a mut dyn Watcher,
    scenarios: &'a [Scenario],
}

impl Listener for Released<'_> {
    fn finished(&mut self, index: usize, _: &Model, verdict: &RunResult) -> std::io::Result<()> {
        self.watcher.finished(&self.scenarios[index], &verdict.clone().into())
    }

    fn tick(&mut self, runs: u64, planned: Option<u64>, failed: u64) {
        self.watcher.tick(runs, planned, failed);
    }

    fn note(&mut self, message: &str) {
        self.watcher.note(message);
    }
}

/// Drops the scenarios that have little to do with the changed files, and returns the portions of the others. If none has
/// anything to do with them, all get the same time.
///
/// # Errors
/// When `ran.txt` or `reach.txt` cannot be read, or neither knows any of the scenarios.
pub fn choose(scenarios: &mut Vec<Scenario>, changed: &[PathBuf]) -> Result<Vec<Portion>, String> {
    choose_and_tell(scenarios, changed, &mut |_| {})
}

/// Like [`choose`]. For each changed source file, `tell` gets a line that says how its scenarios were picked.
#[doc(hidden)]
pub fn choose_and_tell(
    scenarios: &mut Vec<Scenario>,
    changed: &[PathBuf],
    tell: &mut dyn FnMut(String),
) -> Result<Vec<Portion>, String> {
    let mut chosen = models(scenarios);
    let portions = crate::sweep::changed::apportion(&mut chosen, changed, tell)?;
    *scenarios = chosen.into_iter().map(Into::into).collect();
    Ok(portions)
}

/// The options that decide which runs a sweep does and in which order. All other options may change when it is resumed.
/// Reading the whole program takes a while, so its hash is left out unless the header `is_kept`.
pub fn header(scenarios: &[Scenario], options: &Options, is_kept: bool) -> Value {
    crate::sweep::journal::header_of(&models(scenarios), options, is_kept)
}

/// The first failure of each signature, in the order of the scenarios and of the seeds. Planted defects come last, so
/// that they hide no real one.
pub fn all<'a>(scenarios: &'a [Scenario], tallies: &'a [Tally]) -> Vec<Finding<'a>> {
    let firsts = crate::sweep::findings::firsts(&models(scenarios), tallies).into_iter();
    firsts
        .map(|(at, signature)| Finding {
            scenario: &scenarios[at],
            verdict: &tallies[at].groups[signature].first,
            signature,
        })
        .collect()
}

/// Writes the three files. `summary` is the sweep as `--json` prints it.
pub fn write(folder: &Path, summary: Value, tallies: &[Tally], findings: &[Finding<'_>]) -> Result<(), String> {
    crate::sweep::night::write_summary(
        folder,
        summary,
        tallies,
        findings.iter().filter_map(|it| it.kept(folder)).collect(),
    )
}

/// Runs the sweep from where `past` ends; returns one tally for each scenario. Fails if a plan cannot be built, if
/// results cannot be written, or if `past` belongs to another sweep.
pub fn sweep(
    scenarios: &[Scenario],
    registry: &Registry,
    options: &Options,
    past: Option<Past>,
    watcher: &mut dyn Watcher,
) -> Result<Vec<Tally>, String> {
    crate::sweep::run_all(&models(scenarios), registry, options, past, &mut Released { watcher, scenarios })
        .map_err(|error| error.to_string())
}

impl Past {
    /// Reads the next result, which must be of this seed; `None` after the last. Cuts off a torn last line.
    pub fn next(&mut self, scenario: &Scenario, seed: u64) -> Result<Option<Verdict>, String> {
        Ok(self.read(&scenario.into(), seed)?.map(Into::into))
    }
}

impl Tally {
    /// Adds the next run.
    pub fn add(&mut self, verdict: &Verdict) {
        self.count(&verdict.into());
    }
}

/// The first failure of one signature.
#[derive(Clone, Copy)]
pub struct Finding<'a> {
    /// Its scenario.
    pub scenario: &'a Scenario,
    /// The verdict of its run.
    pub verdict: &'a Verdict,
    signature: &'a str,
}

impl Finding<'_> {
    /// A short name for the signature, with its digest: signatures with the same short name get separate folders.
    pub fn name(&self) -> String {
        self.typed(|it| it.name())
    }

    /// Whether the failure is reproducible. Otherwise it cannot be shrunk, explained or recorded.
    pub fn repeats(&self) -> bool {
        self.typed(|it| it.repeats())
    }

    /// The text of the smallest scenario, or why there is none. Uses the one in the folder if there is one already.
    pub fn minimal(
        &self,
        folder: Option<&Path>,
        registry: &Registry,
        options: &shrink::Options,
    ) -> Result<String, String> {
        self.typed(|it| it.minimal(folder, registry, options, Duration::ZERO))
    }

    /// Writes the finding's folder below `folder`, atomically, and returns its facts. Does nothing if the folder is
    /// complete already. `tracee` repeats the run of a file or token for the explanation.
    pub fn write(
        &self,
        folder: &Path,
        minimal: &Result<String, String>,
        registry: &Registry,
        tracee: &dyn Fn(String) -> Option<Tracee>,
    ) -> Result<Vec<String>, String> {
        self.typed(|it| it.write(folder, minimal, registry, tracee))
    }

    /// The finding's entry in the summary; `None` if the sweep wrote no folder for it.
    pub fn kept(&self, out: &Path) -> Option<serde_json::Value> {
        self.typed(|it| it.kept(out))
    }

    /// Saves the smallest scenario among the regressions, never over another; `None` if this failure is already there.
    pub fn save(&self, folder: &Path, minimal: &str, registry: &Registry) -> Result<Option<PathBuf>, String> {
        self.typed(|it| it.save(folder, minimal, registry))
    }

    fn typed<T>(&self, then: impl FnOnce(FirstFailure<'_>) -> T) -> T {
        then(FirstFailure { scenario: &self.scenario.into(), verdict: self.verdict.into(), signature: self.signature })
    }
}

#[allow(missing_docs, reason = "it is exported only from a hidden path")]
pub struct Recipe<'a> {
    pub scenario: Scenario,
    pub strategy: Option<(Strategy, Lessons)>,
    pub aims: Vec<String>,
    pub limit: Option<Duration>,
    runner: SeedRunner<'a>,
}

#[doc(hidden)]
impl<'a> Recipe<'a> {
    pub fn new(scenario: Scenario, registry: &'a Registry, options: &Options) -> Result<Self, String> {
        let mut runner = SeedRunner::new((&scenario).into(), registry, options)?;
        Ok(Recipe {
            scenario,
            strategy: runner.strategy.take(),
            aims: runner.aims.clone(),
            limit: runner.limit,
            runner,
        })
    }

    pub fn run(&self, seed: u64) -> Result<Verdict, String> {
        let mut runner = self.runner.clone();
        runner.scenario = (&self.scenario).into();
        runner.strategy.clone_from(&self.strategy);
        runner.aims.clone_from(&self.aims);
        runner.limit = self.limit;
        runner.run(seed).map(Into::into)
    }
}
