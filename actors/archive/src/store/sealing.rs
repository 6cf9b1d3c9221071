//! Turns the window into a segment.
//!
//! Clusters are compressed and written in steps, while the window takes further messages. The step that catches up with them
//! does the rest, so the log is only ever cut when all of its messages are in segments:
//!
//! | part of the last step | if the process ends before it |
//! |---|---|
//! | 1. the segment is completed | the log has all its messages, and the next start seals them again |
//! | 2. what was hidden in the window is hidden in the segment | the same messages hide it again |
//! | 3. the table of accounts gets its rows | the segment is indexed later, and searched until then |
//! | 4. the log goes on from here | that is done before the next message is taken |
//!
//! If that step has no budget left, later ones cut the log and add the rows.

use super::window::Window;
use super::{News, Store, StoreError, catalog};
use crate::budget::Budget;
use crate::segment::{Dictionary, Sealing, Segment, SegmentError};
use contract::Disk;

/// A window is sealed early once it has this many bytes for each message that it could hold, within the next two bounds.
const MESSAGE_BYTES: usize = 8 << 10;
const WINDOW_BYTES_MIN: usize = 16 << 20;
const WINDOW_BYTES_MAX: usize = 1 << 30;
/// The same for records, with which the last step of sealing grows.
const MESSAGE_RECORDS: usize = 3;
const WINDOW_RECORDS_MIN: usize = 30_000;

impl Store {
    /// Makes a segment of the messages that are in none yet, if there are any.
    ///
    /// # Errors
    /// A file cannot be written. Nothing is lost.
    pub fn seal(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if self.window.len() > 0 {
            self.restart_log(&mut Budget::unlimited(), disk)?;
        }
        Ok(())
    }

    pub(super) fn is_window_full(&self) -> bool {
        let messages = self.config.window_messages;
        self.window.len() >= messages
            || self.window.bytes() >= messages.saturating_mul(MESSAGE_BYTES).clamp(WINDOW_BYTES_MIN, WINDOW_BYTES_MAX)
            || self.window.records >= messages.saturating_mul(MESSAGE_RECORDS).max(WINDOW_RECORDS_MIN)
            || self.window.repair_bytes >= self.limits.repair_bytes
            || self.accounts.changed_statuses() > self.limits.marked_max
    }

    /// Seals the window and cuts the log. Returns false if the budget runs out first: maintenance then does the rest.
    pub(super) fn restart_log(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let Some(first_seq) = self.window.iter().next().map(|(first, _)| first.seq) else {
            return self.begin_window(disk).map(|()| true);
        };
        let mut sealing = self.maintenance.sealing.take().unwrap_or_else(|| {
            Sealing::new((*self.config.segments).clone(), Dictionary::standard(self.config.dictionary_bytes), first_seq)
        });
        if !sealing.advance(&self.window, budget)? {
            sealing.spill(self.limits.buffered_max(), &self.catalog.folder, disk)?;
            self.maintenance.sealing = Some(sealing);
            return Ok(false);
        }
        budget.spend_on_entries(self.window.records + self.window.rows.len());
        self.retire_window(&mut Budget::unlimited(), disk)?;
        self.publish(sealing, disk)?;
        if budget.is_spent() {
            self.write_checkpoint(disk)?;
        } else {
            self.index_retired(disk)?;
            self.begin_window(disk)?;
            self.maintenance.retired.release(budget);
        }
        Ok(true)
    }

    /// Goes on with what the last step of sealing has left undone.
    pub(super) fn retire_window(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if self.maintenance.uncut.is_some() {
            budget.spend_on_copy(self.maintenance.retired.bytes());
            self.cut_log(disk)?;
        }
        if self.maintenance.unindexed.is_some() && !budget.is_spent() {
            budget.spend_on_entries(self.maintenance.retired.rows.len());
            self.index_retired(disk)?;
            self.log_table(disk)?;
        }
        self.maintenance.retired.release(budget);
        Ok(())
    }

    fn index_retired(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let Some(index) = self.maintenance.unindexed.take() else { return Ok(()) };
        let rows = std::mem::take(&mut self.maintenance.retired.rows);
        self.add_to_index(&[index], &rows, disk)
    }

    fn publish(&mut self, sealing: Sealing, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        let (draft, sealed) = sealing.finish(self.metadata.next_record);
        if self.catalog.len() == 0 {
            // Creates the log of deletions. Without it, each reader would have to check that there were none.
            self.tombstones.checkpoint(disk)?;
        }
        let id = self.catalog.write(&[sealed], &draft, disk)?;
        let (segment, hidden) = catalog::retry_read(|| {
            let mut segment = Segment::open(&self.catalog.folder, id, disk)?;
            let hidden = hidden_in(&self.window, &mut segment, disk)?;
            Ok((segment, hidden))
        })??;
        // The tombstones must be durable before `begin_window` cuts the messages that caused them.
        self.hide_records(&hidden, disk)?;
        let index = self.catalog.len();
        self.candidates.insert(index);
        self.metadata.next_record = segment.manifest().records().end;
        self.catalog.push(segment);
        self.catalog.unindexed.insert(index);
        self.maintenance.unindexed = Some(index);
        self.maintenance.retired = std::mem::take(&mut self.window);
        self.news.push(News::Sealed(id));
        Ok(())
    }
}

/// The numbers of the window's hidden records, in the segment that it has become.
fn hidden_in(window: &Window, segment: &mut Segment, disk: &mut Disk<'_>) -> Result<Vec<u64>, SegmentError> {
    let mut hidden = Vec::new();
    for (message, records) in window.iter().filter(|(_, records)| records.contains(&true)) {
        let first = segment.first_record(message.seq, disk)?;
        let marked = records.iter().zip(first..).filter(|(is_hidden, _)| **is_hidden);
        hidden.extend(marked.map(|(_, record)| record));
    }
    Ok(hidden)
}
