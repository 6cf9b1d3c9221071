//! The numbers of a segment's records, for those who keep track of what is hidden.

use super::read::Segment;
use super::{Dictionary, SegmentError};
use contract::Disk;
use std::sync::Arc;

impl Segment {
    /// The dictionary with which its clusters were compressed.
    pub fn dictionary(&self) -> Option<&[u8]> {
        self.dictionary.as_deref().map(Dictionary::bytes)
    }

    /// The same, for the next segment.
    pub fn shared_dictionary(&self) -> Option<Arc<Dictionary>> {
        self.dictionary.clone()
    }

    /// The number of a message's first record. The message must be one of the segment's.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn first_record(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<u64, SegmentError> {
        let (first, last) = self.manifest.seqs;
        assert!((first..=last).contains(&seq), "message {seq} is not in the segment from {first} to {last}");
        let place = self.messages(disk)?.places[(seq - first) as usize];
        Ok(self.manifest.first_record + u64::from(place))
    }

    /// How long its messages are together, as far as they are still there.
    ///
    /// # Errors
    /// An index cannot be read.
    pub fn message_bytes(&mut self, disk: &mut Disk<'_>) -> Result<u64, SegmentError> {
        let mut sum = 0;
        for shard in 0..self.manifest.shards.len() {
            let index = self.index(shard, disk)?;
            let places = index.records.iter().map(|record| (record.bin_off, record.inner_off, record.i_len));
            // Records of the same message are beside each other.
            sum += places
                .clone()
                .zip(std::iter::once(None).chain(places.map(Some)))
                .fold(0, |sum, (it, before)| if before == Some(it) { sum } else { sum + u64::from(it.2) });
        }
        Ok(sum)
    }

    /// How many records are hidden, and still on the disk.
    ///
    /// # Errors
    /// An index cannot be read.
    pub fn waste(&mut self, is_hidden: impl Fn(u64) -> bool, disk: &mut Disk<'_>) -> Result<u64, SegmentError> {
        let mut waste = 0;
        for shard in 0..self.manifest.shards.len() {
            let index = self.index(shard, disk)?;
            let first = self.number(shard, 0);
            let stored = index.records.iter().zip(first..).filter(|(record, _)| record.i_len > 0);
            waste += stored.filter(|(_, number)| is_hidden(*number)).count() as u64;
        }
        Ok(waste)
    }
}
