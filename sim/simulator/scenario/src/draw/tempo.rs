//! Draws a seed's tempo, from long and rare faults to short and dense ones, and fits the faults to the clients' work.
//!
//! The tempo changes only what the file leaves open. A written `every` stays within its range.
//!
//! A fault finds nothing unless it overlaps with client operations. So one without `every` occurs when its time is up
//! or after a drawn number of operations, whichever is first. Until a client records an operation, each of its messages
//! counts as one. The more faults are active, the shorter each is: otherwise the system would stay down until it is
//! healed, and then do all of its work without faults. No drawn gap or duration exceeds half of `limits.safety`.
//!
//! Faults with `at` and the operator's actions are left alone. `TEMPOS` has the odds and factors of each tempo.

use super::{Draws, below, ending_at};
use crate::file::parse_fault::takes_peers;
use crate::file::sizes::spare_nodes;
use crate::file::{FaultEntry, Scenario};
use contract::time::{Duration, nanos};
use kernel::{Family, FaultKind, FaultSpec, Scope, Span};
use std::ops::RangeInclusive;

/// How hard the faults of one seed come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tempo {
    /// Its name in reports.
    pub name: &'static str,
    /// In how many of 16 seeds it is drawn.
    share: u64,
    /// The times between occurrences are divided by this.
    haste: u64,
    /// Their durations are divided by this.
    brevity: u64,
    /// With more active faults than this, each is shorter in proportion.
    crowd: u64,
    /// About how often each fault occurs while the clients spend their requests.
    occurrences: u64,
    /// In how many of 16 seeds every fault is active.
    all: u64,
    /// In how many of 16 seeds copies of the run check liveness.
    copies: u64,
    /// In how many of 16 seeds the system is healed early. Under dense faults, the safety phase ends amid them anyway.
    early: u64,
}

#[rustfmt::skip]
const TEMPOS: [Tempo; 4] = [
    Tempo { name: "slow",    share: 2, haste: 1,  brevity: 1, crowd: 8, occurrences: 1,  all: 4,  copies: 8, early: 4 },
    Tempo { name: "brisk",   share: 5, haste: 3,  brevity: 1, crowd: 3, occurrences: 3,  all: 12, copies: 4, early: 2 },
    Tempo { name: "dense",   share: 6, haste: 6,  brevity: 3, crowd: 3, occurrences: 4,  all: 14, copies: 3, early: 1 },
    Tempo { name: "frantic", share: 3, haste: 12, brevity: 4, crowd: 3, occurrences: 10, all: 16, copies: 2, early: 1 },
];

/// Executables also have this tempo. Their clients wait during an outage, and a loss needs a write before the crash and a
/// read after it. So its crashes are short, and each follows a few operations.
const BRIEF: Tempo =
    Tempo { name: "brief", share: 6, haste: 3, brevity: 8, crowd: 3, occurrences: 2, all: 16, copies: 1, early: 0 };
pub(super) const BRIEF_OUTAGE: Span = Span { least: Duration::from_millis(5), most: Duration::from_millis(50) };
const BRIEF_OPERATIONS_MAX: u64 = 24;

/// One seed of this many has no fault at all. Oracles need such runs to tell an alarm without a cause.
const FAULTLESS: u64 = 128;
/// The longest downtime of an application that a seed draws, in nanoseconds.
const STEP_OUTAGE: u64 = 600_000_000;
/// A network fault parts its targets from one role only in one seed of this many.
const ONE_ROLE: u64 = 4;

impl Scenario {
    /// The tempo of a seed; `None` if the scenario has switched it off.
    pub fn tempo(&self, seed: u64) -> Option<Tempo> {
        if !self.draws_tempo() {
            return None;
        }
        let may_be_brief = self.kind.has_executables() && !self.kind.has_steps();
        if may_be_brief && below(&mut Draws { seed }.stream("tempo/brief"), 16) < BRIEF.share {
            return Some(BRIEF);
        }
        let mut left = below(&mut Draws { seed }.stream("tempo"), 16);
        for tempo in TEMPOS {
            if left < tempo.share {
                return Some(tempo);
            }
            left -= tempo.share;
        }
        unreachable!("the shares add up to 16")
    }
}

impl Tempo {
    /// Whether the system is healed before the end of the safety phase.
    pub(super) fn heals_early(self, draws: Draws) -> bool {
        below(&mut draws.stream("tempo/early"), 16) < self.early
    }

    /// Whether copies of the run check liveness. They find little unless some node may stay broken.
    pub(super) fn makes_copies(self, scenario: &Scenario, draws: Draws) -> bool {
        let has_spares = scenario.groups.iter().any(|group| spare_nodes(group) > 0);
        below(&mut draws.stream("tempo/copies"), if has_spares { 16 } else { 64 }) < self.copies
    }

    /// Which of the faults occur. Unless the seed is one without faults, at least one does.
    pub(super) fn presence(self, scenario: &Scenario, draws: Draws, by_coin: impl Fn(usize) -> bool) -> Vec<bool> {
        let count = scenario.faults.len();
        if draws.one_in("tempo/faultless", FAULTLESS) {
            return vec![false; count];
        }
        let mut rng = draws.stream("tempo/presence");
        let has_all = below(&mut rng, 16) < self.all;
        let present: Vec<bool> = (0..count).map(|slot| has_all || by_coin(slot)).collect();
        let has_any = scenario.faults.iter().zip(&present).any(|(fault, is_on)| *is_on && !fault.is_disabled());
        if has_any { present } else { vec![true; count] }
    }

