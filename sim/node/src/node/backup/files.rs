//! Durable copies with checksums.

use crate::node::folder;
use crate::node::identity::stored::ROSTER;
use anyhow::{Context, Result, bail};
use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::Xxh3;

const BUFFER_BYTES: usize = 1 << 20;
/// This directory at the top of a volume belongs to the file system, and usually only root can read it.
pub(crate) const LOST_AND_FOUND: &str = "lost+found";

/// A line for each directory, and one with size and checksum for each file. Lines are compared, never parsed.
pub(super) type Listing = BTreeSet<String>;

/// Adds the path to an I/O error.
pub(crate) trait At<T> {
    fn at(self, path: &Path) -> Result<T>;
}

impl<T> At<T> for io::Result<T> {
    fn at(self, path: &Path) -> Result<T> {
        self.with_context(|| path.display().to_string())
    }
}

/// Copies a node's identity and disk into the new folder `to`.
pub(super) fn copy_node(from: &Path, to: &Path, node: &str) -> Result<Listing> {
    let mut listing = Listing::new();
    make_folder(to)?;
    let roster = from.join(ROSTER).exists().then_some(ROSTER);
    for name in ["node.toml", "disk"].into_iter().chain(roster) {
        copy(&from.join(name), &to.join(name), &format!("{node}/{name}"), &mut listing)?;
    }
    sync(to)?;
    Ok(listing)
}

pub(super) fn copy(from: &Path, to: &Path, name: &str, listing: &mut Listing) -> Result<()> {
    if from.metadata().at(from)?.is_file() {
        listing.insert(format!("{name}\t{}", copy_file(from, to)?));
        return Ok(());
    }
    listing.insert(format!("{name}/"));
    fs::create_dir(to).at(to)?;
    for entry in from.read_dir().at(from)? {
        let entry = entry.at(from)?;
        if entry.file_name() == LOST_AND_FOUND && entry.path().read_dir().is_err() {
            continue;
        }
        if entry.path().is_symlink() {
            bail!("{} is a symbolic link, which no node creates: remove it", entry.path().display());
        }
        let name = format!("{name}/{}", entry.file_name().as_encoded_bytes().escape_ascii());
        copy(&entry.path(), &to.join(entry.file_name()), &name, listing)?;
    }
    sync(to)
}

/// Returns the size and the checksum, as text.
fn copy_file(from: &Path, to: &Path) -> Result<String> {
    let mut source = BufReader::with_capacity(BUFFER_BYTES, File::open(from).at(from)?);
    let mut target = File::create_new(to).at(to)?;
    let mut checksum = Xxh3::new();
    let mut size = 0_u64;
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
pub(crate) fn make_folder(path: &Path) -> Result<()> {
    folder::make(path).at(path)
}

/// Replaces a file atomically and durably.
pub(super) fn write(path: &Path, bytes: &[u8]) -> Result<()> {
    folder::replace(path, bytes, true).at(path)
}

pub(crate) fn sync(path: &Path) -> Result<()> {
    File::open(path).and_then(|file| file.sync_all()).at(path)
}

/// Removes a file durably, if it exists.
pub(crate) fn remove(path: &Path) -> Result<()> {
    if !path.exists() {
        return Ok(());
    }
    fs::remove_file(path).at(path)?;
    path.parent().map_or(Ok(()), sync)
}

/// A name for data that is set aside, which none of the nodes' `folders` has yet.
pub(crate) fn unused_name(folders: &[PathBuf]) -> Result<String> {
    let mut names = (1..u32::MAX).map(|number| format!("replaced-{number}"));
    let unused = names.find(|name| folders.iter().all(|folder| !folder.join(name).exists()));
    unused.context("too much data was set aside: remove the folders replaced-*")
}

/// Root may prepare a node's `folder` in `data` for a service's user, who must be able to write the files.
pub(crate) fn hand_over(folder: &Path, data: &Path) -> Result<()> {
    let mut owners = [folder, data].into_iter().filter_map(|path| path.metadata().ok());
    match owners.find(|owner| owner.uid() != 0) {
        Some(owner) if rustix::process::geteuid().is_root() => set_owner(&folder.join("."), &owner),
        _ => Ok(()),
    }
}

/// Gives `path` and all below it the owner of `model`, without following links.
fn set_owner(path: &Path, model: &Metadata) -> Result<()> {
    if path.symlink_metadata().at(path)?.is_dir() {
        for entry in path.read_dir().at(path)? {
            set_owner(&entry.at(path)?.path(), model)?;
        }
    }
    lchown(path, Some(model.uid()), Some(model.gid())).at(path)
}
