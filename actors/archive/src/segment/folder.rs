//! The files of an archive: which segments there are, and how one is written so that it is there whole or not at all.
//!
//! ```text
//! <archive>-dictionary-<id>
//! <archive>-segment-<first seq>.<edition>.<shard>.data     .<shard>.index     .messages     .manifest
//! ```
//!
//! Small segments may share one file instead, as `merged.rs` describes.
//!
//! All files are in the node's data directory. A directory of their own could be lost with everything in it: if the sync
//! fails that makes its name durable, no later one helps.
//!
//! A segment exists once its manifest has its name. Until then nothing refers to the other files, and the next start
//! removes them, unless the store's log shows that they were a segment once. No file is changed after that: a segment that is
//! written again gets a new edition and new files.
//!
//! | step | durable when it is done |
//! |---|---|
//! | 1. dictionary, data, indexes, places of the messages | contents |
//! | 2. directory | names |
//! | 3. manifest under another name | contents |
//! | 4. manifest renamed, directory | the segment |

use super::builder::Sealed;
use super::dictionary::{Dictionary, DictionaryId};
use super::manifest::{Manifest, SegmentId};
use super::{Defect, Draft, Planted, SegmentError, merged};
use contract::{Disk, DiskError, Open};
use std::collections::{BTreeMap, BTreeSet};

/// Where all files are.
const HERE: &str = ".";
/// The end of the name of a file that is not complete.
const DRAFT: &str = "new";
/// The end of the name of a file with several segments. The digit is the version of its format.
const MERGED: &str = "merged1";
/// How often a read is tried before its file counts as lost.
pub(crate) const READ_TRIES: usize = 8;

/// The files of one archive.
#[derive(Clone, Debug)]
pub struct Folder {
    /// The prefix of the files' names.
    name: String,
    pub(super) planted: Planted,
    /// The first messages of each merged file's segments, by their edition.
    merged: BTreeMap<u64, Vec<u64>>,
}

/// One of the files of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Data(usize),
    Index(usize),
    Messages,
    Manifest,
}

impl Folder {
    /// Finds the segments of an archive, oldest first, and removes what is left of others that were not completed or were
    /// replaced. Nobody may use the archive meanwhile.
    ///
    /// # Errors
    /// The disk failed. Nothing is lost: start again.
    pub fn open(name: &str, planted: Planted, disk: &mut Disk<'_>) -> Result<(Folder, Vec<SegmentId>), SegmentError> {
        Folder::open_expecting(name, 0, planted, disk)
    }

    /// Like [`Folder::open`], if all messages before `end` are known to be in segments. Also returns those that have lost their
    /// manifests, and keeps their files.
    pub(crate) fn open_expecting(
        name: &str,
        end: u64,
        planted: Planted,
        disk: &mut Disk<'_>,
    ) -> Result<(Folder, Vec<SegmentId>), SegmentError> {
        let mut store = Folder { name: name.to_owned(), planted, merged: BTreeMap::new() };
        let segments = store.settle(end, disk)?;
        Ok((store, segments))
    }

    /// Writes a segment, and returns its name once it is durable. If there is one with the same first message, the new one
    /// replaces it: [`Folder::remove`] the old one when nobody reads it any more.
    ///
    /// # Errors
    /// The disk failed. There may be no such segment, or a complete one; write it again.
    pub fn write(&self, sealed: &Sealed, disk: &mut Disk<'_>) -> Result<SegmentId, SegmentError> {
        let last = self.files(disk)?.into_iter().map(|(id, _)| id.edition).max();
        self.write_edition(sealed, &Draft::default(), last.unwrap_or_default() + 1, disk)
    }

    /// Like [`Folder::write`], for a caller that knows the next edition. That saves listing the directory.
    pub(crate) fn write_edition(
        &self,
        sealed: &Sealed,
        draft: &Draft,
        edition: u64,
        disk: &mut Disk<'_>,
    ) -> Result<SegmentId, SegmentError> {
        let id = SegmentId { edition, ..sealed.manifest.id };
        let written = self.write_as(id, sealed, draft, disk);
        if written.is_err() {
            // Frees the space. What cannot be removed now is removed at the next start, or replaced.
            let _ = self.remove(id, disk).and(draft.remove(disk));
        }
        written.map(|()| id)
    }

