//! Writes out what a seed drew, so that nothing is left to draw and parts can be removed one by one.

use contract::time::Duration;
use kernel::Span;
use scenario::draw::{self, Drawn};
use scenario::file::{FaultAsk, Group, Hardware, Scenario, Strategy, Swarm, Switches, reserved};
use scenario::units::Bounds;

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
    explicit.limits.restart = drawn.settings.restart;
    explicit.limits.safety = drawn.safety;
    // Three things still depend on the seed: the choices, the lowered limits, and the cores that copies heal.
    let choices = drawn.settings.choices;
    let liveness = draw::makes_copies(scenario, drawn.seed);
    explicit.swarm = Swarm { faults: false, knobs: false, capacities: false, choices, safety: false, liveness };
    let drawn_knobs = scenario.groups.iter().zip(&drawn.knobs);
    explicit.groups =
        drawn_knobs.map(|(group, knobs)| Group { set: knobs_off_default(group, knobs), ..group.clone() }).collect();
    let mut switches = Switches::default();
    switches.limits = draw::lowers_limits(scenario, drawn.seed).then_some(true);
    let has_programs = drawn.plan.processes.iter().any(explain::model::is_program);
    switches.steps = (has_programs && scenario.reseeds_steps()).then_some(true);
    switches.threads = scenario.switches().threads;
    explicit.set_switches(switches);
    if has_programs {
        explicit.set_conditions(scenario.conditions());
    }
    explicit.update_host(draw::host(scenario, drawn.seed));
    // An absent fault keeps its slot, because the fingerprint includes the slots of the others.
    for (slot, (fault, spec)) in explicit.faults.iter_mut().zip(&drawn.settings.faults).enumerate() {
        *fault = if drawn.present[slot] {
            FaultAsk { key: Some(drawn.settings.fault_key(slot)), ..fault.drawn(spec) }
        } else {
            disabled(fault, scenario.quiet())
        };
    }
    // No copy is healed before the earliest `every` of a file, and writing the drawn ones out must not move that moment.
    if liveness && !explicit.faults.iter().any(FaultAsk::is_disabled) {
        explicit.faults.extend(scenario.faults.first().map(|fault| disabled(fault, scenario.quiet())));
    }
    explicit
}

/// A fault that never occurs, but keeps [`Scenario::quiet`] at `quiet`.
fn disabled(fault: &FaultAsk, quiet: Duration) -> FaultAsk {
    FaultAsk {
        limit: Some(0),
        every: (!quiet.is_zero()).then(|| Span::exactly(quiet)),
        scripted: false,
        lasts: None,
        chance_ppm: None,
        amount: None,
        key: None,
        occurrences: None,
        messages: None,
        ..fault.without_awaited()
    }
}

/// The knobs that are not at their default.
fn knobs_off_default(group: &Group, knobs: &contract::knobs::Knobs) -> scenario::file::knob::Set {
    let value = |knob: &contract::knobs::Knob| (knob.name, Bounds::exactly(knobs.get(knob.name)));
    let off_default = group.role.knobs.iter().filter(|knob| knobs.get(knob.name) != knob.default);
    let reserved = group.set.clone().into_iter().filter(|(name, _)| !reserved::is_knob(name));
    off_default.map(value).chain(reserved).collect()
}
