//! The released forms of `bisect`, `checkout`, `compare`, `detection` and `prove`.

use crate::bisect::{self, Commit, Progress};
use crate::checkout::Checkout;
use crate::compare::worlds::Column;
use crate::crash_points;
use crate::detection::{self, Detection, Search};
use crate::prove::{self, Check, FixClaim, Proof};
use contract::{Duration, Time};
use explain::story::{Divergence, Transcript};
use kernel::{FaultCount, FaultKind};
use scenario::draw::Drawn;
use scenario::file::Strategy;
use scenario::internal::{Model, RunResult, RunSetup};
use scenario::verdict::Verdict;
use scenario::{DefectInfo, Registry, Scenario};
use std::collections::BTreeMap;
use std::ops::Range;

/// A planted defect with its scenario.
pub type Case = (DefectInfo, Scenario);

/// A failure that is said to be fixed, and how thoroughly to check that.
pub struct Claim<'a> {
    pub registry: &'a Registry,
    pub scenario: Scenario,
    pub loose: Scenario,
    pub own: Verdict,
    pub before: String,
    pub before_name: &'a str,
    pub runs: u64,
    pub reviewed: &'a [String],
    pub crashes: &'a crash_points::Options,
    pub cargo: &'a [String],
}

impl Claim<'_> {
    fn typed(&self) -> FixClaim<'_> {
        let &Claim { registry, before_name, runs, reviewed, crashes, cargo, .. } = self;
        let [scenario, loose] = [&self.scenario, &self.loose].map(Model::from);
        let own = RunResult::from(&self.own);
        let before = self.before.clone();
        FixClaim { registry, scenario, loose, own, before, before_name, runs, reviewed, crashes, cargo }
    }
}

impl bisect::Search {
    pub fn run(
        &mut self,
        commits: &[Commit],
        checkout: &Checkout,
        scenario: &Scenario,
        seeds: Range<u64>,
        tell: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), String> {
        self.narrow_down(commits, checkout, &scenario.into(), seeds, tell)
    }
}

impl Checkout {
    pub fn open(scenario: &Scenario, cargo: &[String]) -> Result<Checkout, String> {
        Checkout::for_scenario(&scenario.into(), cargo)
    }
}

#[doc(hidden)]
pub fn divergence(
    scenario: &Scenario,
    seed: u64,
    commit: &str,
    cargo: &[String],
    transcript: &Transcript,
) -> Result<Option<Divergence>, String> {
    crate::checkout::divergence_at(&scenario.into(), seed, commit, cargo, transcript)
}

pub fn restrict(drawn: &mut Drawn, attempted: &[(FaultKind, FaultCount)]) {
    let mut setup = RunSetup::from(&*drawn);
    crate::compare::worlds::keep_attempted(&mut setup, attempted);
    for (spec, slot) in drawn.settings.faults.iter_mut().zip(setup.slots) {
        spec.limit = slot.limit;
        spec.after = None;
    }
}

pub fn reliefs(drawn: &Drawn) -> Vec<(&'static str, Time)> {
    crate::compare::worlds::fault_ends(&drawn.into())
}

pub fn simulate(
    name: &'static str,
    scenario: &Scenario,
    drawn: &Drawn,
    registry: &Registry,
    reliefs: &[(&str, Time)],
) -> Column {
    let unlimited = crate::run_limit::RunLimit::new(contract::Duration::ZERO);
    crate::compare::worlds::simulated_column(name, &scenario.into(), &drawn.into(), registry, reliefs, &unlimited).0
}

pub fn calibrate(drawn: &mut Drawn, times: &BTreeMap<String, Vec<u64>>) -> String {
    crate::compare::worlds::apply_times(&mut drawn.settings, times)
}

pub fn detect(
    search: Search,
    scenario: &Scenario,
    strategy: Strategy,
    registry: &Registry,
    shrink: Option<Duration>,
    jobs: usize,
) -> Result<Detection, String> {
    crate::detection::search_ranges(search, &scenario.into(), strategy, registry, shrink, jobs)
}

pub fn pairs(cases: &[Case], count: usize) -> Vec<Case> {
    let cases: Vec<_> = cases.iter().map(|(defect, scenario)| (*defect, scenario.into())).collect();
    detection::draw_pairs(&cases, count).into_iter().map(|(defect, model)| (defect, model.into())).collect()
}

impl detection::Search {
    pub fn new(scenario: &Scenario, strategy: Strategy, ranges: u64, budget: u64) -> Search {
        detection::Search::of(&scenario.into(), strategy, ranges, budget)
    }
}

impl Proof {
    pub fn advance(
        &mut self,
        claim: &Claim<'_>,
        tell: &mut dyn FnMut(prove::Progress<'_>),
    ) -> Result<Option<&Check>, String> {
        self.check_next(&claim.typed(), tell)
    }

    pub fn sentence(&self, claim: &Claim<'_>) -> String {
        self.conclusion(claim.runs)
    }
}
