//! How hard the runs of a scenario were: the share of operations under faults, and of runs without any fault.

use contract::history::INVOKE;
use scenario::file::procedure::Procedure;
use scenario::run::UNDER_FAULTS;
use scenario::units::counted;
use scenario::{Scenario, Verdict};

/// Fewer runs say too little for a warning.
const RUNS_LEAST: u64 = 16;
/// A sweep warns if a smaller percentage of the operations met a fault.
const UNDER_FAULTS_LEAST: u64 = 50;
/// A sweep of crashes warns if it takes more runs than this to test one restart.
const RUNS_A_RESTART_MOST: u64 = 2;
/// A sweep warns if a larger percentage of the runs had no fault.
const FAULTLESS_MOST: u64 = 20;

/// Counts over the runs of one or more scenarios.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pressure {
    /// Runs.
    pub runs: u64,
    /// Runs in which no fault took effect and no operator acted.
    pub runs_without_faults: u64,
    /// The operations that clients began.
    pub operations: u64,
    /// Those that were open at some moment at which a fault was active.
    pub operations_under_faults: u64,
}

/// What in a scenario file keeps its faults from the work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// `swarm.tempo` is off.
    NoTempo,
    /// Most faults have an `every`.
    FixedGaps,
    /// Most faults have a `limit` or an `at`.
    FewOccurrences,
    /// Nothing does, so the work must outlast the safety phase, or the faults are too brief.
    #[default]
    None,
}

impl Obstacle {
    pub fn of(scenario: &Scenario) -> Obstacle {
        let faults: Vec<_> = scenario.faults.iter().filter(|fault| !fault.is_disabled()).collect();
        let limited = faults.iter().filter(|fault| fault.limit.is_some()).count();
        let timed = faults.iter().filter(|fault| fault.every.is_some() && fault.options.operations.is_none()).count();
        if 2 * limited > faults.len() {
            Obstacle::FewOccurrences
        } else if 2 * timed > faults.len() {
            Obstacle::FixedGaps
        } else if !scenario.draws_tempo() {
            Obstacle::NoTempo
        } else {
            Obstacle::None
        }
    }
}

impl Pressure {
    pub(super) fn add(&mut self, verdict: &Verdict) {
        let count = |kind| verdict.coverage.get(kind).copied().unwrap_or(0);
        let has_fault = verdict.faults.iter().any(|(_, count)| count.fired > 0);
        let has_action = Procedure::ALL.iter().any(|(_, action)| verdict.coverage.contains_key(&*action.done()));
        self.runs += 1;
        self.runs_without_faults += u64::from(!has_fault && !has_action);
        self.operations += count(INVOKE);
        self.operations_under_faults += count(UNDER_FAULTS);
    }

    /// Adds the counts of other runs.
    pub fn merge(&mut self, other: Pressure) {
        self.runs += other.runs;
        self.runs_without_faults += other.runs_without_faults;
        self.operations += other.operations;
        self.operations_under_faults += other.operations_under_faults;
    }

    /// The percentage of the operations that met a fault; `None` if the clients record no operations.
    pub fn percent_under_faults(&self) -> Option<u64> {
        (self.operations_under_faults * 100).checked_div(self.operations)
    }

    /// The percentage of the runs in which no fault took effect.
    pub fn percent_without_faults(&self) -> u64 {
        (self.runs_without_faults * 100).div_ceil(self.runs.max(1))
    }

    /// Both percentages, as part of a sentence.
    pub fn summary(&self) -> String {
        let runs = format!("{} % of runs without a fault", self.percent_without_faults());
        match self.percent_under_faults() {
            Some(percent) => format!("{percent} % of operations under faults, {runs}"),
            None => runs,
        }
    }

    /// Warns if the faults missed the work, and names the key to change.
    ///
    /// A client waits during an outage, so even a long one meets few operations. A loss needs a write before the crash
    /// and a read after it. So the number of such `restarts`, if given, replaces the share of operations.
    pub(super) fn warning(&self, obstacle: Obstacle, restarts: Option<u64>) -> Option<String> {
        if self.runs < RUNS_LEAST {
            return None;
        }
        let (finding, otherwise) = match (restarts, self.percent_under_faults()) {
            _ if self.percent_without_faults() > FAULTLESS_MOST => (
                format!("no fault took effect in {} % of the runs", self.percent_without_faults()),
                "raise `limits.requests`, or the faults' `chance`",
            ),
            (Some(restarts), _) if restarts < self.runs.div_ceil(RUNS_A_RESTART_MOST) => (
                format!(
                    "only {} in {} runs came between a write and a read of it",
                    counted(restarts, "restart"),
                    self.runs
                ),
                "give the crashes `operations` and a short `lasts`, and read everything back at the end",
            ),
            (None, Some(percent)) if percent < UNDER_FAULTS_LEAST => (
                format!("only {percent} % of the operations met a fault"),
                "add faults, or raise `limits.safety` if the work outlasts it",
            ),
            _ => return None,
        };
        let remedy = match obstacle {
            Obstacle::NoTempo => "set `swarm.tempo = true`",
            Obstacle::FixedGaps => "leave out `every`, so that faults keep pace with the clients",
            Obstacle::FewOccurrences => "add a fault without `at` and `limit`",
            Obstacle::None => otherwise,
        };
        Some(format!("{finding}: {remedy}"))
    }
}
