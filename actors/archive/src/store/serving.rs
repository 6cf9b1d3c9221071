//! Serves reads: only visible records, and whole clusters as they are stored wherever nothing in them is hidden.

use super::window::visible;
use super::{Cache, Doubts, PAGE, Recompressed, Store, StoreError};
use crate::message::{Packed, Proven, Read, Shown, What};
use crate::planted::{Defect, Planted};
use crate::rules;
use crate::segment::{AddError, Message, Place, Segment, SegmentError, Subject, Unsealed};
use crate::tombstones::{PlainEpochs, Tombstones};
use atproto::wire::Frame;
use contract::{Blob, Disk};
use std::ops::RangeInclusive;

/// Clusters that are kept after they were compressed again. Others are compressed for each reader.
const PACKED_MAX: usize = 1_000;

/// The first and last numbers of messages that cannot be read.
type Missing = Vec<(u64, u64)>;
/// Messages as they are stored, each with a mark for every record that is hidden.
type Stored = Vec<(Message, Vec<bool>)>;

/// An upper bound on what a reply needs for a message or cluster besides its bytes.
const ITEM_OVERHEAD: usize = 20;

/// A part of the stream.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Page {
    /// The visible messages.
    pub messages: Vec<Message>,
    /// The last number that the page covers. The next page starts after it.
    pub last: u64,
    /// The first and last numbers of messages that cannot be read.
    pub missing: Vec<(u64, u64)>,
}

/// Which part of a reply a reader wants.
#[derive(Clone, Copy)]
pub(crate) struct Bounds {
    /// Skips the messages of a stream or account up to this one.
    pub after: u64,
    /// Only a single message or cluster may be longer.
    pub bytes_max: usize,
    /// Whether the reader knows the current format of clusters.
    pub as_stored: bool,
}

/// A part of a reply.
pub(crate) struct Bounded {
    pub shown: Shown,
    /// The number after which the reply continues, if it does.
    pub more_after: Option<u64>,
    pub doubts: Doubts,
}

/// The bytes left in a page. Its first item always fits.
#[derive(Clone, Copy)]
struct Room {
    left: usize,
    is_empty: bool,
}

impl Room {
    fn takes(&mut self, len: usize) -> bool {
        let fits = std::mem::take(&mut self.is_empty) || len + ITEM_OVERHEAD <= self.left;
        self.left = self.left.saturating_sub(len + ITEM_OVERHEAD);
        fits
    }
}

