//! An immutable file of sorted rows.
//!
//! ```text
//! file    data blocks | index blocks
//! block   a record of `contract::codec`, whose checksum covers the file's id and the offset
//! row     key length (4 bytes) | key | value length (4) | value
//! ```
//!
//! The index has a row for each data block: its last key, and the offset of its end.

use contract::codec::{self, RecordAt};
use contract::disk::File;
use contract::{Disk, DiskError, Halt, Open};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

pub(super) const PREFIX: &str = "accounts.run-";
/// A backup has other runs than the node, and its rows would not match the node's logs.
pub(super) const REMEDY: &str = "restore all nodes from a backup with `cluster restore`";
const BLOCK_BYTES: usize = if cfg!(test) { 64 } else { 4_096 };
const WRITE_BYTES: usize = 64 * BLOCK_BYTES;
/// A misdirected read looks like damage, but does not repeat.
const READS: usize = 3;

/// A key and its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Row {
    #[serde(with = "serde_bytes")]
    pub key: Vec<u8>,
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
}

/// A run's entry in the manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Extent {
    pub id: u64,
    index_at: u64,
    pub len: u64,
}

impl Extent {
    pub fn path(&self) -> String {
        format!("{PREFIX}{:016x}", self.id)
    }

    fn place(&self, offset: u64) -> u64 {
        self.id.wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(offset)
    }
}

#[derive(Clone, Debug)]
struct Block {
    last: Box<[u8]>,
    end: u64,
}

#[derive(Clone)]
pub(super) struct Run {
    pub extent: Extent,
    pub file: File,
    index: Arc<Vec<Block>>,
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.extent.fmt(f)
    }
}

/// Calls `each` with the key and value of every row of a block. `None` if the block is malformed.
pub fn rows(mut block: &[u8], mut each: impl FnMut(&[u8], &[u8])) -> Option<()> {
    fn field<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
        let len = u32::from_le_bytes(bytes.split_off(..4)?.try_into().ok()?);
        bytes.split_off(..len as usize)
    }
    while !block.is_empty() {
        each(field(&mut block)?, field(&mut block)?);
    }
    Some(())
}

fn unreadable(path: &str, error: DiskError) -> Halt {
    match error {
        DiskError::NotFound | DiskError::Io => Halt::new(format!("{path}: {error}; if this persists, {REMEDY}")),
        _ => Halt::new(format!("{path}: {error}")),
    }
}

impl Run {
    pub fn open(extent: Extent, disk: &mut Disk<'_>) -> Result<Run, Halt> {
        let path = extent.path();
        let file = disk.open(&path, Open::Read).map_err(|error| unreadable(&path, error))?;
        let run = Run { extent, file, index: Arc::default() };
        let index = run.read(extent.index_at..extent.len, disk, |last, end| {
            Some(Block { last: last.into(), end: u64::from_le_bytes(end.try_into().ok()?) })
        })?;
        Ok(Run { index: Arc::new(index), ..run })
    }

    pub fn get(&self, key: &[u8], disk: &mut Disk<'_>) -> Result<Option<Vec<u8>>, Halt> {
        let Some(span) = self.span(self.block_of(key)) else { return Ok(None) };
        Ok(self.read(span, disk, |found, value| (found == key).then(|| value.to_vec()))?.pop())
    }

    fn block_of(&self, key: &[u8]) -> usize {
        self.index.partition_point(|block| *block.last < *key)
    }

    fn span(&self, block: usize) -> Option<Range<u64>> {
        let end = self.index.get(block)?.end;
        Some(self.index[..block].last().map_or(0, |before| before.end)..end)
    }

    /// The values that `pick` selects from the rows of whole blocks.
    fn read<T>(
        &self,
        span: Range<u64>,
        disk: &mut Disk<'_>,
        pick: impl Fn(&[u8], &[u8]) -> Option<T>,
    ) -> Result<Vec<T>, Halt> {
        let len = span.end.saturating_sub(span.start) as usize;
        for _ in 0..READS {
            let bytes = disk.read_range(self.file, span.start, len);
            let bytes = bytes.map_err(|error| unreadable(&self.extent.path(), error))?;
            let mut picked = Vec::new();
            let mut at = 0;
            while let RecordAt::Record(block, next) = codec::read_record_at(self.extent.place(span.start), &bytes, at)
                && rows(block, |key, value| picked.extend(pick(key, value))).is_some()
            {
                at = next;
            }
            if at == len {
                return Ok(picked);
            }
        }
        // Skipping the block would expose the rows of older runs, such as a key that was revoked since.
        Err(Halt::new(format!("{} is damaged at byte {}: {REMEDY}", self.extent.path(), span.start)))
    }
}

