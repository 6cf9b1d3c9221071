//! The segments, also those that cannot be read.
//!
//! A disk may destroy what it kept. A shard with a damaged file is *quarantined*, and so is a whole segment if its manifest,
//! dictionary or list of messages is damaged: answers leave it out and
//! say so, and everything else goes on. Once its files are there again, it is reinstated ([`hiding`](super::hiding)).

use super::News;
use crate::segment::{Folder, Segment, SegmentError, SegmentId};
use contract::Disk;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// How often something is read before it counts as lost. A device may return the contents of another place once.
const TRIES: usize = 3;

/// All segments of a store, oldest first.
#[derive(Clone, Debug)]
pub struct Catalog {
    slots: Vec<Slot>,
    news: Vec<News>,
    /// The sum of [`Slot::loaded_bytes`].
    loaded_bytes: usize,
    loaded_bytes_max: usize,
    /// No segment before this one has an index in memory.
    first_loaded: usize,
}

/// A segment's entry in the catalog.
#[derive(Clone, Debug)]
struct Slot {
    id: SegmentId,
    /// The numbers of its first and last message.
    seqs: (u64, u64),
    /// None if all of it is quarantined.
    segment: Option<Segment>,
    lost: Option<Lost>,
}

/// Why a segment was quarantined.
#[derive(Clone, Debug)]
struct Lost {
    why: SegmentError,
    /// The first message whose deletions may be missing in it.
    since: u64,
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

impl Slot {
    fn loaded_bytes(&self) -> usize {
        self.segment.as_ref().map_or(0, Segment::loaded_bytes)
    }

    fn loss(&self) -> Option<Loss> {
        let since = self.lost.as_ref()?.since;
        Some(Loss { first_seq: self.id.first_seq, since, shards: self.segment.as_ref().map(|it| it.excluded.clone()) })
    }

    fn quarantine(&mut self, shards: Option<BTreeSet<usize>>, why: SegmentError, since: u64) {
        match (&mut self.segment, shards) {
            (Some(segment), Some(shards)) => segment.excluded.extend(shards),
            _ => self.segment = None,
        }
        let lost = self.lost.get_or_insert(Lost { why, since });
        lost.since = lost.since.min(since);
    }
}

impl Catalog {
    /// Opens the segments. The message `end` comes after all of them.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn open(
        folder: &Folder,
        ids: &[SegmentId],
        end: u64,
        loaded_bytes_max: usize,
        disk: &mut Disk<'_>,
    ) -> Result<Catalog, SegmentError> {
        let ends = ids.iter().skip(1).map(|next| next.first_seq).chain([end]);
        let mut catalog =
            Catalog { slots: Vec::new(), news: Vec::new(), loaded_bytes: 0, loaded_bytes_max, first_loaded: 0 };
        for (id, next) in ids.iter().zip(ends) {
            let segment = retry_read(|| Segment::open(folder, *id, disk))?.map_err(|why| catalog.lose(why, end));
            let last = segment.as_ref().map_or(next.saturating_sub(1), |segment| segment.manifest().seqs.1);
            catalog.slots.push(Slot {
                id: *id,
                seqs: (id.first_seq, last),
                lost: segment.as_ref().err().cloned(),
                segment: segment.ok(),
            });
        }
        Ok(catalog)
    }

    /// Segments that were quarantined or reinstated since the last call.
    pub fn news(&mut self) -> Vec<News> {
        std::mem::take(&mut self.news)
    }

    fn lose(&mut self, why: SegmentError, since: u64) -> Lost {
        self.news.push(News::Lost(why.clone()));
        Lost { why, since }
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
        self.slots[index].seqs
    }

    /// The number of the last message in any of them.
    pub fn last_seq(&self) -> u64 {
        self.slots.last().map_or(0, |slot| slot.seqs.1)
    }

    /// The segments that can be read, at least in part.
    pub fn readable(&self) -> impl DoubleEndedIterator<Item = &Segment> {
        self.slots.iter().filter_map(|slot| slot.segment.as_ref())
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
        self.with_slot(index, |slot, news| {
            while let Some(segment) = &mut slot.segment {
                let why = match retry_read(|| read(segment, disk))? {
                    Ok(found) => return Ok(Some(found)),
                    Err(why) => why,
                };
                let shard = segment.shard_in(&why).filter(|shard| !segment.excluded.contains(shard));
                news.push(News::Lost(why.clone()));
                slot.quarantine(shard.map(|shard| BTreeSet::from([shard])), why, now);
            }
            Ok(None)
        })
    }

    /// Every use of a segment goes through here, which keeps the indexes in memory within their limit.
    fn with_slot<T>(&mut self, index: usize, change: impl FnOnce(&mut Slot, &mut Vec<News>) -> T) -> T {
        let slot = &mut self.slots[index];
        let before = slot.loaded_bytes();
        let result = change(slot, &mut self.news);
        let after = slot.loaded_bytes();
        self.loaded_bytes = self.loaded_bytes - before + after;
        if after > before {
            self.unload_others(index);
        }
        result
    }

