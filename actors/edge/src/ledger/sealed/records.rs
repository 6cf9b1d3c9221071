//! The files of sealed records. Each is named after its first record, and is small enough to be read whole.

use crate::cursor::Cursor;
use crate::message::Record;
use crate::storage::{SEALED_BATCH_BYTES, salvage, weight};
use contract::{Disk, DiskError};
use log::{Failure, Name, Names, Segment};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

pub(super) const LOG: &str = "ledger1.records";
/// This many readers can page through different files without evicting each other's.
const CACHED_FILES: usize = 2;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::ledger) struct Row {
    pub record: Record,
    /// The digest of a cursor at this record.
    pub digest: Option<u64>,
}

/// The readable rows of a file with their log sequence numbers, in order.
pub(super) type FileRows = Arc<[(u64, Row)]>;

#[derive(Clone, Debug, Default)]
pub(super) struct RecordFiles {
    /// The first log sequence number of each file.
    pub(super) firsts: BTreeSet<u64>,
    cache: VecDeque<(u64, FileRows)>,
}

impl RecordFiles {
    /// The numbers from the file that should have `lsn` up to the next file, or else up to `end`.
    pub(super) fn span(&self, lsn: u64, end: u64) -> Range<u64> {
        let first = self.firsts.range(..=lsn).next_back().map_or(1, |first| *first);
        first..self.firsts.range(lsn + 1..).next().map_or(end, |next| *next)
    }

    /// Reads the file that begins at `first`. A missing file has no rows.
    pub(super) fn read(&mut self, first: u64, disk: &mut Disk<'_>) -> Result<FileRows, Failure> {
        if let Some((_, rows)) = self.cache.iter().find(|(cached, _)| *cached == first) {
            return Ok(Arc::clone(rows));
        }
        let (file, contents) = match Segment::open(name(first), disk) {
            Err(DiskError::NotFound) => return Ok(FileRows::default()),
            opened => opened.map_err(Failure::Refused)?,
        };
        file.close(disk);
        let rows: FileRows = contents.numbered().collect();
        self.cache.truncate(CACHED_FILES - 1);
        self.cache.push_front((first, Arc::clone(&rows)));
        Ok(rows)
    }

    pub(super) fn clear_cache(&mut self) {
        self.cache.clear();
    }
}

/// The files that may have records which are not among those up to `end` of another copy of the ledger.
pub(in crate::ledger) fn files_beyond(end: Cursor, disk: &mut Disk<'_>) -> Result<Vec<Name>, DiskError> {
    let mut files = Names::new(0).find(LOG, disk)?;
    let Some(at) = files.iter().rposition(|file| file.first <= end.lsn) else { return Ok(files) };
    // A digest covers all records before it.
    let agrees = |(lsn, row): &(u64, Row)| *lsn == end.lsn && row.digest.is_some() && row.digest == end.digest;
    let shared = if salvage(files[at], disk)?.iter().any(agrees) { at } else { 0 };
    Ok(files.split_off(shared))
}

/// A second attempt gets the same name, and so replaces whatever the first one left.
pub(super) fn name(first: u64) -> Name {
    let mut name = Names::new(0).next(LOG);
    name.number = first;
    name.first = first;
    name
}

pub(super) fn write(first: u64, rows: &[Row], disk: &mut Disk<'_>) -> Result<(), Failure> {
    let mut bytes = 0;
    let mut batches = rows.split_inclusive(|row| {
        bytes = if bytes >= SEALED_BATCH_BYTES { 0 } else { bytes } + weight(&row.record);
        bytes >= SEALED_BATCH_BYTES
    });
    Segment::create(name(first), disk, |draft| batches.try_for_each(|batch| draft.add(batch)))?.close(disk);
    Ok(())
}
