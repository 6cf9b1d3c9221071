//! Opens a segment and reads its files.
//!
//! Everything is checked before it is used: an index against the manifest, a cluster against its entry in the index. So
//! whatever is read is what was archived, or an error says which file is damaged.

use super::SegmentError;
use super::bytes::short_hash;
use super::cluster::{Preset, Unpacker, split};
use super::dictionary::Dictionary;
use super::folder::{Folder, Part, read_all, read_range, until_sound};
use super::index::{Index, Record};
use super::manifest::{Manifest, SegmentId, Sum};
use super::merkle;
use super::message::{Message, Subject};
use super::places::MessagePlaces;
use contract::Disk;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// A segment that is open for reading. Indexes are read when they are first needed, and kept.
#[derive(Clone, Debug)]
pub struct Segment {
    pub(super) store: Folder,
    pub(super) manifest: Manifest,
    /// The offset of its parts, if it shares a file with other segments.
    pub(super) merged_at: Option<u64>,
    pub(super) dictionary: Option<Arc<Dictionary>>,
    pub(super) unpacker: Unpacker,
    /// Shards that lookups by number skip, because they are damaged or lack deletions.
    pub(crate) excluded: BTreeSet<usize>,
    /// Compresses clusters again, once that was necessary.
    pub(super) preset: Option<Preset>,
    indexes: Vec<Option<Arc<Index>>>,
    messages: Option<Arc<MessagePlaces>>,
    /// The length of the files that `indexes` and `messages` were read from.
    loaded_bytes: usize,
}

/// A cluster of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// Its shard.
    pub shard: usize,
    /// Which of the shard's clusters it is.
    pub cluster: usize,
}

/// A message and its records, by their places in the shard.
pub(super) struct Kept<'i> {
    pub message: Message,
    pub first: u32,
    pub records: &'i [Record],
}

impl Segment {
    /// Opens a segment.
    ///
    /// # Errors
    /// Its manifest or dictionary cannot be read.
    pub fn open(store: &Folder, id: SegmentId, disk: &mut Disk<'_>) -> Result<Segment, SegmentError> {
        let (manifest, merged_at) = store.manifest(id, disk)?;
        let dictionary = manifest.dictionary.map(|id| store.dictionary(id, disk)).transpose()?;
        let indexes = vec![None; manifest.shards.len()];
        let unpacker = Unpacker::new(dictionary.as_ref());
        let dictionary = dictionary.map(Arc::new);
        Ok(Segment {
            store: store.narrowed_to(id),
            merged_at,
            manifest,
            dictionary,
            unpacker,
            excluded: BTreeSet::new(),
            preset: None,
            indexes,
            messages: None,
            loaded_bytes: 0,
        })
    }

    /// The segment's manifest.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// All clusters, in the order of their records.
    ///
    /// # Errors
    /// An index cannot be read.
    pub fn clusters(&mut self, disk: &mut Disk<'_>) -> Result<Vec<Place>, SegmentError> {
        let mut places = Vec::new();
        for shard in 0..self.manifest.shards.len() {
            let count = self.index(shard, disk)?.clusters.len();
            places.extend((0..count).map(|cluster| Place { shard, cluster }));
        }
        Ok(places)
    }

    /// The accounts of the shards that are not excluded.
    pub(crate) fn accounts(&mut self, disk: &mut Disk<'_>) -> Result<Vec<String>, SegmentError> {
        let mut accounts = Vec::new();
        for shard in 0..self.manifest.shards.len() {
            if !self.excluded.contains(&shard) {
                accounts.extend(self.index(shard, disk)?.clusters.iter().map(|cluster| cluster.did.clone()));
            }
        }
        accounts.dedup();
        Ok(accounts)
    }

