//! Makes and runs the copies of a run for its liveness checks.
//!
//! The copies run only after the run itself has passed, so that a failure is reported in its simplest form.

use crate::draw::liveness::Check;
use crate::engine::{End, Engine, Observer, Phase};
use crate::finding::{Finding, FindingKind};
use crate::judge::Judge;
use contract::{NodeId, Observed};
use kernel::World;
use std::collections::BTreeSet;

/// The copies of one run that still have to run.
#[derive(Default)]
pub(super) struct Copies {
    waiting: Vec<Engine>,
    /// The oracles of the last copy, while the run's own facts can stand in for those of that copy.
    oracles: Option<CopyOracles>,
}

impl Observer for Copies {
    fn see(&mut self, facts: &[Observed]) {
        if let Some(oracles) = &mut self.oracles {
            oracles.judge.observe_all(facts);
        }
    }

    fn reach_check(&mut self, run: &Engine, check: Check) {
        let mut copy = run.clone();
        copy.become_check(check);
        self.waiting.push(copy);
    }
}

impl Copies {
    /// Lets the last copy's oracles read the facts of `run`, which has just been healed, if they will be the same.
    pub fn note_healing(&mut self, run: &Engine) {
        self.oracles = self.waiting.last().and_then(|copy| {
            let (world, core) = (copy.world(), copy.core());
            let is_same = (world.now(), world.fingerprint()) == (run.world().now(), run.world().fingerprint());
            let is_alike = is_same && copy.is_in_liveness_phase() && world.is_whole_around(&core);
            is_alike.then(|| CopyOracles { judge: copy.judge.clone(), core })
        });
    }

    /// Drops the last copy if its oracles have passed.
    pub fn end_slice(&mut self, run: &Engine) {
        // A copy beyond the budget ends by other rules, so it has to run.
        self.oracles.take_if(|_| run.is_beyond_budget());
        let Some(has_passed) = self.oracles.as_mut().and_then(|it| it.has_passed(run.world())) else { return };
        self.oracles = None;
        if has_passed {
            self.waiting.pop();
        }
    }

    /// Returns the first copy that fails, or else `run` with what the copies have found.
    pub fn check(self, mut run: Engine, mut run_out: impl FnMut(&mut Engine)) -> Engine {
        if !matches!(run.phase(), Phase::Over(End::Converged | End::Hopeless)) {
            return run;
        }
        for mut copy in self.waiting {
            run.announce(&format!("a liveness check continues a copy of the run from {}", copy.world().now()));
            run_out(&mut copy);
            run.judge.inherit_from_copy(&copy.judge);
            if !matches!(copy.phase(), Phase::Over(End::Converged | End::Hopeless)) {
                copy.findings.splice(0..0, run.findings.into_iter().filter(|it| it.kind.is_excuse()));
                return copy;
            }
            for finding in copy.findings {
                match finding.kind {
                    FindingKind::Excuse => run.findings.push(Finding { kind: FindingKind::ExcusedCheck, ..finding }),
                    FindingKind::UnexplainedStall if run.has_unexplained_stall() => {}
                    _ => run.findings.push(finding),
                }
            }
        }
        run
    }
}

/// Checks a copy without running it.
///
/// If nothing is broken outside its core when the safety phase ends, a copy has the same events as the run itself. Only
/// its oracles differ, since they excuse the nodes outside the core. So they read the run's facts. A copy that does not
/// pass that way is run after all, and its failure is reported as usual.
struct CopyOracles {
    judge: Judge,
    core: BTreeSet<NodeId>,
}

impl CopyOracles {
    /// Whether the copy would have passed, if it would be over at the end of this slice.
    fn has_passed(&mut self, world: &World) -> Option<bool> {
        if self.judge.violation().is_none() && !self.is_at_rest(world) {
            return None;
        }
        self.judge.finish();
        Some(self.judge.violation().is_none())
    }

    fn is_at_rest(&mut self, world: &World) -> bool {
        if !self.judge.is_settled() {
            return false;
        }
        if self.judge.panel.wants_files() {
            self.judge.observe_all(&Vec::from_iter(self.core.iter().filter_map(|node| world.listing(*node))));
        }
        self.judge.converged()
    }
}
