//! Statistics and verification of a store, for its operator.

use super::{Store, StoreError};
use crate::segment::{Segment, SegmentError, SegmentId};
use contract::Disk;

/// The size of a store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// The last event of the stream that the store has, by the stream's own number.
    pub cursor: u64,
    /// Sealed segments.
    pub segments: u64,
    /// Segments that cannot be read. They are not part of the other numbers.
    pub lost: u64,
    /// Messages in segments, also those that were removed.
    pub messages: u64,
    /// Messages that are in no segment yet.
    pub waiting: u64,
    /// Records of the segments.
    pub records: u64,
    /// Records that are hidden.
    pub hidden: u64,
    /// The length of the segments' files.
    pub disk_bytes: u64,
    /// The length of the messages in them.
    pub message_bytes: u64,
}

impl Store {
    /// The number of the last message.
    pub fn last(&self) -> u64 {
        self.metadata.next_seq - 1
    }

    /// The segments, oldest first.
    pub fn segments(&self) -> Vec<SegmentId> {
        self.catalog.ids()
    }

    /// Why the segment with that message cannot be read, in whole or in part.
    pub fn why(&self, seq: u64) -> Option<&SegmentError> {
        self.catalog.find(seq).and_then(|index| self.catalog.why(index))
    }

    /// Reads all files of a segment, and compares them with their checksums and each other.
    ///
    /// # Errors
    /// The first file that is missing, damaged or unreadable.
    pub fn verify(&mut self, index: usize, disk: &mut Disk<'_>) -> Result<(), StoreError> {
        self.catalog.read(index, self.metadata.next_seq, disk, Segment::verify)?;
        self.catalog.why(index).map_or(Ok(()), |why| Err(why.clone().into()))
    }

    /// Counts everything.
    ///
    /// # Errors
    /// An index cannot be read.
    pub fn stats(&mut self, disk: &mut Disk<'_>) -> Result<Stats, StoreError> {
        let mut stats = Stats {
            cursor: self.cursor(),
            waiting: self.window.len() as u64,
            disk_bytes: self.disk_bytes(),
            ..Stats::default()
        };
        for index in 0..self.catalog.len() {
            stats.segments += 1;
            let read = self.catalog.read(index, self.metadata.next_seq, disk, |segment, disk| {
                Ok((segment.manifest().records(), segment.manifest().count(), segment.message_bytes(disk)?))
            });
            let Some((records, messages, message_bytes)) = read? else {
                stats.lost += 1;
                continue;
            };
            stats.messages += messages;
            stats.records += records.end - records.start;
            stats.hidden += records.filter(|record| self.tombstones.is_hidden(*record)).count() as u64;
            stats.message_bytes += message_bytes;
        }
        Ok(stats)
    }

    /// The length of the segments' files, with their dictionaries.
    pub fn disk_bytes(&self) -> u64 {
        self.catalog.disk_bytes()
    }
}
