//! An immutable file of sorted rows. It is a B-tree that is written bottom-up, so neither its writer nor its readers keep
//! an index in memory.
//!
//! ```text
//! block   a record of `contract::codec`, whose checksum covers the file's salt and the offset
//! row     bytes shared with the previous key (1) | rest of the key | value length (1) | value
//! ```
//!
//! A row of an inner block has the last key of a child, and that child's offset (8) and length (4).

use crate::segment::SegmentError;
use crate::segment::folder::{READ_TRIES, at};
use contract::codec::{self, RecordAt};
use contract::{Disk, DiskError, File, Open};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

const KEY_BYTES: usize = 32;
/// Blocks that are written together.
const WRITE_BLOCKS: usize = 64;
/// The capacity of a [`Cache`], in blocks.
const CACHED_MAX: usize = 1_024;

pub(in crate::store) type Key = [u8; KEY_BYTES];

/// The place of a block in its file.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Span {
    offset: u64,
    len: u32,
}

/// The description of a run in the log.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(in crate::store) struct Extent {
    pub id: u64,
    pub rows: u64,
    /// Tells this file from one of the same name in another copy of the archive.
    salt: u64,
    root: Span,
    /// The number of blocks on the way from the root to a row.
    depth: usize,
}

/// Recently read blocks, by run and offset.
#[derive(Clone, Debug, Default)]
pub(super) struct Cache(BTreeMap<(u64, u64), Arc<[u8]>>);

#[derive(Clone, Debug)]
pub(super) struct Run {
    pub extent: Extent,
    pub path: Arc<str>,
    pub file: File,
}

impl Run {
    pub fn open(path: &str, extent: Extent, disk: &mut Disk<'_>) -> Result<Run, SegmentError> {
        let mut tries = std::iter::repeat_with(|| disk.open(path, Open::Read)).take(READ_TRIES);
        let file = tries.find(|file| *file != Err(DiskError::Io)).unwrap_or(Err(DiskError::Io));
        Ok(Run { extent, path: path.into(), file: file.map_err(at(path))? })
    }

    fn block(&self, span: Span, cache: &mut Cache, disk: &mut Disk<'_>) -> Result<Block, SegmentError> {
        let place = (self.extent.id, span.offset);
        if let Some(bytes) = cache.0.get(&place) {
            return Ok(Block::new(Arc::clone(bytes)));
        }
        // The few blocks that every lookup needs are back after the next one, so no finer policy pays.
        if cache.0.len() >= CACHED_MAX {
            cache.0.clear();
        }
        // A misdirected read looks like damage, but does not repeat.
        let bytes = (1..READ_TRIES).fold(self.read(span, disk), |read, _| read.or_else(|_| self.read(span, disk)))?;
        cache.0.insert(place, Arc::clone(&bytes));
        Ok(Block::new(bytes))
    }

    fn read(&self, span: Span, disk: &mut Disk<'_>) -> Result<Arc<[u8]>, SegmentError> {
        let bytes = disk.read_range(self.file, span.offset, span.len as usize).map_err(at(&self.path))?;
        match codec::read_record_at(self.extent.salt + span.offset, &bytes, 0) {
            RecordAt::Record(rows, _) => Ok(rows.into()),
            _ => Err(self.damaged()),
        }
    }

    fn damaged(&self) -> SegmentError {
        SegmentError::Damaged(self.path.to_string())
    }
}

/// A block, and the row of it that was read last.
#[derive(Clone, Debug)]
struct Block {
    bytes: Arc<[u8]>,
    key: Key,
    value: Range<usize>,
}

impl Block {
    fn new(bytes: Arc<[u8]>) -> Block {
        Block { bytes, key: Key::default(), value: 0..0 }
    }

    /// Moves to the next row whose key is at least `from`, and returns whether there is one. `None` if a row is malformed.
    fn advance(&mut self, from: &Key) -> Option<bool> {
        while let Some((shared, mut rest)) = self.bytes[self.value.end..].split_first() {
            let suffix = self.key.get_mut(usize::from(*shared)..)?;
            suffix.copy_from_slice(rest.split_off(..suffix.len())?);
            let len = usize::from(*rest.split_off_first()?);
            let start = self.bytes.len() - rest.len();
            self.value = start..start + rest.get(..len)?.len();
            if self.key >= *from {
                return Some(true);
            }
        }
        Some(false)
    }

    fn value(&self) -> &[u8] {
        &self.bytes[self.value.clone()]
    }

    fn child(&self) -> Option<Span> {
        let (offset, len) = self.value().split_first_chunk()?;
        Some(Span { offset: u64::from_le_bytes(*offset), len: u32::from_le_bytes(len.try_into().ok()?) })
    }
}

/// Counts the rows of a block, for the fuzzer. `None` if the block is malformed.
pub fn count_rows(bytes: &[u8]) -> Option<usize> {
    let mut block = Block::new(bytes.into());
    let mut rows = 0;
    while block.advance(&Key::default())? {
        rows += 1;
    }
    Some(rows)
}

