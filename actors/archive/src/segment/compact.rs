//! Deleted records: clusters without them for readers, and segments without them on disk.

use super::builder::Sealed;
use super::cluster::{Preset, join};
use super::folder::Part;
use super::index::{Cluster, Index};
use super::links::shrink;
use super::mask::mask;
use super::read::{Kept, Place, Segment};
use super::shard::{Entry, Shard};
use super::{Config, Dictionary, Manifest, SegmentError};
use contract::Disk;

/// The level at which clusters are compressed again while a reader waits.
const SERVING_LEVEL: i32 = 1;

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
        self.compact_with(config, self.dictionary.as_deref().cloned(), is_hidden, disk)
    }

    /// Like [`Segment::compact`]. Compresses all clusters again if the dictionary is another one.
    pub(crate) fn compact_with(
        &mut self,
        config: &Config,
        dictionary: Option<Dictionary>,
        is_hidden: impl Fn(u64) -> bool,
        disk: &mut Disk<'_>,
    ) -> Result<Sealed, SegmentError> {
        let manifest = Manifest { dictionary: dictionary.as_ref().map(Dictionary::id), ..self.manifest.clone() };
        let preset = Preset::new(config.compression_level as i32, dictionary.as_ref());
        let mut shards = Vec::new();
        for number in 0..self.manifest.shards.len() {
            let index = self.index(number, disk)?;
            let mut shard = Shard::new(preset.packer());
            for (cluster, entry) in index.clusters.iter().enumerate() {
                let place = Place { shard: number, cluster };
                if manifest.dictionary != self.manifest.dictionary || self.hides_more(&index, entry, number, &is_hidden)
                {
                    let kept = self.kept(&index, place, disk)?;
                    shard.push(entry.clone(), &self.remaining(entry, number, kept, &is_hidden));
                } else {
                    shard.push_packed(entry.clone(), index.records(entry), &self.packed(&index, place, disk)?);
                }
            }
            shards.push(shard);
        }
        let messages = self.messages(disk)?.to_bytes();
        Ok(Sealed::new(manifest, messages, shards, dictionary))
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
