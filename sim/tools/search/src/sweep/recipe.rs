//! How the seeds of one scenario are run, on this machine or on another.

use super::changed;
use super::error::Error;
use crate::sweep::Options;
use crate::watchdog::{Guard, Watchdog};
use contract::plan::PlanError;
use contract::time::{Duration, Time};
use explain::{Narration, determinism};
use kernel::Details;
use scenario::engine::{Alarm, Ended, Engine, Onlooker};
use scenario::explore::states::{Seen, Watch};
use scenario::explore::{Lessons, lessons};
use scenario::file::{Fork, Strategy};
use scenario::run::{self, Keep};
use scenario::token::Token;
use scenario::verdict::{Explored, TOO_LONG};
use scenario::{Blame, Exit, Finished, Proof, Registry, Scenario, Verdict, program};
use std::borrow::Cow;
use std::sync::Arc;

/// The first run of a seed.
pub(super) struct FirstRun {
    pub verdict: Verdict,
    pub proof: Proof,
    pub narration: Option<Narration>,
    /// Its details, if a second run has yet to be compared with it.
    pub unchecked: Option<Details>,
}

impl From<Verdict> for FirstRun {
    /// For a run after which nothing is left to do.
    fn from(verdict: Verdict) -> FirstRun {
        FirstRun { verdict, proof: Proof::Works, narration: None, unchecked: None }
    }
}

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

pub(super) type Narrator = Arc<dyn Fn(Verdict, Narration) + Send + Sync>;

/// What a sweep asks of a slow run.
#[derive(Clone)]
pub(super) struct Attendance {
    pub is_unwanted: Alarm,
    pub onlooker: Onlooker,
    /// If it keeps all that its story would need: who gets a failure before that is confirmed.
    pub narrator: Option<Narrator>,
}

