//! Makes a new run from one that is kept.
//!
//! Every value comes from some seed of the original scenario, so a varied run is one that its author allows: correct code
//! must pass it. Faults that destroy data stay together, because they share a budget.

use super::corpus::Kept;
use scenario::Scenario;
use scenario::explore::bias;

/// The parent with the seed of `donor`, and with some of its faults, knobs or hardware. `origin` is the scenario of both.
pub fn varied(parent: &Kept, donor: Scenario, origin: &Scenario, below: &mut dyn FnMut(u64) -> u64) -> Scenario {
    let mut child = Scenario { seed: donor.seed, ..Scenario::clone(&parent.input.scenario) };
    let mut index = |count: usize| below(count.max(1) as u64) as usize;
    for _ in 0..index(4) {
        match index(8) {
            0..=3 => {
                let slot = index(origin.faults.len());
                if let Some((own, other)) = child.faults.get_mut(slot).zip(donor.faults.get(slot))
                    && !own.kind.damages()
                {
                    own.clone_from(other);
                }
            }
            4..=5 => {
                let group = index(child.groups.len());
                if let Some((own, other)) = child.groups.get_mut(group).zip(donor.groups.get(group)) {
                    own.set.clone_from(&other.set);
                }
            }
            6 => child.hardware.clone_from(&donor.hardware),
            _ => (child.limits.safety, child.swarm.choices) = (donor.limits.safety, donor.swarm.choices),
        }
    }
    let marks = &parent.verdict.coverage;
    if let Some(mark) = marks.keys().nth(index(4 * marks.len())) {
        child = Scenario { aim: None, ..bias::aimed(&child, donor.seed.unwrap_or_default(), mark) };
    }
    child
}
