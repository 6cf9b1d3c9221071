//! Runs many seeds of many scenarios on several threads or machines. The report does not depend on how many.
//!
//! Workers take numbered chunks of seeds. Their results are processed in the order of the numbers, so that everything
//! after that (results, groups, when to stop) sees one fixed sequence.
//!
//! Start reading at [`sweep`]. `schedule` maps a chunk's number to its seeds, `recipe` runs one seed, and [`tally`] adds
//! up the verdicts of a scenario, once `first_run` has settled them. [`journal`] keeps them for resuming. `amounts` looks for too little work and too
//! much state. [`stored`] retries the failures of earlier sweeps. Afterwards, an [`inquiry`] explains and shrinks each of the
//! [`first_failure`], and [`reports`] and [`night`] write the summaries.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long runs take is reported, never judged")]

mod amounts;
mod board;
pub mod changed;
mod checks;
mod demanded;
pub(crate) mod digest;
mod early_story;
pub(crate) mod error;
mod extra_runs;
mod files;
pub mod first_failure;
mod first_run;
pub mod folder;
mod idle_faults;
mod inputs;
pub mod inquiry;
pub mod interrupt;
pub mod journal;
pub mod night;
pub(crate) mod nodes;
mod notices;
pub mod novelty;
pub mod options;
mod pressure;
pub mod queue;
pub mod ran;
pub mod reach;
pub mod recipe;
mod record;
mod regressions;
mod rehearsal;
pub mod reports;
mod schedule;
pub mod stored;
pub mod tally;

pub use error::Stopped;
pub use options::Options;
pub use pressure::Pressure;
pub use record::Diagnosis;
pub use schedule::{CHUNK, Shard};

use crate::watchdog::Watchdog;
use board::Board;
use contract::time::Duration;
use early_story::EarlyStory;
use error::Error;
use journal::{Journal, Past};
use recipe::FirstRun;
use recipe::{Attendance, Recipe};
use scenario::{Proof, Registry, Scenario, Verdict, parallel};
use schedule::Schedule;
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Instant;
use stored::Stored;
use tally::Tally;

/// Keeping all that a story needs slows a run down by about a tenth. After this many runs, repeating one costs less.
const NARRATED_RUNS: u64 = 8;
/// How often a worker that has to wait looks whether it may go on.
const POLL: Duration = Duration::from_millis(2);

/// Receives the result of each run, in seed order.
pub trait Watcher {
    /// Called for each finished run, with the index of its scenario.
    fn finished(&mut self, index: usize, scenario: &Scenario, verdict: &Verdict) -> std::io::Result<()>;
    /// Called before the first chunk and after each: with the number of runs done, planned (if known) and failed.
    fn tick(&mut self, runs: u64, planned: Option<u64>, failed: u64);
    /// Called with what cannot wait for the verdict, such as the state of a stored failure or of the queue.
    fn note(&mut self, _message: &str) {}
    /// Called several times a second during a slow run, with what that is doing.
    fn waits_for(&mut self, _activity: &str) {}
}

/// The state that the workers of a sweep share. Each list has one entry per scenario.
struct Sweep<'a> {
    recipes: Vec<Recipe<'a>>,
    schedule: Schedule,
    options: &'a Options,
    /// Scenarios that need no more runs. That also ends those that have begun.
    closed: Vec<Arc<AtomicBool>>,
    /// How many more runs keep all that a story needs.
    narrations: Vec<AtomicU64>,
    board: Board,
    /// The failures that the workers have seen, in any order.
    failures: AtomicU64,
    /// No chunk after this one begins before it is collected, because its result may end the sweep.
    decisive: AtomicU64,
    /// The number after that of the latest chunk that was collected.
    collected: AtomicU64,
}

/// Seeds of one scenario.
struct Chunk {
    number: u64,
    /// The index of the scenario.
    index: usize,
    seeds: Vec<u64>,
    /// Seeds before this one were already run before the sweep was resumed.
    first: u64,
}

/// The results of a chunk.
struct ChunkResult {
    number: u64,
    index: usize,
    runs: Result<Vec<FirstRun>, Error>,
    wall: Duration,
}

/// A place in the order of a sweep: everything before this seed of this chunk is done.
#[derive(Clone, Copy, Default)]
struct Position {
    chunk: u64,
    seed: u64,
}

