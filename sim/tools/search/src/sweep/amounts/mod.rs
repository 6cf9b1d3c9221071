//! Looks for too little and too much, which no invariant of a single run forbids.
//!
//! `successes` finds operations that never succeed, and `rates` facts that became much rarer or more common. `growth`
//! finds what grows with the number of requests: `rest` measures one run, and `state` an actor's fields.

mod growth;
pub(super) mod rates;
pub(super) mod rest;
mod state;
mod successes;

use growth::Growth;
use rates::{Band, Rates};
use scenario::Verdict;
use std::collections::{BTreeMap, BTreeSet};
use successes::Successes;

/// A difference counts if luck explains it less often than this: with a thousand facts, once in a million sweeps.
pub(super) const LUCK: f64 = 1e-9;

/// The amounts that were learned about a scenario.
#[derive(Clone, Debug, Default)]
pub(super) struct Baseline {
    /// Each kind of fact that was reached, and from how many runs it was learned.
    pub runs: BTreeMap<String, u64>,
    /// The usual count per operation, by the kind of fact.
    pub bands: BTreeMap<String, Band>,
    /// What grows with the number of requests; `None` if that was not measured.
    pub growth: Option<BTreeSet<String>>,
}

/// The amounts in one scenario's runs, and those that were learned.
#[derive(Clone, Debug, Default)]
pub(super) struct Amounts {
    successes: Successes,
    pub rates: Rates,
    pub growth: Growth,
}

impl Amounts {
    pub fn new(learned: &Baseline) -> Amounts {
        Amounts { successes: Successes::new(learned), rates: Rates::new(learned), growth: Growth::new(learned) }
    }

    /// Adds the next run.
    pub fn add(&mut self, verdict: &Verdict) {
        // A failed run ended early, so it has other amounts.
        if verdict.failed() {
            return;
        }
        self.successes.add(verdict);
        // So has a run whose faults were aimed.
        if verdict.aim.is_none() {
            self.rates.add(&verdict.coverage);
        }
    }

    /// Why the sweep does not pass.
    pub fn complaints(&self) -> Vec<String> {
        [self.successes.complaints(), self.rates.complaints(), self.growth.complaints()].concat()
    }

    /// What the sweep reports even if it passes.
    pub fn warnings(&self) -> Vec<String> {
        [self.successes.warnings(), self.growth.warnings()].concat()
    }
}
