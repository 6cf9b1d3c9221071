//! Makes the starts of executables cheaper, because they are most of what a run costs. See decision 0102.

use crate::world::{FIRST_STARTS, World};
use contract::{NodeId, ProcessId};

const SECOND: u64 = 1_000_000_000;
/// Few runs have a start at the same later second.
const SHARED_UNTIL: u64 = 60 * SECOND;
/// A node that may crash this often in a run needs no limit.
const CRASHES_AMPLE: u32 = 8;

impl World {
    /// Lets these servers start only at whole seconds, so that other runs have the same starts. Call it before the first event.
    pub fn share_starts(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            self.servers.get_or_insert_default().sharing.extend(self.topology.on(*node).iter());
        }
    }

    pub(crate) fn shares_start(&self, process: ProcessId, at: u64) -> bool {
        at <= SHARED_UNTIL && self.servers.as_ref().is_some_and(|servers| servers.sharing.contains(&process))
    }

    /// When a process starts that could do so at `earliest`. No two of its starts have the same time.
    pub(crate) fn start_time(&self, process: ProcessId, earliest: u64) -> u64 {
        let state = &self.processes[process];
        match state.incarnation {
            _ if !self.shares_start(process, earliest) => earliest,
            0 if earliest <= FIRST_STARTS => FIRST_STARTS,
            _ => earliest.max(state.started + 1).next_multiple_of(SECOND),
        }
    }

    /// Allows a node this many more crashes that no file lists.
    pub fn limit_crashes(&mut self, node: NodeId, most: u32) {
        if most < CRASHES_AMPLE {
            self.servers.get_or_insert_default().crash_limits.insert(node, (most, 0));
        }
    }

    /// Whether a node can afford a drawn crash. With `bits`, only a share of the crashes come, so that the first ones do
    /// not use up the limit in every run.
    pub(crate) fn affords_crash(&self, node: NodeId, bits: Option<u64>) -> bool {
        let Some(&(most, used)) = self.servers.as_ref().and_then(|it| it.crash_limits.get(&node)) else { return true };
        used < most && bits.is_none_or(|bits| bits % u64::from(CRASHES_AMPLE) <= most.into())
    }

    pub(crate) fn count_crash(&mut self, node: NodeId) {
        if let Some((_, used)) = self.servers.as_mut().and_then(|it| it.crash_limits.get_mut(&node)) {
            *used += 1;
        }
    }
}
