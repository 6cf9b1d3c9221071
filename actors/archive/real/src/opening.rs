//! Opens the store of a folder, unless another program uses it or it is an incomplete copy.

use crate::folder::Error;
use archive::planted::Planted;
use archive::store::{Config, Store};
use contract::Disk;
use contract::host::Host;
use host::Local;
use host::local::Silent;
use std::fmt::Display;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;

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
    let (config, disk) = (Arc::new(config), &mut Disk::new(here.storage()));
    Store::check_logs(&config, random, disk)?;
    Ok(Store::open(&config, random, Planted::default(), disk)?.0)
}

fn failed(dir: &Path, error: impl Display) -> Error {
    Error::Input(dir.display().to_string(), error.to_string())
}
