//! Finds a `[[fault]]` that takes effect in no run. The counts of its kind hide that if another entry has that kind too.

use contract::fact::Name;
use kernel::{FaultCount, FaultKind};
use scenario::units::counted;
use scenario::{Scenario, Verdict};
use std::collections::BTreeMap;

/// Each seed leaves out some faults, so fewer runs say too little.
const RUNS_LEAST: u64 = 16;

/// The entries of one scenario that have had no effect so far.
#[derive(Clone, Debug, Default)]
pub(super) struct IdleFaults(Vec<Entry>);

#[derive(Clone, Debug)]
struct Entry {
    slot: usize,
    kind: FaultKind,
    /// Its place among the entries of its kind, from 1.
    number: usize,
    /// The fact that it waits for.
    trigger: Option<String>,
}

impl IdleFaults {
    pub fn new(scenario: &Scenario) -> IdleFaults {
        let faults = &scenario.faults;
        // A fault with `at` that misses makes its run inconclusive instead.
        let random = faults.iter().enumerate().filter(|(_, fault)| !fault.is_disabled() && !fault.scripted);
        let entries = random.filter_map(|(slot, fault)| {
            let kind = fault.fault_kind()?;
            let number = faults[..=slot].iter().filter(|other| other.fault_kind() == Some(kind)).count();
            Some(Entry { slot, kind, number, trigger: fault.awaited().map(str::to_owned) })
        });
        IdleFaults(entries.collect())
    }

    pub fn add(&mut self, run: &Verdict) {
        self.0.retain(|entry| run.idle_faults.contains(&entry.slot));
    }

    pub fn warnings(
        &self,
        runs: u64,
        faults: &BTreeMap<FaultKind, FaultCount>,
        reached: &BTreeMap<Name, u64>,
    ) -> Vec<String> {
        if runs < RUNS_LEAST {
            return Vec::new();
        }
        // A kind that never fired, and a trigger that no run reached, have their own messages.
        let is_hidden = |entry: &&Entry| {
            faults.get(&entry.kind).is_some_and(|count| count.fired > 0)
                && entry.trigger.as_deref().is_none_or(|fact| reached.contains_key(fact))
        };
        let warning = |Entry { kind, number, .. }: &Entry| {
            let (kind, runs) = (kind.name(), counted(runs, "run"));
            format!(
                "warning: fault {kind} number {number} never took effect in {runs}: ask for it more often, or run more seeds"
            )
        };
        self.0.iter().filter(is_hidden).map(warning).collect()
    }
}
