//! Finds messages: by account and path, by account, by number, by time. And proves that they are there.
//!
//! A lookup returns the bytes that were archived, or nothing, or says which file is damaged.

use super::folder::Part;
use super::index::{Cluster, Record};
use super::merkle::{self, Proof};
use super::message::{Message, Subject};
use super::read::{Kept, Place, Segment};
use super::{Defect, SegmentError};
use contract::Disk;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// A message that a lookup has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The number of the record that was looked up, else that of the message's first record.
    pub record: u64,
    /// The message.
    pub message: Message,
}

/// Where the first record of a message is.
struct Position {
    shard: usize,
    record: u32,
}

impl Segment {
    /// The messages that changed a record, in the order of the stream. None if the archive has no such record.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn record(&mut self, did: &str, path: &str, disk: &mut Disk<'_>) -> Result<Vec<Found>, SegmentError> {
        self.records_at(did, &BTreeSet::from([path]), disk)
    }

    /// Like [`Segment::record`] for several paths. Each cluster is read at most once.
    pub(crate) fn records_at(
        &mut self,
        did: &str,
        wanted: &BTreeSet<&str>,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<Found>, SegmentError> {
        let places = self.clusters_of(did, disk)?;
        let mut found = Vec::new();
        if places.is_empty() {
            return Ok(found);
        }
        let hashes: BTreeSet<_> = wanted.iter().map(|path| self.manifest.path_hash(path)).collect();
        let is_candidate = |record: &Record| record.i_len > 0 && hashes.contains(&record.path_hash);
        for place in places {
            let index = self.index(place.shard, disk)?;
            if !index.records(&index.clusters[place.cluster]).iter().any(is_candidate) {
                continue;
            }
            for Kept { message, first, records } in self.kept(&index, place, disk)? {
                let mut candidates = (0..records.len()).filter(|nth| is_candidate(&records[*nth])).peekable();
                if candidates.peek().is_none() {
                    continue;
                }
                let paths = Subject::of(&message.bytes).map_or_default(|subject| subject.paths);
                // Several paths can have the same hash, and anyone can make up more of them.
                let is_it = |nth: &usize| {
                    if self.store.planted.has(Defect::TrustsPathHash) {
                        return true;
                    }
                    paths.get(*nth).is_some_and(|path| wanted.contains(path))
                };
                let numbers = candidates.filter(is_it).map(|nth| self.number(place.shard, first + nth as u32));
                found.extend(numbers.map(|record| Found { record, message: message.clone() }));
            }
        }
        Ok(found)
    }

    /// All messages of an account, in the order of the stream.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn account(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<Vec<Found>, SegmentError> {
        let places = self.clusters_of(did, disk)?;
        self.messages_in(places, |_| true, disk)
    }

    /// The numbers of an account's records in the messages before that one.
    pub(crate) fn records_before(
        &mut self,
        did: &str,
        before: u64,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<u64>, SegmentError> {
        let mut numbers = Vec::new();
        for place in self.clusters_of(did, disk)? {
            let index = self.index(place.shard, disk)?;
            if index.clusters[place.cluster].seqs.1 < before {
                numbers.extend(self.records(place, disk)?);
                continue;
            }
            for kept in self.kept(&index, place, disk)?.iter().filter(|kept| kept.message.seq < before) {
                numbers.extend((self.number(place.shard, kept.first)..).take(kept.records.len()));
            }
        }
        Ok(numbers)
    }

    /// The messages with these numbers. All of them are in memory at once, so ask for a short range.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn by_seq(&mut self, seqs: RangeInclusive<u64>, disk: &mut Disk<'_>) -> Result<Vec<Found>, SegmentError> {
        let from = *seqs.start().max(&self.manifest.seqs.0);
        let to = *seqs.end().min(&self.manifest.seqs.1);
        let mut places = BTreeSet::new();
        for seq in from..=to {
            let Some(Position { shard, record }) = self.position(seq, disk)? else { continue };
            places.extend(self.index(shard, disk)?.cluster_with(record).map(|cluster| Place { shard, cluster }));
        }
        self.messages_in(places, |message| seqs.contains(&message.seq), disk)
    }

    /// The messages that arrived in this time, in microseconds since 1970, both ends included. All of them are in memory at
    /// once, so ask for a short range.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn by_time(&mut self, times: RangeInclusive<u64>, disk: &mut Disk<'_>) -> Result<Vec<Found>, SegmentError> {
        let overlaps = |cluster: &Cluster| cluster.times.0 <= *times.end() && *times.start() <= cluster.times.1;
        let mut places = Vec::new();
        for place in self.clusters(disk)? {
            if overlaps(&self.index(place.shard, disk)?.clusters[place.cluster]) {
                places.push(place);
            }
        }
        self.messages_in(places, |message| times.contains(&message.time_us), disk)
    }

    /// Proves that a message is part of the segment. None if it is not, or was removed in whole or in part.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn prove(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<Option<Proof>, SegmentError> {
        let Some(Found { message, .. }) = self.by_seq(seq..=seq, disk)?.pop() else { return Ok(None) };
        let messages = self.messages(disk)?;
        let mut index = (seq - self.manifest.seqs.0) as usize;
        if messages.leaves[index] != merkle::leaf(seq, &message.bytes) {
            return Ok(None);
        }
        let mut leaves = messages.leaves.clone();
        if self.store.planted.has(Defect::ProofInFileOrder) {
            crate::planted::sort_as_in_file(&mut leaves, &mut index, &messages.places);
        }
        let siblings = merkle::siblings(&leaves, index);
        Ok(Some(Proof { seq, index: index as u64, count: self.manifest.count(), siblings, message: message.bytes }))
    }

    /// An account's clusters that reach beyond that message, each with the number of its first one.
    pub(crate) fn clusters_after(
        &mut self,
        did: &str,
        after: u64,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<(Place, u64)>, SegmentError> {
        let mut found = Vec::new();
        for place in self.clusters_of(did, disk)? {
            let (first, last) = self.index(place.shard, disk)?.clusters[place.cluster].seqs;
            found.extend((last > after).then_some((place, first)));
        }
        Ok(found)
    }

    /// The length of a message; 0 if it is removed or excluded.
    pub(crate) fn stored_len(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<usize, SegmentError> {
        let Some(Position { shard, record }) = self.position(seq, disk)? else { return Ok(0) };
        let index = self.index(shard, disk)?;
        let records = &index.records[record as usize..];
        let is_its =
            |it: &&Record| it.inner_off > 0 && (it.bin_off, it.inner_off) == (records[0].bin_off, records[0].inner_off);
        Ok(records.iter().take_while(is_its).map(|it| it.i_len as usize).max().unwrap_or(0))
    }

    /// The shard whose file an error names. A merged file belongs to no single one.
    pub(crate) fn shard_in(&self, error: &SegmentError) -> Option<usize> {
        let is_named = |part| self.merged_at.is_none() && self.store.path_of(self.manifest.id, part) == error.path();
        (0..self.manifest.shards.len()).find(|shard| is_named(Part::Data(*shard)) || is_named(Part::Index(*shard)))
    }

    /// Whether an excluded shard may have messages of that account.
    pub(crate) fn excludes(&self, did: &str) -> bool {
        !self.excluded.is_empty()
            && self.excluded.contains(&self.manifest.shard_of(did))
            && self.manifest.accounts.may_have(did)
    }

    /// Which of these messages are in excluded shards, as first and last numbers.
    pub(crate) fn excluded_among(
        &mut self,
        seqs: RangeInclusive<u64>,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<(u64, u64)>, SegmentError> {
        let mut ranges: Vec<(u64, u64)> = Vec::new();
        for seq in *seqs.start().max(&self.manifest.seqs.0)..=*seqs.end().min(&self.manifest.seqs.1) {
            match (self.position(seq, disk)?, ranges.last_mut()) {
                (Some(_), _) => {}
                (None, Some((_, last))) if *last + 1 == seq => *last = seq,
                (None, _) => ranges.push((seq, seq)),
            }
        }
        Ok(ranges)
    }

    /// None if the message is in an excluded shard.
    fn position(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<Option<Position>, SegmentError> {
        let mut record = self.messages(disk)?.places[(seq - self.manifest.seqs.0) as usize];
        for shard in 0..self.manifest.shards.len() {
            let records = self.manifest.shards[shard].records;
            if record < records {
                return Ok((!self.excluded.contains(&shard)).then_some(Position { shard, record }));
            }
            record -= records;
        }
        Err(self.damaged(Part::Messages))
    }

    /// Those messages of these clusters that are wanted, in the order of the stream.
    pub(crate) fn messages_in(
        &mut self,
        places: impl IntoIterator<Item = Place>,
        is_wanted: impl Fn(&Message) -> bool,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<Found>, SegmentError> {
        let mut found = Vec::new();
        for place in places {
            let index = self.index(place.shard, disk)?;
            let kept = self.kept(&index, place, disk)?.into_iter().filter(|kept| is_wanted(&kept.message));
            found
                .extend(kept.map(|kept| Found { record: self.number(place.shard, kept.first), message: kept.message }));
        }
        found.sort_by_key(|found| found.message.seq);
        Ok(found)
    }
}
