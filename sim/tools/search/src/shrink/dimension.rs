//! The dimensions along which a scenario can be reduced, and how to remove items from each.

use contract::NodeId;
use contract::machine::Conditions;
use contract::plan::RoleKind;
use contract::time::{Duration, nanos};
use kernel::Span;
use scenario::file::Hardware;
use scenario::file::procedure::Procedure;
use scenario::{FaultEntry, NodeGroup, Scenario};
use std::collections::BTreeSet;
use std::ops::Range;

/// The safety phase is shortened in steps of this many nanoseconds.
const SAFETY_STEP: u64 = 100_000_000;

/// One kind of item that can be removed from a scenario.
#[derive(Clone, Copy)]
pub struct Dimension {
    /// The name used in reports.
    pub name: &'static str,
    /// Whether its items are distinct or only counted.
    pub shape: Shape,
    /// How many items of a scenario could be removed.
    pub count: fn(&Scenario) -> usize,
    /// Removes a range of items.
    remove: fn(&mut Scenario, &Range<usize>),
}

impl Dimension {
    /// The scenario without a range of items.
    pub fn without(&self, scenario: &Scenario, gone: &Range<usize>) -> Scenario {
        let mut smaller = scenario.clone();
        (self.remove)(&mut smaller, gone);
        smaller
    }
}

/// Whether it matters which items of a dimension are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// They are distinct.
    List,
    /// They are interchangeable: only their number counts.
    Number,
}

/// The dimensions that every scenario has, coarsest first.
pub const DIMENSIONS: [Dimension; 9] =
    [FORKS, FAULTS, NODES, REQUESTS, KNOBS, TIMING, SAFETY_PHASE, OCCURRENCES, MESSAGES];

const fn list(
    name: &'static str,
    count: fn(&Scenario) -> usize,
    remove: fn(&mut Scenario, &Range<usize>),
) -> Dimension {
    Dimension { name, shape: Shape::List, count, remove }
}

/// Forks of the run.
pub const FORKS: Dimension =
    list("forks", |scenario| scenario.forks.len(), |scenario, gone| drop(scenario.forks.drain(gone.clone())));

/// Whole faults.
pub const FAULTS: Dimension =
    list("faults", |scenario| scenario.faults.len(), |scenario, gone| drop(scenario.faults.drain(gone.clone())));

/// Knobs that the operator may change. An action that has none left is removed.
pub const SETTINGS: Dimension = list(
    "settings",
    |scenario| named(scenario, |fault| fault.settings().len()),
    |scenario, gone| {
        let mut index = 0..;
        scenario.faults.retain_mut(|fault| {
            let Some(action) = fault.action_mut().filter(|it| it.procedure == Procedure::Reconfigure) else {
                return true;
            };
            action.settings.retain(|_| index.next().is_some_and(|index| !gone.contains(&index)));
            !action.settings.is_empty()
        });
    },
);

/// Listed steps of the workloads.
pub const STEPS: Dimension = list(
    "steps",
    |scenario| scenario.steps().map_or(0, |steps| steps.len()),
    |scenario, gone| {
        let Some(mut steps) = scenario.steps() else { return };
        steps.drain(gone.clone());
        scenario.set_steps(Some(&steps));
    },
);

/// All steps that a run takes beyond those.
pub(super) const EXTRA_STEPS: Dimension = list(
    "extra steps",
    |scenario| scenario.extra_step_takers().len().min(1),
    |scenario, _| scenario.options.limits.extra_steps = Some(false),
);

/// The keys of `[swarm]` for programs that are on.
pub(super) const CONDITIONS: Dimension = list(
    "conditions",
    |scenario| switch_offs(scenario.conditions()).len(),
    |scenario, gone| {
        let mut conditions = scenario.conditions();
        for switch_off in &switch_offs(conditions)[gone.clone()] {
            switch_off(&mut conditions);
        }
        scenario.set_conditions(conditions);
    },
);

