//! The failure that a search must keep, and the test of whether a candidate shows it.

use super::control::Controls;
use super::envelope::Envelope;
use super::others::OtherFailure;
use super::schedule::Schedule;
use super::stall::Stall;
use super::trial::{Failing, Injection};
use crate::run_limit::RunLimit;
use contract::NodeId;
use contract::time::Duration;
use scenario::engine::{Alarm, End, Phase};
use scenario::{Blame, Drawn, Exit, Finished, Registry, Scenario, Verdict, run, run::Keep};
use std::collections::BTreeSet;

/// A stall is confirmed with this multiple of `limits.liveness`.
pub const STALL_FACTOR: u32 = 10;
/// At first, a candidate counts as stalled after this long without progress.
const PATIENCE: Duration = Duration::from_secs(20);

/// A failure, with the scenario that it must stay within.
pub struct Failure<'a> {
    pub envelope: Envelope<'a>,
    registry: &'a Registry,
    /// The limit of the runs that confirm a result.
    checks: &'a RunLimit,
    controls: Controls<'a>,
    verdict: &'a Verdict,
    stall: Option<Stall>,
    /// How long a candidate may make no progress; `None` if it runs to the end of `limits.liveness`.
    pub patience: Option<Duration>,
    /// Whether candidates end as soon as they have been checked.
    skips_watch: bool,
    /// Whether any process is a hosted program.
    pub has_programs: bool,
    /// Whether any of those is a function, which runs in the memory of the simulator.
    pub has_functions: bool,
    /// Candidates are stopped after this many events.
    events_max: u64,
}

/// The result of one candidate.
#[derive(Default)]
pub struct Outcome {
    /// Its run, if that shows the failure.
    pub failing: Option<Failing>,
    /// Its failure, if that is another one.
    pub other: Option<OtherFailure>,
    /// The events that it took to find out.
    pub spent: u64,
    /// Whether the alarm ended it.
    pub is_late: bool,
}

/// A finished run, with details that its verdict lacks.
struct Observed {
    finished: Finished,
    failing: Failing,
    /// The healed nodes, if the run is a stall.
    stalled: Option<BTreeSet<NodeId>>,
    is_late: bool,
}

/// The original run, repeated from the scenario that has its draws written out.
pub struct Repetition {
    drawn: Drawn,
    observed: Observed,
    /// The least patience with which it fails as the original did.
    patience: Option<Duration>,
    /// The events that it takes to get to the failure.
    events: u64,
    skips_watch: bool,
}

impl Repetition {
    /// `None` unless the same failure shows before the watch.
    pub fn without_watch(
        start: &Scenario,
        registry: &Registry,
        verdict: &Verdict,
        alarm: &Alarm,
    ) -> Option<Repetition> {
        let start = without_watch(start);
        let drawn = drawn(&start)?;
        let observed = observe(&start, registry, &drawn, None, Some(alarm.clone()));
        let (own, events) = (&observed.finished.verdict, verdict.events.max(observed.failing.events));
        let is_same = own.signature() == verdict.signature()
            && has_same_ids(own, verdict)
            && observed.failing.copied_at.is_none();
        is_same.then_some(Repetition { drawn, observed, patience: None, events, skips_watch: true })
    }

    /// `None` if the failure does not repeat before the alarm.
    pub fn of(start: &Scenario, registry: &Registry, verdict: &Verdict, alarm: &Alarm) -> Option<Repetition> {
        let drawn = drawn(start)?;
        let mut patience = within(PATIENCE, start).filter(|_| verdict.exit() == Exit::NotConverged);
        let observed = loop {
            let observed = observe(start, registry, &drawn, patience, Some(alarm.clone()));
            if observed.finished.verdict.signature() == verdict.signature() {
                break observed;
            }
            patience = within(2 * patience.filter(|_| !observed.is_late)?, start);
        };
        let mut events = verdict.events;
        if observed.failing.copied_at.is_some() {
            // A copy runs only after the run itself has passed, which may take far more events.
            let mut alone = start.clone();
            alone.swarm.liveness = false;
            events += observe(&alone, registry, &drawn, None, Some(alarm.clone())).finished.verdict.events;
        }
        Some(Repetition { drawn, observed, patience, events, skips_watch: false })
    }
}