impl Store {
    /// Answers a reader, however long the reply is.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn read(&mut self, request: &Read, disk: &mut Disk<'_>) -> Result<Shown, StoreError> {
        Ok(self.read_within(request, Bounds { after: 0, bytes_max: usize::MAX, as_stored: false }, disk)?.shown)
    }

    pub(crate) fn read_within(
        &mut self,
        request: &Read,
        bounds: Bounds,
        disk: &mut Disk<'_>,
    ) -> Result<Bounded, StoreError> {
        let mut more_after = None;
        let mut doubts = Doubts::default();
        let (what, missing) = match request {
            Read::Record { did, path } => {
                let (message, missing) = self.record(did, path, disk)?;
                doubts = message.as_ref().map_or(doubts, |(seq, _)| self.doubts(*seq));
                (What::Message(message.map(|(_, bytes)| bytes)), missing)
            }
            Read::Stream { after, count } => {
                let end = self.end_of(*after, *count);
                let after = bounds.after.max(*after);
                let page = self.page(after, end.saturating_sub(after) as u32, bounds.bytes_max, disk)?;
                doubts = self.doubts_among(after.saturating_add(1)..=page.last);
                more_after = (page.last < end).then_some(page.last);
                let messages = page.messages.into_iter().map(|message| (message.seq, message.bytes.into()));
                (What::Messages(messages.collect()), page.missing)
            }
            Read::Account { did } if self.is_inactive(did, disk)? => (What::Packed(Vec::new(), Vec::new()), Vec::new()),
            Read::Account { did } => return self.account(did, bounds, disk),
            Read::Proof { seq } => {
                let (proof, missing) = self.proof(*seq, disk)?;
                doubts = self.doubts_among(*seq..=*seq);
                (What::Proof(proof), missing)
            }
        };
        Ok(Bounded { shown: Shown { as_of: self.last(), what, missing }, more_after, doubts })
    }

    /// The last existing number that a read of the stream covers.
    pub(crate) fn end_of(&self, after: u64, count: u32) -> u64 {
        after.saturating_add(u64::from(count).min(PAGE)).min(self.last())
    }

    /// Like [`Store::messages`], but stops before the messages exceed `bytes_max`. A longer message gets a page of its own.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn page(&mut self, after: u64, count: u32, bytes_max: usize, disk: &mut Disk<'_>) -> Result<Page, StoreError> {
        let mut last = after;
        let mut room = Room { left: bytes_max, is_empty: true };
        while last < self.end_of(after, count) && room.takes(self.stored_len(last + 1, disk)?) {
            last += 1;
        }
        let (messages, missing) = self.messages(after, (last - after) as u32, disk)?;
        Ok(Page { messages, last, missing })
    }

    fn stored_len(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<usize, StoreError> {
        let Some(index) = self.catalog.find(seq) else {
            return Ok(self.window.get(seq).map_or(0, |it| it.bytes.len()));
        };
        let len = self
            .catalog
            .read_intact(index, self.metadata.next_seq, disk, |segment, disk| segment.stored_len(seq, disk));
        Ok(len?.unwrap_or(0))
    }

    /// The commit with the record's current version, and its number. Earlier ones are hidden, so the latest one decides.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn record(
        &mut self,
        did: &str,
        path: &str,
        disk: &mut Disk<'_>,
    ) -> Result<(Option<(u64, Blob)>, Missing), StoreError> {
        if self.is_inactive(did, disk)? {
            return Ok((None, Vec::new()));
        }
        for (message, hidden) in self.window.of(did) {
            let subject = Subject::of(&message.bytes).map_err(AddError::Frame)?;
            if let Some(index) = subject.paths.iter().position(|it| *it == path) {
                return Ok(((!hidden[index]).then(|| shown(message, hidden, path)).flatten(), Vec::new()));
            }
        }
        let mut missing = Vec::new();
        for index in self.segments_with(did, [path], disk)?.into_iter().rev() {
            let found = self.catalog.read_shard_of(index, did, self.metadata.next_seq, disk, |segment, disk| {
                let Some(latest) = segment.record(did, path, disk)?.pop() else { return Ok(None) };
                let first = segment.first_record(latest.message.seq, disk)?;
                Ok(Some((latest, first)))
            });
            let Some(found) = found? else {
                missing.push(self.catalog.seqs(index));
                continue;
            };
            let Some((latest, first)) = found else { continue };
            if self.tombstones.is_hidden(latest.record) {
                break;
            }
            // No later version exists, not even in what is missing: it would have hidden this one.
            let subject = Subject::of(&latest.message.bytes).map_err(AddError::Frame)?;
            let hidden = hidden(first, &subject, &self.tombstones);
            return Ok((shown(&latest.message, &hidden, path), Vec::new()));
        }
        Ok((None, missing))
    }

    /// The visible messages after that one, out of the next `count` numbers, but at most 1,000.
    ///
    /// # Errors
    /// The disk refuses.
    pub fn messages(
        &mut self,
        after: u64,
        count: u32,
        disk: &mut Disk<'_>,
    ) -> Result<(Vec<Message>, Missing), StoreError> {
        let seqs = after.saturating_add(1)..=after.saturating_add(u64::from(count).min(PAGE));
        let (stored, missing) = self.stored(seqs, disk)?;
        let mut shown = Vec::new();
        for (message, hidden) in stored {
            let did = Subject::of(&message.bytes).map_or("", |subject| subject.did);
            let bytes = visible(&message.bytes, &hidden, self.is_inactive(did, disk)?);
            shown.extend(bytes.map(|bytes| Message { bytes: bytes.into_owned(), ..message }));
        }
        Ok((shown, missing))
    }

    /// The messages with these numbers, also those that are hidden.
    pub(super) fn stored(
        &mut self,
        seqs: RangeInclusive<u64>,
        disk: &mut Disk<'_>,
    ) -> Result<(Stored, Missing), StoreError> {
        let mut messages = Vec::new();
        let mut missing = Vec::new();
        for index in self.catalog.first_after(seqs.start().saturating_sub(1))..self.catalog.len() {
            let (first, last) = self.catalog.seqs(index);
            if first > *seqs.end() {
                break;
            }
            let found = self.catalog.read_intact(index, self.metadata.next_seq, disk, |segment, disk| {
                Ok((segment.by_seq(seqs.clone(), disk)?, segment.excluded_among(seqs.clone(), disk)?))
            });
            let Some((found, excluded)) = found? else {
                missing.push((first, last));
                continue;
            };
            missing.extend(excluded);
            for found in found {
                let subject = Subject::of(&found.message.bytes).map_err(AddError::Frame)?;
                let hidden = hidden(found.record, &subject, &self.tombstones);
                messages.push((found.message, hidden));
            }
        }
        let waiting = self.window.iter().filter(|(message, _)| seqs.contains(&message.seq));
        messages.extend(waiting.map(|(message, hidden)| (message.clone(), hidden.to_vec())));
        Ok((messages, missing))
    }

    /// An account's clusters and unsealed messages. Clusters with hidden records are compressed again, and kept until more is hidden.
    fn account(&mut self, did: &str, bounds: Bounds, disk: &mut Disk<'_>) -> Result<Bounded, StoreError> {
        let mut packed = Vec::new();
        let mut open = Vec::new();
        let mut missing = Vec::new();
        let mut more_after = None;
        let mut room = Room { left: bounds.bytes_max, is_empty: true };
        let now = self.metadata.next_seq;
        'segments: for index in self.segments_after(did, bounds.after, usize::MAX, disk)? {
            let places = self
                .catalog
                .read_shard_of(index, did, now, disk, |it, disk| it.clusters_after(did, bounds.after, disk))?;
            let Some(places) = places else {
                missing.push(self.catalog.seqs(index));
                continue;
            };
            for (place, first) in places {
                let found = self.catalog.read_shard_of(index, did, now, disk, |segment, disk| {
                    let found = cluster(segment, place, &self.tombstones, &mut self.packed, self.planted, disk)?;
                    let Some(cluster) = found else { return Ok(None) };
                    // A trained dictionary may quote deleted records. A cluster that was sealed since the last page overlaps it.
                    if bounds.as_stored && !segment.has_trained_dictionary() && first > bounds.after {
                        return Ok(Some(Packed { dictionary: segment.dictionary().map(Blob::from), cluster }));
                    }
                    Ok(Some(Packed {
                        dictionary: None,
                        cluster: segment.standalone(place, &cluster, bounds.after)?.into(),
                    }))
                });
                let Some(found) = found? else {
                    missing.push(self.catalog.seqs(index));
                    break;
                };
                let Some(found) = found else { continue };
                if !room.takes(found.cluster.len() + found.dictionary.as_ref().map_or(0, |it| it.len())) {
                    more_after = Some(first - 1);
                    break 'segments;
                }
                packed.push(found);
            }
        }
        let unsealed: Vec<_> =
            self.window.of(did).filter(|(it, _)| more_after.is_none() && it.seq > bounds.after).collect();
        for (message, hidden) in unsealed.into_iter().rev() {
            let Some(bytes) = visible(&message.bytes, hidden, false) else { continue };
            if !room.takes(bytes.len()) {
                more_after = Some(message.seq - 1);
                break;
            }
            open.push((message.seq, Blob::from(&bytes[..])));
        }
        // Readers get the latest message first.
        open.reverse();
        let doubts = self.doubts_among(bounds.after.saturating_add(1)..=more_after.unwrap_or(self.last()));
        Ok(Bounded {
            shown: Shown { as_of: self.last(), what: What::Packed(packed, open), missing },
            more_after,
            doubts,
        })
    }

    /// A proof shows the whole message, so there is none once something in it is hidden. Nor is there one for a
    /// message that may be forged.
    fn proof(&mut self, seq: u64, disk: &mut Disk<'_>) -> Result<(Option<Box<Proven>>, Missing), StoreError> {
        let Some(index) = self.catalog.find(seq).filter(|_| !self.doubts(seq).is_unverified) else {
            return Ok((None, Vec::new()));
        };
        let found = self.catalog.read_intact(index, self.metadata.next_seq, disk, |segment, disk| {
            let proven = segment.prove(seq, disk)?.map(|proof| Proven { root: segment.manifest().root, proof });
            Ok((proven, segment.first_record(seq, disk)?, segment.excluded_among(seq..=seq, disk)?))
        });
        let Some((proven, first, excluded)) = found? else { return Ok((None, vec![self.catalog.seqs(index)])) };
        let Some(proven) = proven else { return Ok((None, excluded)) };
        let subject = Subject::of(&proven.proof.message).map_err(AddError::Frame)?;
        let is_active = !self.is_inactive(subject.did, disk)?;
        if self.planted.has(Defect::ProofOfDeleted) {
            return Ok((is_active.then(|| Box::new(proven)), Vec::new()));
        }
        let is_visible = is_active && !self.tombstones.any(first..first + subject.paths.len() as u64);
        Ok((is_visible.then(|| Box::new(proven)), Vec::new()))
    }
}