/// The numbers that `swarm.preempt` lists.
pub(super) const PREEMPTIONS: Dimension = list(
    "preemptions",
    |scenario| scenario.conditions().preemptions.count_ones() as usize,
    |scenario, gone| {
        let mut conditions = scenario.conditions();
        let listed = conditions.preemptions;
        for number in (0..u32::BITS).filter(|number| listed >> number & 1 == 1).take(gone.end).skip(gone.start) {
            conditions.preemptions &= !(1 << number);
        }
        scenario.set_conditions(conditions);
    },
);

/// Client nodes beyond the first of each workload; the last ones are removed first. The system keeps its nodes.
pub const NODES: Dimension = list("nodes", |scenario| scenario.groups.iter().map(spare).sum(), remove_nodes);

/// Workload operations beyond the first.
pub const REQUESTS: Dimension = Dimension {
    name: "requests",
    shape: Shape::Number,
    count: |scenario| scenario.limits.requests.saturating_sub(1) as usize,
    remove: |scenario, gone| scenario.limits.requests -= gone.len() as u64,
};

/// Knobs that the file sets; removing one restores its default.
pub const KNOBS: Dimension = list(
    "knobs",
    |scenario| scenario.groups.iter().map(|group| group.set.len()).sum(),
    |scenario, gone| {
        let mut index = 0..;
        for group in &mut scenario.groups {
            group.set.retain(|_, _| index.next().is_some_and(|index| !gone.contains(&index)));
        }
    },
);

/// Time spans with a width, and other departures from an even schedule.
pub const TIMING: Dimension = list(
    "timing",
    |scenario| resets(scenario).len(),
    |scenario, gone| {
        for reset in &resets(scenario)[gone.clone()] {
            reset(scenario);
        }
    },
);

/// The length of the safety phase, in steps.
pub const SAFETY_PHASE: Dimension = Dimension {
    name: "storm",
    shape: Shape::Number,
    count: |scenario| (nanos(scenario.limits.safety).saturating_sub(1) / SAFETY_STEP) as usize,
    remove: |scenario, gone| {
        let steps = nanos(scenario.limits.safety).div_ceil(SAFETY_STEP) - gone.len() as u64;
        scenario.limits.safety = Duration::from_nanos(steps.max(1).saturating_mul(SAFETY_STEP));
    },
};

/// Occurrences that a fault lists explicitly.
pub const OCCURRENCES: Dimension = list(
    "occurrences",
    |scenario| named(scenario, |fault| fault.occurrences.as_ref().map_or(0, BTreeSet::len)),
    |scenario, gone| remove_named(scenario, gone, |fault| fault.occurrences.as_mut()),
);

/// Messages that a fault lists explicitly.
pub const MESSAGES: Dimension = list(
    "messages",
    |scenario| named(scenario, |fault| fault.messages.as_ref().map_or(0, BTreeSet::len)),
    |scenario, gone| remove_named(scenario, gone, |fault| fault.messages.as_mut()),
);

/// For each condition that is on, a function that switches it off.
fn switch_offs(conditions: Conditions) -> Vec<fn(&mut Conditions)> {
    let all: [fn(&mut Conditions); 4] = [
        // Listed steps have their own times and draws, so these two go together.
        |it| (it.has_rests, it.omits_values) = (false, false),
        |it| it.has_quirks = false,
        |it| it.overlaps_disk_calls = false,
        |it| it.preemptions = 0,
    ];
    let has_effect = |switch_off: &fn(&mut Conditions)| {
        let mut without = conditions;
        switch_off(&mut without);
        without != conditions
    };
    all.into_iter().filter(has_effect).collect()
}

fn named(scenario: &Scenario, count: impl Fn(&FaultEntry) -> usize) -> usize {
    scenario.faults.iter().map(count).sum()
}

