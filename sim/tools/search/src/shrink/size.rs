//! Measures the size of a failing run.

use kernel::World;
use scenario::file::parse_fault::meets_messages;
use scenario::verdict::seconds;
use scenario::{Drawn, Scenario, Verdict};
use serde::Serialize;

/// How many events one fault, operation, node, knob or departure of timing is worth.
pub const PRICE: u64 = 4;

/// The size of one run, up to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Size {
    /// Faults that may occur.
    pub faults: u64,
    /// Occurrences of faults.
    pub occurrences: u64,
    /// Messages affected by faults that act on single messages.
    pub messages: u64,
    /// Operations that the workloads may issue.
    pub requests: u64,
    /// Operations that they issued and recorded.
    pub operations: u64,
    /// Nodes.
    pub nodes: u64,
    /// Knobs that are not at their default.
    pub knobs: u64,
    /// Events. In the result of a search, a stall counts only until it is healed.
    pub events: u64,
    /// Virtual time in nanoseconds; written to JSON in seconds.
    #[serde(serialize_with = "seconds::serialize")]
    pub virtual_time: u64,
}

/// Weighs what a reader has to understand against the length of the run.
pub(super) fn cost(parts: u64, events: u64) -> u64 {
    parts * PRICE + events
}

impl Size {
    /// The size of a finished run.
    pub fn of(scenario: &Scenario, drawn: &Drawn, world: &World, verdict: &Verdict) -> Size {
        let decisions = world.decisions();
        let is_single = |slot: u32| scenario.faults[slot as usize].is(meets_messages);
        let off_default = scenario.groups.iter().zip(&drawn.knobs).map(|(group, knobs)| {
            group.role.knobs.iter().filter(|knob| knobs.get(knob.name) != knob.default).count() as u64
        });
        let coverage = &verdict.coverage;
        Size {
            faults: drawn.settings.faults.iter().filter(|spec| spec.limit > 0).count() as u64,
            occurrences: decisions.iter().filter(|decision| !decision.message).count() as u64,
            messages: decisions.iter().filter(|it| it.message && is_single(it.slot)).count() as u64,
            requests: scenario.limits.requests.max((super::dimension::STEPS.count)(scenario) as u64),
            operations: coverage.get(contract::history::INVOKE).copied().unwrap_or(0),
            nodes: scenario.groups.iter().map(|group| group.count as u64).sum(),
            knobs: off_default.sum(),
            events: verdict.events,
            virtual_time: verdict.virtual_time,
        }
    }

    /// The number of things that a reader has to understand: occurrences of faults, operations, nodes and knobs.
    pub fn parts(&self) -> u64 {
        self.occurrences + self.messages + self.requests + self.nodes + self.knobs
    }

    /// The parts, each worth a few events, plus the events. The search uses the same weights, but also counts the uneven
    /// timings and the conditions of programs as parts, which a `Size` does not hold.
    pub fn cost(&self) -> u64 {
        cost(self.parts(), self.events)
    }

    /// The numbers with their names, as rows of a table.
    pub fn rows(&self) -> [(&'static str, u64); 8] {
        [
            ("faults", self.faults),
            ("occurrences", self.occurrences),
            ("messages", self.messages),
            ("requests", self.requests),
            ("operations", self.operations),
            ("nodes", self.nodes),
            ("knobs", self.knobs),
            ("events", self.events),
        ]
    }
}