/// A cluster without its hidden records.
fn cluster(
    segment: &mut Segment,
    place: Place,
    tombstones: &Tombstones<PlainEpochs>,
    cache: &mut Cache,
    planted: Planted,
    disk: &mut Disk<'_>,
) -> Result<Option<Blob>, SegmentError> {
    let records = segment.records(place, disk)?;
    let is_hidden = |record: u64| tombstones.is_hidden(record);
    let hidden = if tombstones.any(records.clone()) { records.filter(|it| is_hidden(*it)).count() } else { 0 };
    let key = (segment.manifest().id, place);
    // The cache compares the number of hidden records. With a constant instead, it keeps every cluster for good.
    let hidden = if planted.has(Defect::StaleClusterCache) { 1 } else { hidden };
    if let Some(cached) = cache.get(&key)
        && cached.hidden == hidden
    {
        return Ok(cached.cluster.clone());
    }
    let cluster = segment.serve(place, is_hidden, disk)?.map(Blob::from);
    if hidden > 0 {
        cache.insert(key, Recompressed { hidden, cluster: cluster.clone() });
        if cache.len() > PACKED_MAX {
            cache.pop_first();
        }
    }
    Ok(cluster)
}

/// Which records of a message are hidden, by the number of the first one.
fn hidden(first: u64, subject: &Subject<'_>, tombstones: &Tombstones<PlainEpochs>) -> Vec<bool> {
    (first..).take(subject.paths.len()).map(|record| tombstones.is_hidden(record)).collect()
}

/// A commit with the record that was asked for; none if the commit deletes it.
fn shown(message: &Message, hidden: &[bool], path: &str) -> Option<(u64, Blob)> {
    let bytes = visible(&message.bytes, hidden, false)?;
    let has = |frame| rules::records(&frame).iter().any(|(it, _)| *it == path);
    Frame::decode(&bytes).is_ok_and(has).then(|| (message.seq, Blob::from(&bytes[..])))
}