    /// Sets the schedule of one of `active` faults. `spec` already has what the file says.
    pub(super) fn schedule(self, scenario: &Scenario, ask: &FaultEntry, active: u64, spec: &mut FaultSpec) {
        // Without this bound, a fault could come only after the safety phase, or last for all of it.
        let half = (nanos(scenario.kind.pace(scenario.limits.safety)) / 2).max(1);
        if ask.lasts.is_none() {
            let alone = (nanos(spec.lasts.most) / self.brevity).min(half);
            // Many long faults keep a system down until it is healed, and its work then meets none of them.
            spec.lasts = ending_at(spec.lasts, alone.saturating_mul(self.crowd) / active.max(self.crowd));
        }
        if scenario.kind.has_steps() && self.fit_to_steps(scenario, ask, spec) {
            return;
        }
        if self == BRIEF && ask.is(FaultKind::is_crash) && shorten_crash(scenario, ask, spec) {
            return;
        }
        if let Some(Span { least, most }) = ask.every {
            spec.every = Span { least, most: least + (most - least) / self.haste as u32 };
            spec.every.most = spec.every.most.max(Duration::from_nanos(1));
            return;
        }
        spec.every = ending_at(spec.every, nanos(spec.every.most).min(half) / self.haste);
        let wanted = self.occurrences.min(spec.limit.max(1).into());
        if let Some(fault) = spec.fault_mut().filter(|fault| fault.after.is_none()) {
            let most = (2 * scenario.limits.requests / (wanted + 1)).max(1);
            fault.operations.get_or_insert(1..=most);
        }
    }

    /// Lets a fault of an application follow its steps alone. Returns whether that has completed the schedule.
    ///
    /// An application has no spare nodes, so it does no work during an outage, and a second fault would be wasted then.
    /// Only delays must be long enough for timeouts.
    fn fit_to_steps(self, scenario: &Scenario, ask: &FaultEntry, spec: &mut FaultSpec) -> bool {
        let kind = ask.fault_kind();
        let is_crash = ask.is(FaultKind::is_crash);
        let is_delay = kind.is_some_and(|kind| {
            matches!(kind, FaultKind::Pause | FaultKind::OutsideError) || kind.family() == Family::Network
        });
        if ask.lasts.is_none() && !is_delay {
            // A fault of the disk must last until the next step writes.
            spec.lasts =
                ending_at(spec.lasts, if is_crash { STEP_OUTAGE / self.brevity.pow(2) } else { 2 * STEP_OUTAGE });
        }
        follow_operations(scenario, ask, spec, 1..=scenario.limits.requests.div_ceil(if is_crash { 3 } else { 1 }))
    }
}

/// Gives a crash the tempo [`BRIEF`]. Returns whether that has completed the schedule.
fn shorten_crash(scenario: &Scenario, ask: &FaultEntry, spec: &mut FaultSpec) -> bool {
    if ask.lasts.is_none() {
        spec.lasts = BRIEF_OUTAGE;
    }
    follow_operations(scenario, ask, spec, 2..=(scenario.limits.requests / 2).clamp(2, BRIEF_OPERATIONS_MAX))
}

/// Lets the clients' operations pace a fault, and the clock only if they stop. Returns `false` if the file paces it.
fn follow_operations(
    scenario: &Scenario,
    ask: &FaultEntry,
    spec: &mut FaultSpec,
    operations: RangeInclusive<u64>,
) -> bool {
    let Some(fault) = spec.fault_mut().filter(|fault| fault.after.is_none() && ask.every.is_none()) else {
        return false;
    };
    fault.operations.get_or_insert(operations);
    let pace = scenario.kind.pace(scenario.limits.safety);
    spec.every = Span { least: pace / 4, most: pace / 2 + Duration::from_nanos(1) };
    true
}

/// Whether a tempo sets this fault's schedule. An operator's procedures take the time that they take.
pub(super) fn follows_tempo(fault: &FaultEntry) -> bool {
    !fault.scripted && fault.procedure().is_none()
}

impl FaultEntry {
    /// Whether a seed with a tempo may choose the other ends of this fault's links.
    pub fn has_open_peers(&self) -> bool {
        let is_drawn = follows_tempo(self) && self.messages.is_none();
        let is_open = is_drawn && self.is(takes_peers) && self.others().is_empty() && self.scope == Scope::Node;
        is_open && self.variant() != Some(kernel::FaultVariant::DnsFailure)
    }
}

/// In some seeds, restricts a network fault to the links to one role. A node then still reaches the others, which a
/// fault on all of its links never shows.
pub(super) fn part_from_role(scenario: &Scenario, draws: Draws, key: &str, spec: &mut FaultSpec) {
    let mut rng = draws.stream(&format!("{key}/peers"));
    let mut roles = Vec::new();
    for (group, nodes) in scenario.members() {
        let has_link = spec.targets.iter().any(|target| nodes != [*target]);
        if has_link && !group.is_command() {
            roles.push(nodes);
        }
    }
    if roles.len() < 2 || below(&mut rng, ONE_ROLE) != 0 {
        return;
    }
    let peers = roles.swap_remove(below(&mut rng, roles.len() as u64) as usize);
    spec.targets.retain(|target| peers != [*target]);
    if let Some(fault) = spec.fault_mut() {
        fault.peers = peers;
    }
}
