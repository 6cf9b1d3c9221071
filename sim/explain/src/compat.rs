//! Released paths, and released signatures as adapters of the typed model. See decision 0077.

pub use crate::locate::{self as spots, spectrum, switching as suspects, tracee as twin};

use crate::debug::Debugger;
use crate::deciding::Curve;
use crate::nearest::{Change, NearestRun};
use crate::recording::{self, Recording, Samples};
use crate::story::{self, Transcript};
use crate::{Report, Run, Site, Slice, Story};
use contract::plan::PlanError;
use kernel::World;
use scenario::draw::Drawn;
use scenario::internal::Model;
use scenario::run::Finished;
use scenario::{Exit, Registry, Scenario};
use std::io;

/// A passing run and how to reproduce it.
pub struct Nearest {
    /// The input that produces it.
    pub drawn: Drawn,
    /// How that differs from the failing run's input.
    pub change: Change,
    /// A description that completes "the nearest passing run is ...".
    pub words: String,
    /// How many runs were tried.
    pub tried: u64,
}

impl Report {
    /// Runs `drawn` and, if it fails, searches for the nearest run that passes. Calls `tick` for each try.
    pub fn new(scenario: &Scenario, registry: &Registry, drawn: &Drawn, tick: impl FnMut(u64)) -> Report {
        Report::of_run(&scenario.into(), registry, &drawn.into(), tick)
    }

    /// Adds the event that decides a failure, and what it changed.
    pub fn with_curve(self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Report {
        self.with_deciding_event(&scenario.into(), registry, &drawn.into())
    }

    /// Runs `drawn` without searching for a run to compare with.
    pub fn without_passing(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Report {
        Report::of_run_alone(&scenario.into(), registry, &drawn.into())
    }
}

impl Story {
    /// The story of the run that `report` is about.
    pub fn new(report: &Report, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Story {
        Story::of_run(report, &scenario.into(), registry, &drawn.into())
    }
}

impl Debugger {
    /// Opens a run at its start. If it fails in a healed copy, the steps lead into that copy.
    /// Fails only if the scenario's plan cannot be built.
    pub fn new(scenario: &Scenario, registry: &Registry, seed: u64) -> Result<Debugger, PlanError> {
        Debugger::of_run(&scenario.into(), registry, seed)
    }
}

impl Curve {
    /// Measures it for a run that fails; `None` if its forks take far too long.
    pub fn of(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Option<Curve> {
        Curve::of_run(&scenario.into(), registry, &drawn.into())
    }
}

/// Describes the first difference between two runs of one seed, one sentence per line; `None` if there is none.
pub fn difference(scenario: &Scenario, registry: &Registry, seed: u64) -> Result<Option<Vec<String>>, PlanError> {
    crate::determinism::rerun_difference(&scenario.into(), registry, seed)
}

/// Carries out the orders of the process that has started this tracee.
pub fn be(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> io::Result<Exit> {
    crate::locate::tracee::act(&scenario.into(), registry, &drawn.into())
}

/// The same in a test that was `written` for that scenario. A test may have no file for it, so it stands in for an
/// origin that cannot be read.
#[doc(hidden)]
pub fn be_in_test(
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    written: Option<Scenario>,
) -> io::Result<Exit> {
    crate::locate::tracee::act_in_test(&scenario.into(), registry, &drawn.into(), written.map(|it| Model::from(&it)))
}

/// Searches for the nearest passing run and calls `tick` for each try. If there is none, the error says why.
pub fn find(
    scenario: &Scenario,
    registry: &Registry,
    drawn: &Drawn,
    run: &Run,
    slice: &Slice,
    tick: impl FnMut(u64),
) -> Result<Nearest, String> {
    let model = Model::from(scenario);
    let NearestRun { drawn, change, words, tried, .. } =
        crate::nearest::search(&model, registry, &drawn.into(), run, slice, tick)?;
    Ok(Nearest { drawn: drawn.to_released(&model), change, words, tried })
}

/// Runs `drawn` with notes.
pub fn record(scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Run {
    crate::record::with_notes(&scenario.into(), registry, &drawn.into())
}

/// The sites of a run's evidence, latest event first. Empty if the verdict points at no event.
pub fn sites(scenario: &Scenario, registry: &Registry, drawn: &Drawn, run: &Run, slice: &Slice) -> Vec<Site> {
    crate::sites::of_evidence(&scenario.into(), registry, &drawn.into(), run, slice)
}

impl Recording {
    /// Where a run of the same scenario and seed first diverges from the recorded one; `None` if it is the same run.
    pub fn divergence(&self, scenario: &Scenario, finished: &Finished) -> Option<recording::Divergence> {
        self.divergence_from(&scenario.into(), &finished.world)
    }

    /// Runs a seed and records it. `text` is the text of the scenario. Fails only if the plan cannot be built.
    pub fn make(scenario: &Scenario, text: &str, registry: &Registry, seed: u64) -> Result<Recording, PlanError> {
        Recording::of_run(&scenario.into(), text, registry, seed)
    }
}

impl Samples {
    /// Samples the events that a world still remembers.
    pub fn of(scenario: &Scenario, world: &World, every: u64) -> Samples {
        Samples::of_run(&scenario.into(), world, every)
    }
}

impl Transcript {
    /// Repeats the run in this build. `None` if all events of the transcript are the same here.
    pub fn divergence(&self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) -> Option<story::Divergence> {
        self.divergence_from(&scenario.into(), registry, &drawn.into())
    }
}
