//! The segments, also those that cannot be read.
//!
//! A disk may destroy what it kept. A shard with a damaged file is *quarantined*, and so is a whole segment if its manifest,
//! dictionary or list of messages is damaged: answers leave it out and
//! say so, and everything else goes on. Once its files are there again, it is reinstated ([`hiding`](super::hiding)).

use super::{Limits, News};
use crate::segment::{DictionaryId, Draft, Folder, Sealed, Segment, SegmentError, SegmentId};
use contract::Disk;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How often a whole lookup is tried before its segment counts as lost. Within a try, each failed read is repeated too.
const TRIES: usize = 3;

/// All segments of a store, oldest first. Only the recently used ones are open.
#[derive(Clone, Debug)]
pub struct Catalog {
    pub folder: Folder,
    /// The segments that the table of accounts does not cover. Every lookup visits them, so they may all stay open.
    pub unindexed: BTreeSet<usize>,
    slots: Vec<Slot>,
    lost: BTreeMap<usize, Lost>,
    /// The calls of [`Catalog::is_retry_due`] since a segment was last lost.
    waited: u64,
    open: BTreeMap<usize, Opened>,
    /// The dictionaries that segments have used, with their lengths.
    dictionaries: Vec<(DictionaryId, usize)>,
    news: Vec<News>,
    last_edition: u64,
    /// Counts the uses of segments.
    clock: u64,
    /// The size of the open segments' indexes.
    loaded_bytes: usize,
    limits: Limits,
}

/// The little that stays in memory of every segment.
#[derive(Clone, Debug)]
struct Slot {
    id: SegmentId,
    last_seq: u64,
    records: Range<u64>,
    disk_bytes: u64,
    /// A place in [`Catalog::dictionaries`].
    dictionary: Option<u32>,
}

#[derive(Clone, Debug)]
struct Opened {
    segment: Box<Segment>,
    used_at: u64,
}

/// Why a segment was quarantined, and how much of it.
#[derive(Clone, Debug)]
struct Lost {
    why: SegmentError,
    loss: Loss,
}

/// The quarantined part of a segment, as the log stores it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Loss {
    pub first_seq: u64,
    /// The first message whose deletions may be missing there.
    pub since: u64,
    /// None for the whole segment.
    pub shards: Option<BTreeSet<usize>>,
}

