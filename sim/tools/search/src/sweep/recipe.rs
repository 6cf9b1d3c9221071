//! How the seeds of one scenario are run, on this machine or on another.

use super::changed;
use super::error::Error;
use crate::sweep::Options;
use crate::watchdog::{Guard, Watchdog};
use contract::plan::PlanError;
use contract::time::{Duration, Time};
use explain::determinism;
use scenario::engine::{Alarm, Ended};
use scenario::explore::states::{Seen, Watch};
use scenario::explore::{Lessons, lessons};
use scenario::file::{Fork, Strategy};
use scenario::run::{self, Keep};
use scenario::token::Token;
use scenario::verdict::{Explored, TOO_LONG};
use scenario::{Blame, Finished, Registry, Scenario, Verdict, program};
use std::borrow::Cow;

const UNEXPLAINED: &str =
    "two runs ended differently, but two runs in lock-step did not; is each memoized function pure?";

/// A seed may run four times: alone, again, and twice in lock-step.
pub(super) const RUNS_A_SEED: u32 = 4;

/// When a rehearsal departs from its seed: during the start of the programs, at work, or after the first faults.
const REHEARSAL_TIMES: [Duration; 5] = [
    Duration::from_millis(10),
    Duration::from_millis(130),
    Duration::from_millis(420),
    Duration::from_millis(1_110),
    Duration::from_millis(3_020),
];

/// How the seeds of a scenario are run.
#[derive(Clone)]
pub struct Recipe<'a> {
    /// The scenario.
    pub scenario: Scenario,
    pub(super) registry: &'a Registry,
    /// The strategy and what it has learned; `None` for uniform runs.
    pub strategy: Option<(Strategy, Lessons)>,
    /// Every n-th seed runs twice; 0 for none.
    recheck: u64,
    /// The kinds of facts that some seeds aim their faults at.
    pub aims: Vec<String>,
    /// A run that takes more processor time is aborted.
    pub limit: Option<Duration>,
    pub(super) watchdog: Watchdog,
}

impl<'a> Recipe<'a> {
    /// Lets the strategy learn. Fails if the plan cannot be built.
    pub fn new(scenario: Scenario, registry: &'a Registry, options: &Options) -> Result<Self, String> {
        Recipe::watched(scenario, registry, options, Watchdog::start(options.run_limit))
    }

    pub(super) fn watched(
        scenario: Scenario,
        registry: &'a Registry,
        options: &Options,
        watchdog: Watchdog,
    ) -> Result<Self, String> {
        let learn = |strategy| {
            let description = format!("a preliminary run of {}; sweep without --strategy to get a seed", scenario.path);
            let _guard = watchdog.watch(&scenario, lessons::RUNS as u32, description);
            scenario.learn(registry).map(|lessons| (strategy, lessons))
        };
        let strategy = options.strategy.map(learn).transpose();
        let strategy = strategy.map_err(|error| Error::Plan { path: scenario.path.clone(), error })?;
        let limit = Some(options.run_limit).filter(|limit| !limit.is_zero());
        let portion = options.portions.iter().find(|portion| portion.scenario == scenario.path);
        let aims = portion.map_or_default(|portion| portion.aims.clone());
        Ok(Recipe { scenario, registry, strategy, aims, recheck: options.recheck, limit, watchdog })
    }

    /// Runs a seed, and a sample of the seeds a second time to check determinism. Fails if the plan cannot be built.
    pub fn run(&self, seed: u64) -> Result<Verdict, String> {
        Ok(self.run_seed(seed)?)
    }

    pub(crate) fn run_seed(&self, seed: u64) -> Result<Verdict, Error> {
        let verdict =
            self.run_and_check(seed).map_err(|error| Error::Plan { path: self.scenario.path.clone(), error })?;
        if verdict.failed() {
            self.watchdog.note_failure(&verdict);
        }
        Ok(verdict)
    }

