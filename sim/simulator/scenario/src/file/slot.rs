//! An operator's action with its options.

use super::procedure::Procedure;
use super::settings::OperatorOptions;
use crate::file::Scenario;
use crate::units::Bounds;
use contract::NodeId;
use contract::knobs::Knob;

/// What an `[[operator]]` does.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ActionSpec {
    /// The action.
    pub procedure: Procedure,
    /// The commands that run before and after each step.
    pub checks: Vec<NodeId>,
    /// The knobs that `reconfigure` may change.
    pub settings: Vec<Setting>,
    /// Its further keys.
    pub options: ActionOptions,
}

/// The keys that only some procedures take.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActionOptions {
    /// The bytes that `fill_disk` leaves.
    pub(crate) free: Bounds,
    /// Whether `fill_disk` outlasts healing.
    pub(crate) is_permanent: bool,
    /// Whether a foreign volume comes from the same cluster.
    pub(crate) is_from_peer: bool,
    /// Whether nodes start on wrong disks without the identity check.
    pub(crate) skips_admission: bool,
    /// The keys that are declared with a type, as new ones are.
    pub(crate) declared: OperatorOptions,
}

/// A knob that `reconfigure` may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The index of its group in the scenario.
    pub group: usize,
    /// Its index among the knobs of that group's role.
    pub knob: usize,
    /// The values that it may get.
    pub values: Bounds,
}

impl Setting {
    pub(crate) fn knob_in(self, scenario: &Scenario) -> &'static Knob {
        &scenario.groups[self.group].role.knobs[self.knob]
    }

    /// `role.knob`
    pub(crate) fn name_in(self, scenario: &Scenario) -> String {
        format!("{}.{}", scenario.groups[self.group].role.name, self.knob_in(scenario).name)
    }
}