    /// Writes neighbouring segments into one file, and returns the name of the first.
    pub(crate) fn write_merged(
        &mut self,
        segments: &[Sealed],
        edition: u64,
        disk: &mut Disk<'_>,
    ) -> Result<SegmentId, SegmentError> {
        let id = SegmentId { edition, ..segments[0].manifest.id };
        let first_seqs = Vec::from_iter(segments.iter().map(|sealed| sealed.manifest.id.first_seq));
        for dictionary in segments.iter().filter_map(|sealed| sealed.dictionary.as_ref()) {
            self.keep(dictionary, disk)?;
        }
        let written = write(&self.file_of(id, MERGED), &merged::join(segments, edition), disk)
            .and_then(|()| disk.sync_dir(HERE).map_err(at(HERE)))
            .and_then(|()| self.publish_file(id, &merged::list_name(&first_seqs), &[], disk));
        // This frees the space. What cannot be removed now is removed at the next start.
        written.inspect_err(|_| _ = self.remove(id, disk))?;
        self.merged.insert(edition, first_seqs);
        Ok(id)
    }

    /// The first messages of all segments in the file of a merged segment.
    pub(crate) fn merged_with(&self, id: SegmentId) -> Option<&[u64]> {
        self.merged.get(&id.edition).map(Vec::as_slice).filter(|first_seqs| first_seqs.contains(&id.first_seq))
    }

    pub(crate) fn is_merged(&self, id: SegmentId) -> bool {
        self.merged_with(id).is_some()
    }

    /// The segment after which the files of this one are named.
    fn namesake(&self, id: SegmentId) -> SegmentId {
        self.merged_with(id).map_or(id, |first_seqs| SegmentId { first_seq: first_seqs[0], ..id })
    }

    /// A small copy that finds the files of one segment.
    pub(super) fn narrowed_to(&self, id: SegmentId) -> Folder {
        let merged = BTreeMap::from_iter(self.merged_with(id).map(|first_seqs| (id.edition, first_seqs.to_vec())));
        Folder { name: self.name.clone(), planted: self.planted, merged }
    }

    /// Removes a segment. One that a [`Store`](crate::store::Store) has merged with others stays in their common file: once
    /// a new edition has replaced it, the store's next erasure removes it.
    ///
    /// # Errors
    /// The disk failed. The segment may still be there.
    pub fn remove(&self, id: SegmentId, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let files = self.files(disk)?.into_iter().filter(|(owner, _)| *owner == id && !self.is_merged(id));
        remove_files(files, disk)
    }

    /// Removes the files of segments that have new editions, without listing the directory. No other segment may use them.
    pub(crate) fn remove_replaced(&mut self, segments: &[Sealed], disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let mut files = BTreeSet::new();
        for Sealed { manifest: Manifest { id, .. }, shards, .. } in segments {
            let parts = (0..shards.len()).flat_map(|shard| [Part::Data(shard), Part::Index(shard)]);
            let paths = parts.chain([Part::Messages, Part::Manifest]).map(|part| self.path_of(*id, part));
            let list = self.merged_with(*id).map(|first_seqs| self.file_of(*id, &merged::list_name(first_seqs)));
            files.extend(paths.chain(list).map(|path| (self.namesake(*id), path)));
        }
        for sealed in segments {
            if self.is_merged(sealed.manifest.id) {
                self.merged.remove(&sealed.manifest.id.edition);
            }
        }
        remove_files(files, disk)
    }

    /// Removes the files of all segments but these, unless they are spared, and makes all removals durable.
    pub(crate) fn retain(
        &self,
        ids: &[SegmentId],
        is_spared: impl Fn(SegmentId, &str) -> bool,
        disk: &mut Disk<'_>,
    ) -> Result<(), SegmentError> {
        let mut files = self.files(disk)?;
        files.retain(|(owner, name)| !is_spared(*owner, name));
        self.remove_others(files, ids, disk)?;
        disk.sync_dir(HERE).map_err(at(HERE))
    }

    fn remove_others(
        &self,
        files: Vec<(SegmentId, String)>,
        ids: &[SegmentId],
        disk: &mut Disk<'_>,
    ) -> Result<(), SegmentError> {
        let owners: BTreeSet<SegmentId> = ids.iter().map(|id| self.namesake(*id)).collect();
        remove_files(files.into_iter().filter(|(owner, _)| !owners.contains(owner)), disk)
    }