impl Sweep<'_> {
    fn is_interrupted(&self) -> bool {
        self.options.interrupted.load(Relaxed)
    }

    fn is_closed(&self, index: usize) -> bool {
        self.closed[index].load(Relaxed)
    }

    /// The chunks from a position on, until there are no more or time is up.
    fn chunks(&self, start: Position) -> impl Iterator<Item = Chunk> {
        let numbers =
            (start.chunk..).take_while(|number| !self.is_interrupted() && !self.schedule.is_too_late_for(*number));
        numbers.map_while(move |number| {
            let (index, seeds) = self.schedule.chunk(number)?;
            let first = if number == start.chunk { start.seed } else { 0 };
            Some(Chunk { number, index, seeds: seeds.collect(), first })
        })
    }

    fn close(&self) {
        self.closed.iter().for_each(|closed| closed.store(true, Relaxed));
    }

    /// Runs a chunk, as far as its runs are still needed.
    fn run(&self, chunk: Chunk) -> ChunkResult {
        let Chunk { number, index, seeds, first } = chunk;
        let is_wanted = || !self.is_interrupted() && !self.is_closed(index);
        while is_wanted() && (self.collected.load(Relaxed)..number).contains(&self.decisive.load(Relaxed)) {
            std::thread::sleep(POLL);
        }
        let (recipe, begun) = (&self.recipes[index], Instant::now());
        let wanted = seeds.into_iter().filter(|seed| *seed >= first).take_while(|_| is_wanted());
        let run = |seed| match recipe.scenario.kind.has_executables() {
            true => self.run_slow(number, index, seed),
            false => inputs::run_and_record(recipe, seed).map(FirstRun::from),
        };
        ChunkResult { number, index, runs: wanted.map(run).collect(), wall: begun.elapsed() }
    }

    /// Runs a seed of executables, which may take so long that it must show its progress, and end when nobody needs it.
    fn run_slow(&self, chunk: u64, index: usize, seed: u64) -> Result<FirstRun, Error> {
        let (closed, interrupted) = (Arc::clone(&self.closed[index]), Arc::clone(&self.options.interrupted));
        let narrates = self.narrations[index].try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok();
        let attendance = Attendance {
            is_unwanted: Arc::new(move |_| closed.load(Relaxed) || interrupted.load(Relaxed)),
            onlooker: self.board.add(chunk, index, seed),
            narrator: narrates.then(|| self.board.narrator(chunk, index)),
        };
        let (run, inputs) = scenario::HostInput::record(|| self.recipes[index].run_attended(seed, &attendance));
        self.board.remove(chunk);
        let mut run = run?;
        run.verdict.inputs = inputs;
        let failures = self.failures.fetch_add(run.verdict.failed().into(), Relaxed) + u64::from(run.verdict.failed());
        let may_be_last = self.options.stop_after_failures.is_some_and(|limit| failures >= limit);
        // With one job, the collector's further runs must not take a second core either.
        let has_sequel = run.verdict.failed() || run.proof < Proof::Works;
        if has_sequel && (may_be_last || self.options.threads() == 1) {
            self.decisive.store(chunk, Relaxed);
        }
        Ok(run)
    }
}

/// Runs the sweep from where its `journal` ends; returns one tally for each scenario. Fails if a plan cannot be built, if
/// results cannot be written, or if the journal's results belong to other inputs.
///
/// If a handler never returns and runs have a time limit, this prints the seed and exits the process with code 3.
pub fn sweep(
    scenarios: &[Scenario],
    registry: &Registry,
    options: &Options,
    journal: Option<&mut Journal>,
    watcher: &mut dyn Watcher,
) -> Result<Vec<Tally>, Stopped> {
    let mut unrehearsed = scenarios.iter().filter(|it| options.rehearses && rehearsal::is_needed(it));
    // A seed can show that the application works. But no earlier work must be wasted or replaced if it does not.
    let is_fresh =
        options.posting.is_none() && options.strategy.is_none() && journal.as_ref().is_none_or(|it| it.is_new());
    let owes_rehearsal = is_fresh && scenarios.len() == 1 && unrehearsed.next().is_some();
    for scenario in unrehearsed {
        first_run::rehearse(scenario, registry, options, watcher)?;
    }
    let watchdog = Watchdog::start(options.run_limit);
    let narrated_runs = if journal.is_some() { NARRATED_RUNS } else { 0 };
    let recipe = |scenario: &Scenario| Recipe::watched(scenario.clone(), registry, options, watchdog.clone());
    let sweep = Sweep {
        recipes: scenarios.iter().map(recipe).collect::<Result<_, _>>().map_err(Stopped::Failed)?,
        schedule: Schedule::new(scenarios, options),
        options,
        closed: scenarios.iter().map(|_| Arc::default()).collect(),
        narrations: scenarios.iter().map(|_| narrated_runs.into()).collect(),
        board: Board::default(),
        failures: 0.into(),
        decisive: u64::MAX.into(),
        collected: 0.into(),
    };
    let tallies = Tally::of_recipes(&sweep.recipes, options)?;
    let inputs = inputs::Known::default();
    let (runs, failed, events, is_complete) = Default::default();
    let mut totals =
        Totals { sweep: &sweep, options, tallies, inputs, journal, runs, failed, events, is_complete, owes_rehearsal };
    let start = totals.begin(watcher)?;
    if totals.is_complete {
        return Ok(totals.finish());
    }
    totals.run_seeds(start, watcher)?;
    let cut_short = sweep.is_interrupted() && !totals.is_complete;
    for tally in &mut totals.tallies {
        tally.cut_short = cut_short;
    }
    Ok(totals.finish())
}