/// How the seeds of a scenario are run.
#[derive(Clone)]
pub struct Recipe<'a> {
    /// The scenario.
    pub scenario: Scenario,
    /// The same, for runs that take their starts from each other.
    sharing: Scenario,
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
        let sharing = scenario.with_checkpoints_of_starts();
        Ok(Recipe { scenario, sharing, registry, strategy, aims, recheck: options.recheck, limit, watchdog })
    }

    /// Runs a seed, and a sample of the seeds a second time to check determinism. Fails if the plan cannot be built.
    pub fn run(&self, seed: u64) -> Result<Verdict, String> {
        Ok(self.run_seed(seed)?)
    }

    pub(crate) fn run_seed(&self, seed: u64) -> Result<Verdict, Error> {
        Ok(self.run_first(seed, None)?.verdict)
    }

    /// Like [`Recipe::run`], but leaves the second run of a failure to [`Recipe::recheck`].
    pub(super) fn run_attended(&self, seed: u64, attendance: &Attendance) -> Result<FirstRun, Error> {
        self.run_first(seed, Some(attendance))
    }

    fn run_first(&self, seed: u64, attendance: Option<&Attendance>) -> Result<FirstRun, Error> {
        let scenario = &*self.planned(&self.sharing, seed);
        let guard = self.watchdog.watch(scenario, RUNS_A_SEED, describe(scenario, seed));
        let run = || {
            let rehearsed = scenario.tests_checkpoints().then(|| self.rehearsed(scenario, seed, &guard)).transpose()?;
            run::memoizing(seed, || {
                self.run_once(rehearsed.as_ref().unwrap_or(scenario), seed, &guard, attendance, None)
            })
        };
        let (mut finished, narration) = run().map_err(|error| self.plan_error(error))?;
        let proof = if attendance.is_some() { finished.proof(scenario) } else { Proof::Works };
        let mut verdict = std::mem::take(&mut finished.verdict);
        let mut unchecked = (self.rechecks(seed) && verdict.is_reproducible()).then(|| finished.world.take_details());
        drop((finished, guard));
        if let Some(details) = unchecked.take_if(|_| attendance.is_none() || !verdict.failed()) {
            verdict = self.second_run(verdict, &details, attendance)?;
        }
        if verdict.failed() {
            self.watchdog.note_failure(&verdict);
        }
        Ok(FirstRun { verdict, proof, narration, unchecked })
    }

    fn plan_error(&self, error: PlanError) -> Error {
        Error::Plan { path: self.scenario.path.clone(), error }
    }

    /// The scenario with the changes that the strategy or the aims make for this seed.
    fn planned<'s>(&self, scenario: &'s Scenario, seed: u64) -> Cow<'s, Scenario> {
        match (&self.strategy, changed::aim(&self.aims, seed)) {
            (Some((strategy, lessons)), _) => scenario.planned(*strategy, seed, lessons),
            (None, Some(fact)) => Cow::Owned(scenario.aimed(seed, fact)),
            (None, None) => Cow::Borrowed(scenario),
        }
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
        let scenario = &*self.planned(&self.scenario, seed);
        scenario.diagnose_disk(self.registry, failure, None, &|mut engine| {
            let guard = self.watchdog.watch(scenario, RUNS_A_SEED, describe(scenario, seed));
            engine.alarm = self.alarm(&guard);
            run::conclude(engine).ended()
        });
    }

    /// The verdict of a first run with these details, after a second one.
    pub(super) fn recheck(&self, mut first: Verdict, details: &Details) -> Result<Verdict, Error> {
        let inputs = std::mem::take(&mut first.inputs);
        let mut verdict = self.second_run(first, details, None)?;
        verdict.inputs = inputs;
        Ok(verdict)
    }

    /// It neither memoizes nor shares a start, so that an impure function or a program that starts differently shows.
    fn second_run(
        &self,
        mut verdict: Verdict,
        details: &Details,
        attendance: Option<&Attendance>,
    ) -> Result<Verdict, Error> {
        let seed = verdict.seed;
        let scenario = &*self.planned(&self.scenario, seed);
        let guard = self.watchdog.watch(scenario, RUNS_A_SEED, describe(scenario, seed));
        let quiet = attendance.map(|it| Attendance { narrator: None, ..it.clone() });
        // A verdict has only the fingerprint of the run that decides it, so a second confirmation would add nothing.
        let known = verdict.signature().filter(|_| verdict.exit() == Exit::Violated && scenario.kind.is_application());
        let (mut again, _) =
            self.run_once(scenario, seed, &guard, quiet.as_ref(), known).map_err(|it| self.plan_error(it))?;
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
            let named = determinism::differing_detail("a second run", again.world.plan(), details, &details_again);
            let mut lines = named.unwrap_or_default();
            lines.push(UNEXPLAINED.to_owned());
            lines
        };
        let difference =
            determinism::rerun_difference(scenario, self.registry, seed).map_err(|it| self.plan_error(it))?;
        Ok(verdict.not_deterministic(difference.unwrap_or_else(unexplained)))
    }

    fn rechecks(&self, seed: u64) -> bool {
        self.recheck != 0 && seed.is_multiple_of(self.recheck)
    }

    fn run_once(
        &self,
        scenario: &Scenario,
        seed: u64,
        guard: &Guard<'_>,
        attendance: Option<&Attendance>,
        known_violation: Option<&str>,
    ) -> Result<(Finished, Option<Narration>), PlanError> {
        let drawn = scenario.draw(seed, Keep::LITTLE.trace, Keep::LITTLE.narrate)?;
        let prepare = |engine: &mut Engine| {
            engine.alarm = self.alarm(guard);
            if let Some(Attendance { is_unwanted, onlooker, .. }) = attendance.cloned() {
                let limit = engine.alarm.take();
                engine.alarm =
                    Some(Arc::new(move |runs| is_unwanted(runs) || limit.as_ref().is_some_and(|it| it(runs))));
                engine.onlooker = Some(onlooker);
            }
            if let Some(signature) = known_violation {
                engine.expect_violation(signature);
            }
            if self.rechecks(seed) {
                engine.world_mut().keep_details();
            }
        };
        let (end, narration) = if let Some(narrator) = attendance.and_then(|it| it.narrator.as_ref()) {
            let suspect = |end: Engine, narration| narrator(finish(scenario, seed, end.ended()).verdict, narration);
            Narration::run(scenario, self.registry, &drawn, prepare, Some(&suspect))
        } else {
            let mut engine = scenario.checked_engine(self.registry, &drawn);
            prepare(&mut engine);
            (run::conclude(if self.strategy.is_some() { engine.recording() } else { engine }), None)
        };
        let mut ended = end.ended();
        let Some((_, lessons)) = &self.strategy else { return Ok((finish(scenario, seed, ended), narration)) };
        let mut watch = Watch::new(&drawn.plan);
        let mut own = Seen::default();
        let states = std::mem::take(&mut ended.history).into_iter().flat_map(|fact| watch.states(&fact));
        let states = states.filter(|state| !lessons.seen.has(*state) && own.add(*state)).collect();
        let mut finished = finish(scenario, seed, ended);
        finished.verdict.explored = Some(Explored { states });
        Ok((finished, narration))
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
