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
use crate::segment::{Dictionary, folder};
use contract::{Disk, Duration};
use journal::{Failure, Names};

/// An erasure in progress.
#[derive(Clone, Debug)]
pub(super) struct Pass {
    /// It covers the deletions up to this message; 0 once it has skipped a damaged segment.
    seq: u64,
    segments: std::ops::Range<usize>,
}

impl Store {
    /// Compacts all segments in which at least `share` percent is hidden and still on the disk, and returns how many. With a
    /// share of 0, no file has a deleted record afterwards, except those of damaged segments. Also merges the files of
    /// small segments.
    ///
    /// # Errors
    /// A file cannot be read or written. Nothing is lost.
    pub fn compact_all(&mut self, share: u64, disk: &mut Disk<'_>) -> Result<usize, StoreError> {
        self.clear_log(disk)?;
        while self.index_some(disk)? {}
        let mut written = 0;
        for index in 0..self.catalog.len() {
            written += usize::from(self.compact(index, share, disk)?);
        }
        while self.merge_segments(disk)? {}
        self.sweep(disk)?;
        Ok(written)
    }

    /// Does the work of [`Store::compact_all`] with a share of 0 in steps of at most one rewritten segment. Starts over when
    /// `interval` has passed since it last finished, even across restarts.
    ///
    /// # Errors
    /// A file cannot be read or written. Nothing is lost.
    pub fn erase(&mut self, time_us: u64, interval: Duration, disk: &mut Disk<'_>) -> Result<Vec<News>, StoreError> {
        let last = self.metadata.erased;
        if let Some(pass) = self.pass.take() {
            self.continue_pass(pass, time_us, disk)?;
        } else if last.seq < self.last() && Duration::from_micros(time_us.abs_diff(last.time_us)) >= interval {
            self.clear_log(disk)?;
            self.pass = Some(Pass { seq: self.last(), segments: 0..self.catalog.len() });
        }
        Ok(self.news())
    }

    /// [`Store::erase`] has removed all that the messages up to this one delete.
    pub fn erased(&self) -> u64 {
        self.metadata.erased.seq
    }

    fn continue_pass(&mut self, mut pass: Pass, time_us: u64, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        for _ in 0..self.limits.checks_max {
            let Some(index) = pass.segments.next() else {
                self.sweep(disk)?;
                return self.commit(vec![Entry::Erased(Erased { time_us, seq: pass.seq.max(self.erased()) })], disk);
            };
            self.reinstate(index, disk)?;
            if self.compact(index, 0, disk)? {
                break;
            }
            if self.catalog.group(index).into_iter().any(|member| self.catalog.why(member).is_some()) {
                pass.seq = 0;
            }
        }
        self.pass = Some(pass);
        Ok(())
    }

    /// Compacts the next segment that has reached `compact_share`.
    pub(super) fn compact_candidate(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        for _ in 0..self.limits.checks_max {
            let Some(&index) = self.candidates.range(self.turn..).next().or(self.candidates.first()) else { break };
            self.candidates.remove(&index);
            self.turn = index + 1;
            if self.compact(index, self.config.compact_share, disk)? {
                break;
            }
        }
        Ok(())
    }

    fn clear_log(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if self.has_leftovers || !self.is_begun || self.window.iter().any(|(_, hidden)| hidden.contains(&true)) {
            self.restart_log(disk)?;
        }
        Ok(())
    }

    pub(super) fn restart_log(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        if self.window.len() == 0 { self.begin_window(disk) } else { self.seal(disk) }
    }

    /// Rewrites a segment if at least `share` percent of its records are hidden and still on the disk.
    fn compact(&mut self, index: usize, share: u64, disk: &mut Disk<'_>) -> Result<bool, StoreError> {
        let is_hidden = |record| self.tombstones.is_hidden(record);
        let records = self.catalog.records(index);
        let is_much = |count: u64| count > 0 && count * 100 >= (records.end - records.start) * share;
        // The first count needs no file.
        let hidden = records.clone().filter(|record| is_hidden(*record)).count() as u64;
        if share > 0 && !is_much(hidden) {
            return Ok(false);
        }
        let has_garbage = self.catalog.is_merged_with_garbage(index);
        let compacted = self.catalog.read(index, self.metadata.next_seq, disk, |segment, disk| {
            let is_due = is_much(hidden) && is_much(segment.waste(is_hidden, disk)?);
            if !(is_due || share == 0 && (has_garbage || segment.has_trained_dictionary())) {
                if share == 0 {
                    segment.unload();
                }
                return Ok(None);
            }
            let dictionary = Dictionary::standard(self.config.dictionary_bytes);
            segment.compact_with(&self.config.segments, dictionary, is_hidden, disk).map(Some)
        });
        let Some(compacted) = compacted?.flatten() else { return Ok(false) };
        if self.needs_heads || !self.is_begun {
            self.restart_log(disk)?;
        }
        if !self.rewrite(&self.catalog.group(index), Some(compacted), disk)? {
            return Ok(false);
        }
        self.news.push(News::Compacted(self.catalog.id(index)));
        Ok(true)
    }

    /// Durably removes all files that are no longer in use.
    fn sweep(&mut self, disk: &mut Disk<'_>) -> Result<(), StoreError> {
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
        Ok(self.catalog.folder.retain(&self.catalog.ids(), disk)?)
    }
}
