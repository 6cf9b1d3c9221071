//! Deleted records: clusters without them for readers, and segments without them on disk.

use super::builder::Sealed;
use super::cluster::{Preset, join};
use super::folder::Part;
use super::index::{Cluster, Index};
use super::links::shrink;
use super::mask::mask;
use super::read::{Kept, Place, Segment};
use super::shard::{Entry, Shard};
use super::{Config, Dictionary, Draft, Folder, Manifest, SegmentError};
use crate::budget::Budget;
use contract::Disk;

/// The level at which clusters are compressed again while a reader waits.
const SERVING_LEVEL: i32 = 1;

/// The next edition of a segment, while it is being built. It may keep records that are hidden after it has begun.
#[derive(Clone, Debug)]
pub(crate) struct Compacting {
    manifest: Manifest,
    level: i32,
    dictionary: Option<Dictionary>,
    shards: Vec<Shard>,
    /// The first shard that is incomplete.
    next: usize,
    messages: Vec<u8>,
    pub draft: Draft,
}

impl Compacting {
    /// All clusters are compressed again if the dictionary is not the segment's.
    pub fn new(segment: &Segment, config: &Config, dictionary: Option<Dictionary>) -> Compacting {
        Compacting {
            manifest: Manifest { dictionary: dictionary.as_ref().map(Dictionary::id), ..segment.manifest.clone() },
            level: config.compression_level as i32,
            dictionary,
            shards: vec![Shard::default(); segment.manifest.shards.len()],
            next: 0,
            messages: Vec::new(),
            draft: Draft::default(),
        }
    }

    /// Takes over further clusters, and returns whether it has all. After an error, it can be called again.
    pub fn advance(
        &mut self,
        old: &mut Segment,
        is_hidden: impl Fn(u64) -> bool,
        budget: &mut Budget,
        disk: &mut Disk<'_>,
    ) -> Result<bool, SegmentError> {
        let packer = &mut Preset::new(self.level, self.dictionary.as_ref()).packer();
        while let Some(shard) = self.shards.get_mut(self.next) {
            let index = old.index(self.next, disk)?;
            for (cluster, entry) in index.clusters.iter().enumerate().skip(shard.index.clusters.len()) {
                if budget.is_spent() {
                    return Ok(false);
                }
                let place = Place { shard: self.next, cluster };
                if self.manifest.dictionary != old.manifest.dictionary
                    || old.hides_more(&index, entry, self.next, &is_hidden)
                {
                    let kept = old.kept(&index, place, disk)?;
                    // Each message is both decompressed and compressed.
                    budget.spend(kept.iter().map(|kept| 2 * Budget::of_message(kept.message.bytes.len())).sum());
                    shard.push(entry.clone(), &old.remaining(entry, self.next, kept, &is_hidden), packer);
                } else {
                    let packed = old.packed(&index, place, disk)?;
                    budget.spend_on_copy(packed.len());
                    shard.push_packed(entry.clone(), index.records(entry), &packed);
                }
                // A failed read costs nothing, or its retry could end the step and hide the damage.
                budget.spend(Budget::MESSAGE);
            }
            self.next += 1;
        }
        self.messages = old.messages(disk)?.to_bytes();
        Ok(true)
    }

    /// See [`Draft::spill`].
    pub fn spill(&mut self, bytes_max: usize, folder: &Folder, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        self.draft.spill(self.manifest.id.first_seq, self.shards.iter_mut(), bytes_max, folder, disk)
    }

    /// The draft, and the files that complete it.
    pub fn finish(self) -> (Draft, Sealed) {
        (self.draft, Sealed::new(self.manifest, self.messages, self.shards, self.dictionary))
    }
}

