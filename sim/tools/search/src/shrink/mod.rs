//! Reduces a failing run to the smallest scenario that fails the same way.
//!
//! The search changes the scenario, runs this *candidate*, and keeps it if it still fails. Start reading at [`shrink`],
//! then `Search::run`.
//!
//! | step | module | result |
//! |---|---|---|
//! | write out what the seed drew | `explicit` | removing one part no longer changes the draws of the others |
//! | delta debugging | `search`, `dimension` | fewer faults, clients, requests and knobs |
//! | list the steps | `steps` | each operation has its own draws and time, so that any one can be removed |
//! | remove stretches of time | `timeline` | steps go together with the faults that met them |
//! | script | `script` | each remaining occurrence of a fault has a fixed node and time |
//! | tune | `knobs` | knob values that shorten the run |
//! | strengthen the disk | `disk` | the strongest file system on which it still fails |
//! | start again | `redraw`, `restart` | the same steps from other schedules and seeds, to escape a local minimum |
//! | confirm a stall | `search`, `failure` | candidates end soon after their last progress, so the result gets longer runs |
//! | write the file | `reached`, `comment` | a commented scenario with the facts that it must reach, checked by running it |
//!
//! The result must fail with the bug and pass with the fix, although the search never sees the fix. So a candidate counts
//! only if the original file allows it (`envelope`), its work can be finished (`control`), and it fails with the signature
//! of the first run and, if that is a stall, with the same waits (`stall`). Results are taken in the order of the
//! candidates, so they do not depend on the number of threads.

mod comment;
mod control;
pub(crate) mod dimension;
mod disk;
mod envelope;
pub(crate) mod explicit;
mod failure;
mod knobs;
mod others;
mod reached;
mod redraw;
mod restart;
mod schedule;
mod script;
mod search;
mod size;
mod stall;
mod step_list;
mod steps;
mod timeline;
mod trial;

pub use dimension::Shape;
pub use explicit::explicit;
pub use others::OtherFailure;
pub use size::Size;

use crate::run_limit::RunLimit;
use contract::plan::PlanError;
use contract::time::Duration;
use explain::determinism::differing_detail;
use failure::{Failure, Repetition};
use scenario::run::Keep;
use scenario::{Blame, DiskNeeds, Drawn, Exit, Finished, Registry, Scenario};
use schedule::Schedule;
use search::Search;
use std::sync::atomic::AtomicBool;
use trial::Trials;

/// Options of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// Ends the search after this time; `None` for no limit.
    pub time: Option<Duration>,
    /// Worker threads. The result does not depend on them.
    pub jobs: usize,
    /// How many runs and events to spend on smaller results after the first, in percent of the usual.
    pub effort: u32,
}

impl Options {
    /// A search with the usual effort.
    pub const fn new(time: Option<Duration>, jobs: usize) -> Options {
        Options { time, jobs, effort: 100 }
    }
}

/// The progress of a search along one dimension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The dimension that was searched.
    pub dimension: &'static str,
    /// Items before.
    pub before: usize,
    /// Items after.
    pub after: usize,
    /// Runs so far.
    pub runs: u64,
}

/// The smallest scenario found.
#[derive(Clone)]
#[non_exhaustive]
pub struct Shrunk {
    /// The scenario.
    pub scenario: Scenario,
    /// Its text as a file.
    pub text: String,
    /// The signature of the failure.
    pub signature: String,
    /// The oracle that found it, if one did.
    pub oracle: Option<String>,
    /// The seed of the original run. The shrunk scenario names its own.
    pub seed: u64,
    /// The size of the original run.
    pub before: Size,
    /// The size of the shrunk run.
    pub after: Size,
    /// Runs so far, not counting those that only another thread had started.
    pub runs: u64,
    /// Whether every allowed single removal was tried on the result and none still fails the same way.
    pub minimal: bool,
    /// What the file says about a stall.
    pub stall: Option<String>,
    /// The steps of the workloads, before and after.
    pub steps: StepCounts,
    /// What the shrunk run needs from its disk.
    pub disk: Option<DiskNeeds>,
    /// The failures with other signatures that the search has met.
    pub others: Vec<OtherFailure>,
}

