//! Repeats a real run in the simulator: as the scenario is written, and with the times of this machine.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long it takes is reported, never judged")]

use super::{Measured, percentile};
use crate::run_limit::RunLimit;
use contract::{Duration, Time};
use kernel::{FaultCount, FaultKind, Span};
use scenario::units::{rounded, show_span};
use scenario::{Drawn, Registry, Scenario, Verdict};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Instant;

/// One of the three runs.
pub struct Column {
    /// The heading of the column.
    pub name: &'static str,
    /// How its run ended.
    pub verdict: Verdict,
    /// What was measured in the run.
    pub measured: Measured,
    /// The real time that the run took.
    pub took: Duration,
}

impl Column {
    /// The column as JSON, with its differences from the `real` one.
    pub fn object(&self, real: &Column) -> Value {
        json!({
            "name": self.name, "run": self.verdict.object(), "seconds": self.took.as_secs_f64(),
            "measured": self.measured, "off": self.measured.differences(&real.measured),
        })
    }
}

/// Leaves the simulator only the faults that the real run attempted.
pub fn keep_attempted(drawn: &mut Drawn, attempted: &[(FaultKind, FaultCount)]) {
    for slot in &mut drawn.settings.faults {
        // Actions and variants exist only in the simulator.
        if slot.detail().is_some() || !attempted.iter().any(|(kind, _)| slot.injects(*kind)) {
            slot.limit = 0;
        }
        if let Some(fault) = slot.fault_mut() {
            fault.after = None;
            fault.operations = None;
            fault.before = None;
            (fault.at_points, fault.is_long) = (false, false);
        }
    }
}

/// When each occurrence of a fault ends.
pub fn fault_ends(drawn: &Drawn) -> Vec<(&'static str, Time)> {
    let world = drawn.world();
    let mut reliefs = Vec::new();
    for (slot, spec) in drawn.settings.faults.iter().enumerate() {
        let Some(name) = spec.fault().map(|fault| fault.kind.name()) else { continue };
        let occurrences = world.schedule(slot).take_while(|(at, ..)| *at < drawn.safety).filter(|it| !it.2.is_empty());
        reliefs.extend(occurrences.map(|(at, lasts, _)| (name, Time::ZERO + drawn.safety.min(at + lasts))));
    }
    reliefs
}

/// Runs and measures one simulated column.
pub fn simulated_column(
    name: &'static str,
    scenario: &Scenario,
    drawn: &Drawn,
    registry: &Registry,
    reliefs: &[(&str, Time)],
    limit: &RunLimit,
) -> Column {
    let began = Instant::now();
    let ended = limit.run(scenario, &format!("the {name} run"), scenario.engine(drawn, registry).recording());
    let (took, measured) = (began.elapsed(), Measured::of(&ended.history, reliefs));
    let verdict = scenario.finish(drawn.seed, ended).verdict;
    Column { name, verdict, measured, took }
}

/// Gives the simulator the middle half of the measured times. Returns them as a part of a scenario file.
pub fn apply_times(settings: &mut kernel::Settings, times: &BTreeMap<String, Vec<u64>>) -> String {
    let (network, disk) = (&mut settings.network, &mut settings.disk);
    let spans = [
        ("latency", &mut network.latency),
        ("read", &mut disk.read),
        ("write", &mut disk.write),
        ("sync", &mut disk.sync),
    ];
    let [latency, read, write, sync] = spans.map(|(name, span)| {
        if let Some(times) = times.get(name) {
            let [least, most] = [25, 75].map(|percent| Duration::from_nanos(rounded(percentile(times, percent))));
            *span = Span { least, most };
        }
        format!("{name} = \"{}\"", show_span(*span))
    });
    // In a real run, processes of one node talk over TCP too.
    network.local = network.latency;
    let local = show_span(network.local);
    format!("network = {{ {latency}, local = \"{local}\" }}\ndisk    = {{ {read}, {write}, {sync} }}")
}
