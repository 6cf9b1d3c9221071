//! Decides which seeds of an application have long faults, and which kill only child processes.
//!
//! Both go by the number of the seed, so that a sweep of eight has had each. The first round of crash points has neither.

use crate::file::{FaultEntry, Scenario};
use kernel::{FaultKind, FaultSpec, LONG, SEEDS_A_ROUND};

/// One seed in this many has long faults, and the next one kills children.
const CYCLE: u64 = 3;
/// About how many long faults a run has. A fault has no more occurrences than this.
const WINDOWS: u32 = 4;
/// One seed in this many has a burst of steps, which is this many times `limits.requests`, up to a limit.
const BURSTS: (u64, u64, u64) = (6, 3, 100);

impl Scenario {
    /// Whether the seed decides `long` for this fault.
    pub fn draws_long(&self, fault: &FaultEntry) -> bool {
        let is_open = fault.options.long.is_none() && fault.occurrences.is_none() && !fault.is_disabled();
        let may_last = fault.lasts.is_none_or(|lasts| lasts.least >= LONG.least);
        is_open && may_last && fault.can_be_long() && self.swarm.faults && self.draws_tempo() && self.kind.has_steps()
    }

    /// The slots that a seed makes long. It then leaves the other faults out, which could hide that the system has not
    /// recovered. The seeds take turns among the crashes, and among the other kinds.
    pub(super) fn long_slots(&self, seed: u64) -> Vec<usize> {
        let Some(nth) = turn(seed, 1) else { return Vec::new() };
        let class = |fault: &FaultEntry| (fault.is(FaultKind::is_crash), fault.is(|it| it == FaultKind::OutsideError));
        let pick = |wanted| {
            let mut slots = Vec::from_iter(0..self.faults.len());
            slots.retain(|slot| self.draws_long(&self.faults[*slot]) && class(&self.faults[*slot]) == wanted);
            nth.checked_rem(slots.len() as u64).map(|index| slots[index as usize])
        };
        [(true, false), (false, false), (false, true)].into_iter().filter_map(pick).collect()
    }

    /// Whether a seed gives this crash the variant `child`.
    pub(super) fn kills_child(&self, fault: &FaultEntry, seed: u64) -> bool {
        turn(seed, 2).is_some() && self.kills_children() && fault.may_kill_child() && fault.options.long != Some(true)
    }

    /// How many steps follow the usual ones at once, while the faults go on. A list of steps has them already.
    pub(crate) fn burst(&self, seed: u64) -> u64 {
        let (cycle, factor, most) = BURSTS;
        let has_burst = seed > 0 && seed.is_multiple_of(cycle) && self.steps.is_none();
        if has_burst { self.limits.requests.saturating_mul(factor).min(most) } else { 0 }
    }
}

/// How many earlier seeds had this place in their cycle; `None` if this seed has another.
fn turn(seed: u64, place: u64) -> Option<u64> {
    seed.checked_sub(SEEDS_A_ROUND).filter(|_| seed % CYCLE == place).map(|later| later / CYCLE)
}

/// Replaces the drawn schedule. `drawn_among` is the number of slots that the seed has made long, if this is one of them.
pub(super) fn lengthen(ask: &FaultEntry, drawn_among: Option<usize>, spec: &mut FaultSpec) {
    spec.lasts = ask.lasts.unwrap_or(LONG);
    if let Some(slots) = drawn_among {
        spec.limit = spec.limit.min((spec.targets.len() as u32).clamp(WINDOWS / slots as u32, WINDOWS));
    }
    if let Some(fault) = spec.fault_mut() {
        (fault.is_long, fault.operations) = (true, None);
    }
}
