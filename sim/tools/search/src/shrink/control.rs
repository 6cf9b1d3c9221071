//! Control runs: evidence that correct code can pass with less work than the scenario has.
//!
//! A scenario may need a minimum of work. If an oracle waits for a snapshot that is taken every 100 writes, a file with
//! one request shows the bug today and never converges once it is fixed. The bug cannot be switched off to find that
//! out, but the faults can. Where no run without faults passes, there is no evidence and the work stays.
//!
//! Work is reduced only if a control run finishes with half of that work, in half of `limits.liveness`.

use super::dimension::STEPS;
use crate::Effort;
use crate::run_limit::RunLimit;
use contract::time::Duration;
use scenario::engine::End;
use scenario::{Registry, Scenario};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// Seeds tried for one amount of work, because a bug may show in some runs without any fault.
const SEEDS: u64 = 3;

/// The work of a run, and the time that it gets before it is healed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Work {
    requests: u64,
    /// The nodes of each group.
    counts: Vec<usize>,
    safety: Duration,
}

fn requests(scenario: &Scenario) -> u64 {
    scenario.limits.requests.max((STEPS.count)(scenario) as u64)
}

/// Runs the controls of one search, each once.
pub struct Controls<'a> {
    registry: &'a Registry,
    limit: &'a RunLimit,
    /// The failing run without its faults.
    fault_free: Scenario,
    /// The earliest time at which the original scenario heals a run or a copy of it.
    healed_from: Duration,
    passed: Mutex<BTreeMap<Work, bool>>,
}

impl<'a> Controls<'a> {
    /// Controls for a run of `origin` whose draws are written out in `start`.
    pub fn new(origin: &Scenario, start: &Scenario, registry: &'a Registry, limit: &'a RunLimit) -> Self {
        let mut fault_free = start.fault_free();
        fault_free.swarm.liveness = false;
        // A control has as many requests as its candidate has steps.
        fault_free.limits.requests = requests(start);
        fault_free.set_steps(None);
        // The search moves to the very edge of what is accepted, so the edge needs a margin.
        fault_free.limits.liveness /= 2;
        let healed_from = if origin.swarm.liveness { origin.quiet() } else { start.limits.safety };
        Controls { registry, limit, fault_free, healed_from, passed: Mutex::default() }
    }

    /// Whether there is evidence that the candidate's work can be finished.
    pub fn vouch_for(&self, candidate: &Scenario) -> bool {
        let work = self.work(candidate);
        let original = self.work(&self.fault_free);
        if work == original {
            return true;
        }
        let unhurried = Work { safety: original.safety, ..work.clone() };
        if unhurried != original && !self.is_ample(&unhurried) {
            return false;
        }
        if work == unhurried && !Effort::of(candidate).shrinking.controls_each_amount {
            return true;
        }
        // A bug that needs no fault may fail the control too. Then the smaller controls of `is_ample` have to do.
        self.passes(&work) || (work == unhurried && !self.passes(&original))
    }

    fn work(&self, scenario: &Scenario) -> Work {
        let is_hurried = scenario.limits.safety < self.healed_from;
        Work {
            requests: requests(scenario),
            counts: scenario.groups.iter().map(|group| group.count).collect(),
            safety: if is_hurried { scenario.limits.safety } else { self.fault_free.limits.safety },
        }
    }

    /// Whether a run with one request passes, or one with at most half of these.
    fn is_ample(&self, work: &Work) -> bool {
        let powers = (0..u64::BITS).map(|power| 1 << power);
        let mut fewer = powers.take_while(|requests| *requests <= (work.requests / 2).max(1));
        fewer.any(|requests| self.passes(&Work { requests, ..work.clone() }))
    }

    fn passes(&self, work: &Work) -> bool {
        let known = || self.passed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(passed) = known().get(work) {
            return *passed;
        }
        let mut control = self.fault_free.clone();
        control.limits.requests = work.requests;
        control.limits.safety = work.safety;
        for (group, count) in control.groups.iter_mut().zip(&work.counts) {
            group.count = *count;
        }
        let mut ends = (0..SEEDS).filter_map(|seed| Some(self.limit.control_run(&control, self.registry, seed)?.end));
        // A control that does not finish is what this looks for, so it gets no second chance.
        let passed = ends.find(|end| !matches!(end, End::Violated | End::Panicked(_))) == Some(End::Converged);
        known().insert(work.clone(), passed);
        passed
    }
}
