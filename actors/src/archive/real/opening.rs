//! Opens the store of a folder, unless another program uses it or it is an incomplete copy.

use super::folder::Error;
use super::snapshot::{self, Snapshot};
use archive::planted::Planted;
use archive::store::{Config, Store};
use contract::host::Host;
use contract::{Disk, Duration};
use host::Local;
use host::local::Silent;
use std::fmt::Display;
use std::fs::{File, TryLockError};
use std::path::Path;
use std::sync::Arc;

/// Files that are open at once: the logs', a draft and a segment's.
const OPEN_FILES_MAX: usize = 256;
/// How often a reader starts over because the writer has replaced a file.
pub(crate) const ATTEMPTS: usize = 200;
const RETRY_AFTER: Duration = Duration::from_millis(20);

/// The disk of a folder, which is created if necessary.
pub(crate) fn disk(dir: &Path) -> Result<Local, Error> {
    Local::open(dir, OPEN_FILES_MAX, Box::new(Silent)).map_err(|error| failed(dir, error))
}

/// Locks out other writers, and the node whose disk the folder is.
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

/// Refuses a folder that neither a command nor a node has used as an archive.
pub(crate) fn require_archive(dir: &Path) -> Result<(), Error> {
    let is_ours = |name: &String| name == "lock" || name.starts_with("archive.log");
    if snapshot::list(dir).is_ok_and(|names| names.iter().any(is_ours)) {
        Ok(())
    } else {
        Err(Error::None(dir.display().to_string()))
    }
}

/// Opens the store on a snapshot of the folder.
pub(crate) fn snapshot(dir: &Path) -> Result<(Store, Snapshot), Error> {
    for _ in 0..ATTEMPTS {
        if let Some(mut snapshot) = Snapshot::take(dir).map_err(|error| failed(dir, error))? {
            let store = recover([0, 0], &mut Disk::new(&mut snapshot));
            if !snapshot.is_outdated {
                return Ok((store?, snapshot));
            }
        }
        std::thread::sleep(RETRY_AFTER);
    }
    Err(Error::Busy(dir.display().to_string()))
}

pub(crate) fn store(host: &mut Local) -> Result<Store, Error> {
    recover([host.random(), host.random()], &mut Disk::new(host.storage()))
}

fn recover(random: [u64; 2], disk: &mut Disk<'_>) -> Result<Store, Error> {
    let config: Arc<Config> =
        Arc::new(component::config::defaults().unwrap_or_else(|error| unreachable!("it has only knobs: {error}")));
    Store::check_logs(&config, random, disk)?;
    Ok(Store::open(&config, random, Planted::default(), disk)?.0)
}

fn failed(dir: &Path, error: impl Display) -> Error {
    Error::Input(dir.display().to_string(), error.to_string())
}
