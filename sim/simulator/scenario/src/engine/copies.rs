//! Liveness checks: copies of a run that heal only a core, which must converge while the rest stays broken.
//!
//! The copies run only after the run itself has passed, so that a failure is reported in its simplest form.

use super::{End, Engine, Phase};
use crate::draw::liveness::Check;
use crate::judge::Judge;
use crate::programs::node_logs::is_output_shown;
use crate::programs::system_calls::trace;
use contract::{NodeId, Observed};
use kernel::World;
use std::collections::{BTreeSet, VecDeque};

impl Engine {
    /// Makes a copy for a liveness check, to run later: heals the check's core and leaves the rest broken for good.
    pub(super) fn copy_for(&mut self, check: &Check) {
        // The operator would wait forever for the broken nodes, and the core may depend on a node with an empty disk.
        if self.world.operator().is_some_and(|operator| operator.is_busy()) || self.world.is_bootstrapping() {
            return;
        }
        // Taken out, so that the clone does not contain the earlier copies.
        let mut copies = std::mem::take(&mut self.copies);
        let mut copy = Engine {
            checks: VecDeque::new(),
            forks: VecDeque::new(),
            warnings: Vec::new(),
            slice: None,
            round: None,
            ..self.clone()
        };
        let core = self.scenario.leave_out(&check.core, &self.world.stricken(), self.world.damaged());
        copy.check = Some(Check { at: self.world.now(), core });
        copy.heal();
        copies.push(copy);
        self.copies = copies;
    }

    /// Runs the copies. The first one that fails replaces this run.
    pub(super) fn run_copies(&mut self) {
        for mut copy in std::mem::take(&mut self.copies) {
            self.announce(&format!("a liveness check continues a copy of the run from {}", copy.world.now()));
            copy.run_out();
            self.judge.calls.add_copy(&copy.judge.calls);
            for exit in &copy.judge.error_exits {
                exit.clone().add_to(&mut self.judge.error_exits);
            }
            self.judge.logs.inherit(&copy.judge.logs);
            match copy.phase {
                Phase::Over(End::Converged) => {}
                Phase::Over(End::Hopeless) => {
                    self.warnings.append(&mut copy.warnings);
                    self.judge.unexplained_stall = self.judge.unexplained_stall.take().or(copy.judge.unexplained_stall);
                }
                _ => {
                    copy.warnings.splice(0..0, self.warnings.drain(..));
                    *self = copy;
                    return;
                }
            }
        }
    }

    /// Says where another run begins, if output or system calls are shown.
    pub(super) fn announce(&self, what: &str) {
        if self.judge.calls.traced_node.is_some() || is_output_shown() {
            trace(format_args!("--- {what}"));
        }
    }

    /// This copy's oracles, if its events will be those of `original`, which has just been healed.
    pub(super) fn oracles_to_follow(&self, original: &World) -> Option<CopyOracles> {
        let core = self.core();
        let is_same = (self.world.now(), self.world.fingerprint()) == (original.now(), original.fingerprint());
        let is_alike = is_same && self.is_in_liveness_phase() && self.world.is_whole_around(&core);
        is_alike.then(|| CopyOracles { judge: self.judge.clone(), core })
    }

    /// Takes the last copy's oracles, and returns them if they still wait. Drops that copy if they have passed.
    pub(super) fn take_undecided_copy_oracles(&mut self) -> Option<CopyOracles> {
        let mut oracles = self.copy_oracles.take()?;
        if self.is_beyond_budget() {
            return None; // Such a copy ends by other rules, so it has to run.
        }
        let Some(has_passed) = oracles.has_passed(&self.world) else { return Some(oracles) };
        if has_passed {
            self.copies.pop();
        }
        None
    }

    /// Which core was healed on this copy, and when; `None` if this is not a copy.
    pub(super) fn setting(&self) -> Option<String> {
        let Check { at, core } = self.check.as_ref()?;
        let outside: BTreeSet<NodeId> = self.scenario.all_nodes().difference(core).copied().collect();
        let healed = self.scenario.names_of(core);
        let rest = match outside.is_empty() {
            true => String::new(),
            false => format!("; {} stays broken for good", self.scenario.names_of(&outside)),
        };
        Some(format!("judged on a copy of the run that was healed at {at}: {healed}{rest}"))
    }
}

/// Checks a copy without running it.
///
/// If nothing is broken outside its core when the safety phase ends, a copy has the same events as the run itself. Only
/// its oracles differ, since they excuse the nodes outside the core. So they read the run's facts. A copy that does not
/// pass that way is run after all, and its failure is reported as usual.
#[derive(Clone)]
pub(crate) struct CopyOracles {
    judge: Judge,
    core: BTreeSet<NodeId>,
}

impl CopyOracles {
    /// Processes the run's next facts.
    pub(crate) fn observe(&mut self, facts: &[Observed]) {
        for fact in facts {
            self.judge.observe(fact);
        }
    }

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
            self.observe(&self.core.iter().filter_map(|node| world.listing(*node)).collect::<Vec<_>>());
        }
        self.judge.converged()
    }
}
