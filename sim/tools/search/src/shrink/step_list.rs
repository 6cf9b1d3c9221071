//! Compares the steps of a run.

use kernel::Step;
use scenario::Scenario;

/// A run with more steps is first shortened by `limits.requests`, because each candidate holds a copy of the list.
pub const LISTED_MAX: usize = 2_000;

/// The least time between two steps of one process. A workload is never made faster than that.
pub fn least_gap(taken: &[Step]) -> u64 {
    let mut least = None;
    for (index, step) in taken.iter().enumerate().take(LISTED_MAX) {
        if let Some(before) = taken[..index].iter().rfind(|it| is_same_process(it, step)) {
            let gap = time(step).saturating_sub(time(before));
            least = Some(least.map_or(gap, |least: u64| least.min(gap)));
        }
    }
    least.unwrap_or(u64::MAX)
}

/// Whether a listed step is this one of a run.
pub fn is_same(listed: &Step, taken: &Step) -> bool {
    is_same_process(listed, taken) && listed.id == taken.id
}

pub fn is_same_process(one: &Step, other: &Step) -> bool {
    one.node == other.node && one.process == other.process
}

pub fn time(step: &Step) -> u64 {
    step.at.map_or(0, |at| at.0)
}

pub(super) fn with_steps(base: &Scenario, steps: &[Step]) -> Scenario {
    let mut scenario = base.clone();
    scenario.set_steps(Some(steps));
    scenario
}