    /// The scenario with the changes that the strategy or the aims make for this seed.
    fn planned(&self, seed: u64) -> Cow<'_, Scenario> {
        match (&self.strategy, changed::aim(&self.aims, seed)) {
            (Some((strategy, lessons)), _) => self.scenario.planned(*strategy, seed, lessons),
            (None, Some(fact)) => Cow::Owned(self.scenario.aimed(seed, fact)),
            (None, None) => Cow::Borrowed(&self.scenario),
        }
    }

    fn run_and_check(&self, seed: u64) -> Result<Verdict, PlanError> {
        let scenario = &*self.planned(seed);
        let guard = self.watchdog.watch(scenario, RUNS_A_SEED, describe(scenario, seed));
        let rehearsed = scenario.tests_checkpoints().then(|| self.rehearsed(scenario, seed, &guard)).transpose()?;
        let first = run::memoizing(seed, || self.run_once(rehearsed.as_ref().unwrap_or(scenario), seed, &guard))?;
        self.rechecked(scenario, first, &guard)
    }

    /// The scenario with the checkpoints of a run that begins like this seed's, and then departs from it.
    fn rehearsed(&self, scenario: &Scenario, seed: u64, guard: &Guard<'_>) -> Result<Scenario, PlanError> {
        let scenario = scenario.with_checkpoints();
        let at = Time::ZERO + REHEARSAL_TIMES[seed as usize % REHEARSAL_TIMES.len()];
        let mut other = scenario.clone();
        other.forks.retain(|fork| fork.at < at);
        other.forks.push(Fork { at, seed: !seed });
        let mut engine = other.checked_engine(self.registry, &other.draw(seed, Keep::LITTLE.trace, false)?);
        engine.alarm = self.alarm(guard);
        while engine.next_at().is_some_and(|next| next <= at) {
            engine.advance();
        }
        Ok(scenario)
    }

    /// Adds to a failure what it needs from its disk, which takes a few reruns.
    pub(super) fn diagnose_disk(&self, failure: &mut Verdict) {
        let seed = failure.seed;
        let scenario = &*self.planned(seed);
        scenario.diagnose_disk(self.registry, failure, None, &|mut engine| {
            let guard = self.watchdog.watch(scenario, RUNS_A_SEED, describe(scenario, seed));
            engine.alarm = self.alarm(&guard);
            run::conclude(engine).ended()
        });
    }

    /// The result of a run, after a second run if its seed is in the sample.
    fn rechecked(&self, scenario: &Scenario, first: Finished, guard: &Guard<'_>) -> Result<Verdict, PlanError> {
        let Finished { mut verdict, mut world, .. } = first;
        let seed = verdict.seed;
        if !self.rechecks(seed) || !verdict.is_reproducible() {
            return Ok(verdict);
        }
        let details = world.take_details();
        drop(world);
        // The second run does not memoize, so an impure memoized function makes it differ.
        let mut again = self.run_once(scenario, seed, guard)?;
        let details_again = again.world.take_details();
        if again.verdict.is_late() {
            let warning = "determinism was not checked, because the second run exceeded --run-limit";
            verdict.extend([scenario::Finding::new(scenario::FindingKind::Warning, warning)]);
            return Ok(verdict);
        }
        if again.verdict == verdict && details_again.digest == details.digest {
            return Ok(verdict);
        }
        if again.verdict.blame() == Some(Blame::Machine) {
            return Ok(again.verdict);
        }
        let unexplained = || {
            let named = determinism::differing_detail("a second run", again.world.plan(), &details, &details_again);
            let mut lines = named.unwrap_or_default();
            lines.push(UNEXPLAINED.to_owned());
            lines
        };
        let difference = determinism::rerun_difference(scenario, self.registry, seed)?.unwrap_or_else(unexplained);
        Ok(verdict.not_deterministic(difference))
    }

    fn rechecks(&self, seed: u64) -> bool {
        self.recheck != 0 && seed.is_multiple_of(self.recheck)
    }

    fn run_once(&self, scenario: &Scenario, seed: u64, guard: &Guard<'_>) -> Result<Finished, PlanError> {
        let drawn = scenario.draw(seed, Keep::LITTLE.trace, Keep::LITTLE.narrate)?;
        let mut engine = scenario.checked_engine(self.registry, &drawn);
        engine.alarm = self.alarm(guard);
        if self.rechecks(seed) {
            engine.world_mut().keep_details();
        }
        let Some((_, lessons)) = &self.strategy else {
            return Ok(finish(scenario, seed, run::conclude(engine).ended()));
        };
        let mut ended = run::conclude(engine.recording()).ended();
        let mut watch = Watch::new(&drawn.plan);
        let mut own = Seen::default();
        let states = std::mem::take(&mut ended.history).into_iter().flat_map(|fact| watch.states(&fact));
        let states = states.filter(|state| !lessons.seen.has(*state) && own.add(*state)).collect();
        let mut finished = finish(scenario, seed, ended);
        finished.verdict.explored = Some(Explored { states });
        Ok(finished)
    }

    /// An alarm for a run that starts now on this thread.
    pub(super) fn alarm(&self, guard: &Guard<'_>) -> Option<Alarm> {
        self.limit.map(|limit| crate::run_limit::alarm(limit, guard))
    }
}

/// Builds the verdict. Its coverage also counts the operations by kind, so that these counts pass through results and queues.
fn finish(scenario: &Scenario, seed: u64, ended: Ended) -> Finished {
    let mut finished = scenario.finish(seed, ended);
    finished.judge.work().add_to(&mut finished.verdict.coverage);
    finished
}

/// Names a run and its replay command, in case it gets stuck.
fn describe(scenario: &Scenario, seed: u64) -> String {
    let token = Token::unfinished(scenario, seed, TOO_LONG).quoted();
    format!("seed {seed} of {}\nreplay: {}", scenario.path, program::command(&format!("replay {token}")))
}
