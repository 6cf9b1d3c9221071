//! Durable copies with checksums.

use crate::folder;
use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::Path;
use xxhash_rust::xxh3::Xxh3;

const BUFFER_BYTES: usize = 1 << 20;

/// A line for each directory, and one with size and checksum for each file. Lines are compared, never parsed.
pub(super) type Listing = BTreeSet<String>;

/// Adds the path to an I/O error.
pub(super) trait At<T> {
    fn at(self, path: &Path) -> Result<T, String>;
}

impl<T> At<T> for io::Result<T> {
    fn at(self, path: &Path) -> Result<T, String> {
        self.map_err(|error| format!("{}: {error}", path.display()))
    }
}

/// Copies a node's identity and disk into the new folder `to`.
pub(super) fn copy_node(from: &Path, to: &Path, node: &str) -> Result<Listing, String> {
    let mut listing = Listing::new();
    make_folder(to)?;
    for name in ["node.toml", "disk"] {
        copy(&from.join(name), &to.join(name), &format!("{node}/{name}"), &mut listing)?;
    }
    sync(to)?;
    Ok(listing)
}

fn copy(from: &Path, to: &Path, name: &str, listing: &mut Listing) -> Result<(), String> {
    if from.metadata().at(from)?.is_file() {
        listing.insert(format!("{name}\t{}", copy_file(from, to)?));
        return Ok(());
    }
    listing.insert(format!("{name}/"));
    fs::create_dir(to).at(to)?;
    for entry in from.read_dir().at(from)? {
        let entry = entry.at(from)?;
        if entry.path().is_symlink() {
            return Err(format!("{} is a symbolic link, which no node creates: remove it", entry.path().display()));
        }
        let name = format!("{name}/{}", entry.file_name().as_encoded_bytes().escape_ascii());
        copy(&entry.path(), &to.join(entry.file_name()), &name, listing)?;
    }
    sync(to)
}

/// Returns the size and the checksum, as text.
fn copy_file(from: &Path, to: &Path) -> Result<String, String> {
    let mut source = BufReader::with_capacity(BUFFER_BYTES, File::open(from).at(from)?);
    let mut target = File::create_new(to).at(to)?;
    let (mut checksum, mut size) = (Xxh3::new(), 0_u64);
    loop {
        let bytes = source.fill_buf().at(from)?;
        let read = bytes.len();
        if read == 0 {
            target.sync_all().at(to)?;
            return Ok(format!("{size}\t{:032x}", checksum.digest128()));
        }
        checksum.update(bytes);
        target.write_all(bytes).at(to)?;
        size += read as u64;
        source.consume(read);
    }
}

/// Creates a private folder and its missing parents, durably.
pub(super) fn make_folder(path: &Path) -> Result<(), String> {
    let path = std::path::absolute(path).at(path)?;
    let missing = path.ancestors().take_while(|path| !path.exists()).count();
    folder::make(&path).at(&path)?;
    path.ancestors().skip(1).take(missing).try_for_each(sync)
}

/// Replaces a file atomically and durably.
pub(super) fn write(path: &Path, bytes: &[u8]) -> Result<(), String> {
    folder::replace(path, bytes, true).at(path)
}

pub(super) fn sync(path: &Path) -> Result<(), String> {
    File::open(path).and_then(|file| file.sync_all()).at(path)
}

/// Gives `path` and all below it the owner of `model`, without following links.
pub(super) fn set_owner(path: &Path, model: &Metadata) -> Result<(), String> {
    if path.symlink_metadata().at(path)?.is_dir() {
        path.read_dir().at(path)?.try_for_each(|entry| set_owner(&entry.at(path)?.path(), model))?;
    }
    lchown(path, Some(model.uid()), Some(model.gid())).at(path)
}
