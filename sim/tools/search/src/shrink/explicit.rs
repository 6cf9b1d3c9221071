//! Writes out what a seed drew, so that nothing is left to draw and parts can be removed one by one.

use contract::time::Duration;
use kernel::{FaultKind, Span};
use scenario::file::{Hardware, Strategy, Swarm};
use scenario::units::Bounds;
use scenario::{Drawn, FaultEntry, NodeGroup, Scenario};

/// The scenario with everything in `drawn` written out. The same seed gives the same verdict and fingerprint.
pub fn explicit(scenario: &Scenario, drawn: &Drawn) -> Scenario {
    let scenario = &*scenario.sized(drawn.seed);
    let mut explicit = scenario.clone();
    explicit.seed = Some(drawn.seed);
    explicit.seeds = None;
    explicit.strategy = Strategy::Uniform;
    explicit.aim = None;
    explicit.like = None;
    explicit.hardware = Hardware::of(&drawn.settings);
    explicit.set_profile(drawn.settings.disk.profile);
    explicit.limits.restart = drawn.settings.restart;
    explicit.limits.safety = drawn.safety;
    // Three things still depend on the seed: the choices, the lowered limits, and the cores that copies heal.
    let choices = drawn.settings.choices;
    let liveness = scenario.makes_copies(drawn.seed);
    explicit.swarm = Swarm { faults: false, knobs: false, capacities: false, choices, safety: false, liveness };
    for (group, knobs) in explicit.groups.iter_mut().zip(&drawn.knobs) {
        group.set = knobs_off_default(group, knobs);
    }
    let has_programs = drawn.plan.processes.iter().any(explain::model::is_program);
    let switches = &mut explicit.options.swarm;
    *switches = Default::default();
    switches.limits = scenario.lowers_limits(drawn.seed).then_some(true);
    switches.steps = (has_programs && scenario.reseeds_steps()).then_some(true);
    switches.starts = scenario.shares_starts(drawn.seed).then_some(true);
    switches.threads = scenario.options.swarm.threads;
    if has_programs {
        explicit.set_conditions(scenario.conditions());
    }
    if scenario.holds_faults(drawn.seed) {
        explicit.options.budget.after_first_success = Some(true);
    }
    explicit.set_current_stamp();
    explicit.options.host = scenario.draw_host(drawn.seed);
    // An absent fault keeps its slot, because the fingerprint includes the slots of the others.
    for (slot, (fault, spec)) in explicit.faults.iter_mut().zip(&drawn.settings.faults).enumerate() {
        if drawn.present[slot] {
            *fault = fault.drawn(spec);
            fault.key = Some(spec.key_in(slot));
        } else {
            *fault = disabled(fault, scenario.quiet());
        }
    }
    // No copy is healed before the earliest `every` of a file, and writing the drawn ones out must not move that moment.
    if liveness && !explicit.faults.iter().any(FaultEntry::is_disabled) {
        explicit.faults.extend(scenario.faults.first().map(|fault| disabled(fault, scenario.quiet())));
    }
    explicit
}

/// The scenario with only the kinds of fault that have `fired` in its run; `None` if it has no others.
pub(super) fn without_idle_faults(scenario: &Scenario, fired: &[FaultKind]) -> Option<Scenario> {
    let is_idle =
        |fault: &FaultEntry| !fault.is_disabled() && fault.fault_kind().is_some_and(|it| !fired.contains(&it));
    scenario.faults.iter().any(is_idle).then(|| {
        let mut lean = scenario.clone();
        for fault in lean.faults.iter_mut().filter(|fault| is_idle(fault)) {
            *fault = disabled(fault, scenario.quiet());
        }
        lean
    })
}

/// A fault that never occurs, but keeps [`Scenario::quiet`] at `quiet`.
fn disabled(fault: &FaultEntry, quiet: Duration) -> FaultEntry {
    let mut disabled = fault.disabled();
    disabled.every = (!quiet.is_zero()).then(|| Span::exactly(quiet));
    disabled
}

/// The knobs that are not at their default.
fn knobs_off_default(group: &NodeGroup, knobs: &contract::knobs::Knobs) -> scenario::file::knob::Set {
    let value = |knob: &contract::knobs::Knob| (knob.name, Bounds::exactly(knobs.get(knob.name)));
    let off_default = group.role.knobs.iter().filter(|knob| knobs.get(knob.name) != knob.default);
    off_default.map(value).collect()
}
