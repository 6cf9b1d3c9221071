//! A fetched repository (CARv1). Its bytes wait on disk, and only the place of each block is in memory.
//!
//! The file is unlinked before anything is written to it. So neither a crash nor a backup keeps records that are deleted later.

use crate::budget::Budget;
use crate::store::SPOOL;
use atproto::repair::FetchError;
use atproto::wire::car::CarError;
use atproto::wire::{Blocks, Cid};
use contract::{Disk, DiskError, File, Open};
use std::collections::BTreeMap;

/// A spool keeps this many bytes in memory, so small repositories never touch the disk.
pub(super) const SPOOL_BUFFER_BYTES: usize = 256 << 10;
/// The bytes that are cut off a spool's file at a time. Closing a long file would free all of its pages at once.
const RELEASED_BYTES: usize = 8 << 20;
/// The most bytes of a length prefix.
const PREFIX_BYTES_MAX: usize = 5;
/// The longest header. One with a single root has 58 bytes.
const HEADER_BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Debug, Default)]
pub(super) struct Spool {
    file: Option<File>,
    /// The length of the file.
    written: usize,
    /// The bytes that follow those in the file.
    buffer: Vec<u8>,
    /// The offset of the first section that was not parsed. It may lie beyond the bytes that have arrived.
    next: usize,
    root: Option<Cid>,
    /// Each block by the end of its hash. A collision fails the check of the whole hash when the block is read.
    blocks: BTreeMap<u64, Span>,
}

#[derive(Clone, Copy, Debug)]
struct Span {
    offset: usize,
    len: usize,
}

impl Spool {
    pub fn len(&self) -> usize {
        self.written + self.buffer.len()
    }

    /// Takes the next bytes of the download.
    pub fn push(&mut self, bytes: &[u8], buffer_max: usize, disk: &mut Disk<'_>) -> Result<(), FetchError> {
        self.parse(bytes).map_err(invalid)?;
        if self.buffer.len() > buffer_max { self.flush(disk).map_err(refused) } else { Ok(()) }
    }

    pub fn parse(&mut self, bytes: &[u8]) -> Result<(), CarError> {
        self.buffer.extend_from_slice(bytes);
        while let Some(rest) = self.buffer.get(self.next - self.written..) {
            let Some(last) = rest.iter().take(PREFIX_BYTES_MAX).position(|byte| byte & 0x80 == 0) else {
                return if rest.len() < PREFIX_BYTES_MAX { Ok(()) } else { Err(CarError::Length) };
            };
            let (prefix, section) = rest.split_at(last + 1);
            let len = prefix.iter().rev().fold(0, |len, byte| len << 7 | usize::from(byte & 0x7f));
            if self.root.is_some() {
                let len = len.checked_sub(Cid::LEN).ok_or(CarError::Cid)?;
                let Some(cid) = section.get(..Cid::LEN) else { break };
                let cid = Cid::from_bytes(cid).map_err(|_| CarError::Cid)?;
                self.blocks.insert(short(&cid), Span { offset: self.next + prefix.len() + Cid::LEN, len });
            } else if len > HEADER_BYTES_MAX {
                return Err(CarError::Header);
            } else {
                let Some(header) = rest.get(..prefix.len() + len) else { break };
                self.root = Some(Blocks::read(header)?.root());
            }
            self.next += prefix.len() + len;
        }
        Ok(())
    }

    /// Moves the parsed bytes to the file.
    fn flush(&mut self, disk: &mut Disk<'_>) -> Result<(), DiskError> {
        let file = match self.file {
            Some(file) => file,
            None => {
                // A crash may have left the name. If it cannot be removed, creating the file fails too.
                let _ = disk.unlink(SPOOL);
                let file = *self.file.insert(disk.open(SPOOL, Open::CreateNew)?);
                disk.unlink(SPOOL)?;
                file
            }
        };
        let parsed = self.buffer.len().min(self.next - self.written);
        disk.append_all(file, &self.buffer[..parsed])?;
        self.buffer.drain(..parsed);
        self.written += parsed;
        Ok(())
    }

    /// The commit of a download that has ended.
    pub fn root(&self) -> Result<Cid, FetchError> {
        let root = self.root.ok_or_else(|| invalid(CarError::Header))?;
        if self.next == self.len() { Ok(root) } else { Err(invalid(CarError::Length)) }
    }

    fn span(&self, cid: &Cid) -> Result<Span, FetchError> {
        self.blocks.get(&short(cid)).copied().ok_or_else(|| invalid(format!("the block {cid} is missing")))
    }

    pub fn block_len(&self, cid: &Cid) -> Result<usize, FetchError> {
        Ok(self.span(cid)?.len)
    }

    /// Reads a block of a download that has ended, and checks its hash.
    pub fn block(&self, cid: &Cid, disk: &mut Disk<'_>) -> Result<Vec<u8>, FetchError> {
        let Span { offset, len } = self.span(cid)?;
        if len > atproto::wire::frame::COMMIT_BLOCKS_BYTES_MAX {
            return Err(invalid(format!("the block {cid} is too long")));
        }
        let on_disk = len.min(self.written.saturating_sub(offset));
        let mut block = match self.file {
            Some(file) if on_disk > 0 => disk.read_range(file, offset as u64, on_disk).map_err(refused)?,
            _ => Vec::new(),
        };
        block.extend_from_slice(&self.buffer[offset.saturating_sub(self.written)..][..len - on_disk]);
        if cid.matches(&block) { Ok(block) } else { Err(invalid(CarError::Hash)) }
    }

    /// Frees some of the memory and the space on disk, and returns whether that was all. No block can be read afterwards.
    pub fn release(&mut self, budget: &mut Budget, disk: &mut Disk<'_>) -> bool {
        if !budget.drain(|| self.blocks.pop_first()) {
            return false;
        }
        let Some(file) = self.file else { return true };
        self.written = self.written.saturating_sub(RELEASED_BYTES);
        if self.written > 0 && disk.truncate(file, self.written as u64).is_ok() {
            return false;
        }
        disk.close(file);
        self.file = None;
        true
    }
}

fn short(cid: &Cid) -> u64 {
    u64::from_le_bytes(std::array::from_fn(|index| cid.as_bytes()[Cid::LEN - 1 - index]))
}

/// Every such error is transient, because a download may have been cut off.
pub(super) fn invalid(why: impl std::fmt::Display) -> FetchError {
    FetchError::Transient(format!("the repository is invalid: {why}"))
}

fn refused(error: DiskError) -> FetchError {
    FetchError::Transient(format!("the archive's disk cannot hold the repository: {error}"))
}
