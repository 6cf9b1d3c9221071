//! Decides which symbolic links to directories root follows in a workspace.
//!
//! The workspace's owner can replace any of its directories with a link at any time, and so could make root read, replace
//! or hand over other users' files. Each directory is therefore opened first, and then checked and used by its descriptor.

use rustix::fd::OwnedFd;
use rustix::fs::{self, FileType, Mode, OFlags};
use rustix::io::{Errno, Result};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

const SEARCH: OFlags = OFlags::PATH.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);
/// Linux follows at most this many links in one path.
const LINKS_MAX: usize = 40;

/// A directory of the workspace.
pub(crate) struct Directory {
    pub(crate) fd: OwnedFd,
    /// Whether it lies behind root's link to another user's directory. What root creates there stays root's.
    pub(crate) is_foreign: bool,
}

/// The users other than root who own the workspace `root` or its ledger.
pub(crate) fn owners(root: &Path) -> Vec<u32> {
    let found = [root.metadata(), root.join("events.jsonl").symlink_metadata()];
    found.iter().flatten().map(MetadataExt::uid).filter(|user| *user != 0).collect()
}

/// Opens the directory `below` of the workspace `root`. A link that root must not follow gives `EACCES`.
pub(crate) fn open_directory(root: &Path, below: &Path) -> Result<Directory> {
    if !rustix::process::geteuid().is_root() {
        return Ok(Directory { fd: fs::open(root.join(below), SEARCH, Mode::empty())?, is_foreign: false });
    }
    let mut fd = fs::open(root, SEARCH | OFlags::NOFOLLOW, Mode::empty())?;
    let mut walk = Walk { root, links: 0, is_foreign: false };
    for (depth, name) in below.iter().enumerate() {
        fd = walk.enter(&fd, name, depth < 2 && below.starts_with("snapshots"))?;
    }
    Ok(Directory { fd, is_foreign: walk.is_foreign })
}

/// Root's resolution of one path.
struct Walk<'w> {
    root: &'w Path,
    /// The number of root's own links that were followed so far.
    links: usize,
    is_foreign: bool,
}

impl Walk<'_> {
    /// Opens the directory `name` in `parent`. `is_backup` says that it is `snapshots/` or one snapshot.
    fn enter(&mut self, parent: &OwnedFd, name: &OsStr, is_backup: bool) -> Result<OwnedFd> {
        match fs::openat(parent, name, SEARCH | OFlags::NOFOLLOW, Mode::empty()) {
            Err(Errno::NOTDIR | Errno::LOOP) => {}
            opened => return opened,
        }
        let owners = owners(self.root);
        let target = fs::openat(parent, name, SEARCH, Mode::empty())?;
        if owners.contains(&fs::fstat(&target)?.st_uid) {
            return Ok(target);
        }
        let link = fs::openat(parent, name, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
        let status = fs::fstat(&link)?;
        let is_made_by_root = FileType::from_raw_mode(status.st_mode) == FileType::Symlink && status.st_uid == 0;
        // An owner can rename root's link, so it counts only where a backup disk belongs.
        if !(is_made_by_root && (is_backup || owners.is_empty())) {
            return Err(Errno::ACCESS);
        }
        self.links += 1;
        if self.links > LINKS_MAX {
            return Err(Errno::LOOP);
        }
        self.is_foreign |= !owners.is_empty();
        // Only the kernel can follow a link such as `/proc/PID/root`, and no user can replace one.
        if fs::fstatfs(parent)?.f_type == fs::PROC_SUPER_MAGIC {
            return Ok(target);
        }
        // The link's path may lead through another user's link, so each of its components is checked too.
        let path = fs::readlinkat(&link, "", Vec::new())?;
        let start = fs::openat(parent, ".", SEARCH, Mode::empty())?;
        Path::new(OsStr::from_bytes(path.as_bytes()))
            .iter()
            .try_fold(start, |fd, name| self.enter(&fd, name, is_backup))
    }
}
