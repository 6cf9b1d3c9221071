//! Finds out which weaknesses of its disk a failing run needs.
//!
//! The run is repeated with one more weakness ruled out at a time, the rarest first. A weakness is needed if the failure
//! then goes away. The file systems come from the kernel's table of weaknesses, and never from a run on another
//! profile, which could pass by luck.

use crate::blame::Blame;
use crate::disk_needs::DiskNeeds;
use crate::draw::setup::RunSetup;
use crate::engine::{Ended, Engine};
use crate::file::Model;
use crate::registry::Registry;
use crate::result::{FinishedRun, RunResult};
use crate::run::Keep;
use kernel::internal::{DiskExperiment, UsedWeaknesses, Weakness, begin_disk_experiment, used_weaknesses};

/// The result of an experiment.
enum Rerun {
    Fails(UsedWeaknesses),
    FailureIsGone,
}

impl Model {
    /// Adds to the result of a failing run what it needs from its disk. `run` takes each rerun to its end.
    /// `used` saves one rerun, if the run has labelled its own power losses.
    pub fn diagnose_disk(
        &self,
        registry: &Registry,
        verdict: &mut RunResult,
        used: Option<UsedWeaknesses>,
        run: &dyn Fn(Engine) -> Ended,
    ) {
        verdict.disk = self.disk_needs(registry, verdict, used, run);
        let lines = verdict.disk.iter().flat_map(DiskNeeds::lines).collect::<Vec<_>>();
        verdict.facts.extend(lines);
    }

    /// Returns `None` if the failure needs no weakness, or if a rerun was cut short and so proves nothing.
    fn disk_needs(
        &self,
        registry: &Registry,
        failure: &RunResult,
        used: Option<UsedWeaknesses>,
        run: &dyn Fn(Engine) -> Ended,
    ) -> Option<DiskNeeds> {
        if !failure.failed()
            || !failure.is_reproducible()
            || used.as_ref().map_or(!self.cuts_power(), UsedWeaknesses::is_empty)
        {
            return None;
        }
        let drawn = self.draw(failure.seed, Keep::LITTLE.trace, false).ok()?;
        let rerun = |experiment| self.rerun(registry, &drawn, failure, experiment, run);
        let Rerun::Fails(used) = used.map(Rerun::Fails).or_else(|| rerun(DiskExperiment::default()))? else {
            return None;
        };
        let needs = needed(used, rerun).filter(|needs| !needs.is_empty())?;
        Some(DiskNeeds::new(self.drawn_profile(&drawn), needs))
    }

    /// Whether any of its faults can discard unsynced changes.
    pub fn cuts_power(&self) -> bool {
        self.faults.iter().any(|fault| fault.fault_kind() == Some(kernel::FaultKind::PowerLoss) && !fault.is_disabled())
    }

    fn rerun(
        &self,
        registry: &Registry,
        drawn: &RunSetup,
        failure: &RunResult,
        experiment: DiskExperiment,
        run: &dyn Fn(Engine) -> Ended,
    ) -> Option<Rerun> {
        let mut engine = self.checked_engine(registry, drawn);
        engine.explains = false;
        begin_disk_experiment(engine.world_mut(), experiment);
        let FinishedRun { verdict, world, .. } = self.finish(drawn.seed, run(engine));
        // One missing sync shows as a damaged entry or as a missing one, so any complaint of the same oracle counts.
        let is_alike = (verdict.exit, &verdict.oracle) == (failure.exit, &failure.oracle)
            && (verdict.oracle.is_some() || verdict.signature == failure.signature);
        if is_alike {
            used_weaknesses(&world).map(Rerun::Fails)
        } else {
            (verdict.is_reproducible() && verdict.blame.is_none_or(|it| it == Blame::Program))
                .then_some(Rerun::FailureIsGone)
        }
    }
}

/// Rules out every weakness that the failure can do without, and returns the others.
fn needed(mut used: UsedWeaknesses, rerun: impl Fn(DiskExperiment) -> Option<Rerun>) -> Option<UsedWeaknesses> {
    let mut failing = DiskExperiment::default();
    let mut needed = Vec::new();
    for &weakness in Weakness::ALL {
        // Every loss is that of an unsynced change, which goes without saying once there is a more exact label.
        if weakness.is_universal() && needed.iter().any(|it| used.contains_key(it)) {
            break;
        }
        let mut without = DiskExperiment { ruled_out: failing.ruled_out.with(weakness), ..failing };
        let mut result = if used.contains_key(&weakness) { rerun(without)? } else { Rerun::Fails(used.clone()) };
        // Keeping all of a torn write hides a missing sync, which losing all of it shows on any file system.
        if matches!(result, Rerun::FailureIsGone) && !weakness.is_universal() && !without.discards_all {
            without.discards_all = true;
            result = rerun(without)?;
        }
        match result {
            Rerun::Fails(still_used) => (failing, used) = (without, still_used),
            Rerun::FailureIsGone => needed.push(weakness),
        }
    }
    used.retain(|weakness, _| needed.contains(weakness));
    Some(used)
}