/// Reads the rows of a run in order.
#[derive(Clone, Debug)]
pub(super) struct Cursor {
    pub run: Run,
    from: Key,
    /// The blocks from the root to the current row. It is empty after the last row.
    blocks: Vec<Block>,
}

impl Cursor {
    /// Starts at the first row whose key is at least `from`.
    pub fn seek(run: &Run, from: Key, cache: &mut Cache, disk: &mut Disk<'_>) -> Result<Cursor, SegmentError> {
        let mut cursor = Cursor { run: run.clone(), from, blocks: Vec::with_capacity(run.extent.depth) };
        cursor.blocks.push(run.block(run.extent.root, cache, disk)?);
        cursor.advance(cache, disk)?;
        Ok(cursor)
    }

    pub fn row(&self) -> Option<(&Key, &[u8])> {
        self.blocks.last().map(|block| (&block.key, block.value()))
    }

    pub fn advance(&mut self, cache: &mut Cache, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        while let Some((block, above)) = self.blocks.split_last_mut() {
            if !block.advance(&self.from).ok_or_else(|| self.run.damaged())? {
                self.blocks.pop();
            } else if above.len() + 1 >= self.run.extent.depth {
                break;
            } else {
                let child = block.child().ok_or_else(|| self.run.damaged())?;
                self.blocks.push(self.run.block(child, cache, disk)?);
            }
        }
        Ok(())
    }
}

/// Writes a run.
#[derive(Clone, Debug)]
pub(super) struct Writer {
    pub run: Run,
    /// The unfinished block of each level, starting with the leaves.
    levels: Vec<Level>,
    block_bytes: usize,
    unwritten: Vec<u8>,
    len: u64,
}

#[derive(Clone, Debug, Default)]
struct Level {
    rows: Vec<u8>,
    last: Key,
}

impl Writer {
    pub fn create(
        path: &str,
        id: u64,
        random: u64,
        block_bytes: usize,
        disk: &mut Disk<'_>,
    ) -> Result<Writer, SegmentError> {
        let file = disk.open(path, Open::CreateNew).map_err(at(path))?;
        // The shift leaves room to add any offset.
        let salt = (random ^ id).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 1;
        let run = Run { extent: Extent { id, salt, ..Extent::default() }, path: path.into(), file };
        Ok(Writer { run, levels: vec![Level::default()], block_bytes, unwritten: Vec::new(), len: 0 })
    }

    pub fn add(&mut self, key: &Key, value: &[u8], disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        assert!(self.run.extent.rows == 0 || self.levels[0].last < *key, "the keys of a run ascend");
        self.run.extent.rows += 1;
        self.push(0, key, value);
        if self.unwritten.len() >= WRITE_BLOCKS * self.block_bytes { self.write(disk) } else { Ok(()) }
    }

    fn push(&mut self, level: usize, key: &Key, value: &[u8]) {
        if level == self.levels.len() {
            self.levels.push(Level::default());
        } else if self.levels[level].rows.len() >= self.block_bytes {
            self.link_block(level);
        }
        let Level { rows, last } = &mut self.levels[level];
        let shared = last.iter().zip(key).take_while(|(old, new)| old == new).count();
        rows.push(shared as u8);
        rows.extend_from_slice(&key[shared..]);
        rows.push(u8::try_from(value.len()).expect("a value has at most 255 bytes"));
        rows.extend_from_slice(value);
        *last = *key;
    }

    /// Ends a block, and enters it in its parent.
    fn link_block(&mut self, level: usize) {
        let last = self.levels[level].last;
        let Span { offset, len } = self.end_block(level);
        self.push(level + 1, &last, &[&offset.to_le_bytes()[..], &len.to_le_bytes()].concat());
    }

    fn end_block(&mut self, level: usize) -> Span {
        let Level { rows, .. } = std::mem::take(&mut self.levels[level]);
        codec::write_record_at(self.run.extent.salt + self.len, &rows, &mut self.unwritten)
            .expect("a block is far shorter than the longest record");
        let span = Span { offset: self.len, len: (codec::RECORD_HEADER + rows.len()) as u32 };
        self.len += u64::from(span.len);
        span
    }

    fn write(&mut self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        disk.append_all(self.run.file, &std::mem::take(&mut self.unwritten)).map_err(at(&self.run.path))
    }

    /// Makes the contents durable, but not the name.
    pub fn finish(&mut self, disk: &mut Disk<'_>) -> Result<Run, SegmentError> {
        let mut level = 0;
        while level + 1 < self.levels.len() {
            self.link_block(level);
            level += 1;
        }
        self.run.extent.root = self.end_block(level);
        self.run.extent.depth = level + 1;
        self.write(disk)?;
        disk.sync(self.run.file).map_err(at(&self.run.path))?;
        Ok(self.run.clone())
    }
}
