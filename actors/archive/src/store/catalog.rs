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
    pub fn open(folder: &Folder, ids: &[SegmentId], end: u64, disk: &mut Disk<'_>) -> Result<Catalog, SegmentError> {
        let ends = ids.iter().skip(1).map(|next| next.first_seq).chain([end]);
        let mut catalog = Catalog { slots: Vec::new(), news: Vec::new() };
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
        let slot = &mut self.slots[index];
        while let Some(segment) = &mut slot.segment {
            let why = match retry_read(|| read(segment, disk))? {
                Ok(found) => return Ok(Some(found)),
                Err(why) => why,
            };
            let shard = segment.shard_in(&why).filter(|shard| !segment.excluded.contains(shard));
            self.news.push(News::Lost(why.clone()));
            slot.quarantine(shard.map(|shard| BTreeSet::from([shard])), why, now);
        }
        Ok(None)
    }

    /// Adds the next segment.
    pub fn push(&mut self, segment: Segment) {
        let id = segment.manifest().id;
        let seqs = segment.manifest().seqs;
        self.slots.push(Slot { id, seqs, segment: Some(segment), lost: None });
    }

    /// Removes the last segment.
    pub fn pop(&mut self) -> Option<SegmentId> {
        self.slots.pop().map(|slot| slot.id)
    }

    /// Puts another edition in a segment's place.
    pub fn replace(&mut self, index: usize, segment: Segment) {
        self.slots[index] =
            Slot { id: segment.manifest().id, seqs: self.seqs(index), segment: Some(segment), lost: None };
    }

    /// Why a segment was quarantined, if it was.
    pub fn why(&self, index: usize) -> Option<&SegmentError> {
        self.slots[index].lost.as_ref().map(|lost| &lost.why)
    }

    /// Everything that is quarantined.
    pub fn lost(&self) -> impl Iterator<Item = Loss> {
        self.slots.iter().filter_map(Slot::loss)
    }

    /// Which segment has the message with that number.
    pub fn find(&self, seq: u64) -> Option<usize> {
        let index = self.slots.partition_point(|slot| slot.seqs.0 <= seq).checked_sub(1)?;
        (seq <= self.seqs(index).1).then_some(index)
    }

    /// Quarantines a segment or shards that lack deletions.
    pub fn quarantine(&mut self, Loss { first_seq, since, shards }: Loss) {
        if let Some(index) = self.find(first_seq) {
            self.slots[index].quarantine(
                shards,
                SegmentError::Damaged(format!("the segment of message {first_seq}")),
                since,
            );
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
                slot.segment = Some(segment);
                slot.lost = None;
                self.news.push(News::Back(slot.id));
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
