//! Moves a node's `disk/`, which may be a volume of its own. A volume stays in place, and its contents are moved.

use super::files::{self, At, LOST_AND_FOUND, Listing};
use anyhow::{Result, anyhow};
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Moves the entry `name` between two folders. If `to` has such a directory already, that is an emptied volume.
pub(super) fn move_entry(name: &str, from: &Path, to: &Path) -> Result<()> {
    let source = from.join(name);
    let target = to.join(name);
    if target.is_dir() {
        move_contents(&source, &target)?;
        files::hand_over(&target, to)?;
        return fs::remove_dir_all(&source).at(&source);
    }
    if !source.is_dir() || source.metadata().at(&source)?.dev() == from.metadata().at(from)?.dev() {
        match fs::rename(&source, &target) {
            // A bind mount can have the device of the folder around it.
            Err(error) if error.kind() == ErrorKind::ResourceBusy => {}
            renamed => return renamed.at(&source),
        }
    }
    files::make_folder(&target)?;
    move_contents(&source, &target)
        .map_err(|why| anyhow!("{why:#}: make room for a copy of {}, or mount an empty volume there", source.display()))
}

/// Nothing is removed until all copies are durable.
fn move_contents(from: &Path, to: &Path) -> Result<()> {
    let mut copied = Vec::new();
    for entry in from.read_dir().at(from)? {
        let entry = entry.at(from)?;
        if entry.file_name() != LOST_AND_FOUND {
            files::copy(&entry.path(), &to.join(entry.file_name()), "", &mut Listing::new())?;
            copied.push(entry.path());
        }
    }
    files::sync(to)?;
    for path in copied {
        let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.at(&path)?;
    }
    files::sync(from)
}
