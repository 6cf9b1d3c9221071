//! Writes out what a seed drew, so that nothing is left to draw and parts can be removed one by one.

use crate::draw::Drawn;
use crate::scenario::{FaultAsk, Group, Hardware, Scenario, Strategy, Swarm};
use crate::units::Bounds;

/// The scenario with everything in `drawn` written out; the same seed gives the same run.
pub fn explicit(scenario: &Scenario, drawn: &Drawn) -> Scenario {
    let mut explicit = scenario.clone();
    explicit.seed = Some(drawn.seed);
    explicit.seeds = None;
    explicit.strategy = Strategy::Uniform;
    explicit.aim = None;
    explicit.like = None;
    explicit.hardware = Hardware::of(&drawn.settings);
    explicit.limits.restart = drawn.settings.restart;
    explicit.limits.safety = drawn.safety;
    // Two things still depend on the seed: which choices are taken, and around which cores copies are healed.
    let (choices, liveness) = (drawn.settings.choices, scenario.swarm.liveness);
    explicit.swarm = Swarm { faults: false, knobs: false, capacities: false, choices, safety: false, liveness };
    let drawn_knobs = scenario.groups.iter().zip(&drawn.knobs);
    explicit.groups = drawn_knobs.map(|(group, knobs)| Group { set: turned(group, knobs), ..group.clone() }).collect();
    let slots = scenario.faults.iter().zip(&drawn.settings.faults).enumerate();
    let present = slots.filter(|(slot, (_, spec))| drawn.present[*slot] && spec.limit > 0 && !spec.targets.is_empty());
    explicit.faults = present
        .map(|(slot, (ask, spec))| FaultAsk { key: Some(spec.key.unwrap_or(slot as u32)), ..ask.drawn(spec) })
        .collect();
    explicit
}

/// The knobs that are not at their default.
fn turned(group: &Group, knobs: &contract::knobs::Knobs) -> crate::scenario::knob::Set {
    let value = |knob: &contract::knobs::Knob| (knob.name, Bounds::exactly(knobs.get(knob.name)));
    let off_default = group.role.knobs.iter().filter(|knob| knobs.get(knob.name) != knob.default);
    off_default.map(value).collect()
}