    /// Removes all other dictionaries, and the draft of one.
    pub(crate) fn retain_dictionaries(
        &self,
        ids: &BTreeSet<DictionaryId>,
        disk: &mut Disk<'_>,
    ) -> Result<(), SegmentError> {
        let prefix = format!("{}-dictionary", self.name);
        let used: BTreeSet<String> = ids.iter().map(|id| format!("{prefix}-{id}")).collect();
        let names = disk.list(HERE).map_err(at(HERE))?;
        names
            .iter()
            .filter(|name| name.starts_with(&prefix) && !used.contains(*name))
            .try_for_each(|name| unlink(name, disk))
    }

    /// Reads a dictionary.
    ///
    /// # Errors
    /// It is missing or damaged, or the disk failed.
    pub fn dictionary(&self, id: DictionaryId, disk: &mut Disk<'_>) -> Result<Dictionary, SegmentError> {
        let path = format!("{}-dictionary-{id}", self.name);
        until_sound(&path, || Ok(Dictionary::new(read_all(&path, disk)?).filter(|dictionary| dictionary.id() == id)))
    }

    /// Reads a manifest. For a merged segment, this also returns the offset of its parts.
    pub(super) fn manifest(&self, id: SegmentId, disk: &mut Disk<'_>) -> Result<(Manifest, Option<u64>), SegmentError> {
        let path = self.path_of(id, Part::Manifest);
        until_sound(&path, || {
            let (bytes, merged_at) = match self.merged_with(id).and_then(|it| it.binary_search(&id.first_seq).ok()) {
                Some(nth) => merged::read_manifest(&path, nth, disk).map(|(bytes, offset)| (bytes, Some(offset)))?,
                None => (read_all(&path, disk)?, None),
            };
            Ok(Manifest::read(&bytes).filter(|manifest| manifest.id == id).map(|manifest| (manifest, merged_at)))
        })
    }

    pub(super) fn path_of(&self, id: SegmentId, part: Part) -> String {
        let part = match part {
            _ if self.is_merged(id) => MERGED.to_owned(),
            Part::Data(shard) => format!("{shard:02}.data"),
            Part::Index(shard) => format!("{shard:02}.index"),
            Part::Messages => "messages".to_owned(),
            Part::Manifest => "manifest".to_owned(),
        };
        self.file_of(id, &part)
    }

    fn file_of(&self, id: SegmentId, suffix: &str) -> String {
        format!("{}-segment-{:016}.{}.{suffix}", self.name, self.namesake(id).first_seq, id.edition)
    }

    /// All files of segments.
    fn files(&self, disk: &mut Disk<'_>) -> Result<Vec<(SegmentId, String)>, SegmentError> {
        let names = disk.list(HERE).map_err(at(HERE))?;
        Ok(names.into_iter().filter_map(|name| Some((self.owner(&name)?, name))).collect())
    }

    /// Which segment a file belongs to. None if it is something else.
    fn owner(&self, name: &str) -> Option<SegmentId> {
        let mut parts = name.strip_prefix(&self.name)?.strip_prefix("-segment-")?.splitn(3, '.');
        let first_seq = parts.next()?.parse().ok()?;
        let edition = parts.next()?.parse().ok()?;
        parts.next().map(|_| SegmentId { first_seq, edition })
    }

