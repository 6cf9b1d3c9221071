//! Schedules sealing, merging, compaction and indexing. A node does them in bounded steps, between which the stream goes on.
//!
//! No progress is durable: after a crash, the work starts again.

use super::accounts::Indexing;
use super::compaction::Compaction;
use super::window::Window;
use super::{News, Store, StoreError};
use crate::budget::Budget;
use crate::segment::{Sealing, SegmentError};
use contract::Disk;

/// A step does at least this multiple of the work that new messages have added. So a window at most doubles while it is sealed.
const PACE: usize = 2;

/// The work in progress.
#[derive(Clone, Debug, Default)]
pub(super) struct Maintenance {
    pub sealing: Option<Sealing>,
    /// What is not yet freed of the last window.
    pub retired: Window,
    /// The segment of that window, until the table of accounts has its rows.
    pub unindexed: Option<usize>,
    /// The last checkpoint, until the log is cut before it.
    pub uncut: Option<u64>,
    pub compaction: Option<Compaction>,
    pub indexing: Indexing,
    /// The cost of sealing the messages that were taken since the last step.
    pub new_work: usize,
    /// The last retry has left out the damaged segments before this one.
    untried_before: usize,
    /// Whether the last step ran out of budget.
    is_unfinished: bool,
}

impl Maintenance {
    /// Whether this file belongs to a segment that is being written.
    pub fn is_writing(&self, path: &str) -> bool {
        self.sealing.as_ref().is_some_and(|it| it.draft.has(path))
            || self.compaction.as_ref().is_some_and(|it| it.edition.draft.has(path))
    }
}

impl Store {
    /// Makes a segment of the new messages if there are enough, reinstates segments that were restored, and compacts one that
    /// has reached `compact_share`. Also does a step of indexing and merging. Call it after [`Store::add`], when its news have been told.
    ///
    /// # Errors
    /// A file cannot be written. Nothing is lost.
    pub fn tend(&mut self, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
        self.tend_within(&mut Budget::unlimited(), disk)
    }

    /// Does a bounded part of [`Store::tend`]. Repeat it while the store [needs it](Store::needs_tending).
    pub fn tend_briefly(&mut self, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
        self.tend_within(&mut Budget(self.limits.step_work.max(PACE * self.maintenance.new_work)), disk)
    }

    /// Whether a node would do another step of maintenance without waiting for a batch.
    pub fn needs_tending(&self) -> bool {
        !self.admits_repairs()
            || self.maintenance.is_unfinished
            || self.maintenance.compaction.is_some()
            || self.maintenance.uncut.is_some()
    }

    /// Repairs must not fill the window faster than it is sealed, so they wait for maintenance after each message.
    pub(crate) fn admits_repairs(&self) -> bool {
        self.maintenance.new_work == 0 && self.maintenance.sealing.is_none()
    }

    fn tend_within(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
        self.maintenance.new_work = 0;
        self.retire_window(budget, disk)?;
        if (self.maintenance.sealing.is_some() || self.is_window_full()) && self.restart_log(budget, disk)? {
            let lost = self.catalog.quarantined();
            if let Some(turn) = self.catalog.len().checked_rem(lost.len()) {
                self.reinstate(lost[turn], disk)?;
            }
        }
        self.merge_segments(budget, disk)?;
        self.merge_runs(disk)?;
        self.compact_candidate(budget, disk)?;
        self.index_some(budget, disk)?;
        self.read_again(disk)?;
        self.maintenance.is_unfinished = budget.is_spent();
        Ok(self.news())
    }

    /// Does the part of [`Store::tend`] that must go on while no message arrives, and tries one segment that a retry left out.
    pub(crate) fn tend_quarantine(&mut self, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
        let untried = self.catalog.quarantined().into_iter().rfind(|index| *index < self.maintenance.untried_before);
        if let Some(index) = untried {
            self.maintenance.untried_before = index;
            self.reinstate(index, disk)?;
        } else {
            self.read_again(disk)?;
        }
        Ok(self.news())
    }

    /// Tries the quarantined segments, less and less often. The disk may recover by itself, and their turn may be days away.
    fn read_again(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if !self.catalog.is_retry_due() {
            return Ok(());
        }
        // Finding damage takes a long read. So once a segment is still damaged, older damaged ones are tried one by one.
        let mut still_damaged = None;
        for index in self.catalog.quarantined().into_iter().rev() {
            let is_damaged = |store: &Store| matches!(store.catalog.why(index), Some(SegmentError::Damaged(_)));
            if !(still_damaged.is_some() && is_damaged(self)) {
                self.reinstate(index, disk)?;
                still_damaged = still_damaged.or(is_damaged(self).then_some(index));
            }
        }
        self.maintenance.untried_before = still_damaged.unwrap_or(0);
        Ok(())
    }
}
