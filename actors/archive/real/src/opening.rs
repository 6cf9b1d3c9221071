//! Opens the store of a folder, unless another program uses it or it is an incomplete copy.

use crate::deletions::{self, Verdict};
use crate::folder::Error;
use archive::planted::Planted;
use archive::segment::SegmentError;
use archive::store::{Config, Store};
use contract::Disk;
use contract::host::Host;
use host::Local;
use host::local::Silent;
use std::fmt::Display;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub(crate) const MESSAGES_LOG: &str = "archive.log";
/// Exists until a folder without tombstones has passed the check. Opening the store may start a new log, which would
/// hide the loss from the next command.
const UNCHECKED: &str = "tombstones.unchecked";
/// Files that are open at once: a log, a draft and a segment's.
const OPEN_FILES_MAX: usize = 64;

/// The disk of a folder, which is created if necessary.
pub(crate) fn disk(dir: &Path) -> Result<Local, Error> {
    Local::open(dir, OPEN_FILES_MAX, Box::new(Silent)).map_err(|error| failed(dir, error))
}

/// Locks out other commands, and the node whose disk the folder is. Even a reader rewrites the logs.
pub(crate) fn lock(dir: &Path) -> Result<Vec<File>, Error> {
    let node = dir.join("..");
    let is_of_node = node.join("node.toml").exists() && dir.canonicalize().is_ok_and(|dir| dir.ends_with("disk"));
    let take = |folder: &Path, how: fn(&File) -> Result<(), TryLockError>| {
        // Not truncated: a node keeps its process id there.
        let file = File::options().read(true).append(true).create(true).open(folder.join("lock"));
        let file = file.map_err(|error| failed(dir, error))?;
        match how(&file) {
            Ok(()) => Ok(file),
            Err(TryLockError::WouldBlock) => Err(Error::Busy(dir.display().to_string())),
            Err(TryLockError::Error(error)) => Err(failed(dir, error)),
        }
    };
    // Shared, because an exclusive lock would tell `cluster` that the node runs.
    let of_node = is_of_node.then(|| take(&node, File::try_lock_shared)).transpose()?;
    Ok(of_node.into_iter().chain([take(dir, File::try_lock)?]).collect())
}

pub(crate) fn store(here: &mut Local) -> Result<Store, Error> {
    let config: Config =
        component::config::defaults().unwrap_or_else(|error| unreachable!("it has only knobs: {error}"));
    let random = [here.random(), here.random()];
    Ok(Store::open(&Arc::new(config), random, Planted::default(), &mut Disk::new(here.storage()))?.0)
}

/// Refuses segments that were copied without one of the logs.
pub(crate) fn check_logs(dir: &Path) -> Result<(), Error> {
    let refused = |error: io::Error| failed(dir, error);
    let files = |name| numbered_files(dir, name).map_err(refused);
    let missing = |log: &str| Error::Store(SegmentError::Missing(log.to_owned()).into());
    if files("archive-segment")?.is_empty() {
        return Ok(());
    }
    if files(MESSAGES_LOG)?.is_empty() {
        return Err(missing(MESSAGES_LOG));
    }
    let (marker, is_absent) = (dir.join(UNCHECKED), files(deletions::LOG)?.is_empty());
    if !is_absent && !marker.exists() {
        return Ok(());
    }
    File::create(&marker).map_err(refused)?;
    let mut here = disk(dir)?;
    match deletions::check(&store(&mut here)?, here.random(), &mut Disk::new(here.storage()))? {
        Verdict::Complete => fs::remove_file(marker).map_err(refused),
        Verdict::Undecided => Ok(()),
        Verdict::Incomplete if is_absent => {
            // A log that was started just now would compete with the one that the operator restores.
            files(deletions::LOG)?.iter().try_for_each(fs::remove_file).map_err(refused)?;
            Err(missing(deletions::LOG))
        }
        Verdict::Incomplete => Err(outdated_tombstones()),
    }
}

pub(crate) fn outdated_tombstones() -> Error {
    Error::Store(SegmentError::Damaged(deletions::LOG.to_owned()).into())
}

/// The files `NAME-NUMBER...`, which leaves out a log's draft.
fn numbered_files(dir: &Path, name: &str) -> io::Result<Vec<PathBuf>> {
    let (prefix, mut found) = (format!("{name}-"), Vec::new());
    for entry in fs::read_dir(dir)? {
        let file = entry?.file_name();
        if file.to_string_lossy().strip_prefix(&prefix).is_some_and(|rest| rest.starts_with(char::is_numeric)) {
            found.push(dir.join(file));
        }
    }
    Ok(found)
}

fn failed(dir: &Path, error: impl Display) -> Error {
    Error::Input(dir.display().to_string(), error.to_string())
}