    /// Finds the segments, makes sure that they are durable, and only then removes everything else.
    fn settle(&mut self, end: u64, disk: &mut Disk<'_>) -> Result<Vec<SegmentId>, SegmentError> {
        // What is gone must not come back once the rest of it is removed.
        disk.sync_dir(HERE).map_err(at(HERE))?;
        let mut files = self.files(disk)?;
        let mut ids = Vec::new();
        for (id, name) in &files {
            if let Some(first_seqs) = merged::listed(*id, name) {
                ids.extend(first_seqs.iter().map(|&first_seq| SegmentId { first_seq, ..*id }));
                self.merged.insert(id.edition, first_seqs);
            } else if is_manifest(name) {
                ids.push(*id);
            }
        }
        let listed = BTreeSet::from_iter(ids.iter().map(|id| id.first_seq));
        // Nothing tells which edition of an unlisted segment was the last complete one, so the files of all stay.
        let is_unlisted = |id: &SegmentId| id.first_seq < end && id.edition > 0 && !listed.contains(&id.first_seq);
        for (id, name) in files.extract_if(.., |(id, _)| is_unlisted(id)) {
            ids.extend(if name.ends_with(MERGED) { self.restore_list(id, disk)? } else { vec![id] });
        }
        ids.sort_unstable();
        ids.dedup();
        if let Some(last) = ids.iter().max_by_key(|id| id.edition) {
            // The last sync of the directory may have failed. Then another one reports success and does nothing, unless
            // there is something new to write.
            if let Some(first_seqs) = self.merged_with(*last) {
                self.publish_file(*last, &merged::list_name(first_seqs), &[], disk)?;
            } else if let Some(manifest) = self.undamaged(*last, disk)? {
                self.publish(&manifest, disk)?;
            }
        }
        let mut stay = Vec::new();
        for editions in ids.chunk_by(|one, next| one.first_seq == next.first_seq) {
            stay.extend(self.newest(editions, disk)?);
        }
        self.remove_others(files, &stay, disk)?;
        // A later segment may get the edition of a file that was removed just now.
        let editions: BTreeSet<u64> = stay.iter().map(|id| id.edition).collect();
        self.merged.retain(|edition, _| editions.contains(edition));
        Ok(stay)
    }

    /// Writes the lost list of a merged file again, and returns its segments; only the first if the file is damaged too.
    fn restore_list(&mut self, id: SegmentId, disk: &mut Disk<'_>) -> Result<Vec<SegmentId>, SegmentError> {
        let path = self.file_of(id, MERGED);
        let is_sound = |list: &Vec<u64>| list[0] == id.first_seq && list.is_sorted();
        let first_seqs = match until_sound(&path, || Ok(merged::read_list(&path, disk)?.filter(is_sound))) {
            Err(error) if error.is_loss() => return Ok(vec![id]),
            list => list?,
        };
        self.publish_file(id, &merged::list_name(&first_seqs), &[], disk)?;
        let ids = first_seqs.iter().map(|&first_seq| SegmentId { first_seq, ..id }).collect();
        self.merged.insert(id.edition, first_seqs);
        Ok(ids)
    }

    /// The error for a segment of which no file is left, so that its edition is unknown.
    pub(crate) fn vanished(&self, first_seq: u64) -> SegmentError {
        SegmentError::Missing(format!("{}-segment-{first_seq:016}.*", self.name))
    }

    /// Of several editions, the last one with a good manifest counts.
    fn newest(&self, editions: &[SegmentId], disk: &mut Disk<'_>) -> Result<Option<SegmentId>, SegmentError> {
        if editions.len() > 1 {
            for id in editions.iter().rev() {
                if self.undamaged(*id, disk)?.is_some() {
                    return Ok(Some(*id));
                }
            }
        }
        Ok(editions.last().copied())
    }