impl Shrunk {
    /// The sizes before and after, with their names. Listed steps override `limits.requests`, so they replace its row.
    pub fn rows(&self) -> Vec<(&'static str, u64, u64)> {
        let lists_steps = self.scenario.steps().is_some();
        let mut rows = vec![("steps", self.steps.before, self.steps.after)];
        rows.extend(
            self.before.rows().into_iter().zip(self.after.rows()).map(|((name, old), (_, new))| (name, old, new)),
        );
        rows.retain(|&(name, before, after)| before + after > 0 && !(lists_steps && name == "requests"));
        rows
    }
}

/// Why there is nothing to shrink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The exit code of the command. The run passes or does not repeat, so candidates would prove nothing.
    pub exit: Exit,
    /// The reason, for the user.
    pub why: String,
}

/// How many steps the workloads took; 0 if they take none from the simulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct StepCounts {
    /// In the original run.
    pub before: u64,
    /// In the shrunk run.
    pub after: u64,
}

/// Shrinks the failing run of `seed`, and calls `on_progress` after each step that made progress.
pub fn shrink(
    scenario: &Scenario,
    registry: &Registry,
    seed: u64,
    options: &Options,
    on_progress: &mut dyn FnMut(Progress),
) -> Result<Shrunk, Refusal> {
    shrink_within(&RunLimit::new(Duration::ZERO), &false.into(), scenario, registry, seed, options, on_progress)
}

/// Like [`shrink`], but gives up each run that exceeds `limit`, and ends with the smallest scenario so far when `stop` is set.
pub fn shrink_within(
    limit: &RunLimit,
    stop: &AtomicBool,
    scenario: &Scenario,
    registry: &Registry,
    seed: u64,
    options: &Options,
    on_progress: &mut dyn FnMut(Progress),
) -> Result<Shrunk, Refusal> {
    let scenario = &*scenario.sized(seed);
    let usage = |why: String| Refusal { exit: Exit::Usage, why };
    let drawn = scenario.draw(seed, Keep::LITTLE.trace, Keep::LITTLE.narrate);
    let drawn = drawn.map_err(|error| usage(error.to_string()))?;
    let (first, run_time) = Schedule::time(|| first_run(limit, scenario, registry, &drawn));
    let first = first?;
    let Some(signature) = first.verdict.signature.clone().filter(|_| first.verdict.failed()) else {
        return Err(usage(format!("seed {seed} of {} passes: there is nothing to shrink", scenario.path)));
    };
    let size = Size::of(scenario, &drawn, &first.world, &first.verdict);
    // The first run and the very last one use no checkpoints, so they still show that the failure repeats.
    let scenario = &scenario.with_checkpoints();
    let mut start = explicit(scenario, &drawn);
    // A smaller run need not reach all facts that the original file demands.
    start.expect.reached.clear();
    start.expect.signature = Some(signature.clone());
    start.expect.origin.get_or_insert_with(|| scenario.path.clone());
    let repetition = Repetition::of(&start, registry, &first.verdict).ok_or_else(|| Refusal {
        exit: Exit::NotDeterministic,
        why: format!(
            "seed {seed} of {path} fails with `{signature}`, but not when it is run again: check it with \
             `stormproof run {path} --seed {seed} --check-determinism`",
            path = scenario.path
        ),
    })?;
    let schedule = Schedule::start(limit, options.time, scenario, run_time, first.verdict.exit == Exit::NotConverged);
    let (failure, failing) = Failure::new(scenario, &start, registry, &schedule, &first.verdict, repetition);
    let is_stall = failure.is_stall();
    // The idle tail of a stall costs a reader nothing.
    let before = Size { events: if is_stall { failing.events } else { size.events }, ..size };
    let steps_before = failing.steps.len() as u64;
    let mut search = Search::new(
        Trials::new(failure, &failing, options, &schedule.search, stop),
        start,
        failing,
        options.effort,
        on_progress,
    );
    let minimal = search.run() && !search.trials.has_given_up && !schedule.search.was_exceeded();
    let steps = StepCounts { before: steps_before, after: search.failing.steps.len() as u64 };
    let taken = search.failing.steps;
    let found = Shrunk {
        scenario: search.current,
        text: String::new(),
        signature,
        oracle: first.verdict.oracle.clone(),
        seed,
        before,
        after: Size { events: search.failing.events, ..before },
        runs: search.trials.runs,
        minimal,
        stall: is_stall.then(|| comment::stall(scenario, search.is_stuck)),
        steps,
        disk: None,
        others: search.trials.others.into_list(),
    };
    finish(&schedule.checks, scenario, registry, found, &taken, search.trials.failure.patience)
}