/// The totals so far.
struct Totals<'a> {
    sweep: &'a Sweep<'a>,
    options: &'a Options,
    tallies: Vec<Tally>,
    inputs: inputs::Known,
    journal: Option<&'a mut Journal>,
    runs: u64,
    failed: u64,
    events: u64,
    /// Whether the sweep needs no more runs, even if seeds are left.
    is_complete: bool,
    /// Whether the first run decides if the scenario must be tried without faults.
    owes_rehearsal: bool,
}

impl Totals<'_> {
    fn run_seeds(&mut self, start: Position, watcher: &mut dyn Watcher) -> Result<(), Error> {
        let (sweep, options) = (self.sweep, self.options);
        watcher.tick(self.runs, sweep.schedule.planned(), self.failed);
        sweep.schedule.start_clock(options);
        let watcher = RefCell::new(watcher);
        let early_story =
            RefCell::new(EarlyStory::new(self.journal.as_ref().map(|it| it.folder.join(journal::FAILURES))));
        sweep.collected.store(start.chunk, Relaxed);
        let mut outcome = Ok(());
        let collect = |result: ChunkResult| {
            // A chunk that ends after the interruption may be incomplete: it is run again on resuming.
            if sweep.is_interrupted() {
                return false;
            }
            let (mut watcher, number) = (watcher.borrow_mut(), result.number);
            sweep.board.show_notices(*watcher);
            let removed = early_story.borrow_mut().remove(result.runs.as_deref().unwrap_or_default(), *watcher);
            outcome = removed.and_then(|()| self.add_chunk(result, *watcher));
            watcher.tick(self.runs, sweep.schedule.planned(), self.failed);
            let goes_on = outcome.is_ok() && !self.is_complete;
            if !goes_on {
                sweep.close();
            }
            sweep.collected.store(number + 1, Relaxed);
            goes_on
        };
        let show = || {
            let mut watcher = watcher.borrow_mut();
            sweep.board.show(*watcher);
            if let Some(suspect) = sweep.board.take_suspect(sweep.collected.load(Relaxed)) {
                early_story.borrow_mut().write(suspect, &sweep.recipes, *watcher);
            }
        };
        let is_slow = sweep.recipes.iter().any(|recipe| recipe.scenario.kind.has_executables());
        let (chunks, attend) = (sweep.chunks(start), is_slow.then_some(&show as &dyn Fn()));
        match &options.posting {
            Some(posting) => queue::dispatch(sweep, start, posting, collect, &|note| watcher.borrow_mut().note(note))?,
            None => parallel::attended(options.threads(), chunks, |chunk| sweep.run(chunk), collect, attend),
        }
        outcome.and(early_story.into_inner().remove(&[], watcher.into_inner()))
    }

    /// Reads the journal's results, retries its stored failures, and starts it. Returns where the seeds continue.
    fn begin(&mut self, watcher: &mut dyn Watcher) -> Result<Position, Error> {
        let Some(journal) = self.journal.take() else { return Ok(Position::default()) };
        let start = journal.past.take().map_or(Ok(Position::default()), |past| self.add_past(past))?;
        let (recipes, options) = (&self.sweep.recipes, self.options);
        journal.stored =
            stored::retry(&journal.folder, recipes, &self.tallies, options, &mut |line| watcher.note(line));
        self.failed += journal.stored.iter().filter_map(Stored::failure).count() as u64;
        self.is_complete |= options.stop_after_failures.is_some_and(|limit| self.failed >= limit);
        journal.start().map_err(Error::WriteResults)?;
        self.journal = Some(journal);
        Ok(start)
    }

    /// Completes the tallies after the last run.
    fn finish(self) -> Vec<Tally> {
        let Totals { sweep, options, mut tallies, journal, .. } = self;
        for stored in journal.iter().flat_map(|journal| &journal.stored) {
            stored.add_to(&mut tallies[stored.index]);
        }
        let is_regression = |index: usize| {
            let scenario = &sweep.recipes[index].scenario;
            options.is_regression(scenario) || options.runs_once(scenario)
        };
        let has_searched = tallies.iter().enumerate().any(|(index, it)| !is_regression(index) && it.counts.runs > 0);
        for (index, tally) in tallies.iter_mut().enumerate() {
            tally.excuse = if is_regression(index) {
                (!sweep.schedule.has_seeds(index)).then_some("its seed belongs to another shard")
            } else {
                (options.changed.is_some() && has_searched).then_some("the time went to other scenarios of the change")
            };
        }
        regressions::retry(&sweep.recipes, &sweep.schedule, &mut tallies, options);
        extra_runs::look_for_growth(&sweep.recipes, &mut tallies, options);
        tallies
    }

    /// Adds the runs of the next chunk, as far as they are needed.
    fn add_chunk(&mut self, result: ChunkResult, watcher: &mut dyn Watcher) -> Result<(), Error> {
        let ChunkResult { index, runs, wall, .. } = result;
        if runs.is_err() && self.owes_rehearsal {
            self.rehearse(index, watcher)?;
        }
        let runs = runs?;
        self.tallies[index].wall += wall;
        self.tallies[index].timed += runs.len() as u64;
        for run in runs {
            // Workers run ahead. Counting their surplus would make the report depend on timing.
            if self.is_complete || self.tallies[index].is_over() {
                break;
            }
            // No further run can turn a failure into a pass.
            let is_failure = run.verdict.failed() && !self.tallies[index].is_negative();
            if is_failure && self.options.stop_after_failures.is_some_and(|limit| self.failed + 1 >= limit) {
                self.sweep.close();
            }
            let mut verdict = self.settle(index, run, watcher)?;
            // Only here are the runs in order, so that the sample does not depend on the number of workers.
            if self.tallies[index].samples_disk_of(&verdict) {
                self.sweep.recipes[index].diagnose_disk(&mut verdict);
            }
            self.inputs.keep_new(&mut verdict);
            let scenario = &self.sweep.recipes[index].scenario;
            let appended = self.journal.as_mut().map_or(Ok(()), |journal| journal.append(index, scenario, &verdict));
            appended.and_then(|()| watcher.finished(index, scenario, &verdict)).map_err(Error::WriteResults)?;
            self.add(index, &verdict);
        }
        self.journal.as_mut().map_or(Ok(()), |journal| journal.flush()).map_err(Error::WriteResults)
    }

    fn add(&mut self, index: usize, verdict: &Verdict) {
        let tally = &mut self.tallies[index];
        tally.count(verdict);
        if tally.is_over() {
            self.sweep.closed[index].store(true, Relaxed);
        }
        self.runs += 1;
        self.failed += u64::from(verdict.failed() && !tally.is_negative());
        self.events += verdict.events;
        self.is_complete = self.options.stop_after_failures.is_some_and(|limit| self.failed >= limit)
            || self.options.events.is_some_and(|limit| self.events >= limit)
            || self.tallies.iter().all(Tally::is_over);
    }

    /// Adds the runs from before the sweep was resumed, skipping the same seeds as `add_chunk`. Returns where to continue.
    fn add_past(&mut self, mut past: Past) -> Result<Position, Error> {
        let mut unchanged = vec![inputs::Unchanged::default(); self.tallies.len()];
        let mut chunk = 0;
        while !self.is_complete
            && let Some((index, seeds)) = self.sweep.schedule.chunk(chunk)
        {
            for seed in seeds {
                if self.is_complete || self.tallies[index].is_over() {
                    break;
                }
                let recipe = &self.sweep.recipes[index];
                let Some(verdict) = past.read(&recipe.scenario, seed)? else { return Ok(Position { chunk, seed }) };
                self.inputs.check(&verdict)?;
                unchanged[index].check(recipe, &verdict)?;
                self.add(index, &verdict);
            }
            chunk += 1;
        }
        self.is_complete = true;
        Ok(Position { chunk, seed: 0 })
    }
}
