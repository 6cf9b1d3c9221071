//! Several small segments in one file. Each keeps its numbers, root and proofs, and all get the same new edition.
//!
//! ```text
//! <archive>-segment-<first seq>.<edition>.merged1     for each segment the offset (4) and length (4) of its manifest
//!                                                     | for each: manifest | messages | data and index of each shard
//!                                        .with-3-10   empty; the distance from each segment's first message to the next one's
//! ```
//!
//! The second file is written last, as a manifest is. The list is in its name, so that no damage hides which segments exist.

use super::builder::Sealed;
use super::folder::{Part, read_range};
use super::manifest::{Manifest, SegmentId};
use super::{Segment, SegmentError};
use contract::Disk;

/// The most segments in a file. Their list must fit into a file's name.
pub(crate) const MERGED_MAX: usize = 16;
const ENTRY_BYTES: usize = 8;
/// No manifest is longer, so a damaged length allocates no more.
const MANIFEST_BYTES_MAX: usize = 2 << 20;

/// The end of the name that lists these segments.
pub(super) fn list_name(first_seqs: &[u64]) -> String {
    first_seqs.windows(2).fold("with".to_owned(), |name, pair| format!("{name}-{}", pair[1] - pair[0]))
}

/// The first messages of the segments that a file's name lists, if it is such a name.
pub(super) fn listed(owner: SegmentId, name: &str) -> Option<Vec<u64>> {
    let mut words = name.rsplit('.').next()?.split('-');
    let mut first_seqs = (words.next()? == "with").then(|| vec![owner.first_seq])?;
    for distance in words {
        first_seqs.push(first_seqs.last()?.checked_add(distance.parse().ok()?)?);
    }
    Some(first_seqs)
}

/// The contents of the file.
pub(super) fn join(segments: &[Sealed], edition: u64) -> Vec<u8> {
    let mut file = vec![0; segments.len() * ENTRY_BYTES];
    for (nth, Sealed { manifest, messages, shards, .. }) in segments.iter().enumerate() {
        let manifest = Manifest { id: SegmentId { edition, ..manifest.id }, ..manifest.clone() }.to_bytes();
        let entry =
            [file.len(), manifest.len()].map(|it| u32::try_from(it).expect("merged segments are small").to_le_bytes());
        file[nth * ENTRY_BYTES..][..ENTRY_BYTES].copy_from_slice(entry.as_flattened());
        for part in [&manifest, messages].into_iter().chain(shards.as_flattened()) {
            file.extend_from_slice(part);
        }
    }
    file
}

/// Reads the unchecked manifest of a file's `nth` segment. Also returns the offset of the segment's other parts.
pub(super) fn read_manifest(path: &str, nth: usize, disk: &mut Disk<'_>) -> Result<(Vec<u8>, u64), SegmentError> {
    let entry = read_range(path, (nth * ENTRY_BYTES) as u64, ENTRY_BYTES, disk)?;
    let &[offset, len] = entry.as_chunks().0 else { return Err(SegmentError::Damaged(path.to_owned())) };
    let offset = u64::from(u32::from_le_bytes(offset));
    let len = MANIFEST_BYTES_MAX.min(u32::from_le_bytes(len) as usize);
    Ok((read_range(path, offset, len, disk)?, offset + len as u64))
}

/// The first messages of the segments in a file, by their manifests. `None` if one of those is damaged.
pub(super) fn read_list(path: &str, disk: &mut Disk<'_>) -> Result<Option<Vec<u64>>, SegmentError> {
    let Ok(offset) = read_range(path, 0, size_of::<u32>(), disk)?.try_into() else { return Ok(None) };
    // The first manifest follows the last entry.
    let count = (u32::from_le_bytes(offset) as usize / ENTRY_BYTES).clamp(1, MERGED_MAX);
    (0..count).map(|nth| Ok(Manifest::read(&read_manifest(path, nth, disk)?.0).map(|it| it.id.first_seq))).collect()
}

impl Segment {
    /// The offset of a part in its file.
    pub(super) fn offset_of(&self, part: Part) -> u64 {
        let Some(start) = self.merged_at else { return 0 };
        let shards = self.manifest.shards.iter().enumerate();
        let parts = shards.flat_map(|(shard, sums)| [(Part::Data(shard), sums.data), (Part::Index(shard), sums.index)]);
        let parts = [(Part::Messages, self.manifest.messages)].into_iter().chain(parts);
        start + parts.take_while(|(other, _)| *other != part).map(|(_, sum)| sum.len).sum::<u64>()
    }

    /// Reads and checks all parts, so that they can be written elsewhere. The dictionary stays where it is.
    pub(crate) fn copy(&self, disk: &mut Disk<'_>) -> Result<Sealed, SegmentError> {
        let mut shards = Vec::new();
        for (shard, sums) in self.manifest.shards.iter().enumerate() {
            shards.push([
                self.read_part(Part::Data(shard), &sums.data, disk)?,
                self.read_part(Part::Index(shard), &sums.index, disk)?,
            ]);
        }
        let messages = self.read_part(Part::Messages, &self.manifest.messages, disk)?;
        Ok(Sealed { manifest: self.manifest.clone(), messages, shards, dictionary: None })
    }
}
