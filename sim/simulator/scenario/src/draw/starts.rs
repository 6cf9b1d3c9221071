//! Decides which seeds of an application share their starts with others. See decision 0102.
//!
//! The first round of seeds has nobody to share with. The last seed of each later round keeps its brief outages, and
//! varies the starts themselves.

use crate::file::{FaultEntry, Limits, Scenario};
use kernel::{FaultKind, SEEDS_A_ROUND, SHARES};

impl Scenario {
    /// Whether the seed decides `swarm.starts`. It must not prolong an outage whose length the file states.
    pub(crate) fn draws_shared_starts(&self) -> bool {
        let is_stated = |fault: &FaultEntry| fault.is(FaultKind::is_crash) && (fault.scripted || fault.lasts.is_some());
        let is_open = self.limits.restart == Limits::default().restart && !self.faults.iter().any(is_stated);
        self.options.swarm.starts.is_none()
            && is_open
            && self.swarm.faults
            && self.draws_tempo()
            && self.kind.has_steps()
    }

    /// `swarm.starts` for a seed.
    pub fn shares_starts(&self, seed: u64) -> bool {
        let is_its_turn = seed >= SEEDS_A_ROUND && seed % SEEDS_A_ROUND < SHARES;
        let is_set_up = self.groups.iter().filter_map(|group| group.executable()).any(|it| it.start.is_set_up);
        !is_set_up && self.options.swarm.starts.unwrap_or_else(|| is_its_turn && self.draws_shared_starts())
    }
}
