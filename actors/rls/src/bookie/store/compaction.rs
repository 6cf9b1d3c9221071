//! Frees the space of trimmed ledgers. The journal can only be cut at its start, so needed records move to its end first.

use super::{BATCH_BYTES, Limits, RecordSlot, Store, leaves_room_to_start};
use crate::limits::OVERHEAD;
use crate::message::LedgerId;
use contract::Disk;
use log::{Failure, Reserve};
use std::collections::BTreeMap;

/// Less garbage than this is never worth a new file.
const GARBAGE_MIN: u64 = 2_048;
/// When space is short, up to this many bytes are moved to free one. Otherwise it is one for one.
const MOVED_PER_FREED_MAX: u64 = 32;
/// The most that one step moves, so that a bookie is not silent for long.
pub(super) const STEP_ENTRIES: u64 = 20_000;
const STEP_BYTES: u64 = 16 << 20;

impl RecordSlot {
    /// The size of the record's entry. Its `confirmed` is taken to be as long as its LSN.
    pub(super) fn bytes(&self, ledger: LedgerId, lsn: u64) -> u64 {
        let len = self.len as u64;
        let mut bytes = 1 + len;
        for number in [u64::from(ledger.log), ledger.epoch, ledger.roll, lsn, lsn, self.producer, self.number, len] {
            bytes += match number {
                0..=250 => 1,
                251..=0xffff => 3,
                0x1_0000..=0xffff_ffff => 5,
                _ => 9,
            };
        }
        bytes
    }
}

impl Store {
    /// The bytes after which a write should end. A file that outgrows the reserve cannot be compacted on a full disk.
    pub(crate) fn write_bytes_max(disk: &mut Disk<'_>) -> usize {
        usize::try_from(Reserve::size(disk) / 8).unwrap_or(usize::MAX).max(1)
    }

    /// Whether a file can still be moved after `bytes` more. It has up to half of the reserve and one write, and the last
    /// write must fit twice.
    pub(crate) fn leaves_room_to_compact(bytes: u64, disk: &mut Disk<'_>) -> bool {
        let kept = Reserve::size(disk) / 4 * 3;
        disk.space().map_or(true, |space| space.free >= bytes + kept)
    }

    /// Turns a ledger's records before `start` into garbage, and returns whether it had any. A restart brings back those
    /// that are still in the journal.
    pub(crate) fn shorten(&mut self, ledger: LedgerId, start: u64) -> bool {
        let Some(kept) = self.index.ledgers.get_mut(&ledger) else { return false };
        if kept.records.range(..start).next().is_none() {
            return false;
        }
        kept.records = kept.records.split_off(&start);
        kept.bytes = kept.records.iter().map(|(lsn, held)| held.bytes(ledger, *lsn)).sum();
        match kept.records.values().map(|held| held.entry).min() {
            Some(oldest) => kept.oldest = oldest,
            None => _ = self.index.ledgers.remove(&ledger),
        }
        self.dirty_until = self.log.next();
        true
    }

    /// Frees some space, and returns whether it got further. Does not take long, so call it again and again.
    ///
    /// Old files without needed records go at once. Records are moved if half of the journal's bytes are garbage, and much
    /// earlier on a disk that is nearly full.
    ///
    /// # Errors
    /// Those of the journal.
    pub fn compact(&mut self, disk: &mut Disk<'_>) -> Result<bool, Failure> {
        self.compact_within(Limits::USUAL, disk)
    }

    pub(in crate::bookie) fn compact_within(&mut self, limits: Limits, disk: &mut Disk<'_>) -> Result<bool, Failure> {
        if !self.notes.is_empty() && Reserve::room(disk) > 0 {
            self.save_state(disk)?;
        }
        let Some(file) = self.log.oldest_file().filter(|file| file.start < self.dirty_until) else { return Ok(false) };
        let live: u64 = self.index.ledgers.values().map(|kept| kept.bytes).sum();
        let garbage = self.log.bytes().saturating_sub(live);
        if garbage < GARBAGE_MIN {
            return Ok(false);
        }
        if self.first_needed() < file.end {
            let is_short = Reserve::room(disk) < Reserve::size(disk).max(2 * BATCH_BYTES as u64);
            let worthwhile = if is_short { live / MOVED_PER_FREED_MAX } else { live };
            if garbage < worthwhile {
                return Ok(false);
            }
            let Some(entries) = self.entries_to_move(file.end, limits.step_entries, disk) else { return Ok(false) };
            self.leave_file(file.end, disk)?;
            self.move_to_end(&entries, disk)?;
        } else {
            self.leave_file(self.first_needed(), disk)?;
        }
        let cut = self.first_needed();
        assert!(cut > file.start, "each step makes progress");
        // The entries before the cut may hold the only copy of the disk's id, a seal or a trim.
        self.save_state(disk)?;
        self.log.cut_before(cut, disk)?;
        Ok(true)
    }