impl<'a> Failure<'a> {
    /// The failure of a run of `origin` that is written out in `start`, and that run.
    pub fn new(
        origin: &'a Scenario,
        start: &Scenario,
        registry: &'a Registry,
        schedule: &'a Schedule,
        verdict: &'a Verdict,
        repetition: Repetition,
    ) -> (Self, Failing) {
        let Repetition { drawn, observed, patience, events, skips_watch } = repetition;
        let Observed { finished, failing, stalled, .. } = observed;
        let controlled = if skips_watch { &without_watch(start) } else { start };
        let executables = start.nodes_where(|group, _| group.executable().is_some());
        let programs = || drawn.plan.processes.iter().filter(|process| explain::model::is_program(process));
        let failure = Failure {
            envelope: Envelope(origin),
            registry,
            checks: &schedule.checks,
            controls: Controls::new(origin, controlled, registry, &schedule.search),
            verdict,
            stall: stalled.map(|core| Stall::of(start, &finished, &core)),
            patience,
            skips_watch,
            has_programs: programs().next().is_some(),
            has_functions: programs().any(|process| !executables.contains(&process.node)),
            events_max: with_slack(events),
        };
        (failure, failing)
    }

    /// Whether the verdict names an id from the description of this step.
    pub fn is_about(&self, step: &kernel::Step) -> bool {
        named_ids(self.verdict).any(|id| step.words.contains(id))
    }

    /// Whether the verdict names the step that the victim of this crash held.
    pub fn is_suspect(&self, crash: &Injection) -> bool {
        crash.held.is_some_and(|held| named_ids(self.verdict).any(|id| id.parse() == Ok(held)))
    }

    /// Whether the time for convergence ran out.
    pub fn is_stall(&self) -> bool {
        self.stall.is_some()
    }

    /// Runs a candidate that the envelope allows. It must show the failure within `events_max` events.
    pub fn test(&self, candidate: &Scenario, events_max: u64, alarm: Option<Alarm>) -> Outcome {
        let Some(mut drawn) = drawn(candidate).filter(|drawn| self.envelope.allows_checks(candidate, drawn)) else {
            return Outcome::default();
        };
        // Stopping a run early would make it look like a livelock, or hide its stall or its copies.
        let runs_on = self.verdict.exit() == Exit::NotConverged || candidate.swarm.liveness;
        let cut = if runs_on { self.events_max } else { with_slack(events_max).min(self.events_max) };
        drawn.settings.events_max = drawn.settings.events_max.min(cut);
        let run = if self.skips_watch { &without_watch(candidate) } else { candidate };
        let Observed { finished, failing, stalled, is_late } =
            observe(run, self.registry, &drawn, self.patience, alarm);
        let stalls_alike = |original: &Stall| {
            stalled.as_ref().is_some_and(|core| Stall::of(candidate, &finished, core).is_part_of(original))
        };
        // The last two checks make further runs, so they come last.
        let is_same = finished.verdict.signature() == self.verdict.signature()
            && (!self.skips_watch || has_same_ids(&finished.verdict, self.verdict))
            && failing.events <= events_max
            && self.envelope.allows_injections(candidate, &failing.injections)
            && self.stall.as_ref().is_none_or(stalls_alike)
            && self.controls.vouch_for(candidate);
        let other = self.other(candidate, &finished.verdict, &failing);
        Outcome { failing: is_same.then_some(failing), other, spent: finished.verdict.events, is_late }
    }

    /// A stall does not count, because the search cuts runs short.
    fn other(&self, candidate: &Scenario, verdict: &Verdict, failing: &Failing) -> Option<OtherFailure> {
        let signature = verdict.signature().filter(|it| Some(*it) != self.verdict.signature())?;
        let is_bug = matches!(verdict.exit(), Exit::Violated | Exit::Panicked)
            && verdict.is_reproducible()
            && verdict.blame().is_none_or(Blame::is_bug)
            && self.envelope.allows_injections(candidate, &failing.injections)
            && self.controls.vouch_for(candidate);
        is_bug.then(|| OtherFailure::new(signature.to_owned(), candidate, verdict.events))
    }

    /// Whether another failure also shows with the watch. Without one, a run takes a late step for a lost one.
    pub fn confirms_other(&self, other: &OtherFailure, limit: &RunLimit) -> bool {
        let is_same = |verdict: Verdict| verdict.signature() == Some(&other.signature);
        !self.skips_watch || (!limit.is_due() && self.verdict_of(&other.scenario, limit).is_some_and(is_same))
    }

