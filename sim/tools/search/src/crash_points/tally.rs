//! Counts successful recoveries by kind of crash, side of the effect, kind of effect, and role.

use super::boundary::{Boundary, CrashKind, Side};
use contract::plan::Plan;
use kernel::EffectKind;
use serde::Serialize;
use std::collections::BTreeMap;

/// How many boundaries were tested, and from how many of them every run recovered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Count {
    /// The boundaries from which every run recovered.
    pub recovered: u64,
    /// The boundaries that were tested.
    pub of: u64,
}

/// The kinds of crashes: the JSON key and a description.
pub const CRASH_KINDS: [(&str, &str); 5] = [
    ("crash_before", "process crash before"),
    ("crash_after", "process crash after"),
    ("power_before", "power loss before"),
    ("power_after", "power loss after"),
    ("second", "second crash"),
];

/// A count for each of [`CRASH_KINDS`].
pub type Group = [Count; CRASH_KINDS.len()];

/// Counts by the effect's kind and its process's role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub groups: BTreeMap<(EffectKind, String), Group>,
}

impl Tally {
    /// Counts a boundary at which all variants of a kind of crash were tried.
    pub fn first(&mut self, boundary: &Boundary, plan: &Plan, kind: CrashKind, recovered: bool) {
        let kind_index = usize::from(boundary.side == Side::After) + if kind == CrashKind::Process { 0 } else { 2 };
        self.add(boundary, plan, kind_index, recovered);
    }

    /// Counts a second crash after a first one at that boundary.
    pub fn second(&mut self, boundary: &Boundary, plan: &Plan, recovered: bool) {
        self.add(boundary, plan, CRASH_KINDS.len() - 1, recovered);
    }

    fn add(&mut self, boundary: &Boundary, plan: &Plan, kind_index: usize, recovered: bool) {
        let count = &mut self.groups.entry(boundary.group(plan)).or_default()[kind_index];
        count.of += 1;
        count.recovered += u64::from(recovered);
    }

    /// The sum over all groups.
    pub fn sum(&self) -> Group {
        let mut sum = Group::default();
        for group in self.groups.values() {
            for (sum, count) in sum.iter_mut().zip(group) {
                sum.of += count.of;
                sum.recovered += count.recovered;
            }
        }
        sum
    }
}
