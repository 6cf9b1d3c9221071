//! Runs four probes under one fault, and provides queries on the result.

use super::{Shown, probe};
use contract::plan::Plan;
use contract::{NodeId, Observed, Time};
use kernel::{Fault, FaultCount, FaultKind, FaultSpec, Settings, Span, World};
use std::sync::Arc;

/// The length of a run, in virtual nanoseconds.
pub const WHOLE: u64 = 20 * SECOND;
/// A second in nanoseconds.
pub const SECOND: u64 = 1_000_000_000;

/// A finished run.
pub struct Run {
    /// The world at the end of the run.
    pub world: World,
    /// Every fact, in order.
    pub facts: Vec<Observed>,
    /// How often the fault was requested and fired.
    pub count: FaultCount,
}

impl Run {
    /// Runs four probes for twenty virtual seconds, with frequent faults of `kind` on node 0.
    pub fn of(kind: FaultKind, seed: u64, adjust: impl FnOnce(&mut FaultSpec)) -> Run {
        Run::with(kind, seed, adjust, |_| {})
    }

    /// The same with adjusted settings.
    pub fn with(
        kind: FaultKind,
        seed: u64,
        adjust: impl FnOnce(&mut FaultSpec),
        set: impl FnOnce(&mut Settings),
    ) -> Run {
        Run::on(probe::plan(4), kind, seed, adjust, set)
    }

    /// The same with other actors, at least one on each of four nodes.
    pub fn on(
        plan: Arc<Plan>,
        kind: FaultKind,
        seed: u64,
        adjust: impl FnOnce(&mut FaultSpec),
        set: impl FnOnce(&mut Settings),
    ) -> Run {
        let mut spec =
            FaultSpec { every: Span::millis(200, 1_000), lasts: Span::millis(200, 600), ..kind.usual(vec![NodeId(0)]) };
        adjust(&mut spec);
        let mut settings =
            Settings { faults: vec![spec], trace_capacity: 100_000, narrate: true, ..Settings::default() };
        set(&mut settings);
        let mut world = World::new(plan, &settings, seed);
        let mut facts = Vec::new();
        world.run_until(Time(WHOLE));
        world.take_facts(&mut facts);
        let counts = world.fault_counts();
        let count = counts.iter().find(|(asked, _)| *asked == kind).map_or_default(|(_, count)| *count);
        assert!(count.asked > 5, "{} was asked {} times", kind.name(), count.asked);
        assert!(count.fired > 0, "{} never fired", kind.name());
        Run { world, facts, count }
    }

    /// The run's row of the table.
    pub fn shown(&self, effect: impl Into<String>) -> Shown {
        Shown { count: self.count, effect: effect.into() }
    }

    /// The facts of one kind from one probe.
    pub fn facts<'a>(&'a self, process: u32, kind: &'a str) -> impl Iterator<Item = &'a Observed> {
        self.facts.iter().filter(move |seen| seen.process.0 == process && seen.mark.kind == kind)
    }

    /// The values of the field `fact` in the facts of one kind from one probe.
    pub fn numbers(&self, process: u32, kind: &str, fact: &str) -> Vec<u64> {
        self.facts(process, kind).filter_map(|seen| seen.mark.number(fact)).collect()
    }

    /// The errors that the affected probe got from one kind of call.
    pub fn errors(&self, call: &str) -> Vec<String> {
        let errors = self.facts(0, "probe.error").filter(|seen| seen.mark.text("call") == Some(call));
        errors.map(|seen| seen.mark.text("error").unwrap_or_default().to_owned()).collect()
    }

    /// The serials that a probe received, in order of arrival.
    pub fn heard(&self, process: u32) -> Vec<u64> {
        self.numbers(process, "probe.heard", "serial")
    }

    /// Checks that a node without the fault was not disturbed.
    pub fn others_are_well(&self) {
        assert!(self.facts(2, "probe.round").count() > 900, "a node that was not struck goes on");
        assert_eq!(self.facts(2, "probe.error").count(), 0);
    }
}

/// The fault of a spec, for an experiment to adjust.
pub fn injected(spec: &mut FaultSpec) -> &mut Fault {
    spec.fault_mut().expect("the experiments have no operator")
}