impl Catalog {
    /// Opens the segments. The message `end` comes after all of them.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn open(
        folder: Folder,
        ids: &[SegmentId],
        end: u64,
        limits: Limits,
        disk: &mut Disk<'_>,
    ) -> Result<Catalog, SegmentError> {
        let mut catalog = Catalog {
            folder,
            unindexed: BTreeSet::new(),
            slots: Vec::with_capacity(ids.len()),
            lost: BTreeMap::new(),
            waited: 0,
            open: BTreeMap::new(),
            dictionaries: Vec::new(),
            news: Vec::new(),
            last_edition: ids.iter().map(|id| id.edition).max().unwrap_or(0),
            clock: 0,
            loaded_bytes: 0,
            limits,
        };
        for (index, &id) in ids.iter().enumerate() {
            catalog.push_vanished(id.first_seq.min(end), end);
            match retry_read(|| Segment::open(&catalog.folder, id, disk))? {
                Ok(segment) => catalog.push(segment),
                Err(why) => catalog.push_unknown(id, ids.get(index + 1).map_or(end, |next| next.first_seq), why, end),
            }
        }
        catalog.push_vanished(end, end);
        Ok(catalog)
    }

    /// Quarantines the messages between the last segment and `next`, if there are any. No file of theirs is left.
    fn push_vanished(&mut self, next: u64, now: u64) {
        let first_seq = self.last_seq() + 1;
        if first_seq < next {
            self.push_unknown(SegmentId { first_seq, edition: 0 }, next, self.folder.vanished(first_seq), now);
        }
    }

    /// Adds a segment whose manifest cannot be read. It stands for all messages before `next`, which may be several segments.
    fn push_unknown(&mut self, id: SegmentId, next: u64, why: SegmentError, now: u64) {
        self.slots.push(Slot { id, last_seq: next.saturating_sub(1), records: 0..0, disk_bytes: 0, dictionary: None });
        self.lose(self.len() - 1, None, why, now);
    }

    /// If no manifest was read for this message, the last one of that stretch.
    pub fn unknown_until(&self, seq: u64) -> Option<u64> {
        self.find(seq).filter(|index| self.records(*index).is_empty()).map(|index| self.seqs(index).1)
    }

    /// Segments that were quarantined or reinstated since the last call.
    pub fn news(&mut self) -> Vec<News> {
        std::mem::take(&mut self.news)
    }

    fn lose(&mut self, index: usize, shard: Option<usize>, why: SegmentError, since: u64) {
        self.news.push(News::Lost(why.clone()));
        self.waited = 0;
        let shards = shard.map(|shard| BTreeSet::from([shard]));
        self.add_loss(index, Loss { first_seq: self.seqs(index).0, since, shards }, why);
    }

    fn add_loss(&mut self, index: usize, new: Loss, why: SegmentError) {
        let Lost { loss, .. } = self.lost.entry(index).or_insert_with(|| Lost { why, loss: new.clone() });
        loss.since = loss.since.min(new.since);
        loss.shards = loss.shards.take().zip(new.shards).map(|(old, new)| &old | &new);
    }

    /// The number of segments.
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// The ids of all segments.
    pub fn ids(&self) -> Vec<SegmentId> {
        self.slots.iter().map(|slot| slot.id).collect()
    }

    /// The numbers of the first and last message of a segment.
    pub fn seqs(&self, index: usize) -> (u64, u64) {
        (self.slots[index].id.first_seq, self.slots[index].last_seq)
    }

    /// The number of the last message in any of them.
    pub fn last_seq(&self) -> u64 {
        self.slots.last().map_or(0, |slot| slot.last_seq)
    }

    pub fn id(&self, index: usize) -> SegmentId {
        self.slots[index].id
    }

    pub fn bytes(&self, index: usize) -> u64 {
        self.slots[index].disk_bytes
    }

    /// A segment, with those that share its file.
    pub fn group(&self, index: usize) -> Vec<usize> {
        let Some(first_seqs) = self.folder.merged_with(self.id(index)) else { return vec![index] };
        let members = first_seqs.iter().filter_map(|seq| self.find(*seq));
        members.filter(|member| self.id(*member).edition == self.id(index).edition).collect()
    }

    /// Whether a segment shares its file with one that another edition has replaced.
    pub fn is_merged_with_garbage(&self, index: usize) -> bool {
        self.folder.merged_with(self.id(index)).is_some_and(|members| members.len() > self.group(index).len())
    }

    /// The numbers of a segment's records; none if its manifest was never read.
    pub fn records(&self, index: usize) -> Range<u64> {
        self.slots[index].records.clone()
    }

    /// Whether a segment can be read, at least in part.
    pub fn is_readable(&self, index: usize) -> bool {
        self.lost.get(&index).is_none_or(|lost| lost.loss.shards.is_some())
    }

    fn readable(&self) -> impl Iterator<Item = &Slot> {
        (0..self.len()).filter(|index| self.is_readable(*index)).map(|index| &self.slots[index])
    }

    /// The dictionaries of the readable segments, with their lengths.
    pub fn dictionaries(&self) -> BTreeMap<DictionaryId, usize> {
        self.readable().filter_map(|slot| Some(self.dictionaries[slot.dictionary? as usize])).collect()
    }

    /// The length of the readable segments' files, with their dictionaries.
    pub fn disk_bytes(&self) -> u64 {
        self.readable().map(|slot| slot.disk_bytes).chain(self.dictionaries().into_values().map(|len| len as u64)).sum()
    }

    /// Runs `read` on a segment. `None` if any of it is or becomes quarantined. `now` is the next message's number.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn read<T>(
        &mut self,
        index: usize,
        now: u64,
        disk: &mut Disk<'_>,
        mut read: impl FnMut(&mut Segment, &mut Disk<'_>) -> Result<T, SegmentError>,
    ) -> Result<Option<T>, SegmentError> {
        let found = self.read_intact(index, now, disk, |segment, disk| {
            segment.excluded.is_empty().then(|| read(segment, disk)).transpose()
        });
        Ok(found?.flatten())
    }

    /// Like [`Catalog::read`], but needs only the shard of that account.
    pub fn read_shard_of<T>(
        &mut self,
        index: usize,
        did: &str,
        now: u64,
        disk: &mut Disk<'_>,
        mut read: impl FnMut(&mut Segment, &mut Disk<'_>) -> Result<T, SegmentError>,
    ) -> Result<Option<T>, SegmentError> {
        let found = self.read_intact(index, now, disk, |segment, disk| {
            (!segment.excludes(did)).then(|| read(segment, disk)).transpose()
        });
        Ok(found?.flatten())
    }

    /// Like [`Catalog::read`], for a read that skips excluded shards. Repeats it after excluding another one.
    pub fn read_intact<T>(
        &mut self,
        index: usize,
        now: u64,
        disk: &mut Disk<'_>,
        mut read: impl FnMut(&mut Segment, &mut Disk<'_>) -> Result<T, SegmentError>,
    ) -> Result<Option<T>, SegmentError> {
        while self.is_readable(index) {
            if !self.open.contains_key(&index) {
                match retry_read(|| Segment::open(&self.folder, self.id(index), disk))? {
                    Ok(segment) => self.keep_open(index, segment),
                    Err(why) => self.lose(index, None, why, now),
                }
            }
            let Some(Opened { segment, used_at }) = self.open.get_mut(&index) else { break };
            self.clock += 1;
            *used_at = self.clock;
            segment.excluded = self.lost.get(&index).and_then(|lost| lost.loss.shards.clone()).unwrap_or_default();
            self.loaded_bytes -= segment.loaded_bytes();
            let found = retry_read(|| read(segment, disk));
            self.loaded_bytes += segment.loaded_bytes();
            match found? {
                Ok(found) => {
                    self.shrink(index);
                    return Ok(Some(found));
                }
                Err(why) => {
                    let shard = segment.shard_in(&why).filter(|shard| !segment.excluded.contains(shard));
                    self.lose(index, shard, why, now);
                }
            }
        }
        Ok(None)
    }

    fn keep_open(&mut self, index: usize, segment: Segment) {
        self.close(index);
        self.clock += 1;
        self.loaded_bytes += segment.loaded_bytes();
        self.open.insert(index, Opened { segment: Box::new(segment), used_at: self.clock });
        self.shrink(index);
    }

    fn close(&mut self, index: usize) {
        self.loaded_bytes -= self.open.remove(&index).map_or(0, |opened| opened.segment.loaded_bytes());
    }

    /// Closes the least recently used segments, and frees the indexes of the oldest ones, until both are within their limits.
    fn shrink(&mut self, in_use: usize) {
        while self.open.len() > self.limits.open_max + self.unindexed.len()
            && let Some((&index, _)) = self.open.iter().min_by_key(|(_, opened)| opened.used_at)
        {
            self.close(index);
        }
        for (_, Opened { segment, .. }) in self.open.iter_mut().filter(|(index, _)| **index != in_use) {
            if self.loaded_bytes <= self.limits.index_bytes_max {
                break;
            }
            if segment.loaded_bytes() > 0 {
                self.loaded_bytes -= segment.loaded_bytes();
                segment.unload();
            }
        }
    }

    /// Writes the next edition of segments, merged if there are several. They join the catalog with [`Catalog::push`] or [`Catalog::replace`].
    pub fn write(
        &mut self,
        segments: &[Sealed],
        draft: &Draft,
        disk: &mut Disk<'_>,
    ) -> Result<SegmentId, SegmentError> {
        self.last_edition += 1;
        match segments {
            [sealed] => self.folder.write_edition(sealed, draft, self.last_edition, disk),
            _ => self.folder.write_merged(segments, self.last_edition, disk),
        }
    }

    fn slot(&mut self, segment: &Segment) -> Slot {
        let manifest = segment.manifest();
        let dictionary = manifest.dictionary.zip(segment.dictionary().map(<[u8]>::len)).map(|dictionary| {
            let known = self.dictionaries.iter().position(|known| *known == dictionary);
            known.unwrap_or_else(|| {
                self.dictionaries.push(dictionary);
                self.dictionaries.len() - 1
            }) as u32
        });
        let disk_bytes = manifest.disk_bytes();
        Slot { id: manifest.id, last_seq: manifest.seqs.1, records: manifest.records(), disk_bytes, dictionary }
    }

    /// Adds the next segment.
    pub fn push(&mut self, segment: Segment) {
        let slot = self.slot(&segment);
        self.slots.push(slot);
        self.keep_open(self.len() - 1, segment);
    }

    /// Removes the last segment.
    pub fn pop(&mut self) -> Option<SegmentId> {
        let slot = self.slots.pop()?;
        self.close(self.len());
        self.lost.remove(&self.len());
        self.unindexed.remove(&self.len());
        Some(slot.id)
    }

    /// Puts another edition in a segment's place.
    pub fn replace(&mut self, index: usize, segment: Segment) {
        self.slots[index] = self.slot(&segment);
        self.lost.remove(&index);
        self.keep_open(index, segment);
    }

    /// Why a segment was quarantined, if it was.
    pub fn why(&self, index: usize) -> Option<&SegmentError> {
        self.lost.get(&index).map(|lost| &lost.why)
    }

    /// The segments that are quarantined, in whole or in part.
    pub fn quarantined(&self) -> Vec<usize> {
        self.lost.keys().copied().collect()
    }

    /// Whether it is time to try the quarantined segments again: at the first call after a loss, the second, the fourth, and so on.
    pub fn is_retry_due(&mut self) -> bool {
        self.waited += 1;
        self.waited.is_power_of_two()
    }

    /// Everything that is quarantined.
    pub fn lost(&self) -> impl Iterator<Item = Loss> {
        self.lost.values().map(|lost| lost.loss.clone())
    }

    /// The first segment with a message after that one, or else the number of segments.
    pub fn first_after(&self, seq: u64) -> usize {
        self.slots.partition_point(|slot| slot.last_seq <= seq)
    }

    /// The first message whose deletions a quarantined segment may lack.
    pub fn lost_since(&self) -> Option<u64> {
        self.lost().map(|loss| loss.since).min()
    }

    /// Which segment has the message with that number.
    pub fn find(&self, seq: u64) -> Option<usize> {
        let index = self.slots.partition_point(|slot| slot.id.first_seq <= seq).checked_sub(1)?;
        (seq <= self.seqs(index).1).then_some(index)
    }

    /// Quarantines a segment or shards that lack deletions.
    pub fn quarantine(&mut self, loss: Loss) {
        let first_seq = loss.first_seq;
        if let Some(index) = self.find(first_seq) {
            let why = SegmentError::Damaged(format!("the segment of message {first_seq}"));
            self.add_loss(index, loss, why);
        }
    }

    /// Quarantines all segments from that of the loss to that of the message `last_seq`.
    pub fn quarantine_until(&mut self, loss: &Loss, last_seq: u64) {
        let later = (self.first_after(loss.first_seq)..self.len()).map(|index| self.seqs(index).0);
        let later = Vec::from_iter(later.take_while(|first_seq| *first_seq <= last_seq));
        for first_seq in [loss.first_seq].into_iter().chain(later) {
            self.quarantine(Loss { first_seq, ..loss.clone() });
        }
    }

    /// Reads all of a damaged segment. If everything is right, it is used again. Returns what was quarantined.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn reinstate(&mut self, index: usize, disk: &mut Disk<'_>) -> Result<Option<Loss>, SegmentError> {
        let id = self.id(index);
        // Only a start lists the files, and so finds segments that had vanished.
        let Some(lost) = self.lost.get_mut(&index).filter(|_| id.edition > 0) else { return Ok(None) };
        let read = retry_read(|| {
            let mut segment = Segment::open(&self.folder, id, disk)?;
            if segment.manifest().seqs.1 < self.slots[index].last_seq {
                return Err(self.folder.vanished(segment.manifest().seqs.1 + 1));
            }
            segment.verify(disk).map(|()| segment)
        });
        match read? {
            Ok(segment) => {
                let loss = Some(lost.loss.clone());
                self.news.push(News::Back(id));
                self.replace(index, segment);
                Ok(loss)
            }
            Err(why) => {
                lost.why = why;
                Ok(None)
            }
        }
    }
}