/// Reads several runs in key order. Where they share a key, the last run's row wins.
#[derive(Clone, Debug)]
pub(super) struct Scan {
    from: Vec<u8>,
    cursors: Vec<Cursor>,
}

#[derive(Clone, Debug)]
struct Cursor {
    run: Run,
    next_block: usize,
    rows: VecDeque<Row>,
}

impl Scan {
    pub fn new(runs: &[Run], from: &[u8]) -> Scan {
        let cursor = |run: &Run| Cursor { run: run.clone(), next_block: run.block_of(from), rows: VecDeque::new() };
        Scan { from: from.to_vec(), cursors: runs.iter().map(cursor).collect() }
    }

    pub fn reads(&self, run: &Run) -> bool {
        self.cursors.iter().any(|cursor| cursor.run.extent == run.extent)
    }

    pub fn next(&mut self, disk: &mut Disk<'_>) -> Result<Option<Row>, Halt> {
        for cursor in self.cursors.iter_mut().filter(|cursor| cursor.rows.is_empty()) {
            let Some(span) = cursor.run.span(cursor.next_block) else { continue };
            let pick = |key: &[u8], value: &[u8]| {
                (*key >= *self.from).then(|| Row { key: key.to_vec(), value: value.to_vec() })
            };
            cursor.rows = cursor.run.read(span, disk, pick)?.into();
            cursor.next_block += 1;
        }
        let newest_first = self.cursors.iter_mut().rev().map(|cursor| &mut cursor.rows);
        let least = newest_first.filter(|rows| !rows.is_empty()).min_by(|a, b| a[0].key.cmp(&b[0].key));
        let Some(row) = least.and_then(VecDeque::pop_front) else { return Ok(None) };
        for cursor in &mut self.cursors {
            cursor.rows.pop_front_if(|older| older.key == row.key);
        }
        Ok(Some(row))
    }
}

/// Writes a run.
#[derive(Clone, Debug)]
pub(super) struct Writer {
    extent: Extent,
    pub file: File,
    index: Vec<Block>,
    last: Vec<u8>,
    block: Vec<u8>,
    unwritten: Vec<u8>,
}

impl Writer {
    pub fn create(id: u64, disk: &mut Disk<'_>) -> Result<Writer, Halt> {
        let extent = Extent { id, index_at: 0, len: 0 };
        let file = disk.open(&extent.path(), Open::CreateNew)?;
        Ok(Writer { extent, file, index: Vec::new(), last: Vec::new(), block: Vec::new(), unwritten: Vec::new() })
    }

    pub fn len(&self) -> u64 {
        self.extent.len + self.block.len() as u64
    }

    pub fn add(&mut self, key: &[u8], value: &[u8], disk: &mut Disk<'_>) -> Result<(), Halt> {
        assert!(*key > *self.last, "the keys of a run ascend");
        key.clone_into(&mut self.last);
        for field in [key, value] {
            self.block.extend((field.len() as u32).to_le_bytes());
            self.block.extend_from_slice(field);
        }
        if self.block.len() >= BLOCK_BYTES {
            self.end_block()?;
        }
        if self.unwritten.len() >= WRITE_BYTES {
            disk.append_all(self.file, &self.unwritten)?;
            self.unwritten.clear();
        }
        Ok(())
    }

    fn end_block(&mut self) -> Result<(), Halt> {
        if !self.block.is_empty() {
            codec::write_record_at(self.extent.place(self.extent.len), &self.block, &mut self.unwritten)
                .map_err(|error| Halt::new(format!("{}: {error}", self.extent.path())))?;
            self.extent.len += (codec::RECORD_HEADER + self.block.len()) as u64;
            self.index.push(Block { last: self.last[..].into(), end: self.extent.len });
            self.block.clear();
        }
        Ok(())
    }

    /// Makes the contents durable, but not the name.
    pub fn finish(mut self, disk: &mut Disk<'_>) -> Result<Run, Halt> {
        self.end_block()?;
        self.extent.index_at = self.extent.len;
        self.last.clear();
        let index = std::mem::take(&mut self.index);
        for block in &index {
            self.add(&block.last, &block.end.to_le_bytes(), disk)?;
        }
        self.end_block()?;
        disk.append_all(self.file, &self.unwritten)?;
        disk.sync(self.file)?;
        Ok(Run { extent: self.extent, file: self.file, index: Arc::new(index) })
    }
}
