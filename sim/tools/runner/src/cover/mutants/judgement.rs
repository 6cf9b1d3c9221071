//! Keeps apart what found a mutant: a failing run, a sweep's report, or a test.

use super::reading::Reading;
use super::suite::Tested;
use super::trial::Outcome;
use serde::{Deserialize, Serialize};

/// All that is known about a mutant. A stored [`Outcome`] reads as one without report and tests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Judgement {
    /// What the runs of its sweep showed.
    #[serde(flatten)]
    pub outcome: Outcome,
    /// Why the sweep was vacuous with the mutant, and not without.
    #[serde(default)]
    pub reported: Option<String>,
    /// The result of its crate's tests; `None` if they did not run.
    #[serde(default)]
    pub tests: Option<Tested>,
    /// Where the story of its failure has the faulty event; `None` if the failure was not explained.
    #[serde(default)]
    pub reading: Option<Reading>,
}

/// How many of some mutants were found in which way. Each counts once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Finds {
    /// Those with a failing run or a report.
    pub found_by_sweeps: usize,
    /// Those of them that have only a report.
    pub reported: usize,
    /// Those that sweeps missed and a test found.
    pub found_by_tests: usize,
    /// Those that nothing found.
    pub survived: usize,
    /// The survivors on which no tests ran.
    pub untested: usize,
}

impl Judgement {
    /// Whether a run failed, or the sweep reported something.
    pub fn is_found_by_sweep(&self) -> bool {
        self.outcome.found.is_some() || self.reported.is_some()
    }

    /// The test that found it.
    pub fn failed_test(&self) -> Option<&str> {
        self.tests.as_ref()?.found.as_deref()
    }
}

impl Finds {
    /// Adds up judgements.
    pub fn of<'j>(judgements: impl IntoIterator<Item = &'j Judgement>) -> Finds {
        let mut finds = Finds::default();
        for judgement in judgements {
            if judgement.is_found_by_sweep() {
                finds.found_by_sweeps += 1;
                finds.reported += usize::from(judgement.outcome.found.is_none());
            } else if judgement.failed_test().is_some() {
                finds.found_by_tests += 1;
            } else {
                finds.survived += 1;
                finds.untested += usize::from(judgement.tests.is_none());
            }
        }
        finds
    }
}