    /// No entry before this one is a needed record.
    fn first_needed(&self) -> u64 {
        self.index.ledgers.values().map(|kept| kept.oldest).min().unwrap_or(self.log.next())
    }

    /// Begins a new file if the current one ends at `end`. Anything appended to that one would keep it on the disk.
    fn leave_file(&mut self, end: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
        if end == self.log.next() { self.log.cut_before(self.log.start(), disk) } else { Ok(()) }
    }

    /// The oldest needed records, as many as one step moves. `None` if those before `file_end` do not all fit on the disk:
    /// moving only some would use up the reserve, and free nothing.
    fn entries_to_move(&self, file_end: u64, step_entries: u64, disk: &mut Disk<'_>) -> Option<Vec<u64>> {
        let start = self.log.start();
        let horizon = file_end.max(start + ((self.dirty_until - start) / 2).min(step_entries));
        let mut sizes = BTreeMap::new();
        for (ledger, kept) in self.index.ledgers.iter().filter(|(_, kept)| kept.oldest < horizon) {
            for (lsn, held) in kept.records.iter().filter(|(_, held)| held.entry < horizon) {
                sizes.insert(held.entry, held.bytes(*ledger, *lsn));
            }
        }
        let free = disk.space().map_or(u64::MAX, |space| space.free);
        let needed: u64 = sizes.range(..file_end).map(|(_, bytes)| bytes).sum();
        let largest = sizes.range(..file_end).map(|(_, bytes)| bytes + OVERHEAD as u64).max().unwrap_or(0);
        if !leaves_room_to_start(needed, largest, disk) {
            return None;
        }
        let mut budget = needed.max(free / 4).min(STEP_BYTES);
        let mut entries = Vec::new();
        for (entry, bytes) in sizes.into_iter().take(step_entries as usize) {
            let Some(left) = budget.checked_sub(bytes) else { break };
            budget = left;
            entries.push(entry);
        }
        Some(entries)
    }

    /// The most bytes that are moved with one write. Writes get smaller as the disk fills, because each must fit twice.
    fn move_bytes_max(disk: &mut Disk<'_>) -> usize {
        let free = disk.space().map_or(u64::MAX, |space| space.free);
        BATCH_BYTES.min(Store::write_bytes_max(disk)).min(usize::try_from(free / 4).unwrap_or(usize::MAX))
    }

    fn move_to_end(&mut self, entries: &[u64], disk: &mut Disk<'_>) -> Result<(), Failure> {
        let last = entries.last().copied().unwrap_or(self.first_needed());
        let mut batch_bytes = Store::move_bytes_max(disk);
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut done = 0;
        for &entry in entries {
            if entry < done {
                continue;
            }
            // Entries that were written together are read together.
            for (number, item) in self.log.read(entry, disk)? {
                done = number + 1;
                if number > last || !self.index.is_at(&item, number) {
                    continue;
                }
                if !batch.is_empty() && bytes + item.bytes() > batch_bytes {
                    self.append(&std::mem::take(&mut batch), disk)?;
                    bytes = 0;
                    batch_bytes = Store::move_bytes_max(disk);
                }
                bytes += item.bytes();
                batch.push(item);
            }
        }
        if !batch.is_empty() {
            self.append(&batch, disk)?;
        }
        for kept in self.index.ledgers.values_mut().filter(|kept| kept.oldest <= last) {
            kept.oldest = kept.records.values().map(|held| held.entry).min().unwrap_or(kept.oldest);
        }
        Ok(())
    }
}