    /// The clusters of an account.
    ///
    /// # Errors
    /// An index cannot be read.
    pub fn clusters_of(&mut self, did: &str, disk: &mut Disk<'_>) -> Result<Vec<Place>, SegmentError> {
        if !self.manifest.accounts.may_have(did) {
            return Ok(Vec::new());
        }
        let shard = self.manifest.shard_of(did);
        Ok(self.index(shard, disk)?.clusters_of(did).map(|cluster| Place { shard, cluster }).collect())
    }

    /// The numbers of a cluster's records. To delete an account, hide the records of all of its clusters.
    ///
    /// # Errors
    /// An index cannot be read.
    pub fn records(&mut self, place: Place, disk: &mut Disk<'_>) -> Result<Range<u64>, SegmentError> {
        let Range { start, end } = self.index(place.shard, disk)?.clusters[place.cluster].records;
        Ok(self.number(place.shard, start)..self.number(place.shard, end))
    }

    /// Reads all files and checks them against the manifest and each other.
    ///
    /// # Errors
    /// The first file that is missing, damaged or unreadable.
    pub fn verify(&mut self, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        self.unload();
        let messages = self.messages(disk)?;
        if merkle::root(&messages.leaves) != self.manifest.root {
            return Err(self.damaged(Part::Messages));
        }
        for (shard, sums) in self.manifest.shards.clone().iter().enumerate() {
            self.read_part(Part::Data(shard), &sums.data, disk)?;
        }
        for place in self.clusters(disk)? {
            let index = self.index(place.shard, disk)?;
            let did = &index.clusters[place.cluster].did;
            if !self.kept(&index, place, disk)?.iter().all(|kept| self.agrees(kept, did, &messages)) {
                return Err(self.damaged(Part::Data(place.shard)));
            }
        }
        Ok(())
    }

    /// Frees the indexes until they are needed again.
    pub(crate) fn unload(&mut self) {
        self.indexes = vec![None; self.manifest.shards.len()];
        self.messages = None;
        self.preset = None;
        self.loaded_bytes = 0;
    }

    /// The size of the indexes in memory, by the length of their files.
    pub(crate) fn loaded_bytes(&self) -> usize {
        self.loaded_bytes
    }

    /// Whether a message is the archived one, belongs to that account, and has the paths that the index says. Of a message
    /// with removed records, the blocks of those records are gone, so its hash is another one.
    fn agrees(&self, Kept { message, records, .. }: &Kept<'_>, did: &str, messages: &MessagePlaces) -> bool {
        let leaf = message.seq.checked_sub(self.manifest.seqs.0).and_then(|at| messages.leaves.get(at as usize));
        let is_whole = records.iter().all(|record| record.i_len > 0);
        let Ok(subject) = Subject::of(&message.bytes) else { return false };
        let fits =
            |(record, path): (&Record, &&str)| record.i_len == 0 || record.path_hash == self.manifest.path_hash(path);
        leaf.is_some_and(|leaf| !is_whole || *leaf == merkle::leaf(message.seq, &message.bytes))
            && subject.did == did
            && subject.paths.len() == records.len()
            && records.iter().zip(&subject.paths).all(fits)
    }

    /// Reads a whole part, and compares it with what the manifest says.
    pub(super) fn read_part(&self, part: Part, sum: &Sum, disk: &mut Disk<'_>) -> Result<Vec<u8>, SegmentError> {
        let path = self.store.path_of(self.manifest.id, part);
        until_sound(&path, || {
            let contents = match self.merged_at {
                _ if sum.len == 0 => Vec::new(),
                Some(_) => read_range(&path, self.offset_of(part), sum.len as usize, disk)?,
                None => read_all(&path, disk)?,
            };
            Ok((Sum::of(&contents) == *sum).then_some(contents))
        })
    }

