//! Removes deleted records from the disk.
//!
//! | place | removed by |
//! |---|---|
//! | the log | sealing the window |
//! | clusters and indexes | compacting the segment, which rewrites its merged file if it has one |
//! | a dictionary that 0.1.0 trained on messages | compressing its segments again with the standard one |
//! | drafts, and replaced files whose removal failed or is not durable | the sweep at the end |
//! | the spool of a repair, which has no name | the end of that repair; the sweep, if a power loss has brought its name back |

use super::entries::{Entry, Erased};
use super::{MESSAGES_LOG, News, SPOOL, Store, StoreError};
use crate::budget::Budget;
use crate::segment::{SegmentId, folder};
use contract::{Disk, Duration};
use log::{Failure, Names};

/// An erasure in progress.
#[derive(Clone, Debug)]
pub(super) struct Pass {
    /// It covers the deletions up to this message; 0 once it has skipped a damaged segment.
    seq: u64,
    segments: std::ops::Range<usize>,
    /// Whether it waits for a compaction to end. No other one starts meanwhile.
    pub is_waiting: bool,
}

impl Store {
    /// Compacts all segments in which at least `share` percent is hidden and still on the disk, and returns how many. With a
    /// share of 0, no file has a deleted record afterwards, except those of damaged segments. Also merges the files of
    /// small segments.
    ///
    /// # Errors
    /// A file cannot be read or written. Nothing is lost.
    pub fn compact_all(&mut self, share: u64, disk: &mut Disk<'_>) -> Result<usize, StoreError> {
        let budget = &mut Budget::unlimited();
        self.clear_log(budget, disk)?;
        while self.index_some(budget, disk)? {}
        let mut written = 0;
        for index in 0..self.catalog.len() {
            self.start_compaction(index, share, budget, disk)?;
            written += usize::from(self.continue_compaction(budget, disk)?);
        }
        while self.merge_segments(budget, disk)? {}
        self.sweep(disk)?;
        Ok(written)
    }

    /// Does the work of [`Store::compact_all`] with a share of 0 in steps of at most one rewritten segment. Starts over when
    /// `interval` has passed since it last finished, even across restarts.
    ///
    /// # Errors
    /// A file cannot be read or written. Nothing is lost.
    pub fn erase(&mut self, time_us: u64, interval: Duration, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
        self.erase_within(time_us, interval, &mut Budget::unlimited(), disk)
    }

    /// Like [`Store::erase`], but leaves the rest of a long step to [`Store::tend_briefly`].
    pub(crate) fn erase_briefly(
        &mut self,
        time_us: u64,
        interval: Duration,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<News>, StoreError> {
        self.erase_within(time_us, interval, &mut Budget(self.limits.step_work), disk)
    }

    fn erase_within(
        &mut self,
        time_us: u64,
        interval: Duration,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<News>, StoreError> {
        let last = self.metadata.erased;
        if self.pass.is_some() {
            // The pass must not go on after a segment that it has failed to rewrite.
            self.continue_pass(time_us, budget, disk).inspect_err(|_| self.pass = None)?;
        } else if last.seq < self.last() && Duration::from_micros(time_us.abs_diff(last.time_us)) >= interval {
            self.clear_log(budget, disk)?;
            let segments = 0..self.catalog.len() + usize::from(self.maintenance.sealing.is_some());
            self.pass = Some(Pass { seq: self.last(), segments, is_waiting: false });
        }
        Ok(self.news())
    }

    /// [`Store::erase`] has removed all that the messages up to this one delete.
    pub fn erased(&self) -> u64 {
        self.metadata.erased.seq
    }

    fn continue_pass(&mut self, time_us: u64, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        for _ in 0..self.limits.checks_max {
            // Its last segment may still be the window.
            let Some(pass) = self.pass.as_mut().filter(|pass| pass.segments.end <= self.catalog.len()) else { break };
            pass.is_waiting = self.maintenance.compaction.is_some();
            if pass.is_waiting || budget.is_spent() {
                break;
            }
            let Some(index) = pass.segments.next() else {
                let seq = pass.seq.max(self.metadata.erased.seq);
                self.pass = None;
                self.sweep(disk)?;
                return self.commit(vec![Entry::Erased(Erased { time_us, seq })], disk);
            };
            self.reinstate(index, disk)?;
            self.start_compaction(index, 0, budget, disk)?;
            if self.continue_compaction(budget, disk)? {
                break;
            }
            self.note_damage(index);
        }
        Ok(())
    }

    /// Voids the running pass if damage keeps it from rewriting this segment.
    pub(super) fn note_damage(&mut self, index: usize) {
        if let Some(pass) = self.pass.as_mut().filter(|pass| pass.segments.start == index + 1)
            && self.catalog.group(index).into_iter().any(|member| self.catalog.why(member).is_some())
        {
            pass.seq = 0;
        }
    }

    fn clear_log(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if self.has_leftovers || !self.is_begun || self.window.iter().any(|(_, hidden)| hidden.contains(&true)) {
            self.restart_log(budget, disk)?;
        }
        Ok(())
    }

    /// Durably removes all files that are no longer in use.
    fn sweep(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.cut_log(disk)?;
        let logs = Names::new(0).find(MESSAGES_LOG, disk).map_err(Failure::Refused)?;
        // `clear_log` has ensured that the log starts with a file.
        for name in logs.iter().filter(|name| name.first < self.log.start()) {
            disk.unlink(&name.to_string()).map_err(Failure::Refused)?;
        }
        folder::unlink(SPOOL, disk)?;
        // An unreadable manifest may name any dictionary.
        if self.catalog.lost().all(|loss| loss.shards.is_some()) {
            let used = self.catalog.dictionaries().into_keys().collect();
            self.catalog.folder.retain_dictionaries(&used, disk)?;
        }
        // The operator may be restoring segments that the catalog does not know.
        let is_spared = |id: SegmentId, path: &str| {
            self.maintenance.is_writing(path) || self.catalog.unknown_until(id.first_seq).is_some()
        };
        Ok(self.catalog.folder.retain(&self.catalog.ids(), is_spared, disk)?)
    }
}
