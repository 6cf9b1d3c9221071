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

use crate::Effort;
use crate::run_limit::RunLimit;
use contract::time::Duration;
use explain::Narration;
use explain::determinism::differing_detail;
use failure::{Failure, Repetition};
use scenario::engine::{Alarm, End, Engine};
use scenario::file::write::Comments;
use scenario::run::Keep;
use scenario::{Blame, DiskNeeds, Drawn, Exit, Finished, Registry, Scenario, Verdict};
use schedule::Schedule;
use search::Search;
use trial::Trials;

/// Options of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Options {
    /// The time for all of the work, `None` for no limit. Only the first run and that of the result may exceed it.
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

    /// The search that follows a sweep, whose user is waiting for the story.
    pub fn after_sweep(scenario: &Scenario, time: Duration, jobs: usize) -> Options {
        let usual = Options::new(Some(time), jobs);
        if Effort::of(scenario).shrinking.may_stop_early { Options { effort: 0, ..usual } } else { usual }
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
    /// The fingerprint of the shrunk run.
    pub fingerprint: Option<u64>,
    /// The failures with other signatures that the search has met.
    pub others: Vec<OtherFailure>,
    /// The run of the file, if that has executables.
    pub(crate) narration: Option<Narration>,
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
    shrink_within(&RunLimit::new(Duration::ZERO), scenario, registry, seed, options, on_progress)
}

/// Like [`shrink`], but gives up each run that exceeds `limit`, and ends with the smallest scenario so far when that is stopped.
pub fn shrink_within(
    limit: &RunLimit,
    scenario: &Scenario,
    registry: &Registry,
    seed: u64,
    options: &Options,
    on_progress: &mut dyn FnMut(Progress),
) -> Result<Shrunk, Refusal> {
    let scenario = &scenario.sized(seed).with_checkpoints();
    let drawn = draw(scenario, seed)?;
    let (first, run_time) = Schedule::time(|| first_run(limit, scenario, registry, &drawn));
    let Finished { verdict, world, .. } = first?;
    let original = Original { size: Size::of(scenario, &drawn, &world, &verdict), verdict, run_time };
    drop(world);
    let options = Options { time: options.time.map(|time| time.saturating_sub(run_time)), ..*options };
    Job { limit, scenario, registry, original: &original, last_alarm: None, is_hurried: false }
        .run(&options, on_progress)
}

/// Like [`shrink_within`], for a run that has just been made. If `limit` is stopped, it ends at once, without a result.
pub(crate) fn shrink_known(
    limit: &RunLimit,
    scenario: &Scenario,
    registry: &Registry,
    original: &Original,
    options: &Options,
) -> Result<Shrunk, Refusal> {
    let scenario = &scenario.with_checkpoints();
    let is_hurried = options.effort == 0 && scenario.kind.is_application() && original.verdict.exit() == Exit::Violated;
    Job { limit, scenario, registry, original, last_alarm: Some(limit.due_alarm()), is_hurried }
        .run(options, &mut |_| {})
}

/// The run that is to be shrunk.
#[derive(Clone)]
pub(crate) struct Original {
    pub verdict: Verdict,
    pub size: Size,
    /// How long it took on this machine.
    pub run_time: Duration,
}

fn draw(scenario: &Scenario, seed: u64) -> Result<Drawn, Refusal> {
    let drawn = scenario.draw(seed, Keep::LITTLE.trace, Keep::LITTLE.narrate);
    drawn.map_err(|error| Refusal { exit: Exit::Usage, why: error.to_string() })
}

fn interrupted() -> Refusal {
    Refusal { exit: Exit::Vacuous, why: "interrupted before there was a result".to_owned() }
}

/// Makes the run that is to be shrunk. Refuses a failure that its seed does not decide.
fn first_run(limit: &RunLimit, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Result<Finished, Refusal> {
    let what = format!("seed {}", drawn.seed);
    let first = scenario.finish(drawn.seed, limit.run(scenario, &what, scenario.checked_engine(registry, drawn)));
    if first.verdict.is_reproducible() {
        return Ok(first);
    } else if limit.is_due() {
        return Err(interrupted());
    }
    let mut lines =
        vec![format!("{what} of {} cannot be shrunk, because its failure is not reproducible", scenario.path)];
    lines.extend(first.verdict.lines().into_iter().chain(first.verdict.blame().map(Blame::line)));
    Err(Refusal { exit: first.verdict.exit(), why: lines.join("\n  ") })
}

/// One call of the shrinker.
struct Job<'a> {
    limit: &'a RunLimit,
    /// It has checkpoints.
    scenario: &'a Scenario,
    registry: &'a Registry,
    original: &'a Original,
    /// Ends the run of the result, which no time limit does.
    last_alarm: Option<Alarm>,
    /// Whether the result's violation needs no second watch, because the original has had one.
    is_hurried: bool,
}