impl Segment {
    /// A cluster without its hidden records: a zstd frame for [`Unpacker::unpack`](super::Unpacker::unpack). It is the stored one
    /// if nothing in it is hidden. `None` if everything is.
    ///
    /// `is_hidden` is asked for the numbers of records.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn serve(
        &mut self,
        place: Place,
        is_hidden: impl Fn(u64) -> bool,
        disk: &mut Disk<'_>,
    ) -> Result<Option<Vec<u8>>, SegmentError> {
        let index = self.index(place.shard, disk)?;
        if !self.hides_more(&index, &index.clusters[place.cluster], place.shard, &is_hidden) {
            let packed = self.packed(&index, place, disk)?;
            return Ok((!packed.is_empty()).then_some(packed));
        }
        let kept = self.kept(&index, place, disk)?;
        let visible = kept.iter().filter_map(|kept| {
            let bytes = mask(&kept.message.bytes, &self.hidden(kept, place.shard, &is_hidden))?;
            Some((kept.message.seq, kept.message.time_us, bytes))
        });
        let visible: Vec<_> = visible.collect();
        if visible.is_empty() {
            return Ok(None);
        }
        let (plain, offsets) = join(visible.iter().map(|(seq, time_us, bytes)| (*seq, *time_us, &bytes[..])));
        let preset = self.preset.get_or_insert_with(|| Preset::new(SERVING_LEVEL, self.dictionary.as_deref()));
        Ok(Some(preset.packer().pack(&shrink(plain, &offsets))))
    }

    /// The same segment without what is hidden. All records keep their numbers, and the hashes of removed messages stay, so
    /// that the root and all proofs stay valid. [`Folder::write`](super::Folder::write) it, then remove the old one.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn compact(
        &mut self,
        config: &Config,
        is_hidden: impl Fn(u64) -> bool,
        disk: &mut Disk<'_>,
    ) -> Result<Sealed, SegmentError> {
        let mut compacting = Compacting::new(self, config, self.dictionary.as_deref().cloned());
        compacting.advance(self, is_hidden, &mut Budget::unlimited(), disk)?;
        Ok(compacting.finish().1)
    }

    /// Whether its dictionary may quote messages.
    pub(crate) fn has_trained_dictionary(&self) -> bool {
        self.dictionary.as_ref().is_some_and(|dictionary| !dictionary.is_standard())
    }

    /// A served cluster's messages after that one, as a cluster of version 1 that needs no dictionary.
    pub(crate) fn standalone(&self, place: Place, cluster: &[u8], after: u64) -> Result<Vec<u8>, SegmentError> {
        let messages = self.unpacker.unpack(cluster).map_err(|_| self.damaged(Part::Data(place.shard)))?;
        let (plain, _) =
            join(messages.iter().filter(|it| it.seq > after).map(|it| (it.seq, it.time_us, &it.bytes[..])));
        Ok(Preset::new(SERVING_LEVEL, None).packer().pack(&plain))
    }

    /// Whether the cluster has a record that is hidden. Those that were removed do not count, though their bits stay set.
    fn hides_more(&self, index: &Index, cluster: &Cluster, shard: usize, is_hidden: &impl Fn(u64) -> bool) -> bool {
        let mut numbered = index.records(cluster).iter().zip(self.number(shard, cluster.records.start)..);
        numbered.any(|(record, number)| record.i_len > 0 && is_hidden(number))
    }

    /// Which records of a message are hidden now or were removed before.
    fn hidden(&self, kept: &Kept<'_>, shard: usize, is_hidden: &impl Fn(u64) -> bool) -> Vec<bool> {
        let numbered = kept.records.iter().zip(self.number(shard, kept.first)..);
        numbered.map(|(record, number)| record.i_len == 0 || is_hidden(number)).collect()
    }

    /// The cluster's messages, with an empty one for all records in a row that are removed.
    fn remaining(
        &self,
        cluster: &Cluster,
        shard: usize,
        kept: Vec<Kept<'_>>,
        is_hidden: &impl Fn(u64) -> bool,
    ) -> Vec<Entry> {
        let removed = |count: u32| Entry { seq: 0, time_us: 0, bytes: Vec::new(), paths: vec![None; count as usize] };
        let mut entries = Vec::new();
        let mut next = cluster.records.start;
        for kept in kept {
            entries.push(removed(kept.first - next));
            next = kept.first + kept.records.len() as u32;
            let hidden = self.hidden(&kept, shard, is_hidden);
            let bytes = mask(&kept.message.bytes, &hidden).unwrap_or_default().into_owned();
            let records = kept.records.iter().zip(hidden);
            let paths = records.map(|(record, is_hidden)| (!is_hidden).then_some(record.path_hash)).collect();
            entries.push(Entry { seq: kept.message.seq, time_us: kept.message.time_us, bytes, paths });
        }
        entries.push(removed(cluster.records.end - next));
        entries
    }
}
