//! The runs near a stored one that aim at crash points, and so meet a step however much later its work is now done.

use crate::file::application::{PACE, PACES};
use crate::file::{FaultEntry, Scenario};
use crate::registry::Registry;
use crate::run::Keep;
use contract::plan::PlanError;
use kernel::{FaultKind, FaultVariant, Scope};
use std::collections::BTreeSet;

/// Each costs a run.
const AIMS_MAX: usize = 24;
/// No point has this number.
const NOWHERE: u32 = 0;

/// What a run without the faults that aim has shown.
#[derive(Clone, Debug, Default)]
pub struct Points {
    /// A slot and the number of a point for its fault. `None` stands for the stored points, with time to reach them.
    aims: Vec<Option<(usize, u32)>>,
    /// Whether no fault can have met the work at which the stored one has come.
    pub misses_work: bool,
    pub(super) runs: u64,
}

impl Scenario {
    /// Runs the seed until its jobs are done, and lists the points that its faults could have.
    pub(super) fn survey_points(&self, registry: &Registry, seed: u64) -> Result<Points, PlanError> {
        let slots = Vec::from_iter((0..self.faults.len()).filter(|slot| self.may_move_to_points(&self.faults[*slot])));
        if slots.is_empty() {
            return Ok(Points::default());
        }
        let mut spared = self.clone();
        spared.wait_for_jobs();
        slots.iter().for_each(|slot| spared.faults[*slot].pin_to(NOWHERE));
        let mut engine = spared.engine(&spared.draw(seed, Keep::LITTLE.trace, false)?, registry);
        engine.explains = false;
        engine.world_mut().list_effects();
        while engine.is_in_safety_phase() {
            engine.advance();
            engine.world_mut().take_effects(&mut Vec::new());
        }
        let mut seen = BTreeSet::new();
        let offers = engine.world().offered_points().iter().copied();
        let offers =
            Vec::from_iter(offers.filter(|(slot, number)| slots.contains(slot) && seen.insert((*slot, *number))));
        let stored = |slot: &usize| {
            self.faults[*slot].occurrences.as_ref().filter(|_| self.faults[*slot].options.points == Some(true))
        };
        let has_stored = slots.iter().any(|slot| stored(slot).is_some());
        let is_met = offers.iter().any(|(slot, number)| stored(slot).is_some_and(|numbers| numbers.contains(number)));
        let (jobs, done) = engine.judge.final_checks.jobs_under_faults();
        let misses_work = !is_met && (done.is_some_and(|done| done < jobs) || (has_stored && offers.is_empty()));
        // Spread over the work, in case there are too many.
        let mut spread = Vec::from_iter(offers.into_iter().enumerate());
        spread.sort_by_key(|(index, _)| index.reverse_bits());
        let aims = has_stored.then_some(None).into_iter().chain(spread.into_iter().map(|(_, aim)| Some(aim)));
        Ok(Points { aims: aims.take(AIMS_MAX).collect(), misses_work, runs: 1 })
    }

    fn may_move_to_points(&self, fault: &FaultEntry) -> bool {
        let is_sudden = fault.is(FaultKind::is_crash) && matches!(fault.variant(), None | Some(FaultVariant::Child));
        let is_single =
            fault.scripted && fault.awaited().is_none() && fault.targets.len() == 1 && !self.has_stated_time(fault);
        let is_aimed = fault.options.points == Some(true) && fault.occurrences.is_some();
        self.kind.has_steps() && !fault.is_disabled() && (is_aimed || (is_sudden && is_single))
    }

    /// Gives the faults back the time that shrinking has taken from them.
    fn wait_for_jobs(&mut self) {
        self.limits.safety = self.limits.safety.max(self.origin.as_ref().map_or(PACES * PACE, |it| it.limits.safety));
    }
}

impl FaultEntry {
    /// Lets the fault come only at the point with this number.
    fn pin_to(&mut self, number: u32) {
        (self.scripted, self.every, self.scope, self.occurrences) = (false, None, Scope::Node, Some([number].into()));
        (self.options.points, self.options.before, self.options.operations) = (Some(true), None, None);
    }
}

impl Points {
    /// How many runs aim at points.
    pub fn len(&self) -> usize {
        self.aims.len()
    }

    /// Whether none does.
    pub fn is_empty(&self) -> bool {
        self.aims.is_empty()
    }

    pub(super) fn aim(&self, near: &mut Scenario, nth: usize) {
        near.wait_for_jobs();
        if let Some((slot, number)) = self.aims[nth] {
            near.faults[slot].pin_to(number);
        }
    }
}
