//! Repeats a real run in the simulator: as the scenario is written, and with the times of this machine.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "how long it takes is reported, never judged")]

use super::{Measured, percentile};
use contract::{Duration, Time};
use kernel::{FaultCount, FaultKind, Span, World};
use scenario::draw::Drawn;
use scenario::engine::Engine;
use scenario::units::{rounded, show_span};
use scenario::verdict::Verdict;
use scenario::{Registry, Scenario, run};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Instant;

/// One of the three runs.
pub struct Column {
    pub name: &'static str,
    pub verdict: Verdict,
    pub measured: Measured,
    pub took: Duration,
}

impl Column {
    pub fn object(&self, real: &Column) -> Value {
        json!({
            "name": self.name, "run": self.verdict.object(), "seconds": self.took.as_secs_f64(),
            "measured": self.measured, "off": self.measured.differences(&real.measured),
        })
    }
}

/// Leaves the simulator only the faults that the real run attempted.
pub fn restrict(drawn: &mut Drawn, attempted: &[(FaultKind, FaultCount)]) {
    for fault in &mut drawn.settings.faults {
        let is_only_simulated = fault.action().is_some() || fault.variant().is_some();
        if is_only_simulated || attempted.iter().all(|(kind, _)| *kind != fault.kind) {
            fault.limit = 0;
        }
        // Real faults do not wait for marks.
        fault.after = None;
    }
}

/// When each occurrence of a fault ends.
pub fn reliefs(drawn: &Drawn) -> Vec<(&'static str, Time)> {
    let world = World::new(drawn.plan.clone(), &drawn.settings, drawn.seed);
    let mut reliefs = Vec::new();
    for (slot, fault) in drawn.settings.faults.iter().enumerate() {
        let occurrences = world.schedule(slot).take_while(|(at, ..)| *at < drawn.safety).filter(|it| !it.2.is_empty());
        reliefs
            .extend(occurrences.map(|(at, lasts, _)| (fault.kind.name(), Time::ZERO + drawn.safety.min(at + lasts))));
    }
    reliefs
}

/// Runs and measures one simulated column.
pub fn simulate(
    name: &'static str,
    scenario: &Scenario,
    drawn: &Drawn,
    registry: &Registry,
    reliefs: &[(&str, Time)],
) -> Column {
    let began = Instant::now();
    let ended = Engine::new(scenario, drawn, registry).recording().run();
    let (took, measured) = (began.elapsed(), Measured::of(&ended.history, reliefs));
    Column { name, verdict: run::finished(scenario, drawn.seed, ended).verdict, measured, took }
}

/// Gives the simulator the middle half of the measured times. Returns them as a part of a scenario file.
pub fn calibrate(drawn: &mut Drawn, times: &BTreeMap<String, Vec<u64>>) -> String {
    let (network, disk) = (&mut drawn.settings.network, &mut drawn.settings.disk);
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
