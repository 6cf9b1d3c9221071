//! The base run without extra crashes: the faults that stay enabled in it, its boundaries, and copies of it at these.

use super::boundary::{Boundaries, Boundary};
use clap::ValueEnum;
use contract::Time;
use contract::plan::PlanError;
use kernel::FaultKind;
use scenario::engine::{Engine, Phase};
use scenario::run::Keep;
use scenario::{Drawn, Exit, Finished, Registry, Scenario, Verdict};
use serde::Serialize;

/// Which of the scenario's faults stay enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Background {
    /// None.
    Quiet,
    /// Those that the seed draws, except crashes: the certificate adds its own.
    Helping,
    /// Those that the seed draws, including crashes.
    Drawn,
}

impl Background {
    /// The default for a scenario. Many planted defects show up only together with another fault.
    pub fn default_for(scenario: &Scenario) -> Background {
        if scenario.is_negative() { Background::Helping } else { Background::Quiet }
    }

    /// Whether a fault of that kind stays enabled.
    const fn keeps(self, kind: FaultKind) -> bool {
        match self {
            Background::Quiet => false,
            Background::Helping => {
                !matches!(kind, FaultKind::ProcessCrash | FaultKind::PowerLoss | FaultKind::HostLoss)
            }
            Background::Drawn => true,
        }
    }
}

/// The run to certify.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct CrashTarget<'a> {
    /// The scenario.
    pub scenario: &'a Scenario,
    /// What the scenario may name.
    pub registry: &'a Registry,
    /// The seed.
    pub seed: u64,
    /// Which of the scenario's own faults stay on.
    pub background: Background,
}

impl<'a> CrashTarget<'a> {
    /// The run of this seed of the scenario.
    pub fn new(scenario: &'a Scenario, registry: &'a Registry, seed: u64, background: Background) -> Self {
        CrashTarget { scenario, registry, seed, background }
    }
}

/// A run without extra crashes, with its boundaries and its verdict.
#[non_exhaustive]
pub struct BaseRun<'a> {
    /// Which run it is.
    pub subject: CrashTarget<'a>,
    /// The seed's decisions, with only the faults of the background.
    pub drawn: Drawn,
    /// The places at which a process may crash.
    pub boundaries: Boundaries,
    /// How the run ended.
    pub verdict: Verdict,
}

impl<'a> BaseRun<'a> {
    /// Draws the settings of the base run and runs it.
    pub fn new(subject: CrashTarget<'a>, keep: Keep) -> Result<BaseRun<'a>, PlanError> {
        let CrashTarget { scenario, registry, seed, background } = subject;
        let mut drawn = scenario.draw(seed, keep.trace, keep.narrate)?;
        for spec in &mut drawn.settings.faults {
            // A disabled fault keeps its slot, which keys its random choices.
            if !spec.fault().map_or(background == Background::Drawn, |fault| background.keeps(fault.kind)) {
                spec.limit = 0;
            }
        }
        // Healing early would end the run before its clients are done.
        drawn.safety = scenario.limits.safety;
        let mut engine = scenario.engine(&drawn, registry);
        engine.world_mut().list_effects();
        let mut effects = Vec::new();
        let engine = scenario::run::conclude_observed(engine, |engine| engine.world_mut().take_effects(&mut effects));
        let Finished { verdict, world, .. } = scenario.finish(seed, engine.ended());
        let spared = scenario.spared_nodes();
        effects.retain(|effect| !spared.contains(&drawn.plan.processes[effect.process.0 as usize].node));
        let boundaries = Boundaries::of(effects, &drawn.plan, world.now());
        Ok(BaseRun { subject, drawn, boundaries, verdict })
    }

    /// For a base run that fails without extra crashes: the last boundary before the failure, within the handler that
    /// produced the evidence, from a narrated run. `None` if no handler can be blamed.
    pub fn seen_at(&self) -> Option<Boundary> {
        let BaseRun { boundaries, verdict, .. } = &BaseRun::new(self.subject, Keep::ALL).ok()?;
        let culprit = match verdict.exit() {
            Exit::Violated => verdict.evidence().iter().copied().max(),
            Exit::Panicked => boundaries.list.last().map(|last| last.effect.event),
            _ => None,
        };
        let of_culprit = boundaries.list.iter().filter(|place| Some(place.effect.event) == culprit);
        let places: Vec<&Boundary> = of_culprit.collect();
        let copies = self.walk(places.iter().map(|place| place.moment));
        let sound = copies.filter(|copy| !matches!(copy.phase(), Phase::Over(_))).count();
        places.into_iter().take(sound.max(1)).next_back().cloned()
    }

    /// Repeats the run and yields a copy of it at each of these moments, which must be in time order. If a phase ends
    /// at such a moment, the copy has not processed that end yet.
    pub fn walk<M: Iterator<Item = Time>>(&self, moments: M) -> impl Iterator<Item = Engine> + use<M> {
        let mut engine = self.subject.scenario.engine(&self.drawn, self.subject.registry);
        let mut cursor = engine.clone();
        let mut until = None;
        moments.map(move |moment| {
            while until < Some(moment) {
                cursor = engine.clone();
                engine.advance();
                let is_over = matches!(engine.phase(), Phase::Over(_));
                until = Some(if is_over { Time::MAX } else { engine.world().now() });
            }
            // Repeats a part of the slice that `engine` has already run.
            let _ = cursor.run_to(moment);
            cursor.clone()
        })
    }
}
