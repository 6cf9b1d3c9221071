//! The files of an archive: which segments there are, and how one is written so that it is there whole or not at all.
//!
//! ```text
//! <archive>-dictionary-<id>
//! <archive>-segment-<first seq>.<edition>.<shard>.data     .<shard>.index     .messages     .manifest
//! ```
//!
//! All of them are in the node's data directory. A directory of their own could be lost with everything in it: if the sync
//! fails that makes its name durable, no later one helps.
//!
//! A segment exists once its manifest has its name. Until then nothing refers to the other files, and the next start
//! removes them. No file is changed after that: a segment that is written again gets a new edition and new files.
//!
//! | step | durable when it is done |
//! |---|---|
//! | 1. dictionary, data, indexes, places of the messages | contents |
//! | 2. directory | names |
//! | 3. manifest under another name | contents |
//! | 4. manifest renamed, directory | the segment |

use super::builder::Sealed;
use super::dictionary::{Dictionary, DictionaryId};
use super::manifest::{Manifest, SegmentId, Sum};
use super::{Defect, Planted, SegmentError};
use contract::{Disk, DiskError, Open};
use std::collections::{BTreeMap, BTreeSet};

/// Where all files are.
const HERE: &str = ".";
/// The end of the name of a file that is not complete.
const DRAFT: &str = "new";

/// The files of one archive.
#[derive(Clone, Debug)]
pub struct Folder {
    /// The prefix of the files' names.
    name: String,
    pub(super) planted: Planted,
}

/// One of the files of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Data(usize),
    Index(usize),
    Messages,
    Manifest,
    /// The manifest before it counts.
    Draft,
}

impl Folder {
    /// Finds the segments of an archive, oldest first, and removes what is left of others that were not completed or were
    /// replaced. Nobody may use the archive meanwhile.
    ///
    /// # Errors
    /// The disk failed. Nothing is lost: start again.
    pub fn open(name: &str, planted: Planted, disk: &mut Disk<'_>) -> Result<(Folder, Vec<SegmentId>), SegmentError> {
        let store = Folder { name: name.to_owned(), planted };
        let segments = store.settle(disk)?;
        Ok((store, segments))
    }

    /// Writes a segment, and returns its name once it is durable. If there is one with the same first message, the new one
    /// replaces it: [`Folder::remove`] the old one when nobody reads it any more.
    ///
    /// # Errors
    /// The disk failed. There may be no such segment, or a complete one; write it again.
    pub fn write(&self, sealed: &Sealed, disk: &mut Disk<'_>) -> Result<SegmentId, SegmentError> {
        let last = self.files(disk)?.into_iter().map(|(id, _)| id.edition).max();
        let id = SegmentId { edition: last.unwrap_or_default() + 1, ..sealed.manifest.id };
        let written = self.write_as(id, sealed, disk);
        if written.is_err() {
            // Frees the space. What cannot be removed now is removed at the next start, or replaced.
            let _ = self.remove(id, disk);
        }
        written.map(|()| id)
    }

    /// Removes a segment.
    ///
    /// # Errors
    /// The disk failed. The segment may still be there.
    pub fn remove(&self, id: SegmentId, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let files = self.files(disk)?;
        let files = || files.iter().filter(|(owner, _)| *owner == id).map(|(_, name)| name);
        // Without its manifest, the segment does not exist. With it, it must be complete.
        for manifest in files().filter(|name| is_manifest(name)) {
            unlink(manifest, disk)?;
            disk.sync_dir(HERE).map_err(at(HERE))?;
        }
        files().filter(|name| !is_manifest(name)).try_for_each(|name| unlink(name, disk))
    }

    /// Removes all segments but these, which are sorted, and makes all removals durable.
    pub(crate) fn retain(&self, ids: &[SegmentId], disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let found: BTreeSet<SegmentId> = self.files(disk)?.into_iter().map(|(id, _)| id).collect();
        for id in found.into_iter().filter(|id| ids.binary_search(id).is_err()) {
            self.remove(id, disk)?;
        }
        disk.sync_dir(HERE).map_err(at(HERE))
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
        let dictionary = Dictionary::new(read_all(&path, disk)?).filter(|dictionary| dictionary.id() == id);
        dictionary.ok_or(SegmentError::Damaged(path))
    }

    pub(super) fn manifest(&self, id: SegmentId, disk: &mut Disk<'_>) -> Result<Manifest, SegmentError> {
        let path = self.path_of(id, Part::Manifest);
        let manifest = Manifest::read(&read_all(&path, disk)?).filter(|manifest| manifest.id == id);
        manifest.ok_or(SegmentError::Damaged(path))
    }

