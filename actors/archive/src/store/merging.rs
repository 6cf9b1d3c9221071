//! Merges the files of small segments, and writes new editions of segments, whether they are merged or not.

use super::{Store, StoreError, catalog};
use crate::budget::Budget;
use crate::segment::{Draft, Sealed, Segment, SegmentId};
use contract::Disk;

/// The longest file that a merge makes. Compacting any of its segments writes all of it again.
const MERGED_BYTES_MAX: u64 = 8 << 20;

impl Store {
    /// Merges the next group of neighbouring segments that are small enough, and returns whether there was one.
    pub(super) fn merge_segments(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        // A compaction relies on its segment's edition, and segments that wait for the index must not miss their turn.
        let is_blocked = self.maintenance.compaction.is_some()
            || self.catalog.unindexed.iter().any(|index| self.catalog.why(*index).is_none());
        while self.is_begun
            && !is_blocked
            && !budget.is_spent()
            && self.unmerged + self.limits.merged_max <= self.catalog.len()
        {
            let group = Vec::from_iter(self.unmerged..self.unmerged + self.limits.merged_max);
            self.unmerged += 1;
            // An earlier release would remove a merged file. It refuses the log once that names an index.
            let is_ready = |index: &usize| {
                !self.catalog.folder.is_merged(self.catalog.id(*index))
                    && !self.catalog.unindexed.contains(index)
                    && self.catalog.why(*index).is_none()
            };
            let bytes = group.iter().map(|index| self.catalog.bytes(*index));
            if group.iter().all(is_ready) && bytes.sum::<u64>() <= MERGED_BYTES_MAX {
                self.rewrite(&group, None, &Draft::default(), budget, disk)?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Writes the next edition of these segments, with `changed` in place of one, and removes their old files.
    /// Returns false if one of them is damaged: its file must keep the name under which a backup has it.
    pub(super) fn rewrite(
        &mut self,
        group: &[usize],
        mut changed: Option<Sealed>,
        draft: &Draft,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<bool, StoreError> {
        let mut segments = Vec::new();
        for &index in group {
            let sealed = match changed.take_if(|changed| changed.manifest.id == self.catalog.id(index)) {
                None => self.catalog.read(index, self.metadata.next_seq, disk, |segment, disk| segment.copy(disk))?,
                changed => changed,
            };
            let Some(sealed) = sealed else { return Ok(false) };
            budget.spend_on_copy(self.catalog.bytes(index) as usize);
            segments.push(sealed);
        }
        let edition = self.catalog.write(&segments, draft, disk)?.edition;
        for &index in group {
            let new = SegmentId { edition, ..self.catalog.id(index) };
            let segment = catalog::retry_read(|| Segment::open(&self.catalog.folder, new, disk))??;
            self.catalog.replace(index, segment);
        }
        // The next sweep or start repeats a failed removal.
        let _ = self.catalog.folder.remove_replaced(&segments, disk);
        self.packed.retain(|(id, _), _| segments.iter().all(|old| old.manifest.id != *id));
        Ok(true)
    }
}
