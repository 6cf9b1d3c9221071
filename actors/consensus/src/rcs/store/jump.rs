//! The store's part of a restore; see [`crate::raft::restore`].

use super::sessions::Sessions;
use super::{Applied, Store};
use crate::rcs::message::{Operation, Refusal, Step};
use serde::{Deserialize, Serialize};

/// Where the counters went on after the latest restore; all 0 if there was none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Jump {
    /// The log index of the last command before it.
    pub(super) index: u64,
    /// The first revision after it. New leases and sessions have higher ids.
    pub(super) revision: u64,
}

impl Jump {
    /// Refuses to use a lease from the backup: it may have ended, or got other keys, in the lost history. Its keys stay
    /// until it expires, because its holder may trust it until then.
    pub(super) fn check_leases(self, operation: &Operation) -> Result<(), Refusal> {
        let is_old = |lease: &u64| (1..self.revision).contains(lease);
        let uses_old = match operation {
            Operation::Renew { lease } => is_old(lease),
            // Both branches count, or a campaign could find its own old lock and use that token again.
            Operation::Transact(transaction) => {
                let mut steps = transaction.then.iter().chain(&transaction.otherwise);
                steps.any(|step| matches!(step, Step::Put { lease, .. } if is_old(lease)))
            }
            _ => false,
        };
        if uses_old { Err(Refusal::NoLease) } else { Ok(()) }
    }
}

impl Store {
    /// Raises the revision and the ids to at least `floor`. Compacts the history, so that watchers start over, and ends
    /// all sessions, whose stored replies have old revisions.
    pub(crate) fn jump_to(&mut self, floor: u64) {
        self.revision = floor.max(self.revision.max(self.entry_id()) + 1);
        self.jump = Jump { index: self.applied, revision: self.revision };
        self.sessions = Sessions::default();
        self.compact_to(self.revision, &mut Applied::default());
        self.sweep(super::SLICE);
    }

    /// The first revision after the latest restore.
    pub(crate) fn jumped_to(&self) -> Option<u64> {
        (self.jump.revision > 0).then_some(self.jump.revision)
    }

    /// The unique id of the last command, and of the session or lease that it creates.
    pub(super) fn entry_id(&self) -> u64 {
        self.jump.revision + (self.applied - self.jump.index)
    }
}
