//! Finds kinds of operations that succeed in no run of a sweep, and runs in which nothing succeeds.

use super::Baseline;
use scenario::units::counted;
use scenario::verdict::Verdict;
use scenario::work::{INVOKED, OPERATIONS_MIN, SUCCEEDED};
use std::collections::{BTreeMap, BTreeSet};

/// One seed's knobs or faults may refuse everything, so it takes this many runs that try an operation.
const RUNS_MIN: u64 = 16;
/// An operation that succeeds every other time fails this often in a row less than once in a billion sweeps.
const TRIES_MIN: u64 = 32;

/// The operations of one scenario's runs.
#[derive(Clone, Debug, Default)]
pub(super) struct Successes {
    /// By the kind of operation.
    tries: BTreeMap<String, Tries>,
    /// The kinds that never succeeded when the scenario was learned, such as requests that are invalid on purpose.
    known: BTreeSet<String>,
    /// Runs without faults in which nothing succeeded.
    fruitless: u64,
    first_fruitless: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct Tries {
    runs: u64,
    invoked: u64,
    has_succeeded: bool,
}

impl Successes {
    pub fn new(learned: &Baseline) -> Successes {
        let marks = &learned.runs;
        let invoked = marks.keys().filter_map(|mark| mark.strip_prefix(INVOKED));
        let known = invoked.filter(|action| !marks.contains_key(&format!("{SUCCEEDED}{action}")));
        Successes { known: known.map(str::to_owned).collect(), ..Successes::default() }
    }

    pub fn add(&mut self, verdict: &Verdict) {
        let mut invoked = 0;
        let mut has_succeeded = false;
        for (mark, count) in &verdict.coverage {
            if let Some(action) = mark.strip_prefix(INVOKED) {
                let tries = self.tries.entry(action.to_owned()).or_default();
                tries.runs += 1;
                tries.invoked += count;
                invoked += count;
            } else if let Some(action) = mark.strip_prefix(SUCCEEDED) {
                self.tries.entry(action.to_owned()).or_default().has_succeeded = true;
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
            let is_sure = tries.runs >= RUNS_MIN && tries.invoked >= TRIES_MIN;
            if is_sure && !tries.has_succeeded && !self.known.contains(action) {
                let counts = format!("{} in {}", counted(tries.invoked, "attempt"), counted(tries.runs, "run"));
                lines.push(format!(
                    "operation {action} never succeeded: {counts}; if that is intended, sweep with --learn"
                ));
            }
        }
        lines
    }

    pub fn warnings(&self) -> Vec<String> {
        let Some(seed) = self.first_fruitless else { return Vec::new() };
        let runs = counted(self.fruitless, "run");
        vec![format!("no operation succeeded in {runs} in which no fault took effect, the first with seed {seed}")]
    }
}