    /// The manifest, or none if it is damaged: whoever opens the segment is told.
    fn undamaged(&self, id: SegmentId, disk: &mut Disk<'_>) -> Result<Option<Manifest>, SegmentError> {
        match self.manifest(id, disk) {
            Ok((manifest, _)) => Ok(Some(manifest)),
            Err(SegmentError::Damaged(_) | SegmentError::Missing(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn write_as(&self, id: SegmentId, sealed: &Sealed, draft: &Draft, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let manifest = Manifest { id, ..sealed.manifest.clone() };
        if self.planted.has(Defect::ManifestBeforeData) {
            self.publish(&manifest, disk)?;
            return self.write_parts(id, sealed, draft, disk);
        }
        self.write_parts(id, sealed, draft, disk)?;
        self.publish(&manifest, disk)
    }

    /// Makes everything but the manifest durable.
    fn write_parts(
        &self,
        id: SegmentId,
        sealed: &Sealed,
        draft: &Draft,
        disk: &mut Disk<'_>,
    ) -> Result<(), SegmentError> {
        if let Some(dictionary) = &sealed.dictionary {
            self.keep(dictionary, disk)?;
        }
        let shards = sealed.shards.iter().enumerate();
        let files = shards.flat_map(|(shard, [data, index])| [(Part::Data(shard), data), (Part::Index(shard), index)]);
        for (part, contents) in files.chain([(Part::Messages, &sealed.messages)]) {
            draft.complete(part, contents, &self.path_of(id, part), disk)?;
        }
        disk.sync_dir(HERE).map_err(at(HERE))
    }

    /// Writes a manifest. With it, the segment exists.
    fn publish(&self, manifest: &Manifest, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        self.publish_file(manifest.id, "manifest", &manifest.to_bytes(), disk)
    }

    fn publish_file(
        &self,
        id: SegmentId,
        suffix: &str,
        contents: &[u8],
        disk: &mut Disk<'_>,
    ) -> Result<(), SegmentError> {
        let draft = self.file_of(id, DRAFT);
        let path = self.file_of(id, suffix);
        write(&draft, contents, disk)?;
        disk.rename(&draft, &path).map_err(at(&path))?;
        disk.sync_dir(HERE).map_err(at(HERE))
    }

    /// Writes a dictionary, even if it seems to be there: its name may not be durable.
    fn keep(&self, dictionary: &Dictionary, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let draft = format!("{}-dictionary.{DRAFT}", self.name);
        write(&draft, dictionary.bytes(), disk)?;
        let path = format!("{}-dictionary-{}", self.name, dictionary.id());
        disk.rename(&draft, &path).map_err(at(&path))
    }
}

/// Removes files of segments. Without its manifest or list, a segment does not exist. With it, it must be complete.
fn remove_files(files: impl IntoIterator<Item = (SegmentId, String)>, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
    let (first, rest): (Vec<_>, Vec<_>) =
        files.into_iter().partition(|(owner, name)| is_manifest(name) || merged::listed(*owner, name).is_some());
    if !first.is_empty() {
        first.iter().try_for_each(|(_, name)| unlink(name, disk))?;
        disk.sync_dir(HERE).map_err(at(HERE))?;
    }
    rest.iter().try_for_each(|(_, name)| unlink(name, disk))
}

/// Reads a part of a file.
pub(super) fn read_range(path: &str, offset: u64, len: usize, disk: &mut Disk<'_>) -> Result<Vec<u8>, SegmentError> {
    read(path, disk, |disk, file| disk.read_range(file, offset, len))
}

pub(super) fn read_all(path: &str, disk: &mut Disk<'_>) -> Result<Vec<u8>, SegmentError> {
    read(path, disk, |disk, file| disk.read_all(file))
}

/// Repeats a read until its result passes the caller's check, because a device may return the contents of another place.
pub(super) fn until_sound<T>(
    path: &str,
    mut checked_read: impl FnMut() -> Result<Option<T>, SegmentError>,
) -> Result<T, SegmentError> {
    let sound = (0..READ_TRIES).find_map(|_| checked_read().transpose());
    sound.unwrap_or_else(|| Err(SegmentError::Damaged(path.to_owned())))
}

/// Repeats a read that fails with EIO. A lookup reads many files, so on a disk that fails now and then it would hardly ever
/// succeed as a whole, and a sound segment would be taken for lost.
fn read(
    path: &str,
    disk: &mut Disk<'_>,
    part: impl Fn(&mut Disk<'_>, contract::File) -> Result<Vec<u8>, DiskError>,
) -> Result<Vec<u8>, SegmentError> {
    let once = || {
        let file = disk.open(path, Open::Read)?;
        let read = part(disk, file);
        disk.close(file);
        read
    };
    let read = std::iter::repeat_with(once).take(READ_TRIES).find(|read| *read != Err(DiskError::Io));
    read.unwrap_or(Err(DiskError::Io)).map_err(at(path))
}

/// Writes a new file. An old one of that name is replaced, not changed: after a failed sync nobody knows what is in it.
pub(super) fn write(path: &str, contents: &[u8], disk: &mut Disk<'_>) -> Result<(), SegmentError> {
    unlink(path, disk)?;
    let file = disk.open(path, Open::CreateNew).map_err(at(path))?;
    let written = disk.append_all(file, contents).and_then(|()| disk.sync(file));
    disk.close(file);
    written.map_err(at(path))
}

pub(crate) fn unlink(path: &str, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
    match disk.unlink(path) {
        Ok(()) | Err(DiskError::NotFound) => Ok(()),
        Err(error) => Err(at(path)(error)),
    }
}

/// An error of the disk at that path.
pub(crate) fn at(path: &str) -> impl FnOnce(DiskError) -> SegmentError {
    move |error| match error {
        DiskError::NotFound => SegmentError::Missing(path.to_owned()),
        error => SegmentError::Disk { path: path.to_owned(), error },
    }
}

fn is_manifest(name: &str) -> bool {
    name.ends_with(".manifest")
}
