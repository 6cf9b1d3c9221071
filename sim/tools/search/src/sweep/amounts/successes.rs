//! Finds kinds of operations that never or hardly ever succeed in a sweep, and runs in which nothing succeeds.

use super::Baseline;
use scenario::Verdict;
use scenario::units::counted;
use scenario::work::{INVOKED, OPERATIONS_MIN, SUCCEEDED};
use std::collections::{BTreeMap, BTreeSet};

/// One seed's knobs or faults may refuse everything, so it takes this many runs that try an operation.
const RUNS_MIN: u64 = 16;
/// An operation that succeeds every other time fails this often in a row less than once in a billion sweeps.
const TRIES_MIN: u64 = 32;
/// A sweep warns if it takes this many attempts for one success.
const TRIES_A_SUCCESS_WARNED: u64 = 10;

/// The operations of one scenario's runs.
#[derive(Clone, Debug, Default)]
pub(super) struct Successes {
    /// By the kind of operation.
    tries: BTreeMap<String, Tries>,
    /// The kinds that never succeeded when the scenario was learned, such as requests that are invalid on purpose.
    known: BTreeSet<String>,
    /// The kinds that did succeed then. Their learned rates guard them.
    guarded: BTreeSet<String>,
    /// Runs without faults in which nothing succeeded.
    fruitless: u64,
    first_fruitless: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct Tries {
    runs: u64,
    invoked: u64,
    succeeded: u64,
}

impl Tries {
    fn are_enough(&self) -> bool {
        self.runs >= RUNS_MIN && self.invoked >= TRIES_MIN
    }
}

impl Successes {
    pub fn new(learned: &Baseline) -> Successes {
        let facts = &learned.runs;
        let invoked = facts.keys().filter_map(|fact| fact.strip_prefix(INVOKED));
        let (guarded, known) =
            invoked.map(str::to_owned).partition(|action| facts.contains_key(&format!("{SUCCEEDED}{action}")));
        Successes { known, guarded, ..Successes::default() }
    }

    pub fn add(&mut self, verdict: &Verdict) {
        let mut invoked = 0;
        let mut has_succeeded = false;
        for (fact, count) in &verdict.coverage {
            if let Some(action) = fact.strip_prefix(INVOKED) {
                let tries = self.tries.entry(action.to_owned()).or_default();
                tries.runs += 1;
                tries.invoked += count;
                invoked += count;
            } else if let Some(action) = fact.strip_prefix(SUCCEEDED) {
                self.tries.entry(action.to_owned()).or_default().succeeded += count;
                has_succeeded = true;
            }
        }
        if invoked >= OPERATIONS_MIN && !has_succeeded && verdict.is_undisturbed() {
            self.fruitless += 1;
            self.first_fruitless.get_or_insert(verdict.seed);
        }
    }

    pub fn complaints(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (action, tries) in &self.tries {
            if tries.are_enough() && tries.succeeded == 0 && !self.known.contains(action) {
                let counts = format!("{} in {}", counted(tries.invoked, "attempt"), counted(tries.runs, "run"));
                lines.push(format!(
                    "operation {action} never succeeded: {counts}; if that is intended, sweep with --learn"
                ));
            }
        }
        lines
    }

    pub fn warnings(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(seed) = self.first_fruitless {
            let runs = counted(self.fruitless, "run");
            lines.push(format!(
                "no operation succeeded in {runs} in which no fault took effect, the first with seed {seed}"
            ));
        }
        for (action, tries @ Tries { invoked, succeeded, .. }) in &self.tries {
            let is_rare = *succeeded > 0 && succeeded * TRIES_A_SUCCESS_WARNED <= *invoked;
            if tries.are_enough() && is_rare && !self.guarded.contains(action) && !self.known.contains(action) {
                lines.push(format!(
                    "warning: operation {action} succeeded in only {succeeded} of {invoked} attempts: \
                     check how the clients report its outcome; if that is intended, sweep with --learn"
                ));
            }
        }
        lines
    }
}
