//! Finds out which weaknesses of its disk a failing run needs.
//!
//! The run is repeated with one more weakness ruled out at a time, the rarest first. A weakness is needed if the failure
//! then goes away. The file systems come from the kernel's table of weaknesses, and never from a run on another
//! profile, which could pass by luck.
//!
//! A loss also changes the timing of all that follows, so a race can vanish along with it. A control run
//! therefore keeps the loss and changes only the schedule after it.

use crate::draw::setup::Drawn;
use crate::engine::{Ended, Engine};
use crate::failure::blame::Blame;
use crate::file::{Fork, Scenario};
use crate::programs::node_logs::is_output_shown;
use crate::programs::system_calls::trace;
use crate::registry::Registry;
use crate::run::{Finished, Keep};
use crate::verdict::Verdict;
use crate::verdict::disk_needs::DiskNeeds;
use kernel::{DiskExperiment, UsedWeaknesses, Weakness, Weaknesses};

/// The result of an experiment.
enum Rerun {
    Fails(UsedWeaknesses),
    FailureIsGone,
}

impl Scenario {
    /// Adds to the result of a failing run what it needs from its disk. `run` takes each rerun to its end.
    /// `used` saves one rerun, if the run has labelled its own power losses.
    pub fn diagnose_disk(
        &self,
        registry: &Registry,
        verdict: &mut Verdict,
        used: Option<UsedWeaknesses>,
        run: &dyn Fn(Engine) -> Ended,
    ) {
        verdict.add_disk_needs(self.disk_needs(registry, verdict, used, run));
    }

    /// Returns `None` if the failure needs no weakness, or if a rerun was cut short and so proves nothing.
    fn disk_needs(
        &self,
        registry: &Registry,
        failure: &Verdict,
        used: Option<UsedWeaknesses>,
        run: &dyn Fn(Engine) -> Ended,
    ) -> Option<DiskNeeds> {
        let has_lost_nothing = used.as_ref().map_or(!failure.has_lost_power(), UsedWeaknesses::is_empty);
        if !failure.failed() || !failure.is_reproducible() || has_lost_nothing {
            return None;
        }
        let drawn = self.with_checkpoints().draw(failure.seed, Keep::LITTLE.trace, false).ok()?;
        let rerun = |experiment| self.rerun(registry, &drawn, failure, experiment, run);
        let Rerun::Fails(used) = used.map(Rerun::Fails).or_else(|| rerun(DiskExperiment::default()))? else {
            return None;
        };
        let (failing, needs) = needed(used, rerun).filter(|(_, needs)| !needs.is_empty())?;
        let rare = needs.iter().filter(|(weakness, _)| !weakness.is_universal());
        // Nearly every power loss discards unsynced data, so the first one is seldom the one that matters.
        let last_loss = needs.values().map(|uses| uses.last_at).max();
        let may_be_timing = rare.map(|(_, uses)| uses.first_at).min().or(last_loss).is_some_and(|at| {
            let mut control = self.clone();
            control.forks.retain(|fork| fork.at < at);
            control.forks.push(Fork { at, seed: !failure.seed });
            !matches!(control.rerun(registry, &drawn, failure, failing, run), Some(Rerun::Fails(_)))
        });
        Some(DiskNeeds::new(drawn.settings.disk.profile, needs, may_be_timing))
    }

    /// Whether any of its faults can discard unsynced changes.
    pub fn cuts_power(&self) -> bool {
        self.faults.iter().any(|fault| fault.fault_kind() == Some(kernel::FaultKind::PowerLoss) && !fault.is_disabled())
    }

    fn rerun(
        &self,
        registry: &Registry,
        drawn: &Drawn,
        failure: &Verdict,
        experiment: DiskExperiment,
        run: &dyn Fn(Engine) -> Ended,
    ) -> Option<Rerun> {
        if is_output_shown() {
            trace(format_args!("--- the run is repeated, to find out what its failure needs from the disk"));
        }
        let mut engine = self.checked_engine(registry, drawn);
        engine.explains = false;
        engine.known_failure = failure.signature().map(str::to_owned);
        engine.world_mut().begin_disk_experiment(experiment);
        let Finished { verdict, world, .. } = self.finish(drawn.seed, run(engine));
        // One missing sync shows as a damaged entry or as a missing one, so any complaint of the same oracle counts.
        let is_alike = (verdict.exit(), verdict.oracle()) == (failure.exit(), failure.oracle())
            && (verdict.oracle().is_some() || verdict.signature() == failure.signature());
        if is_alike {
            world.used_weaknesses().map(Rerun::Fails)
        } else {
            (verdict.is_reproducible() && verdict.blame().is_none_or(Blame::is_bug)).then_some(Rerun::FailureIsGone)
        }
    }
}

/// Rules out every weakness that the failure can do without. Returns that experiment, and the other weaknesses.
fn needed(
    mut used: UsedWeaknesses,
    rerun: impl Fn(DiskExperiment) -> Option<Rerun>,
) -> Option<(DiskExperiment, UsedWeaknesses)> {
    let mut failing = DiskExperiment::default();
    // Most failures need only unsynced data, which one rerun shows in place of several.
    if used.len() > 2 && used.contains_key(&Weakness::UnsyncedData) {
        let others = Weakness::ALL.iter().copied().filter(|it| *it != Weakness::UnsyncedData);
        let guess = DiskExperiment { ruled_out: others.fold(Weaknesses::default(), Weaknesses::with), ..failing };
        if let Rerun::Fails(still_used) = rerun(guess)? {
            (failing, used) = (guess, still_used);
        }
    }
    let mut needed = Vec::new();
    for &weakness in Weakness::ALL {
        // Every loss is that of an unsynced change, which goes without saying once there is a more exact label.
        if weakness.is_basic() && needed.iter().any(|it| used.contains_key(it)) {
            break;
        }
        let mut without = DiskExperiment { ruled_out: failing.ruled_out.with(weakness), ..failing };
        let mut result = if used.contains_key(&weakness) { rerun(without)? } else { Rerun::Fails(used.clone()) };
        // Keeping all of a torn write hides a missing sync, which losing all of it shows on any file system.
        if matches!(result, Rerun::FailureIsGone) && !weakness.is_basic() && !without.discards_all {
            without.discards_all = true;
            result = rerun(without)?;
        }
        match result {
            Rerun::Fails(still_used) => (failing, used) = (without, still_used),
            Rerun::FailureIsGone => needed.push(weakness),
        }
    }
    used.retain(|weakness, _| needed.contains(weakness));
    Some((failing, used))
}
