//! A roster beside the data directory, which nodes, `cluster up` and `cluster down` keep.
//!
//! If the whole directory is copied back by hand, or its volume is not mounted, its nodes agree with each other, and only
//! this file shows the loss. It is optional, because its place may be read-only.

use super::{explain, peers, stored};
use crate::node::{Cluster, Node, StartError, folder};
use contract::admission::{Cookie, Mismatch, Roster};
use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub(super) fn path(cluster: &Cluster) -> Option<PathBuf> {
    let mut name = cluster.data.file_name()?.to_owned();
    name.push(".roster");
    Some(cluster.data.with_file_name(name))
}

pub(super) fn read(cluster: &Cluster) -> Roster {
    path(cluster).and_then(|path| stored::read(&path).ok()?).unwrap_or_default()
}

/// Refuses an empty disk of one of these nodes, if it had data at the last run.
pub(crate) fn refuse_empty(cluster: &Cluster, names: &[String]) -> Result<(), StartError> {
    let last = read(cluster);
    let had_data = |node: &&Node| Cookie::new(&node.name, None, Roster::default()).mismatch(&last).is_some();
    let is_empty = |node: &&Node| {
        let folder = cluster.folder(node);
        let is_blank = stored::read_cookie(&folder, &node.name).is_ok_and(|cookie| cookie.stamp.is_none());
        is_blank && !stored::holds_data(&folder.join("disk"))
    };
    let ours = cluster.nodes.iter().filter(|node| names.contains(&node.name));
    let Some(empty) = ours.filter(had_data).find(is_empty) else { return Ok(()) };
    let witness = path(cluster).unwrap_or_default().display().to_string();
    Err(explain::rejection(cluster, empty, Mismatch::Missing, &[witness]))
}

/// Records the folders on this machine, unless they are outdated or disagree.
pub(crate) fn record(cluster: &Cluster) {
    let last = read(cluster);
    let cookies = peers::local(cluster);
    let Some(path) = path(cluster).filter(|_| !cookies.is_empty()) else { return };
    let mut all = Cookie::new("", None, Roster::default());
    if cookies.iter().all(|cookie| !cookie.is_behind(&last) && all.meet(cookie).is_ok()) {
        let _ = folder::replace(&path, &stored::encode(&all.roster), false);
    }
}

/// Adds the disk of a running node to the roster at `path`. Returns `false` if another node is doing so. Blocks.
pub(super) fn add(path: &Path, data: &Path, cookie: &Cookie) -> bool {
    let Ok(lock) = File::open(data) else { return true };
    if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
        return false;
    }
    let last: Roster = stored::read(path).ok().flatten().unwrap_or_default();
    let is_known = Cookie::new(&cookie.node, None, Roster::default()).mismatch(&last).is_some();
    if !is_known || cookie.mismatch(&last).is_some() {
        let mut all = Cookie::new("", None, last);
        // The node was admitted, so a roster that contradicts it is that of an earlier cluster.
        let roster = if all.meet(cookie).is_ok() { &all.roster } else { &cookie.roster };
        let _ = folder::replace(path, &stored::encode(roster), false);
    }
    true
}

/// Call this before the data directory is made. A volume that is not mounted leaves its mount point or a link behind, so
/// a directory that is gone was removed on purpose.
pub(crate) fn forget_removed(cluster: &Cluster) {
    if cluster.data.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        forget(cluster);
    }
}

/// A restore goes back on purpose.
pub(crate) fn forget(cluster: &Cluster) {
    if let Some(path) = path(cluster) {
        let _ = std::fs::remove_file(path);
    }
}
