//! Creates directories whose names survive a power loss, even after an earlier attempt has failed.
//!
//! A directory gets its first entry only when its own name is durable. An empty one may therefore be left from an
//! interrupted attempt, and any other needs no work.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::Path;

/// The mode of missing parents, before the umask applies.
const PARENT_MODE: u32 = 0o777;
/// This empty directory exists for a moment, to mark its parent as changed.
const TOUCHED: &str = ".stormproof-touched";

/// Creates the absolute `path` and its parents, unless they exist.
pub(crate) fn make_durably(path: &Path, mode: u32) -> io::Result<()> {
    let is_in_use = path.read_dir().map_or_else(|_| path.is_dir(), |mut entries| entries.next().is_some());
    let Some(parent) = path.parent().filter(|_| !is_in_use) else { return Ok(()) };
    make_durably(parent, PARENT_MODE)?;
    // A descriptor that is open before the change also reports the failed syncs of other processes.
    let opened = File::open(parent);
    let changed = match DirBuilder::new().mode(mode).create(path) {
        Ok(()) => Ok(()),
        Err(error) if !path.is_dir() => return Err(error),
        // No attempt of ours has left a mount point, and the disk around it may be full.
        Err(_) if path.metadata()?.dev() != parent.metadata()?.dev() => return Ok(()),
        Err(_) => touch(parent),
    };
    match changed.and(opened).and_then(|parent| parent.sync_all()) {
        Err(error) if cannot_be_synced(&error) => Ok(()),
        synced => synced,
    }
}

/// A failed sync can leave a directory marked as clean, so that the next one writes nothing unless it has changed again.
fn touch(directory: &Path) -> io::Result<()> {
    let touched = directory.join(TOUCHED);
    match fs::create_dir_all(&touched).and_then(|()| fs::remove_dir(&touched)) {
        // Another node is doing the same.
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::AlreadyExists) => Ok(()),
        touched => touched,
    }
}

/// Whether the parent belongs to somebody else, or its file system cannot change or sync directories.
fn cannot_be_synced(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::InvalidInput)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    #[test]
    fn the_parent_is_rewritten_until_the_directory_has_an_entry() {
        let root = tempfile::tempdir().unwrap();
        let data = root.path().join("data");
        let changes_root = |path: &Path| {
            File::open(root.path()).unwrap().set_modified(UNIX_EPOCH).unwrap();
            make_durably(path, 0o700).unwrap();
            assert!(path.is_dir());
            root.path().metadata().unwrap().modified().unwrap() != UNIX_EPOCH
        };
        assert!(changes_root(&data));
        assert!(changes_root(&data.join("first")));
        assert!(!changes_root(&data.join("second")));
        assert_eq!(root.path().read_dir().unwrap().count(), 1);
    }
}
