//! Runs many seeds of many scenarios on several threads or machines. The report does not depend on how many.
//!
//! Workers take numbered chunks of seeds. Their results are processed in the order of the numbers, so that everything
//! after that (results, groups, when to stop) sees one fixed sequence.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long runs take is reported, never judged")]

pub mod changed;
pub mod findings;
#[doc(hidden)]
pub mod folder;
pub mod interrupt;
pub mod journal;
pub mod night;
pub mod novelty;
pub mod options;
pub mod queue;
pub mod reach;
#[doc(hidden)]
pub mod recipe;
pub mod reports;
mod schedule;
pub mod tally;

pub use options::Options;
pub use schedule::{CHUNK, Shard};

use contract::time::Duration;
use journal::Past;
use recipe::Recipe;
use scenario::verdict::Verdict;
use scenario::{Registry, Scenario, parallel};
use schedule::Schedule;
use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Instant;
use tally::Tally;

/// Receives the result of each run, in seed order.
pub trait Watcher {
    /// Called for each finished run.
    fn finished(&mut self, scenario: &Scenario, verdict: &Verdict) -> std::io::Result<()>;
    /// Called after each chunk: with the number of runs done, planned (if known) and failed.
    fn tick(&mut self, runs: u64, planned: Option<u64>, failed: u64);
    /// Called when the queue fails, and when it works again.
    fn note(&mut self, _message: &str) {}
}

/// What the workers of a sweep share.
struct Sweep<'a> {
    recipes: Vec<Recipe<'a>>,
    schedule: Schedule,
    interrupted: &'a AtomicBool,
    /// Scenarios that need no more runs.
    closed: Vec<AtomicBool>,
}

/// Seeds of one scenario.
struct Chunk {
    number: u64,
    index: usize,
    seeds: Vec<u64>,
    /// Seeds before this one were already run before the sweep was resumed.
    first: u64,
}

/// The results of a chunk.
struct ChunkResult {
    index: usize,
    verdicts: Result<Vec<Verdict>, String>,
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
        self.interrupted.load(Relaxed)
    }

    fn is_closed(&self, index: usize) -> bool {
        self.closed[index].load(Relaxed)
    }

    /// The chunks from a position on, until there are no more or time is up.
    fn chunks(&self, start: Position) -> impl Iterator<Item = Chunk> {
        let numbers = (start.chunk..).take_while(|_| !self.is_interrupted() && !self.schedule.time_is_up());
        numbers.map_while(move |number| {
            let (index, seeds) = self.schedule.chunk(number)?;
            let first = if number == start.chunk { start.seed } else { 0 };
            Some(Chunk { number, index, seeds: seeds.collect(), first })
        })
    }

    /// Runs a chunk, as far as its runs are still needed.
    fn run(&self, chunk: Chunk) -> ChunkResult {
        let Chunk { index, seeds, first, .. } = chunk;
        let begun = Instant::now();
        let seeds = seeds.into_iter().filter(|seed| *seed >= first);
        let wanted = seeds.take_while(|_| !self.is_interrupted() && !self.is_closed(index));
        let verdicts = wanted.map(|seed| self.recipes[index].run(seed)).collect();
        ChunkResult { index, verdicts, wall: begun.elapsed() }
    }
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
    let recipe = |scenario: &Scenario| Recipe::new(scenario.clone(), registry, options);
    let sweep = Sweep {
        recipes: scenarios.iter().map(recipe).collect::<Result<_, _>>()?,
        schedule: Schedule::new(scenarios, options),
        interrupted: &options.interrupted,
        closed: scenarios.iter().map(|_| AtomicBool::new(false)).collect(),
    };
    let tallies = Tally::of_recipes(&sweep.recipes, options)?;
    let mut totals = Totals { sweep: &sweep, options, tallies, runs: 0, failed: 0, events: 0, end: None };
    let start = past.map_or(Ok(Some(Position::default())), |past| totals.add_past(past))?;
    let Some(start) = start else { return Ok(totals.tallies) };
    let watcher = RefCell::new(watcher);
    let take = |done: ChunkResult| totals.take(done, &mut **watcher.borrow_mut());
    let note = |message: &str| watcher.borrow_mut().note(message);
    match &options.posting {
        Some(posting) => queue::dispatch(&sweep, start, posting, take, &note)?,
        None => parallel::in_order(options.threads(), sweep.chunks(start), |chunk| sweep.run(chunk), take),
    }
    match totals.end {
        Some(Err(why)) => return Err(why),
        None if sweep.is_interrupted() => totals.tallies.iter_mut().for_each(|tally| tally.cut_short = true),
        _ => {}
    }
    Ok(totals.tallies)
}

