//! The released forms of `shrink`.

use crate::shrink::dimension::AXES;
use crate::shrink::{Options, Progress, Reduction, Refusal, Shape, Size, StepCounts};
use contract::plan::PlanError;
use scenario::draw::Drawn;
use scenario::internal::Model;
use scenario::run::{Finished, Keep};
use scenario::verdict::Verdict;
use scenario::{Registry, Scenario};
use std::ops::Range;
use std::sync::atomic::AtomicBool;

/// The smallest scenario found.
#[derive(Clone)]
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
}

/// A result, with what its file says about a stall.
#[doc(hidden)]
pub struct Annotated {
    pub shrunk: Shrunk,
    pub stall: Option<String>,
}

/// Shrinks the failing run of `seed` and calls `on_progress` after each dimension that made progress.
pub fn shrink(
    scenario: &Scenario,
    registry: &Registry,
    seed: u64,
    options: &Options,
    on_progress: &mut dyn FnMut(Progress),
) -> Result<Shrunk, Refusal> {
    until(&AtomicBool::new(false), scenario, registry, seed, options, on_progress).map(|result| result.shrunk)
}

/// Like [`shrink`], but ends with the smallest scenario so far when `stop` is set.
#[doc(hidden)]
pub fn until(
    stop: &AtomicBool,
    scenario: &Scenario,
    registry: &Registry,
    seed: u64,
    options: &Options,
    on_progress: &mut dyn FnMut(Progress),
) -> Result<Annotated, Refusal> {
    with_step_counts(stop, scenario, registry, seed, options, on_progress).map(|(result, _)| result)
}

impl Size {
    /// The size of a finished run.
    pub fn of(scenario: &Scenario, drawn: &Drawn, finished: &Finished) -> Size {
        Size::of_run(&scenario.into(), &drawn.into(), &finished.world, &finished.verdict)
    }
}

/// Like [`until`], and also counts the steps.
#[doc(hidden)]
pub fn with_step_counts(
    stop: &AtomicBool,
    scenario: &Scenario,
    registry: &Registry,
    seed: u64,
    options: &Options,
    on_progress: &mut dyn FnMut(Progress),
) -> Result<(Annotated, StepCounts), Refusal> {
    let found = crate::shrink::reduce(stop, &scenario.into(), registry, seed, options, on_progress)?;
    let Reduction { scenario, text, signature, oracle, seed, before, after, runs, minimal, stall, steps, .. } = found;
    let shrunk = Shrunk { scenario: scenario.into(), text, signature, oracle, seed, before, after, runs, minimal };
    Ok((Annotated { shrunk, stall }, steps))
}

/// The size of a run and its verdict. Fails only if the plan cannot be built.
pub fn measure(scenario: &Scenario, registry: &Registry, seed: u64) -> Result<(Size, Verdict), PlanError> {
    let model = Model::from(scenario);
    let drawn = model.draw(seed, Keep::LITTLE.trace, Keep::LITTLE.narrate)?;
    let finished = model.run_drawn(registry, &drawn);
    Ok((Size::of_run(&model.sized(seed), &drawn, &finished.world, &finished.verdict), finished.verdict.into()))
}

/// The scenario with everything in `drawn` written out. The same seed gives the same verdict and fingerprint.
pub fn explicit(scenario: &Scenario, drawn: &Drawn) -> Scenario {
    crate::shrink::explicit::explicit(&scenario.into(), &drawn.into()).into()
}

/// One kind of item that can be removed from a scenario.
#[derive(Clone, Copy)]
pub struct Dimension {
    /// The name used in reports.
    pub name: &'static str,
    /// Whether its items are distinct or only counted.
    pub shape: Shape,
    /// How many items of a scenario could be removed.
    pub count: fn(&Scenario) -> usize,
    axis: usize,
}

impl Dimension {
    /// The scenario without a range of items.
    pub fn without(&self, scenario: &Scenario, gone: &Range<usize>) -> Scenario {
        AXES[self.axis].without(&scenario.into(), gone).into()
    }
}

/// The dimensions that every scenario has, coarsest first.
pub const DIMENSIONS: [Dimension; 9] =
    [nth::<0>(), nth::<1>(), nth::<2>(), nth::<3>(), nth::<4>(), nth::<5>(), nth::<6>(), nth::<7>(), nth::<8>()];

const fn nth<const N: usize>() -> Dimension {
    Dimension { name: AXES[N].name, shape: AXES[N].shape, count: |it| (AXES[N].count)(&it.into()), axis: N }
}
