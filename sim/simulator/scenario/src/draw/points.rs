//! Decides which seeds aim the crashes of an application at its crash points.
//!
//! The other seeds crash by the clock. Only they reach starts, idle nodes, long outages and two outages at once.

use super::tempo::BRIEF_OUTAGE;
use crate::file::{FaultEntry, Scenario};
use kernel::{FaultSpec, SEEDS_A_ROUND, SHARES};

impl Scenario {
    /// Whether the seed decides `points` for this fault.
    pub(crate) fn draws_points(&self, fault: &FaultEntry) -> bool {
        let is_open = fault.options.points.is_none() && fault.occurrences.is_none() && !fault.is_disabled();
        is_open && fault.can_aim_at_points() && self.swarm.faults && self.draws_tempo() && self.kind.has_steps()
    }

    pub(super) fn aims_at_points(&self, fault: &FaultEntry, seed: u64) -> bool {
        fault.options.points.unwrap_or_else(|| seed % SEEDS_A_ROUND < SHARES && self.draws_points(fault))
    }
}

/// Replaces the drawn schedule. Outages are short, because no other point gets its crash during one.
pub(super) fn aim(ask: &FaultEntry, spec: &mut FaultSpec) {
    spec.lasts = ask.lasts.unwrap_or(BRIEF_OUTAGE);
    if let Some(fault) = spec.fault_mut() {
        (fault.at_points, fault.operations) = (true, None);
    }
}
