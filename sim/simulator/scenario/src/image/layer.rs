//! Applies the layers of an image, which are tar archives of changes.

use super::bundle::{Bundle, stated_digest};
use super::error::Problem;
use super::manifest::Manifest;
use super::stream::{self, BYTES_MAX, Compression, CopyError, Digest, HEADER_BYTES_MAX, Hashing, Rationed};
use super::tree::{Kind, Node, Tree, parts, shown};
use contract::program::Inode;
use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use std::time::{Duration, SystemTime};
use tar::{Entry, EntryType};

const WHITEOUT: &[u8] = b".wh.";
const OPAQUE: &[u8] = b".wh..wh..opq";
/// Linux allows no longer one.
const TARGET_BYTES_MAX: usize = 4095;

/// Unpacks an image into `draft/root`. Returns the inode of each path, and the bytes of all layers.
pub(super) fn unpack(
    bundle: &Bundle,
    manifest: &Manifest,
    draft: &Path,
) -> Result<(Vec<(String, Inode)>, u64), Problem> {
    let contents = draft.join("contents");
    let unwritable = |error| Problem::Cache(draft.to_owned(), error);
    fs::create_dir(&contents).map_err(unwritable)?;
    let mut layers = Layers { tree: Tree::new(), contents: Some(&contents), layer: 0, files: 0, room: BYTES_MAX };
    for (path, digest) in manifest.layers()? {
        layers.apply_verified(bundle, path, &digest)?;
    }
    let inodes = layers.tree.write(&draft.join("root"), &contents).map_err(unwritable)?;
    fs::remove_dir_all(&contents).map_err(unwritable)?;
    Ok((inodes, BYTES_MAX - layers.room))
}

struct Layers<'a> {
    tree: Tree,
    /// The folder for the contents of files, under their numbers. The fuzzer has none.
    contents: Option<&'a Path>,
    /// The current layer, counted from 1.
    layer: usize,
    files: usize,
    /// How many more bytes may be unpacked.
    room: u64,
}