    /// The index of a shard.
    pub(super) fn index(&mut self, shard: usize, disk: &mut Disk<'_>) -> Result<Arc<Index>, SegmentError> {
        if let Some(index) = &self.indexes[shard] {
            return Ok(Arc::clone(index));
        }
        let sums = self.manifest.shards[shard];
        let file = self.read_part(Part::Index(shard), &sums.index, disk)?;
        let index = if sums.records == 0 { Some(Index::default()) } else { Index::read(&file) };
        let index = index.filter(|index| index.records.len() == sums.records as usize);
        let index = Arc::new(index.ok_or_else(|| self.damaged(Part::Index(shard)))?);
        self.indexes[shard] = Some(Arc::clone(&index));
        self.loaded_bytes += file.len();
        Ok(index)
    }

    /// Where each message is.
    pub(super) fn messages(&mut self, disk: &mut Disk<'_>) -> Result<Arc<MessagePlaces>, SegmentError> {
        if let Some(messages) = &self.messages {
            return Ok(Arc::clone(messages));
        }
        let file = self.read_part(Part::Messages, &self.manifest.messages, disk)?;
        let messages = MessagePlaces::read(&file).filter(|file| file.leaves.len() as u64 == self.manifest.count());
        let messages = Arc::new(messages.ok_or_else(|| self.damaged(Part::Messages))?);
        self.messages = Some(Arc::clone(&messages));
        self.loaded_bytes += file.len();
        Ok(messages)
    }

    /// The compressed bytes of a cluster. Empty if all of its messages were removed.
    pub(super) fn packed(&self, index: &Index, place: Place, disk: &mut Disk<'_>) -> Result<Vec<u8>, SegmentError> {
        let cluster = &index.clusters[place.cluster];
        let Record { bin_off, c_len, .. } = index.records(cluster)[0];
        if c_len == 0 {
            return Ok(Vec::new());
        }
        let path = self.store.path_of(self.manifest.id, Part::Data(place.shard));
        let offset = self.offset_of(Part::Data(place.shard)).saturating_add(bin_off);
        until_sound(&path, || {
            let packed = read_range(&path, offset, c_len as usize, disk)?;
            Ok((short_hash(&packed) == cluster.checksum).then_some(packed))
        })
    }

    /// The messages of a cluster that were not removed.
    pub(super) fn kept<'i>(
        &self,
        index: &'i Index,
        place: Place,
        disk: &mut Disk<'_>,
    ) -> Result<Vec<Kept<'i>>, SegmentError> {
        let packed = self.packed(index, place, disk)?;
        self.unpack(index, place, &packed).ok_or_else(|| self.damaged(Part::Data(place.shard)))
    }

    /// Decompresses a cluster and gives each message its records: those that name its place.
    pub(super) fn unpack<'i>(&self, index: &'i Index, place: Place, packed: &[u8]) -> Option<Vec<Kept<'i>>> {
        let cluster = &index.clusters[place.cluster];
        let messages = if packed.is_empty() { Vec::new() } else { split(&self.unpacker.plain(packed).ok()?)? };
        let mut messages = messages.into_iter();
        let mut kept = Vec::new();
        let mut first = cluster.records.start;
        for records in index.records(cluster).chunk_by(|one, next| one.inner_off == next.inner_off) {
            if records[0].inner_off > 0 {
                let (offset, message) = messages.next()?;
                let has_len = |record: &Record| record.i_len == 0 || record.i_len as usize == message.bytes.len();
                if offset != records[0].inner_off || !records.iter().all(has_len) {
                    return None;
                }
                kept.push(Kept { message, first, records });
            }
            first += records.len() as u32;
        }
        messages.next().is_none().then_some(kept)
    }

    /// The number of a shard's record.
    pub(super) fn number(&self, shard: usize, record: u32) -> u64 {
        let before = self.manifest.shards[..shard].iter().map(|shard| u64::from(shard.records)).sum::<u64>();
        self.manifest.first_record + before + u64::from(record)
    }

    /// Reports a file of the segment as damaged.
    pub(super) fn damaged(&self, part: Part) -> SegmentError {
        SegmentError::Damaged(self.store.path_of(self.manifest.id, part))
    }
}