/// Makes the run that is to be shrunk. Refuses a failure that its seed does not decide.
fn first_run(limit: &RunLimit, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Result<Finished, Refusal> {
    let what = format!("seed {}", drawn.seed);
    let first = scenario.finish(drawn.seed, limit.run(scenario, &what, scenario.checked_engine(registry, drawn)));
    if first.verdict.is_reproducible() {
        return Ok(first);
    }
    let mut lines =
        vec![format!("{what} of {} cannot be shrunk, because its failure is not reproducible", scenario.path)];
    lines.extend(first.verdict.facts.iter().cloned().chain(first.verdict.blame.map(Blame::line)));
    Err(Refusal { exit: first.verdict.exit, why: lines.join("\n  ") })
}

/// Fills in `expect.reached`, `after` and `text`. Then runs the text, to make sure that it reproduces the failure.
fn finish(
    limit: &RunLimit,
    origin: &Scenario,
    registry: &Registry,
    mut shrunk: Shrunk,
    taken: &[kernel::Step],
    patience: Option<Duration>,
) -> Result<Shrunk, Refusal> {
    let lost = |why: String| {
        let why = format!("the shrunk file does not reproduce the failure: {why}");
        Refusal { exit: Exit::NotDeterministic, why }
    };
    let unbuilt = |error: PlanError| lost(error.to_string());
    let seed = shrunk.scenario.seed.unwrap_or(shrunk.seed);
    shrunk.scenario.expect.reached = reached::choose(limit, origin, &shrunk.scenario, registry, seed, patience);
    // The comments say when each crash came, so they need the events.
    let drawn = shrunk.scenario.draw(seed, Keep::ALL.trace, false).map_err(unbuilt)?;
    let mut last = shrunk.scenario.run_with_details(registry, &drawn);
    let size = Size::of(&shrunk.scenario, &drawn, &last.world, &last.verdict);
    shrunk.after = Size { events: if shrunk.stall.is_some() { shrunk.after.events } else { size.events }, ..size };
    limit.diagnose_disk(&shrunk.scenario, registry, &mut last);
    shrunk.disk.clone_from(&last.verdict.disk);
    shrunk.text = comment::text(&shrunk, &last, taken);
    let read = Scenario::parse(&origin.path, &shrunk.text, registry);
    shrunk.scenario = read.map_err(|errors| lost(errors.render(false)))?;
    let drawn = shrunk.scenario.draw(seed, Keep::LITTLE.trace, false).map_err(unbuilt)?;
    let Finished { verdict: again, mut world, .. } = shrunk.scenario.run_with_details(registry, &drawn);
    if again.signature.as_ref() != Some(&shrunk.signature) || again.fingerprint != last.verdict.fingerprint {
        return Err(lost(format!("it ends with {:?}", again.signature)));
    }
    let details = last.world.take_details();
    let details_again = world.take_details();
    if details.digest != details_again.digest {
        let mut lines = vec!["two runs of the shrunk file differ".to_owned()];
        lines.extend(differing_detail("the second", world.plan(), &details, &details_again).unwrap_or_default());
        return Err(Refusal { exit: Exit::NotDeterministic, why: lines.join("\n") });
    }
    Ok(shrunk)
}