/// Removes items from the lists of the faults; a fault whose list becomes empty is removed too.
fn remove_named<T: Ord>(
    scenario: &mut Scenario,
    gone: &Range<usize>,
    list: impl Fn(&mut FaultEntry) -> Option<&mut BTreeSet<T>>,
) {
    let mut index = 0..;
    scenario.faults.retain_mut(|fault| {
        let Some(items) = list(fault) else { return true };
        items.retain(|_| index.next().is_some_and(|index| !gone.contains(&index)));
        !items.is_empty()
    });
}

/// The number of nodes that a group can lose.
fn spare(group: &NodeGroup) -> usize {
    if group.role.kind == RoleKind::Workload && !group.is_command() { group.count.saturating_sub(1) } else { 0 }
}

fn remove_nodes(scenario: &mut Scenario, gone: &Range<usize>) {
    let before = scenario.clone();
    let mut first = 0;
    for group in &mut scenario.groups {
        let end = first + spare(group);
        group.count -= gone.end.min(end).saturating_sub(gone.start.max(first));
        first = end;
    }
    renumber_nodes(&before, scenario);
}

/// Renumbers the nodes after groups have shrunk, and removes faults that refer only to nodes that are gone.
fn renumber_nodes(before: &Scenario, after: &mut Scenario) {
    let old = before.node_names();
    let new = after.node_names();
    let moved = |node: &NodeId| {
        let name = old.get(node.0 as usize)?;
        new.iter().position(|other| other == name).map(|index| NodeId(index as u32))
    };
    after.faults.retain_mut(|fault| {
        let had_others = !fault.others().is_empty();
        fault.renumber(moved);
        !fault.targets.is_empty() && fault.others().is_empty() != had_others
    });
    for (group, damage) in after.groups.iter().zip(&mut after.budget.damage) {
        *damage = group.count.min(*damage);
    }
}

/// Each entry resets one setting that makes a run uneven even without faults. Spans shrink to their minimum; other
/// settings return to their defaults.
const RESETS: [fn(&mut Scenario); 16] = [
    |it| narrow(&mut it.hardware.network.latency),
    |it| narrow(&mut it.hardware.network.local),
    |it| narrow(&mut it.hardware.disk.read),
    |it| narrow(&mut it.hardware.disk.write),
    |it| narrow(&mut it.hardware.disk.sync),
    |it| narrow(&mut it.limits.restart),
    |it| it.hardware.capacity = Hardware::default().capacity,
    |it| it.hardware.inodes = Hardware::default().inodes,
    |it| it.hardware.disk.profile = Hardware::default().disk.profile,
    |it| it.hardware.network.buffer = Hardware::default().network.buffer,
    |it| it.hardware.zones = Hardware::default().zones,
    |it| it.hardware.pid_max = Hardware::default().pid_max,
    |it| it.hardware.codec_sample = 0,
    |it| it.swarm.choices = false,
    |it| it.swarm.liveness = false,
    reset_switches,
];

/// `swarm.steps` and `swarm.threads` are simplest when they are set, and [`CONDITIONS`] has the other keys of programs.
fn reset_switches(scenario: &mut Scenario) {
    scenario.options.swarm.tempo = None;
    scenario.options.swarm.limits = None;
}

fn narrow(span: &mut Span) {
    *span = Span::exactly(span.least);
}

/// The resets that would change this scenario.
fn resets(scenario: &Scenario) -> Vec<fn(&mut Scenario)> {
    let has_effect = |reset: &fn(&mut Scenario)| {
        // Only the settings are copied, because this runs for every candidate.
        let mut even = Scenario::default();
        even.hardware.clone_from(&scenario.hardware);
        (even.limits, even.swarm, even.options) = (scenario.limits, scenario.swarm, scenario.options.clone());
        reset(&mut even);
        // The default profile is the weakest, and a failure must not move there.
        if even.hardware.disk.profile != scenario.hardware.disk.profile
            && (scenario.cuts_power() || scenario.kind.has_executables())
        {
            return false;
        }
        (&even.hardware, even.limits, even.swarm) != (&scenario.hardware, scenario.limits, scenario.swarm)
            || even.options != scenario.options
    };
    RESETS.into_iter().filter(has_effect).collect()
}
