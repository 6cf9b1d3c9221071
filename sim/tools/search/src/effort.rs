//! How many runs each tool may spend, by what one run costs.
//!
//! A run of actors or functions takes milliseconds. One of executables starts them all anew, which takes seconds.

use scenario::{Scenario, ScenarioKind};
use std::ops::{Range, RangeInclusive};

/// The budgets of the tools for one kind of scenario.
pub struct Effort {
    /// The most seeds that a thread of a sweep takes at once.
    pub(crate) seeds_a_turn: u64,
    /// How many failures of each signature a sweep reruns, to find what they need from the disk.
    pub(crate) disk_sample: u64,
    /// Whether those reruns come before the verdict, and also in `run` and `replay`.
    pub diagnoses_at_once: bool,
    /// Whether a report searches for a passing run and the deciding event, without being asked and without a time limit.
    pub searches_for_causes: bool,
    /// The runs with other timing after a saved failure has passed. Long runs get the fewest.
    pub(crate) nearby_runs: RangeInclusive<u16>,
    /// The default of `prove --runs`. A shrunk file usually fails with most seeds, so a few are evidence enough.
    pub proving_runs: u64,
    /// Whether `prove` tries every crash point, and not a sample.
    pub(crate) tries_all_crash_points: bool,
    /// The default seeds of `bisect`, and those for a shrunk file, which fails with many seeds or hardly any.
    pub(crate) bisect_seeds: [Range<u64>; 2],
    /// Whether `bisect` sweeps them in batches, so that it can stop after a few.
    pub(crate) bisects_in_batches: bool,
    /// What `shrink` may spend.
    pub(crate) shrinking: Shrinking,
}

/// What `shrink` may spend besides its search.
pub(crate) struct Shrinking {
    /// Whether it first tries a few large steps, which saves most of the small ones if they succeed.
    pub starts_boldly: bool,
    /// Whether the least effort is content with one fault and the steps that it needs.
    pub may_stop_early: bool,
    /// Whether it finds the facts that the shrunk file must reach, which takes several runs.
    pub demands_facts: bool,
    /// Whether the run that lists those facts gives way to the time limit. Without that run, the file demands nothing.
    pub limits_listing: bool,
    /// Whether less work needs a control run of its own, although one with even less has passed.
    pub controls_each_amount: bool,
    /// The cost of what follows the search, in runs of the original: without and with a power loss, whose disk is diagnosed.
    pub final_runs: [u32; 2],
}

const LINKED: Effort = Effort {
    seeds_a_turn: u64::MAX,
    disk_sample: 4,
    diagnoses_at_once: true,
    searches_for_causes: true,
    nearby_runs: 8..=256,
    proving_runs: 1_000,
    tries_all_crash_points: true,
    bisect_seeds: [0..200, 0..200],
    bisects_in_batches: false,
    shrinking: Shrinking {
        starts_boldly: false,
        may_stop_early: false,
        demands_facts: true,
        limits_listing: false,
        controls_each_amount: true,
        final_runs: [8, 8],
    },
};

const EXECUTABLES: Effort = Effort {
    seeds_a_turn: 1,
    disk_sample: 1,
    diagnoses_at_once: false,
    searches_for_causes: false,
    nearby_runs: 20..=20,
    proving_runs: 30,
    tries_all_crash_points: false,
    bisect_seeds: [0..128, 0..32],
    bisects_in_batches: true,
    shrinking: Shrinking { starts_boldly: true, limits_listing: true, ..LINKED.shrinking },
};

/// Every run of an application has the facts that the simulator reports for it, and each control would start all of it.
const APPLICATION: Effort = Effort {
    shrinking: Shrinking {
        may_stop_early: true,
        demands_facts: false,
        controls_each_amount: false,
        final_runs: [2, 4],
        ..EXECUTABLES.shrinking
    },
    ..EXECUTABLES
};

impl Effort {
    /// The budgets for this scenario.
    pub fn of(scenario: &Scenario) -> &'static Effort {
        match scenario.kind {
            ScenarioKind::Linked => &LINKED,
            ScenarioKind::Executables => &EXECUTABLES,
            _ => &APPLICATION,
        }
    }
}