    pub(super) fn path_of(&self, id: SegmentId, part: Part) -> String {
        let part = match part {
            Part::Data(shard) => format!("{shard:02}.data"),
            Part::Index(shard) => format!("{shard:02}.index"),
            Part::Messages => "messages".to_owned(),
            Part::Manifest => "manifest".to_owned(),
            Part::Draft => DRAFT.to_owned(),
        };
        format!("{}-segment-{:016}.{}.{part}", self.name, id.first_seq, id.edition)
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
    fn settle(&self, disk: &mut Disk<'_>) -> Result<Vec<SegmentId>, SegmentError> {
        // What is gone must not come back once the rest of it is removed.
        disk.sync_dir(HERE).map_err(at(HERE))?;
        let files = self.files(disk)?;
        let mut editions: BTreeMap<u64, BTreeSet<SegmentId>> = BTreeMap::new();
        for (id, _) in files.iter().filter(|(_, name)| is_manifest(name)) {
            editions.entry(id.first_seq).or_default().insert(*id);
        }
        if let Some(last) = editions.values().flatten().max_by_key(|id| id.edition) {
            // The last sync of the directory may have failed. Then another one reports success and does nothing, unless
            // there is something new to write.
            if let Some(manifest) = self.undamaged(*last, disk)? {
                self.publish(&manifest, disk)?;
            }
        }
        let mut stay = BTreeSet::new();
        for editions in editions.values() {
            stay.extend(self.newest(editions, disk)?);
        }
        let gone: BTreeSet<SegmentId> = files.iter().map(|(id, _)| *id).filter(|id| !stay.contains(id)).collect();
        for id in gone {
            self.remove(id, disk)?;
        }
        Ok(stay.into_iter().collect())
    }

    /// Of several editions, the last one with a good manifest counts.
    fn newest(&self, editions: &BTreeSet<SegmentId>, disk: &mut Disk<'_>) -> Result<Option<SegmentId>, SegmentError> {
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
            Ok(manifest) => Ok(Some(manifest)),
            Err(SegmentError::Damaged(_) | SegmentError::Missing(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn write_as(&self, id: SegmentId, sealed: &Sealed, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let manifest = Manifest { id, ..sealed.manifest.clone() };
        if self.planted.has(Defect::ManifestBeforeData) {
            self.publish(&manifest, disk)?;
            return self.write_parts(id, sealed, disk);
        }
        self.write_parts(id, sealed, disk)?;
        self.publish(&manifest, disk)
    }

    /// Makes everything but the manifest durable.
    fn write_parts(&self, id: SegmentId, sealed: &Sealed, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        if let Some(dictionary) = &sealed.dictionary {
            self.keep(dictionary, disk)?;
        }
        let shards = sealed.shards.iter().enumerate();
        let files = shards.flat_map(|(shard, [data, index])| [(Part::Data(shard), data), (Part::Index(shard), index)]);
        for (part, contents) in files.chain([(Part::Messages, &sealed.messages)]) {
            if !contents.is_empty() {
                write(&self.path_of(id, part), contents, disk)?;
            }
        }
        disk.sync_dir(HERE).map_err(at(HERE))
    }

    /// Writes a manifest. With it, the segment exists.
    fn publish(&self, manifest: &Manifest, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
        let draft = self.path_of(manifest.id, Part::Draft);
        let path = self.path_of(manifest.id, Part::Manifest);
        write(&draft, &manifest.to_bytes(), disk)?;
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

/// Reads a whole file and compares it with what the manifest says.
pub(super) fn read_checked(path: String, sum: &Sum, disk: &mut Disk<'_>) -> Result<Vec<u8>, SegmentError> {
    let contents = if sum.len == 0 { Vec::new() } else { read_all(&path, disk)? };
    if Sum::of(&contents) == *sum { Ok(contents) } else { Err(SegmentError::Damaged(path)) }
}

/// Reads a part of a file.
pub(super) fn read_range(path: &str, offset: u64, len: usize, disk: &mut Disk<'_>) -> Result<Vec<u8>, SegmentError> {
    read(path, disk, |disk, file| disk.read_range(file, offset, len))
}

fn read_all(path: &str, disk: &mut Disk<'_>) -> Result<Vec<u8>, SegmentError> {
    read(path, disk, |disk, file| disk.read_all(file))
}

/// Repeats a read that fails with EIO. A lookup reads many files, so on a disk that fails now and then it would hardly ever
/// succeed as a whole, and a sound segment would be taken for lost.
fn read(
    path: &str,
    disk: &mut Disk<'_>,
    part: impl Fn(&mut Disk<'_>, contract::File) -> Result<Vec<u8>, DiskError>,
) -> Result<Vec<u8>, SegmentError> {
    const TRIES: usize = 8;
    let once = || {
        let file = disk.open(path, Open::Read)?;
        let read = part(disk, file);
        disk.close(file);
        read
    };
    let read = std::iter::repeat_with(once).take(TRIES).find(|read| *read != Err(DiskError::Io));
    read.unwrap_or(Err(DiskError::Io)).map_err(at(path))
}

/// Writes a new file. An old one of that name is replaced, not changed: after a failed sync nobody knows what is in it.
fn write(path: &str, contents: &[u8], disk: &mut Disk<'_>) -> Result<(), SegmentError> {
    unlink(path, disk)?;
    let file = disk.open(path, Open::CreateNew).map_err(at(path))?;
    let written = disk.append_all(file, contents).and_then(|()| disk.sync(file));
    disk.close(file);
    written.map_err(at(path))
}

fn unlink(path: &str, disk: &mut Disk<'_>) -> Result<(), SegmentError> {
    match disk.unlink(path) {
        Ok(()) | Err(DiskError::NotFound) => Ok(()),
        Err(error) => Err(at(path)(error)),
    }
}

/// An error of the disk at that path.
fn at(path: &str) -> impl FnOnce(DiskError) -> SegmentError {
    let path = path.to_owned();
    move |error| match error {
        DiskError::NotFound => SegmentError::Missing(path),
        error => SegmentError::Disk { path, error },
    }
}

fn is_manifest(name: &str) -> bool {
    name.ends_with(".manifest")
}