/// The totals so far.
struct Totals<'a> {
    sweep: &'a Sweep<'a>,
    options: &'a Options,
    tallies: Vec<Tally>,
    runs: u64,
    failed: u64,
    events: u64,
    /// Set if the sweep ends before its last seed: `Ok` if a limit was reached, `Err` if something went wrong.
    end: Option<Result<(), String>>,
}

impl Totals<'_> {
    /// Adds the results of the next chunk; `false` when the sweep is over.
    fn take(&mut self, done: ChunkResult, watcher: &mut dyn Watcher) -> bool {
        // A chunk that ends after the interruption may be incomplete: it is run again on resuming.
        if self.sweep.is_interrupted() {
            return false;
        }
        self.end = match self.add_all(done, watcher) {
            Ok(true) => None,
            Ok(false) => Some(Ok(())),
            Err(why) => Some(Err(why)),
        };
        watcher.tick(self.runs, self.sweep.schedule.planned(), self.failed);
        if self.end.is_some() {
            self.sweep.closed.iter().for_each(|closed| closed.store(true, Relaxed));
        }
        self.end.is_none()
    }

    fn add_all(&mut self, done: ChunkResult, watcher: &mut dyn Watcher) -> Result<bool, String> {
        self.tallies[done.index].wall += done.wall;
        let verdicts = done.verdicts?;
        self.tallies[done.index].timed += verdicts.len() as u64;
        for verdict in verdicts {
            if self.tallies[done.index].is_over() {
                break;
            }
            let seen = watcher.finished(&self.sweep.recipes[done.index].scenario, &verdict);
            seen.map_err(|error| format!("cannot write results: {error}"))?;
            if !self.add(done.index, &verdict) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Adds the next run; `false` when the sweep is over.
    fn add(&mut self, index: usize, verdict: &Verdict) -> bool {
        let tally = &mut self.tallies[index];
        tally.add(verdict);
        if tally.is_over() {
            self.sweep.closed[index].store(true, Relaxed);
        }
        self.runs += 1;
        self.failed += u64::from(verdict.failed() && !tally.is_negative());
        self.events += verdict.events;
        let Options { stop_after_failures, events, .. } = self.options;
        let is_enough = |limit: &Option<u64>, count: u64| limit.is_some_and(|limit| count >= limit);
        !is_enough(stop_after_failures, self.failed)
            && !is_enough(events, self.events)
            && !self.tallies.iter().all(Tally::is_over)
    }

    /// Adds the runs from before the sweep was resumed. Returns where to continue, or `None` if all is done.
    fn add_past(&mut self, mut past: Past) -> Result<Option<Position>, String> {
        for number in 0.. {
            let Some((index, seeds)) = self.sweep.schedule.chunk(number) else { break };
            for seed in seeds {
                if self.tallies[index].is_over() {
                    break;
                }
                match past.next(&self.sweep.recipes[index].scenario, seed)? {
                    Some(verdict) if self.add(index, &verdict) => {}
                    Some(_) => return Ok(None),
                    None => return Ok(Some(Position { chunk: number, seed })),
                }
            }
        }
        Ok(None)
    }
}
