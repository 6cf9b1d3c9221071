//! Judges a liveness copy without running it.
//!
//! If nothing is broken outside its core when the storm ends, a copy has the same events as the run itself. Only its
//! oracles differ, since they excuse the nodes outside the core. So they read the run's marks. A copy that does not pass
//! that way is run after all, and its failure is reported as usual.

use crate::judge::Judge;
use contract::{NodeId, Observed};
use kernel::World;
use std::collections::BTreeSet;

/// The oracles of a copy, which follow the original run.
#[derive(Clone)]
pub(crate) struct CopyOracles {
    pub(crate) judge: Judge,
    pub(crate) core: BTreeSet<NodeId>,
}

impl CopyOracles {
    /// Processes the run's next marks.
    pub(crate) fn observe(&mut self, marks: &[Observed]) {
        marks.iter().for_each(|mark| _ = self.judge.observe(mark));
    }

    /// Whether the copy would have passed, if it would be over at the end of this slice.
    pub(crate) fn has_passed(&mut self, world: &World) -> Option<bool> {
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