    /// Unloads the oldest segments. A lookup by account visits all segments in order, so it would never hit an LRU cache.
    fn unload_others(&mut self, in_use: usize) {
        while self.loaded_bytes > self.loaded_bytes_max
            && let Some(slot) = self.slots.get_mut(self.first_loaded)
        {
            if self.first_loaded != in_use
                && let Some(segment) = slot.segment.as_mut().filter(|segment| segment.loaded_bytes() > 0)
            {
                self.loaded_bytes -= segment.loaded_bytes();
                segment.unload();
            }
            self.first_loaded += 1;
        }
        self.first_loaded = self.first_loaded.min(in_use);
    }

    /// Adds the next segment.
    pub fn push(&mut self, segment: Segment) {
        let id = segment.manifest().id;
        let seqs = segment.manifest().seqs;
        self.slots.push(Slot { id, seqs, segment: None, lost: None });
        self.replace(self.len() - 1, segment);
    }

    /// Removes the last segment.
    pub fn pop(&mut self) -> Option<SegmentId> {
        let slot = self.slots.pop()?;
        self.loaded_bytes -= slot.loaded_bytes();
        Some(slot.id)
    }

    /// Puts another edition in a segment's place.
    pub fn replace(&mut self, index: usize, segment: Segment) {
        let new = Slot { id: segment.manifest().id, seqs: self.seqs(index), segment: Some(segment), lost: None };
        self.with_slot(index, |slot, _| *slot = new);
    }

    /// Why a segment was quarantined, if it was.
    pub fn why(&self, index: usize) -> Option<&SegmentError> {
        self.slots[index].lost.as_ref().map(|lost| &lost.why)
    }

    /// Everything that is quarantined.
    pub fn lost(&self) -> impl Iterator<Item = Loss> {
        self.slots.iter().filter_map(Slot::loss)
    }

    /// The first message whose deletions a quarantined segment may lack.
    pub fn lost_since(&self) -> Option<u64> {
        self.lost().map(|loss| loss.since).min()
    }

    /// Which segment has the message with that number.
    pub fn find(&self, seq: u64) -> Option<usize> {
        let index = self.slots.partition_point(|slot| slot.seqs.0 <= seq).checked_sub(1)?;
        (seq <= self.seqs(index).1).then_some(index)
    }

    /// Quarantines a segment or shards that lack deletions.
    pub fn quarantine(&mut self, Loss { first_seq, since, shards }: Loss) {
        if let Some(index) = self.find(first_seq) {
            let why = SegmentError::Damaged(format!("the segment of message {first_seq}"));
            self.with_slot(index, |slot, _| slot.quarantine(shards, why, since));
        }
    }

    /// Reads all of a damaged segment. If everything is right, it is used again. Returns what was quarantined.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn reinstate(
        &mut self,
        folder: &Folder,
        index: usize,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Loss>, SegmentError> {
        let slot = &mut self.slots[index];
        let Some(lost) = &mut slot.lost else { return Ok(None) };
        let read = retry_read(|| {
            let mut segment = Segment::open(folder, slot.id, disk)?;
            segment.verify(disk).map(|()| segment)
        });
        match read? {
            Ok(segment) => {
                let loss = slot.loss();
                self.news.push(News::Back(slot.id));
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
    use crate::segment::Segment;
    use crate::store::{Limits, Store};
    use atproto::wire::Frame;
    use atproto::wire::frame::IdentityEvent;
    use contract::Disk;

    #[test]
    fn indexes_in_memory_stay_within_their_limit() {
        let mut fake = kit::FakeDisk::default();
        let disk = &mut Disk::new(&mut fake);
        let config = component::config::defaults().unwrap();
        let limits = Limits { index_bytes_max: 500, ..Limits::default() };
        let (mut store, _) = Store::open_within(&config, [1, 2], Planted::default(), limits, disk).unwrap();
        for seq in 1..=20 {
            let event = IdentityEvent { seq, did: "did:web:a.test", time: "", handle: None };
            store.add(0, vec![Frame::Identity(event).encode().into()], disk).unwrap();
            store.seal(disk).unwrap();
        }
        for after in (0..20).chain((0..20).rev()) {
            store.verify(after as usize * 7 % 20, disk).unwrap();
            assert_eq!(store.messages(after, 1, disk).unwrap().0[0].seq, after + 1);
            let loaded: usize = store.catalog.readable().map(Segment::loaded_bytes).sum();
            assert!((1..=500).contains(&loaded), "{loaded} bytes");
            assert_eq!(store.catalog.loaded_bytes, loaded);
        }
    }
}
