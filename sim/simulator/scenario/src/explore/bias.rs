//! The `biased` strategy: faults occur right after facts, such as the start of a recovery, a rotation or a new lease.
//!
//! Systems are most fragile in the steps after such a moment, and uniformly timed faults rarely hit them. So about half
//! of a seed's faults on machines, disks and links, once due, wait for the next fact of a certain kind and occur within
//! 16 ms of it, mostly within microseconds. The seed draws the kind from those that the fault's targets emit in most
//! runs. All kinds are equally likely, which favours rare facts.

use super::Lessons;
use crate::draw::{Draws, below};
use crate::file::{FaultEntry, Scenario};
use kernel::{Family, FaultKind};
use rand_core::Rng;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Makes about half of the eligible faults wait for a fact.
pub(super) fn bias(scenario: &mut Scenario, draws: Draws, lessons: &Lessons) {
    for slot in 0..scenario.faults.len() {
        let fault = &scenario.faults[slot];
        let mut rng = draws.stream(&format!("explore/bias/{slot}"));
        if !can_wait(fault) || below(&mut rng, 2) != 0 {
            continue;
        }
        let salt = rng.next_u64();
        let facts = lessons.facts_on(scenario, &fault.targets);
        // The smallest hash is chosen, so that adding a kind of fact to the system changes few of the choices.
        let fact = facts.into_iter().min_by_key(|fact| xxh3_64_with_seed(fact.as_bytes(), salt));
        scenario.faults[slot].set_awaited(fact.map(ToString::to_string).as_deref());
    }
}

impl Scenario {
    /// The scenario with about half of its eligible faults waiting for this kind of fact.
    pub fn aimed(&self, seed: u64, fact: &str) -> Scenario {
        let mut aimed = Scenario { aim: Some(fact.to_owned()), ..self.clone() };
        for (slot, fault) in aimed.faults.iter_mut().enumerate() {
            if can_wait(fault) && (Draws { seed }).one_in(&format!("explore/aim/{slot}"), 2) {
                fault.set_awaited(Some(fact));
            }
        }
        aimed
    }
}

/// Whether a fault can wait for a fact. Scripted faults keep their time. Clock faults, and faults that affect messages
/// or disk calls at random, last so long that their start hardly matters.
fn can_wait(fault: &FaultEntry) -> bool {
    let (Some(kind), None) = (fault.fault_kind(), fault.awaited()) else { return false };
    let is_moment = match kind.family() {
        Family::Process => true,
        Family::Storage => !kind.damages(),
        Family::Network => matches!(
            kind,
            FaultKind::Partition | FaultKind::OneWayPartition | FaultKind::PartialPartition | FaultKind::Reset
        ),
        Family::Clock => false,
    };
    is_moment && !fault.scripted
}
