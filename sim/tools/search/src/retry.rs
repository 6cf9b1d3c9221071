//! Decides whether a saved failure that passes is gone, or whether its timing has only moved.

use crate::Effort;
use crate::run_limit::RunLimit;
use contract::time::{Duration, Time};
use scenario::explore::nearby::Survey;
use scenario::file::{Fork, Strategy};
use scenario::run::{self, Keep};
use scenario::stored_run::StoredRun;
use scenario::token::Token;
use scenario::units::counted;
use scenario::{Blame, Exit, Registry, Scenario, Verdict, parallel};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The budget counts runs and events, and not time, so that every machine comes to the same result.
const EVENTS_MAX: u64 = 64_000;
/// A survey gets the time of this many runs.
const SURVEY_RUNS: u32 = 5;

/// The result of trying a saved failure with shifted faults and nearby schedules.
#[derive(Clone, Default)]
pub struct Retry {
    /// The runs that it took, apart from the saved one.
    pub runs: u64,
    /// The first run that fails as the saved one did.
    pub failure: Option<(Scenario, Verdict)>,
    /// The first run that fails in another way.
    pub other: Option<Verdict>,
    /// Whether some run has reported all facts of `expect.reached`.
    pub has_reached: bool,
    /// Whether some run has passed and was not inconclusive. After a fix, a fault of the saved run may miss.
    pub has_passed: bool,
    /// Whether it ended before its budget was spent, or gave up a run. Then the failure may still be there.
    pub is_incomplete: bool,
    /// Whether that is because the work now comes after the faults.
    misses_work: bool,
}

impl Retry {
    /// Tries the runs near a stored failure that has passed, until one fails in the same way or `stop` is set.
    pub fn after_pass(
        scenario: &Scenario,
        registry: &Registry,
        stored: &StoredRun,
        limit: &RunLimit,
        threads: usize,
        stop: &AtomicBool,
    ) -> Retry {
        let (scenario, seed) = (&scenario.with_checkpoints(), stored.seed);
        // A token can name one strategy, so a run that has one already gets only other schedules.
        let survey = (scenario.strategy == Strategy::Uniform && scenario.aim.is_none()).then(|| {
            limit.watch(scenario, SURVEY_RUNS, "a run without its faults", |_| scenario.survey(registry, seed))
        });
        let Ok(survey) = survey.transpose() else { return Retry { is_incomplete: true, ..Retry::default() } };
        let run = |nth: u16| {
            let near = near(scenario, seed, nth, survey.as_ref());
            let engine = near.checked_engine(registry, &near.draw(seed, Keep::LITTLE.trace, false).ok()?);
            let ended = run::memoizing(seed, || limit.run(&near, "a nearby run", engine));
            let verdict = near.finish(seed, ended).verdict;
            Some((near, verdict))
        };
        let (least, most) = Effort::of(scenario).nearby_runs.clone().into_inner();
        let (points, misses_work) =
            survey.as_ref().map_or_default(|it| (it.points.len() as u16, it.points.misses_work));
        let (least, most) = (least.max(2 * points), most.max(2 * points));
        let runs = survey.as_ref().map_or(0, |it| it.runs);
        let mut retry = Retry { runs, misses_work, ..Retry::default() };
        let (mut tried, mut events) = (0, 0);
        parallel::in_order(threads, (0..most).take_while(|_| !stop.load(Relaxed)), run, |result| {
            tried += 1;
            match result {
                Some((near, verdict)) => {
                    events += verdict.events;
                    retry.add(stored, near, verdict);
                }
                None => retry.is_incomplete = true,
            }
            retry.failure.is_none() && (tried < least || events < EVENTS_MAX)
        });
        retry.is_incomplete |= stop.load(Relaxed) || (misses_work && retry.failure.is_none());
        retry
    }

    fn add(&mut self, stored: &StoredRun, near: Scenario, verdict: Verdict) {
        self.runs += 1;
        self.has_reached |= near.expect.reached.iter().all(|fact| verdict.coverage.contains_key(fact.as_str()));
        self.has_passed |= verdict.exit() == Exit::Passed;
        if verdict.failed() && verdict.signature().map(Token::digest) == stored.signature {
            self.failure = Some((near, verdict));
        } else if verdict.is_late() || verdict.blame() == Some(Blame::Machine) {
            self.is_incomplete = true;
        } else if verdict.failed() {
            self.other.get_or_insert(verdict);
        }
    }

    /// What it has found, for the user.
    pub fn sentence(&self) -> String {
        let runs = counted(self.runs, "run");
        if self.failure.is_some() {
            format!("it still fails the same way: the saved run passes, but {runs} with other timing found it again")
        } else if self.misses_work {
            "the saved run passes, but no fault has met the work on its step, which now comes later or elsewhere: raise \
             `limits.safety` in the scenario, or sweep it"
                .to_owned()
        } else if self.is_incomplete {
            format!("the saved run passes, but {runs} with other timing were too few to tell whether the bug is gone")
        } else {
            format!(
                "it no longer fails, neither in the saved run nor in {runs} with shifted faults and other schedules"
            )
        }
    }

    /// Names the other failure, if there is one. A stack may have several bugs, and one must not keep the test of another red.
    pub fn warning(&self) -> Option<String> {
        let other = self.other.as_ref().filter(|_| self.failure.is_none())?;
        let signature = other.signature().unwrap_or_default();
        Some(format!("warning: a run with other timing fails in another way, with `{signature}`: {}", other.replay()))
    }
}

fn near(scenario: &Scenario, seed: u64, nth: u16, survey: Option<&Survey>) -> Scenario {
    if let Some(survey) = survey {
        return scenario.nearby(seed, nth, survey);
    }
    // The run departs at once, or after 10 ms to 2.5 s.
    let at = Time::ZERO + Duration::from_millis((5 << (nth % 10)) - 5);
    let mut forked = scenario.clone();
    forked.forks.retain(|fork| fork.at < at);
    forked.forks.push(Fork { at, seed: nth.into() });
    forked
}