/// Reads something, and again if it is not as it was written. The inner error says that it is lost, the outer one that the
/// disk refuses.
pub fn retry_read<T>(
    mut read: impl FnMut() -> Result<T, SegmentError>,
) -> Result<Result<T, SegmentError>, SegmentError> {
    let mut last = read();
    for _ in 1..TRIES {
        if last.is_ok() {
            break;
        }
        last = read();
    }
    match last {
        Err(error) if !error.is_loss() => Err(error),
        read => Ok(read),
    }
}

#[cfg(test)]
mod tests {
    use crate::planted::Planted;
    use crate::store::{Limits, Store};
    use atproto::wire::Frame;
    use atproto::wire::frame::IdentityEvent;
    use contract::Disk;

    #[test]
    fn open_segments_and_their_indexes_stay_within_their_limits() {
        let mut fake = kit::FakeDisk::default();
        let disk = &mut Disk::new(&mut fake);
        let config = component::config::defaults().unwrap();
        let limits = Limits { index_bytes_max: 500, open_max: 8, ..Limits::small() };
        let (mut store, _) = Store::open_within(&config, [1, 2], Planted::default(), limits, disk).unwrap();
        for seq in 1..=20 {
            let event = IdentityEvent { seq, did: "did:web:a.test", time: "", handle: None };
            store.add(0, vec![Frame::Identity(event).encode().into()], disk).unwrap();
            store.seal(disk).unwrap();
        }
        for after in (0..20).chain((0..20).rev()) {
            store.verify(after as usize * 7 % 20, disk).unwrap();
            assert_eq!(store.messages(after, 1, disk).unwrap().0[0].seq, after + 1);
            let loaded: usize = store.catalog.open.values().map(|opened| opened.segment.loaded_bytes()).sum();
            assert!(store.catalog.open.len() <= 8);
            assert!((1..=500).contains(&loaded), "{loaded} bytes");
            assert_eq!(store.catalog.loaded_bytes, loaded);
        }
    }
}
