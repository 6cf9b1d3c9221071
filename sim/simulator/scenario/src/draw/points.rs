//! Decides which seeds aim their faults at the points at which a node holds a step.
//!
//! The first seeds of a round aim the crashes of an application. In the last one those follow the clock, and so reach
//! starts, idle nodes and two outages at once. That seed aims the pauses and partitions of any programs instead.

use super::tempo::BRIEF_OUTAGE;
use crate::file::{FaultEntry, Scenario};
use kernel::{FaultKind, FaultSpec, SEEDS_A_ROUND, SHARES};

impl Scenario {
    /// Whether the seed decides `points` for this fault, if the scenario has programs.
    pub(crate) fn draws_points(&self, fault: &FaultEntry) -> bool {
        let is_open = fault.options.points.is_none() && fault.occurrences.is_none() && !fault.is_disabled();
        let is_fit = fault.can_aim_at_points() && (self.kind.has_steps() || !fault.is(FaultKind::is_crash));
        is_open && is_fit && fault.options.long != Some(true) && self.swarm.faults && self.draws_tempo()
    }

    pub(super) fn aims_at_points(&self, fault: &FaultEntry, seed: u64, has_programs: bool) -> bool {
        let is_its_turn = (seed % SEEDS_A_ROUND < SHARES) == fault.is(FaultKind::is_crash);
        fault.options.points.unwrap_or_else(|| has_programs && is_its_turn && self.draws_points(fault))
    }
}

/// Replaces the drawn schedule. A crash is short, because no other point gets its fault meanwhile. A delay must be long
/// enough for timeouts.
pub(super) fn aim(ask: &FaultEntry, spec: &mut FaultSpec) {
    let usual = if ask.is(FaultKind::is_crash) { BRIEF_OUTAGE } else { ask.usual_spec().lasts };
    spec.lasts = ask.lasts.unwrap_or(usual);
    if let Some(fault) = spec.fault_mut() {
        (fault.at_points, fault.operations) = (true, None);
    }
}
