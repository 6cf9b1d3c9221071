//! A run is an immutable file of record ids and their log sequence numbers, sorted by id.
//!
//! It consists of checksummed blocks of equal size, except for a shorter last one. A block has the lowest id that it
//! answers for, and then its entries, all as little-endian 64-bit numbers. The blocks divide all possible ids among
//! them, so a single block proves that an id is absent.

use contract::codec::{self, RECORD_HEADER, RecordAt};
use contract::{Disk, DiskError, File, Open};
use log::Failure;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::num::NonZeroU8;
use std::ops::{Range, RangeInclusive};

pub(super) const PREFIX: &str = "ledger1.ids-";
pub(super) const ENTRY_BYTES: u64 = 16;
/// With this many entries, a block fits into 4 KiB.
pub(super) const BLOCK_ENTRIES: u64 = 254;
/// A client's ids count up, so one cached block answers for most records of that client.
const CACHED_BLOCKS: usize = 8;
/// A device may fail a read or return other bytes now and then, so only this many failures mean damage.
const READ_ATTEMPTS: usize = 24;
const WRITE_BYTES: usize = 256 * 1024;

/// A record's id and its log sequence number.
pub(super) type Entry = (u64, u64);

/// The description of a run in the manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Run {
    /// This number names the file and seeds its checksums.
    key: u64,
    block_entries: NonZeroU8,
    pub(super) entries: u64,
}

impl Run {
    pub(super) fn path(self) -> String {
        format!("{PREFIX}{:016x}", self.key)
    }

    pub(super) fn blocks(self) -> u64 {
        self.entries.div_ceil(self.block_entries.get().into())
    }

    fn block_bytes(self) -> u64 {
        RECORD_HEADER as u64 + 8 + ENTRY_BYTES * u64::from(self.block_entries.get())
    }
}

#[derive(Clone, Debug)]
pub(super) struct Block {
    ids: RangeInclusive<u64>,
    pub(super) entries: Vec<Entry>,
}

impl Block {
    fn decode(body: &[u8], is_last: bool) -> Option<Block> {
        let (lowest, words) = body.as_chunks().0.split_first()?;
        let pairs = words.as_chunks().0.iter();
        let entries: Vec<Entry> = pairs.map(|[id, lsn]| (u64::from_le_bytes(*id), u64::from_le_bytes(*lsn))).collect();
        let highest = if is_last { u64::MAX } else { entries.last()?.0 };
        entries.is_sorted().then_some(Block { ids: u64::from_le_bytes(*lowest)..=highest, entries })
    }

    fn find(&self, id: u64) -> Option<u64> {
        self.entries.binary_search_by_key(&id, |entry| entry.0).ok().map(|at| self.entries[at].1)
    }
}

/// Reads a run, whose file it opens on first use.
#[derive(Clone, Debug)]
pub(super) struct Reader {
    pub(super) run: Run,
    file: Option<File>,
    cache: VecDeque<Block>,
}

impl Reader {
    pub(super) fn new(run: Run) -> Reader {
        Reader { run, file: None, cache: VecDeque::new() }
    }

    pub(super) fn find(&mut self, id: u64, disk: &mut Disk<'_>) -> Result<Option<u64>, Failure> {
        if let Some(block) = self.cache.iter().find(|block| block.ids.contains(&id)) {
            return Ok(block.find(id));
        }
        let mut candidates = 0..self.run.blocks();
        while !candidates.is_empty() {
            let middle = candidates.start.midpoint(candidates.end);
            let block = self.block(middle, disk)?;
            if id < *block.ids.start() {
                candidates.end = middle;
            } else if id > *block.ids.end() {
                candidates.start = middle + 1;
            } else {
                let found = block.find(id);
                self.cache.truncate(CACHED_BLOCKS - 1);
                self.cache.push_front(block);
                return Ok(found);
            }
        }
        Err(self.damaged_at(candidates.start))
    }

