//! An immutable file of sorted rows.
//!
//! ```text
//! file    data blocks | index blocks
//! block   a record of `contract::codec`, whose checksum covers the file's id and the offset
//! row     key length (4 bytes) | key | value length (4) | value
//! ```
//!
//! The index has a row for each data block: its last key, and the offset of its end. Of a large run, memory holds only an entry
//! for each index block, and a lookup reads that block first.

use super::Limits;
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
/// Blocks that are written together.
const WRITE_BLOCKS: usize = 64;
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

    fn has_resident_index(&self, limits: Limits) -> bool {
        self.len.saturating_sub(self.index_at) <= limits.resident_bytes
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

/// An index block of a large run.
#[derive(Debug)]
struct Page {
    /// The last data block that it names.
    block: Block,
    span: Range<u64>,
}

#[derive(Debug)]
enum Index {
    Resident(Vec<Block>),
    Paged(Vec<Page>),
}

#[derive(Clone)]
pub(super) struct Run {
    pub extent: Extent,
    pub file: File,
    index: Arc<Index>,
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

fn offset(value: &[u8]) -> Option<u64> {
    value.try_into().ok().map(u64::from_le_bytes)
}

fn unreadable(path: &str, error: DiskError) -> Halt {
    match error {
        DiskError::NotFound | DiskError::Io => Halt::new(format!("{path}: {error}; if this persists, {REMEDY}")),
        _ => Halt::new(format!("{path}: {error}")),
    }
}

impl Run {
    pub fn open(extent: Extent, limits: Limits, disk: &mut Disk<'_>) -> Result<Run, Halt> {
        let path = extent.path();
        let file = disk.open(&path, Open::Read).map_err(|error| unreadable(&path, error))?;
        Run::load(extent, file, limits, disk)
    }

    fn load(extent: Extent, file: File, limits: Limits, disk: &mut Disk<'_>) -> Result<Run, Halt> {
        let run = Run { extent, file, index: Arc::new(Index::Resident(Vec::new())) };
        let block = |last: &[u8], end: &[u8]| Some(Block { last: last.into(), end: offset(end)? });
        if extent.has_resident_index(limits) {
            let blocks = run.read(extent.index_at..extent.len, disk, block)?;
            return Ok(Run { index: Arc::new(Index::Resident(blocks)), ..run });
        }
        let mut pages = Vec::new();
        let mut at = extent.index_at;
        while at < extent.len {
            let span = run.block_at(at, disk)?;
            at = span.end;
            pages.extend(run.read(span.clone(), disk, block)?.pop().map(|block| Page { block, span }));
        }
        Ok(Run { index: Arc::new(Index::Paged(pages)), ..run })
    }

    pub fn get(&self, key: &[u8], disk: &mut Disk<'_>) -> Result<Option<Vec<u8>>, Halt> {
        let Some(span) = self.seek(key, 0, disk)? else { return Ok(None) };
        Ok(self.read(span, disk, |found, value| (found == key).then(|| value.to_vec()))?.pop())
    }

    /// The span of the first data block from `position` on that has `key` or a later key.
    fn seek(&self, key: &[u8], position: u64, disk: &mut Disk<'_>) -> Result<Option<Range<u64>>, Halt> {
        let is_before = |last: &[u8], end: u64| end <= position || last < key;
        match &*self.index {
            Index::Resident(blocks) => {
                let (before, rest) = blocks.split_at(blocks.partition_point(|it| is_before(&it.last, it.end)));
                Ok(rest.first().map(|block| before.last().map_or(0, |it| it.end)..block.end))
            }
            Index::Paged(pages) => {
                let (before, rest) =
                    pages.split_at(pages.partition_point(|it| is_before(&it.block.last, it.block.end)));
                let Some(page) = rest.first() else { return Ok(None) };
                let mut start = before.last().map_or(0, |it| it.block.end);
                let pick = |last: &[u8], end: &[u8]| offset(end).map(|end| (end, is_before(last, end)));
                for (end, is_before) in self.read(page.span.clone(), disk, pick)? {
                    if !is_before {
                        return Ok(Some(start..end));
                    }
                    start = end;
                }
                Err(self.damaged(page.span.start))
            }
        }
    }

    /// The span of the block that begins at `start`, according to its header.
    fn block_at(&self, start: u64, disk: &mut Disk<'_>) -> Result<Range<u64>, Halt> {
        for _ in 0..READS {
            let header = disk.read_range(self.file, start, codec::RECORD_HEADER);
            let header = header.map_err(|error| unreadable(&self.extent.path(), error))?;
            if let Some(size) = codec::record_size_at(self.extent.place(start), &header) {
                return Ok(start..start + size);
            }
        }
        Err(self.damaged(start))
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
        Err(self.damaged(span.start))
    }

    fn damaged(&self, offset: u64) -> Halt {
        Halt::new(format!("{} is damaged at byte {offset}: {REMEDY}", self.extent.path()))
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
    /// The end of the last block that was read.
    position: u64,
    rows: VecDeque<Row>,
}

impl Scan {
    pub fn new(runs: &[Run], from: &[u8]) -> Scan {
        let cursor = |run: &Run| Cursor { run: run.clone(), position: 0, rows: VecDeque::new() };
        Scan { from: from.to_vec(), cursors: runs.iter().map(cursor).collect() }
    }

    pub fn reads(&self, run: &Run) -> bool {
        self.cursors.iter().any(|cursor| cursor.run.extent == run.extent)
    }

    pub fn next(&mut self, disk: &mut Disk<'_>) -> Result<Option<Row>, Halt> {
        for cursor in self.cursors.iter_mut().filter(|cursor| cursor.rows.is_empty()) {
            let Some(span) = cursor.run.seek(&self.from, cursor.position, disk)? else { continue };
            cursor.position = span.end;
            let pick = |key: &[u8], value: &[u8]| {
                (*key >= *self.from).then(|| Row { key: key.to_vec(), value: value.to_vec() })
            };
            cursor.rows = cursor.run.read(span, disk, pick)?.into();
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
    limits: Limits,
    extent: Extent,
    pub file: File,
    index: Vec<Block>,
    /// The index rows before those in `index`, as a run that no manifest names. After a crash, the next start removes it.
    scratch: Option<Box<Writer>>,
    last: Vec<u8>,
    block: Vec<u8>,
    unwritten: Vec<u8>,
}

impl Writer {
    pub fn create(id: u64, limits: Limits, disk: &mut Disk<'_>) -> Result<Writer, Halt> {
        let extent = Extent { id, index_at: 0, len: 0 };
        let file = disk.open(&extent.path(), Open::CreateNew)?;
        Ok(Writer {
            limits,
            extent,
            file,
            index: Vec::new(),
            scratch: None,
            last: Vec::new(),
            block: Vec::new(),
            unwritten: Vec::new(),
        })
    }

    pub fn len(&self) -> u64 {
        self.extent.len + self.block.len() as u64
    }

    pub fn add(&mut self, key: &[u8], value: &[u8], disk: &mut Disk<'_>) -> Result<(), Halt> {
        self.append(key, value, disk)?;
        if self.index.len() >= self.limits.collected_max {
            let scratch = match &mut self.scratch {
                Some(scratch) => scratch,
                None => self.scratch.insert(Box::new(Writer::create(self.extent.id ^ (1 << 63), self.limits, disk)?)),
            };
            for block in self.index.drain(..) {
                scratch.append(&block.last, &block.end.to_le_bytes(), disk)?;
            }
        }
        Ok(())
    }

    fn append(&mut self, key: &[u8], value: &[u8], disk: &mut Disk<'_>) -> Result<(), Halt> {
        assert!(*key > *self.last, "the keys of a run ascend");
        key.clone_into(&mut self.last);
        for field in [key, value] {
            self.block.extend((field.len() as u32).to_le_bytes());
            self.block.extend_from_slice(field);
        }
        if self.block.len() >= self.limits.block_bytes {
            self.end_block()?;
        }
        if self.unwritten.len() >= WRITE_BLOCKS * self.limits.block_bytes {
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
        let scratch = self.scratch.take();
        let has_whole_index = scratch.is_none();
        if let Some(scratch) = scratch {
            self.append_scratch(*scratch, disk)?;
        }
        for block in &index {
            self.append(&block.last, &block.end.to_le_bytes(), disk)?;
        }
        self.flush(disk)?;
        disk.sync(self.file)?;
        if has_whole_index && self.extent.has_resident_index(self.limits) {
            return Ok(Run { extent: self.extent, file: self.file, index: Arc::new(Index::Resident(index)) });
        }
        Run::load(self.extent, self.file, self.limits, disk)
    }

    fn flush(&mut self, disk: &mut Disk<'_>) -> Result<(), Halt> {
        self.end_block()?;
        disk.append_all(self.file, &std::mem::take(&mut self.unwritten))?;
        Ok(())
    }

    /// Appends the rows of the scratch file, and removes it.
    fn append_scratch(&mut self, mut scratch: Writer, disk: &mut Disk<'_>) -> Result<(), Halt> {
        scratch.flush(disk)?;
        let Writer { extent, file, index, .. } = scratch;
        let mut scan = Scan::new(&[Run { extent, file, index: Arc::new(Index::Resident(index)) }], &[]);
        while let Some(row) = scan.next(disk)? {
            self.append(&row.key, &row.value, disk)?;
        }
        disk.close(file);
        // If the removal fails, the next start repeats it.
        let _ = disk.unlink(&extent.path());
        Ok(())
    }
}