impl Layers<'_> {
    fn apply_verified(&mut self, bundle: &Bundle, path: &str, expected: &Digest) -> Result<(), Problem> {
        let compression = Compression::of(&mut bundle.require(path)?)?;
        let mut file = bundle.require(path)?;
        let what = format!("layer {}", self.layer + 1);
        let (stored, plain) = if compression == Compression::None {
            let digest = self.apply(&mut compression.decoder(&mut file))?;
            (digest.clone(), digest)
        } else {
            let mut stored = Hashing::new(&mut file);
            let plain = self.apply(&mut compression.decoder(&mut stored))?;
            (stored.finish(), plain)
        };
        stated_digest(path).map_or(Ok(()), |stated| stored.verify(&stated, &what))?;
        plain.verify(expected, &what)
    }

    /// Returns the digest of the layer.
    fn apply(&mut self, source: &mut dyn Read) -> Result<Digest, Problem> {
        self.layer += 1;
        let (mut source, ration, has_ended) = (Hashing::new(source), Cell::new(HEADER_BYTES_MAX), Cell::new(false));
        let padded = (&mut source).chain(Padding(&has_ended));
        let mut archive = tar::Archive::new(Rationed { source: padded, ration: &ration });
        for entry in archive.entries().map_err(|error| self.damaged(error))? {
            ration.set(u64::MAX);
            let applied = entry.map_err(|error| self.damaged(error)).and_then(|mut entry| self.apply_entry(&mut entry));
            if has_ended.get() {
                return Err(self.damaged("it is truncated"));
            }
            applied?;
            ration.set(HEADER_BYTES_MAX);
        }
        let rest = io::copy(&mut (&mut source).take(self.room + 1), &mut io::sink()).map_err(|it| self.damaged(it))?;
        self.spend(rest)?;
        Ok(source.finish())
    }

    fn apply_entry(&mut self, entry: &mut Entry<'_, impl Read>) -> Result<(), Problem> {
        self.spend(entry.size().saturating_add(512))?;
        let (path, kind) = (entry.path_bytes().into_owned(), entry.header().entry_type());
        let target = entry.link_name_bytes().unwrap_or_default().into_owned();
        if path.contains(&0) || target.contains(&0) || target.len() > TARGET_BYTES_MAX {
            return Err(self.damaged(format!("{} has an impossible name or target", shown(&path))));
        }
        match &parts(&path)?[..] {
            _ if kind.is_pax_global_extensions() => {}
            // The bookkeeping of AUFS, in old images.
            [folder @ .., _] if folder.iter().any(|name| name.starts_with(WHITEOUT)) => {}
            [folder @ .., OPAQUE] => self.tree.hide(folder, None, self.layer)?,
            [.., b".wh..."] => return Err(Problem::LeadsOutside(shown(&path))),
            [folder @ .., name] if let Some(name) = name.strip_prefix(WHITEOUT) => {
                self.tree.hide(folder, Some(name), self.layer)?;
            }
            names if kind.is_hard_link() => {
                let node = self.tree.linked(&parts(&target)?)?;
                self.tree.add(names, Node { layer: self.layer, ..node })?;
            }
            names => {
                let node = self.node(entry, &path, target)?;
                self.tree.add(names, node)?;
            }
        }
        io::copy(entry, &mut io::sink()).map(drop).map_err(|error| self.damaged(error))
    }

    fn node(&mut self, entry: &mut Entry<'_, impl Read>, path: &[u8], target: Vec<u8>) -> Result<Node, Problem> {
        let header = entry.header();
        // Some writers leave these fields blank.
        let id =
            |id: io::Result<u64>| u32::try_from(id.unwrap_or(0)).map_err(|_| self.damaged("an owner is out of range"));
        let inode = Inode { uid: id(header.uid())?, gid: id(header.gid())?, mode: header.mode().unwrap_or(0) & 0o7777 };
        let (kind, mut modified) = (header.entry_type(), Duration::from_secs(header.mtime().unwrap_or(0)));
        for extension in entry.pax_extensions().map_err(|error| self.damaged(error))?.into_iter().flatten().flatten() {
            match extension.key_bytes() {
                b"mtime" => modified = extension.value().ok().and_then(seconds).unwrap_or(modified),
                key if key.starts_with(b"GNU.sparse.") => {
                    return Err(Problem::Unsupported("sparse files in the PAX format".into()));
                }
                _ => {}
            }
        }
        let kind = match kind {
            EntryType::Directory => Kind::Folder(Default::default()),
            EntryType::Regular if path.ends_with(b"/") => Kind::Folder(Default::default()),
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => Kind::File(self.store(entry)?),
            EntryType::Symlink if !target.is_empty() => Kind::Link(target),
            EntryType::Char | EntryType::Block | EntryType::Fifo => Kind::Special,
            _ => return Err(self.damaged(format!("{} is of no known type", shown(path)))),
        };
        let modified = SystemTime::UNIX_EPOCH.checked_add(modified).unwrap_or(SystemTime::UNIX_EPOCH);
        Ok(Node { kind, inode, modified, layer: self.layer })
    }

    /// Keeps the contents of a file, and returns their number.
    fn store(&mut self, bytes: &mut dyn Read) -> Result<usize, Problem> {
        self.files += 1;
        let Some(folder) = self.contents else { return Ok(self.files) };
        let file = File::create_new(folder.join(self.files.to_string())).map_err(CopyError::Write);
        match file.and_then(|mut file| stream::copy(bytes, &mut file)) {
            Ok(_) => Ok(self.files),
            Err(CopyError::Read(error)) => Err(self.damaged(error)),
            Err(CopyError::Write(error)) => Err(Problem::Cache(folder.to_owned(), error)),
        }
    }

    fn spend(&mut self, bytes: u64) -> Result<(), Problem> {
        self.room = self.room.checked_sub(bytes).ok_or_else(stream::too_many_bytes)?;
        Ok(())
    }

    fn damaged(&self, how: impl std::fmt::Display) -> Problem {
        Problem::Damaged(format!("layer {}: {how}", self.layer))
    }
}

/// A time such as `1700000000.25`.
fn seconds(text: &str) -> Option<Duration> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    Some(Duration::new(whole.parse().ok()?, format!("{fraction:0<9.9}").parse().ok()?))
}

/// Zeros after the end of a layer. Docker accepts layers that end right after their last file, as those of `umoci insert` do.
struct Padding<'a>(&'a Cell<bool>);

impl Read for Padding<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // The padding of the last file comes in one read, and after it the archive may end.
        if self.0.replace(true) {
            return Ok(0);
        }
        buffer.fill(0);
        Ok(buffer.len())
    }
}

pub(super) fn fuzz(bytes: &[u8]) {
    // Mutations never produce valid checksums, so each block also gets one.
    let mut sound = bytes.to_vec();
    for block in sound.as_chunks_mut::<512>().0 {
        let mut header = tar::Header::from_byte_slice(block).clone();
        header.set_cksum();
        *block = *header.as_bytes();
    }
    let mut layers = Layers { tree: Tree::new(), contents: None, layer: 0, files: 0, room: 1 << 20 };
    let _ = (layers.apply(&mut &*sound), layers.apply(&mut &*bytes), layers.apply(&mut &*sound));
}
