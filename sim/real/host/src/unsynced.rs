//! Keeps a directory open from its first change until its sync.
//!
//! A failed `fsync` can drop the changes of every process. Linux reports that to the descriptors that were open at the time.
//! One that is opened after another process has seen the error reports success.

use rustix::fd::OwnedFd;
use rustix::fs::{Mode, OFlags, fstat};
use rustix::io::Errno;

/// Some directories are never synced, so the one that was changed longest ago makes room.
const OPEN_MAX: usize = 16;

/// The directories that one process has changed and not synced, in the order of their last changes.
#[derive(Debug, Default)]
pub(crate) struct Unsynced(Vec<Directory>);

#[derive(Debug)]
struct Directory {
    path: String,
    fd: OwnedFd,
}

impl Unsynced {
    /// Call this before the name `path` changes. It never fails, because a process without descriptors must still unlink.
    pub(crate) fn before_change(&mut self, root: &OwnedFd, path: &str) {
        let parent = path.rsplit_once('/').map_or(".", |(parent, _)| parent);
        let open = || Some(Directory { path: parent.to_owned(), fd: open_dir_at(root, parent).ok()? });
        let directory = self.take(parent).or_else(open);
        self.0.extend(directory);
        if self.0.len() > OPEN_MAX {
            self.0.remove(0);
        }
    }

    /// The descriptor through which to sync the directory `path`.
    pub(crate) fn for_sync(&mut self, root: &OwnedFd, path: &str) -> Result<OwnedFd, Errno> {
        let current = open_dir_at(root, path)?;
        let identity = |fd: &OwnedFd| fstat(fd).map(|stat| (stat.st_dev, stat.st_ino));
        match self.take(path) {
            // The directory may have been replaced since.
            Some(kept) if identity(&kept.fd)? == identity(&current)? => Ok(kept.fd),
            _ => Ok(current),
        }
    }

    fn take(&mut self, path: &str) -> Option<Directory> {
        let index = self.0.iter().position(|directory| directory.path == path)?;
        Some(self.0.remove(index))
    }
}

pub(crate) fn open_dir_at(root: &OwnedFd, path: &str) -> Result<OwnedFd, Errno> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC | OFlags::NOFOLLOW;
    rustix::fs::openat(root, path, flags, Mode::empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::fd::AsRawFd;

    #[test]
    fn a_sync_uses_the_descriptor_of_the_first_change_unless_the_directory_was_replaced() {
        for is_replaced in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let root = OwnedFd::from(fs::File::open(folder.path()).unwrap());
            let state = folder.path().join("state");
            fs::create_dir(&state).unwrap();
            let mut unsynced = Unsynced::default();
            unsynced.before_change(&root, "state/a");
            let first = unsynced.0[0].fd.as_raw_fd();
            for other in 0..2 * OPEN_MAX {
                fs::create_dir(folder.path().join(other.to_string())).unwrap();
                unsynced.before_change(&root, &format!("{other}/a"));
                unsynced.before_change(&root, "state/b");
            }
            assert_eq!(unsynced.0.len(), OPEN_MAX);
            if is_replaced {
                fs::rename(folder.path().join("0"), &state).unwrap();
            }
            assert_eq!(unsynced.for_sync(&root, "state").unwrap().as_raw_fd() == first, !is_replaced);
        }
    }
}