    /// Returns those of the `sorted` entries that `blocks` lack. It bypasses the cache, and reads no block twice.
    pub(super) fn lacking(
        &mut self,
        sorted: &[Entry],
        blocks: Range<u64>,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<Entry>, Failure> {
        if sorted.is_empty() || blocks.is_empty() {
            return Ok(sorted.to_vec());
        }
        let middle = blocks.start.midpoint(blocks.end);
        let block = self.block(middle, disk)?;
        let (below, rest) = sorted.split_at(sorted.partition_point(|(id, _)| id < block.ids.start()));
        let (within, above) = rest.split_at(rest.partition_point(|(id, _)| id <= block.ids.end()));
        let mut lacking = self.lacking(below, blocks.start..middle, disk)?;
        lacking.extend(within.iter().filter(|(id, lsn)| block.find(*id) != Some(*lsn)));
        lacking.extend(self.lacking(above, middle + 1..blocks.end, disk)?);
        Ok(lacking)
    }

    pub(super) fn block(&mut self, number: u64, disk: &mut Disk<'_>) -> Result<Block, Failure> {
        let file = match self.file.map_or_else(|| disk.open(&self.run.path(), Open::Read), Ok) {
            Ok(file) => *self.file.insert(file),
            Err(DiskError::NotFound) => return Err(self.damaged_at(number)),
            Err(error) => return Err(Failure::Refused(error)),
        };
        let offset = number.saturating_mul(self.run.block_bytes());
        for _ in 0..READ_ATTEMPTS {
            if let Ok(bytes) = disk.read_range(file, offset, self.run.block_bytes() as usize)
                && let RecordAt::Record(body, _) = codec::read_record_at(self.run.key.wrapping_add(offset), &bytes, 0)
                && let Some(block) = Block::decode(body, number + 1 == self.run.blocks())
            {
                return Ok(block);
            }
        }
        Err(self.damaged_at(number))
    }

    pub(super) fn close(&mut self, disk: &mut Disk<'_>) {
        if let Some(file) = self.file.take() {
            disk.close(file);
        }
    }

    fn damaged_at(&self, block: u64) -> Failure {
        Failure::Damaged { file: self.run.path(), entry: block }
    }
}

/// Writes a run. The file counts only once a manifest names it, so any error just abandons it.
#[derive(Clone, Debug)]
pub(super) struct Writer {
    pub(super) run: Run,
    file: File,
    last_id: Option<u64>,
    /// The body of the unfinished block.
    block: Vec<u8>,
    unwritten: Vec<u8>,
}

impl Writer {
    pub(super) fn create(key: u64, block_entries: NonZeroU8, disk: &mut Disk<'_>) -> Result<Writer, DiskError> {
        let run = Run { key, block_entries, entries: 0 };
        let file = disk.open(&run.path(), Open::CreateNew)?;
        Ok(Writer { run, file, last_id: None, block: Vec::new(), unwritten: Vec::new() })
    }

    pub(super) fn push(&mut self, (id, lsn): Entry, disk: &mut Disk<'_>) -> Result<(), Failure> {
        // A record is in the ledger twice if it came again after an operator had given up its id.
        if self.last_id == Some(id) {
            return Ok(());
        }
        assert!(self.last_id < Some(id), "the ids of a run ascend");
        if self.block.is_empty() {
            self.block.extend_from_slice(&self.last_id.map_or(0, |last| last + 1).to_le_bytes());
        }
        self.block.extend_from_slice([id.to_le_bytes(), lsn.to_le_bytes()].as_flattened());
        self.last_id = Some(id);
        self.run.entries += 1;
        if self.run.entries.is_multiple_of(self.run.block_entries.get().into()) {
            self.end_block()?;
        }
        if self.unwritten.len() >= WRITE_BYTES { self.write(disk) } else { Ok(()) }
    }

    /// Writes the last block. The caller must still sync the file.
    pub(super) fn finish(&mut self, disk: &mut Disk<'_>) -> Result<(), Failure> {
        if !self.block.is_empty() {
            self.end_block()?;
        }
        self.write(disk)
    }

    /// Makes all complete blocks durable.
    pub(super) fn sync(&mut self, disk: &mut Disk<'_>) -> Result<(), Failure> {
        self.write(disk)?;
        disk.sync(self.file).map_err(Failure::Refused)
    }

    pub(super) fn close(self, disk: &mut Disk<'_>) -> Run {
        disk.close(self.file);
        self.run
    }

    fn end_block(&mut self) -> Result<(), Failure> {
        let place = self.run.key.wrapping_add((self.run.blocks() - 1) * self.run.block_bytes());
        codec::write_record_at(place, &self.block, &mut self.unwritten).map_err(|_| Failure::TooLong)?;
        self.block.clear();
        Ok(())
    }

    fn write(&mut self, disk: &mut Disk<'_>) -> Result<(), Failure> {
        disk.append_all(self.file, &std::mem::take(&mut self.unwritten)).map_err(Failure::Refused)
    }
}