impl Job<'_> {
    fn run(&self, options: &Options, on_progress: &mut dyn FnMut(Progress)) -> Result<Shrunk, Refusal> {
        let schedule = Schedule::start(self.limit, options.time, self.scenario, self.original);
        let may_skip_watch = self.scenario.kind.is_application() && self.original.verdict.exit() == Exit::Violated;
        match self.search(options, &schedule, may_skip_watch, on_progress) {
            // A step that is missing at first may only be late, so that the result passes with its watch.
            Err(Refusal { exit: Exit::NotDeterministic, .. }) if may_skip_watch => {
                self.search(options, &schedule, false, on_progress)
            }
            result => result,
        }
    }

    fn search(
        &self,
        options: &Options,
        schedule: &Schedule,
        may_skip_watch: bool,
        on_progress: &mut dyn FnMut(Progress),
    ) -> Result<Shrunk, Refusal> {
        let &Job { scenario, registry, original: Original { verdict, size, .. }, .. } = self;
        let unshrunk = self.unshrunk()?;
        let start = unshrunk.scenario.clone();
        let finish_unshrunk = || self.finish(&schedule.checks, unshrunk.clone(), &verdict.fired_faults(), &[], None);
        let alarm = schedule.search.due_alarm();
        let brief = may_skip_watch.then(|| Repetition::without_watch(&start, registry, verdict, &alarm)).flatten();
        let Some(repetition) = brief.or_else(|| Repetition::of(&start, registry, verdict, &alarm)) else {
            if schedule.search.is_due() {
                return finish_unshrunk();
            }
            let Shrunk { seed, signature, .. } = &unshrunk;
            let why = format!(
                "seed {seed} of {path} fails with `{signature}`, but not when it is run again: check it with \
                 `stormproof run {path} --seed {seed} --check-determinism`",
                path = scenario.path
            );
            return Err(Refusal { exit: Exit::NotDeterministic, why });
        };
        let (failure, failing) = Failure::new(scenario, &start, registry, schedule, verdict, repetition);
        let is_stall = failure.is_stall();
        // The idle tail of a stall costs a reader nothing.
        let before = Size { events: if is_stall { failing.events } else { size.events }, ..*size };
        let steps_before = failing.steps.len() as u64;
        let trials = Trials::new(failure, &failing, options, &schedule.search);
        let mut search = Search::new(trials, start, failing, options.effort, on_progress);
        let minimal = search.run() && !search.trials.has_given_up && !schedule.search.was_exceeded();
        let patience = search.trials.failure.patience;
        let may_be_unconfirmed = patience.is_some() && schedule.checks.is_due();
        let mut others = search.trials.others.into_list();
        others.retain(|other| search.trials.failure.confirms_other(other, &schedule.search));
        let found = Shrunk {
            scenario: search.current,
            before,
            after: Size { events: search.failing.events, ..before },
            runs: search.trials.runs,
            minimal: minimal && !may_be_unconfirmed,
            stall: is_stall.then(|| comment::stall(scenario, search.is_stuck)),
            steps: StepCounts { before: steps_before, after: search.failing.steps.len() as u64 },
            others,
            ..unshrunk.clone()
        };
        match self.finish(&schedule.checks, found, &search.failing.fired, &search.failing.steps, patience) {
            Err(_) if may_be_unconfirmed => finish_unshrunk(),
            finished => finished,
        }
    }

    /// The result of a search that had no time: the original run with its draws written out.
    fn unshrunk(&self) -> Result<Shrunk, Refusal> {
        let &Job { scenario, original: Original { verdict, size, .. }, .. } = self;
        let Some(signature) = verdict.signature().map(str::to_owned).filter(|_| verdict.failed()) else {
            let why = format!("seed {} of {} passes: there is nothing to shrink", verdict.seed, scenario.path);
            return Err(Refusal { exit: Exit::Usage, why });
        };
        let mut start = explicit(scenario, &draw(scenario, verdict.seed)?);
        // A smaller run need not reach all facts that the original file demands.
        start.expect.reached.clear();
        start.expect.signature = Some(signature.clone());
        start.expect.origin.get_or_insert_with(|| scenario.path.clone());
        let is_stall = verdict.exit() == Exit::NotConverged && verdict.oracle().is_some();
        Ok(Shrunk {
            scenario: start,
            text: String::new(),
            signature,
            oracle: verdict.oracle().map(str::to_owned),
            seed: verdict.seed,
            before: *size,
            after: *size,
            runs: 0,
            minimal: false,
            stall: is_stall.then(|| comment::stall(scenario, None)),
            steps: StepCounts { before: 0, after: 0 },
            disk: None,
            fingerprint: None,
            others: Vec::new(),
            narration: None,
        })
    }

    /// Writes the file, if possible without the faults that a search had no time to remove. A regression test demands
    /// that each of its faults takes effect, so one that has not `fired` in the failing run would keep it from passing.
    fn finish(
        &self,
        limit: &RunLimit,
        shrunk: Shrunk,
        fired: &[kernel::FaultKind],
        taken: &[kernel::Step],
        patience: Option<Duration>,
    ) -> Result<Shrunk, Refusal> {
        explicit::without_idle_faults(&shrunk.scenario, fired)
            .and_then(|scenario| self.write(limit, Shrunk { scenario, ..shrunk.clone() }, taken, patience).ok())
            .map_or_else(|| self.write(limit, shrunk, taken, patience), Ok)
    }

    /// Fills in `expect.reached`, `after`, `disk` and `text`. Runs the file, to make sure that it reproduces the failure.
    /// That is the only run of executables that it makes after `limit` is due.
    fn write(
        &self,
        limit: &RunLimit,
        mut shrunk: Shrunk,
        taken: &[kernel::Step],
        patience: Option<Duration>,
    ) -> Result<Shrunk, Refusal> {
        let &Job { scenario: origin, registry, .. } = self;
        let lost = |why: String| {
            let why = format!("the shrunk file does not reproduce the failure: {why}");
            Refusal { exit: Exit::NotDeterministic, why }
        };
        let read =
            |text: &str| Scenario::parse(&origin.path, text, registry).map_err(|errors| lost(errors.render(false)));
        let seed = shrunk.scenario.seed.unwrap_or(shrunk.seed);
        shrunk.scenario.expect.reached = reached::choose(limit, origin, &shrunk.scenario, registry, seed, patience);
        // The file has no checkpoints yet, so its run starts every program. Only a diagnosis of its disk would use new ones.
        let file = read(&shrunk.scenario.shrunk_text(&Comments::default(), &[]))?;
        let is_application = file.kind.is_application();
        let file = if is_application && !file.cuts_power() { file } else { file.with_checkpoints() };
        // The comments say when each crash came, so they need the events.
        let draw = |it: &Scenario| it.draw(seed, Keep::ALL.trace, false).map_err(|error| lost(error.to_string()));
        let drawn = draw(&file)?;
        let known = self.is_hurried.then_some(&*shrunk.signature);
        let (end, narration) =
            run_file(&file, registry, &drawn, self.last_alarm.clone(), known).ok_or_else(interrupted)?;
        let healed = end.healed().map(kernel::World::fingerprint);
        let mut last = file.finish(seed, end.ended());
        if last.verdict.signature() != Some(&shrunk.signature) {
            return Err(lost(format!("it ends with {:?}", last.verdict.signature())));
        }
        let size = Size::of(&file, &drawn, &last.world, &last.verdict);
        shrunk.after = Size { events: if shrunk.stall.is_some() { shrunk.after.events } else { size.events }, ..size };
        limit.diagnose_disk(&file, registry, &mut last.verdict, last.world.used_weaknesses());
        (shrunk.disk, shrunk.fingerprint) = (last.verdict.disk.clone(), last.verdict.fingerprint);
        shrunk.text = comment::text(&shrunk, &last, taken);
        // The watch is most of what a small run of an application costs, so its second run has none.
        let has_cut_watch = is_application && healed.is_some();
        let second = if has_cut_watch { failure::without_watch(&shrunk.scenario) } else { shrunk.scenario.clone() };
        let again = (!limit.is_due()).then(|| run_again(&second, registry, &draw(&second).ok()?, limit)).flatten();
        if let Some(again) = again {
            let healed_again = again.healed().map(kernel::World::fingerprint);
            let again = second.finish(seed, again.ended());
            let is_same =
                if has_cut_watch { healed == healed_again } else { again.verdict.fingerprint == shrunk.fingerprint };
            if !is_same {
                return Err(lost(format!("another run of it ends with {:?}", again.verdict.signature())));
            } else if !has_cut_watch {
                compare_details(last, again)?;
            }
        }
        shrunk.narration = narration;
        shrunk.scenario = read(&shrunk.text)?;
        Ok(shrunk)
    }
}

