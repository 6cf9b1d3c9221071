//! Rewrites one segment at a time without its hidden records. Readers use the old edition until the new one is complete.

use super::{News, Store, StoreError};
use crate::budget::Budget;
use crate::segment::{Compacting, Dictionary};
use contract::Disk;

/// A compaction in progress.
#[derive(Clone, Debug)]
pub(super) struct Compaction {
    /// The segment's place in the catalog.
    index: usize,
    pub edition: Compacting,
}

impl Store {
    /// Continues the running compaction, or starts that of the next segment that has reached `compact_share`.
    pub(super) fn compact_candidate(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        for _ in 0..self.limits.checks_max {
            if budget.is_spent()
                || self.maintenance.compaction.is_some()
                || self.pass.as_ref().is_some_and(|it| it.is_waiting)
            {
                break;
            }
            let Some(&index) = self.candidates.range(self.turn..).next().or(self.candidates.first()) else { break };
            self.candidates.remove(&index);
            self.turn = index + 1;
            self.start_compaction(index, self.config.compact_share, budget, disk)?;
        }
        self.continue_compaction(budget, disk).map(drop)
    }

    /// Starts to rewrite a segment if at least `share` percent of its records are hidden and still on the disk.
    pub(super) fn start_compaction(
        &mut self,
        index: usize,
        share: u64,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<(), StoreError> {
        assert!(self.maintenance.compaction.is_none(), "one segment is compacted at a time");
        let is_hidden = |record| self.tombstones.is_hidden(record);
        let records = self.catalog.records(index);
        let is_much = |count: u64| count > 0 && count * 100 >= (records.end - records.start) * share;
        // The first count needs no file.
        let hidden = records.clone().filter(|record| is_hidden(*record)).count() as u64;
        if share > 0 && !is_much(hidden) {
            return Ok(());
        }
        if is_much(hidden) {
            budget.spend_on_entries((records.end - records.start) as usize);
        }
        let has_garbage = self.catalog.is_merged_with_garbage(index);
        let edition = self.catalog.read(index, self.metadata.next_seq, disk, |segment, disk| {
            let is_due = is_much(hidden) && is_much(segment.waste(is_hidden, disk)?);
            if !(is_due || share == 0 && (has_garbage || segment.has_trained_dictionary())) {
                if share == 0 {
                    segment.unload();
                }
                return Ok(None);
            }
            Ok(Some(Compacting::new(
                segment,
                &self.config.segments,
                Dictionary::standard(self.config.dictionary_bytes),
            )))
        });
        self.maintenance.compaction = edition?.flatten().map(|edition| Compaction { index, edition });
        Ok(())
    }

    /// Advances the running compaction, if there is one. Returns whether that has replaced its segment.
    pub(super) fn continue_compaction(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let running = self.maintenance.compaction.take_if(|_| !budget.is_spent());
        let Some(Compaction { index, mut edition }) = running else { return Ok(false) };
        let is_complete = self.catalog.read(index, self.metadata.next_seq, disk, |segment, disk| {
            edition.advance(segment, |record| self.tombstones.is_hidden(record), budget, disk)
        })?;
        let Some(is_complete) = is_complete else {
            self.note_damage(index);
            edition.draft.remove(disk)?;
            return Ok(false);
        };
        if is_complete && (self.needs_heads || !self.is_begun) {
            self.restart_log(budget, disk)?;
        }
        let group = self.catalog.group(index);
        // With budget left, both the edition and the restart of the log are complete.
        if budget.is_spent() {
            // A merged file is small, and is written at once.
            if group.len() == 1 {
                edition.spill(self.limits.buffered_max(), &self.catalog.folder, disk)?;
            }
            self.maintenance.compaction = Some(Compaction { index, edition });
            return Ok(false);
        }
        let (draft, sealed) = edition.finish();
        if !self.rewrite(&group, Some(sealed), &draft, budget, disk)? {
            self.note_damage(index);
            return Ok(false);
        }
        self.news.push(News::Compacted(self.catalog.id(index)));
        Ok(true)
    }
}