    /// Doubles the patience, after it has taken a run that was still at work for a stall.
    pub fn wait_longer(&mut self) {
        self.patience = self.patience.and_then(|patience| within(2 * patience, self.envelope.0));
    }

    /// Whether a failing candidate also fails that way if it gets all of `limits.liveness`.
    ///
    /// Once the time is up, every candidate passes for confirmed, and the run of the finished file decides.
    pub fn confirms(&self, candidate: &Scenario) -> bool {
        let is_same = |verdict: Verdict| verdict.signature() == self.verdict.signature();
        self.patience.is_none() || self.verdict_of(candidate, self.checks).map_or_else(|| self.checks.is_due(), is_same)
    }

    /// Whether a stall still fails with [`STALL_FACTOR`] times as long to converge; `None` if that run is given up.
    pub fn is_stuck(&self, stalled: &Scenario) -> Option<bool> {
        let mut extended = stalled.clone();
        extended.limits.liveness = extended.limits.liveness.saturating_mul(STALL_FACTOR);
        self.verdict_of(&extended, self.checks).map(|verdict| verdict.failed())
    }

    fn verdict_of(&self, scenario: &Scenario, limit: &RunLimit) -> Option<Verdict> {
        let drawn = drawn(scenario)?;
        let mut engine = scenario.checked_engine(self.registry, &drawn);
        engine.explains = false;
        let ended = run::memoizing(drawn.seed, || limit.run(scenario, "a longer run", engine));
        (ended.end != End::Late).then(|| scenario.finish(drawn.seed, ended).verdict)
    }
}

/// The same run, which ends once its steps have had `limits.liveness` to take effect.
pub fn without_watch(scenario: &Scenario) -> Scenario {
    let mut brief = scenario.clone();
    brief.options.limits.watch = Some(Duration::ZERO);
    brief
}

fn named_ids(verdict: &Verdict) -> impl Iterator<Item = &str> {
    const ID_DIGITS: usize = 7;
    let numbers = verdict.failure().into_iter().flat_map(|failure| &failure.ids).map(String::as_str);
    numbers.filter(|number| number.len() >= ID_DIGITS)
}

fn has_same_ids(one: &Verdict, other: &Verdict) -> bool {
    named_ids(one).next() == named_ids(other).next()
}

/// A patience that is shorter than `limits.liveness`.
fn within(patience: Duration, scenario: &Scenario) -> Option<Duration> {
    Some(patience).filter(|patience| *patience < scenario.limits.liveness)
}

/// The event limit for a run that should take `events`: a failing run continues to the end of its time slice.
fn with_slack(events: u64) -> u64 {
    events.saturating_mul(2).saturating_add(2_000)
}

fn drawn(scenario: &Scenario) -> Option<Drawn> {
    scenario.draw(scenario.seed.unwrap_or_default(), Keep::LITTLE.trace, false).ok()
}

fn observe(
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    patience: Option<Duration>,
    alarm: Option<Alarm>,
) -> Observed {
    let mut engine = scenario.checked_engine(registry, drawn);
    engine.explains = false;
    engine.alarm = alarm;
    engine.set_patience(patience);
    engine.world_mut().record_steps();
    let engine = run::memoizing(drawn.seed, || run::conclude(engine));
    let stalled = (*engine.phase() == Phase::Over(End::NotConverged)).then(|| engine.core());
    let is_late = *engine.phase() == Phase::Over(End::Late);
    let world = engine.world();
    let injection = |it: &kernel::Decision| Injection {
        decision: *it,
        lasts: world.lasting(it),
        before: world.cut_effect(it),
        held: world.held_step(it),
    };
    let injections = world.decisions().iter().map(injection).collect();
    let events = engine.healed().filter(|_| stalled.is_some()).unwrap_or(world).events();
    let (copied_at, steps) = (engine.check.as_ref().map(|check| check.at), world.taken_steps().into());
    let finished = scenario.finish(drawn.seed, engine.ended());
    let failing = Failing { injections, fired: finished.verdict.fired_faults(), events, copied_at, steps };
    Observed { finished, failing, stalled, is_late }
}
