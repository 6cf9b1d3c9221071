//! Runs one seed of a scenario in the simulator.

pub use crate::compat::run::*;

use crate::draw::setup::RunSetup;
use crate::engine::{End, Ended, Engine};
use crate::exit::Exit;
use crate::file::Model;
use crate::registry::Registry;
use crate::result::{FinishedRun, RunResult};
use crate::units::{show_nanos, show_span};
use crate::verdict::Verdict;
use contract::Time;
use contract::history::INVOKE;
use contract::plan::PlanError;
use contract::time::nanos;
use kernel::{FaultKind, World};
#[doc(hidden)]
pub use oracles::memoizing;

/// The entry of [`Verdict::coverage`] that counts the operations that were open while a fault was active.
#[doc(hidden)]
pub const UNDER_FAULTS: &str = "system.operations_under_faults";

/// How much a run keeps for its report. Never changes the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keep {
    /// How many events of the trace to keep.
    pub trace: usize,
    /// Whether to keep a text for each event.
    pub narrate: bool,
}

impl Keep {
    /// For sweeps: only what is cheap.
    pub const LITTLE: Keep = Keep { trace: 16, narrate: false };
    /// For a single run.
    pub const MUCH: Keep = Keep { trace: 1 << 16, narrate: false };
    /// For a single run whose trace is shown.
    pub const ALL: Keep = Keep { trace: 1 << 20, narrate: true };

    /// For a single run, whose trace may be shown.
    pub fn of(trace: bool) -> Keep {
        if trace { Keep::ALL } else { Keep::MUCH }
    }
}

impl Model {
    /// Draws and runs one seed. Fails only if the scenario's own plan cannot be built.
    pub fn run(&self, registry: &Registry, seed: u64, keep: Keep) -> Result<FinishedRun, PlanError> {
        let drawn = self.draw(seed, keep.trace, keep.narrate)?;
        Ok(self.run_drawn(registry, &drawn))
    }

    /// Runs drawn settings, with liveness checks.
    pub fn run_drawn(&self, registry: &Registry, drawn: &RunSetup) -> FinishedRun {
        self.finish(drawn.seed, self.checked_engine(registry, drawn).run())
    }

    /// Like [`Model::run_drawn`], for a run that is compared with another: see [`World::keep_details`].
    pub fn run_with_details(&self, registry: &Registry, drawn: &RunSetup) -> FinishedRun {
        let mut engine = self.checked_engine(registry, drawn);
        engine.world_mut().keep_details();
        self.finish(drawn.seed, engine.run())
    }

    /// Prepares a run of drawn settings, with liveness checks.
    pub fn checked_engine(&self, registry: &Registry, drawn: &RunSetup) -> Engine {
        let mut engine = self.engine(drawn, registry);
        engine.checks = self.draw_checks(drawn).into();
        engine
    }

    /// Builds the verdict of a run that has ended.
    pub fn finish(&self, seed: u64, ended: Ended) -> FinishedRun {
        let Ended { world, judge, end, setting, healed_at, waits, warnings, .. } = ended;
        let measured = Verdict {
            virtual_time: world.now().0,
            time_under_faults: time_under_faults(&world, healed_at.unwrap_or(world.now())),
            events: world.events(),
            fingerprint: Some(world.fingerprint()),
            faults: world.fault_counts(),
            ..Verdict::default()
        };
        let mut verdict = RunResult::judged(measured, self, seed, &end, &judge).named(world.plan());
        // A crash may have undone the marks of some operations that the world has counted.
        let under_faults = world.operations_under_faults().min(verdict.coverage.get(INVOKE).copied().unwrap_or(0));
        // Readers of the coverage rely on every entry having been seen.
        if under_faults > 0 {
            verdict.coverage.insert(UNDER_FAULTS.into(), under_faults);
        }

        if let End::Panicked(_) = end {
            // Events are recorded before their handlers run, so the last one belongs to the handler that panicked.
            let last = world.last_events(1);
            verdict
                .facts
                .extend(last.iter().map(|line| format!("while {} handled event {}", line.process, line.event)));
        }
        verdict.facts.extend(setting.into_iter().chain(waits));
        if end == End::NotConverged {
            verdict.facts.extend(time_limit(self, &world));
        }
        // An excused loss ends a run early, and a fix may end that of a saved failure before its last fault.
        if !verdict.failed() && !verdict.excused && !self.is_saved_run(seed) {
            for sentence in missed_faults(self, &world) {
                verdict.exit = Exit::Vacuous;
                verdict.facts.push(sentence);
            }
        }
        verdict.excuses.clone_from(&warnings);
        verdict.warnings.splice(0..0, warnings);
        FinishedRun { verdict, world, judge }
    }
}

/// Names the scripted faults that missed, unless the counts of their kind show that already.
fn missed_faults(scenario: &Model, world: &World) -> Vec<String> {
    let missed = |(slot, kind): (usize, FaultKind)| {
        let count = world.slot_counts().get(slot).filter(|count| count.fired == 0)?;
        let fault = format!("fault {} at {}", kind.name(), show_span(scenario.faults[slot].every?));
        if count.asked == 0 {
            return Some(format!(
                "{fault} never occurred: make it earlier, or make the work and `limits.safety` longer"
            ));
        }
        let is_masked = world.fault_counts().iter().any(|(other, sum)| *other == kind && sum.fired > 0);
        is_masked.then(|| format!("{fault} never took effect: move it to a time at which its target is at work"))
    };
    scenario.scripted_faults().filter_map(missed).collect()
}

/// Names the limit that ended a run of programs. Unlike a workload of actors, a program is not sized to fit into it.
fn time_limit(scenario: &Model, world: &World) -> Option<String> {
    let has_programs = world.plan().processes.iter().any(|process| process.blueprint.initial_files().is_some());
    let limit = show_nanos(nanos(scenario.limits.liveness));
    let sentence =
        format!("the run ended {limit} after healing; if the programs only need longer, raise `limits.liveness`");
    (has_programs && !world.is_idle()).then_some(sentence)
}

/// For how many nanoseconds at least one fault was active. Healing ends them all.
fn time_under_faults(world: &World, healed_at: Time) -> u64 {
    let mut sum = 0;
    let mut until = 0;
    for occurrence in world.decisions().iter().filter(|decision| !decision.message) {
        let begin = until.max(occurrence.at);
        until = until.max(occurrence.at + nanos(world.lasting(occurrence))).min(healed_at.0);
        sum += until.saturating_sub(begin);
    }
    sum
}