/// Runs a shrunk file, unless the alarm ends that. Executables are narrated, so that their story needs no further run.
fn run_file(
    file: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    alarm: Option<Alarm>,
    known_violation: Option<&str>,
) -> Option<(Engine, Option<Narration>)> {
    let prepare = |engine: &mut Engine| {
        engine.alarm = alarm;
        if let Some(signature) = known_violation {
            engine.expect_violation(signature);
        }
        engine.world_mut().keep_details();
    };
    let (end, narration) = if file.kind.has_executables() {
        Narration::run(file, registry, drawn, prepare, None)
    } else {
        let mut engine = file.checked_engine(registry, drawn);
        prepare(&mut engine);
        (scenario::run::conclude(engine), None)
    };
    (end.end() != Some(&End::Late)).then_some((end, narration))
}

fn run_again(scenario: &Scenario, registry: &Registry, drawn: &Drawn, limit: &RunLimit) -> Option<Engine> {
    let mut engine = scenario.checked_engine(registry, drawn);
    engine.alarm = Some(limit.due_alarm());
    engine.world_mut().keep_details();
    Some(scenario::run::conclude(engine)).filter(|end| end.end() != Some(&End::Late))
}

fn compare_details(mut first: Finished, mut second: Finished) -> Result<(), Refusal> {
    let (details, details_again) = (first.world.take_details(), second.world.take_details());
    if details.digest == details_again.digest {
        return Ok(());
    }
    let mut lines = vec!["two runs of the shrunk file differ".to_owned()];
    lines.extend(differing_detail("the second", second.world.plan(), &details, &details_again).unwrap_or_default());
    Err(Refusal { exit: Exit::NotDeterministic, why: lines.join("\n") })
}
