//! A roster outside the data directory, which nodes, `cluster up` and `cluster down` keep.
//!
//! If the whole directory is copied back by hand, or its volume is not mounted, its nodes agree with each other, and only
//! this file shows the loss. It lies beside that directory. The volume may hold more than that, so a second copy lies beside
//! the cluster file, if that is elsewhere. Either place may be read-only.

use super::{explain, peers, stored};
use crate::node::{Cluster, Node, StartError, folder};
use contract::admission::{Cookie, Mismatch, Roster};
use rustix::fs::{Access, access};
use std::ffi::OsStr;
use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

/// The place beside the data directory, and then any other.
pub(super) fn paths(cluster: &Cluster) -> Vec<PathBuf> {
    let Some(name) = cluster.data.file_name().map(OsStr::display) else { return Vec::new() };
    let mut paths = vec![cluster.data.with_file_name(format!("{name}.roster"))];
    let [data, file] = [&cluster.data, &cluster.path].map(|path| std::path::absolute(path).unwrap_or_default());
    if data.parent() != file.parent() && file.is_file() && !file.starts_with("/dev") {
        // A file that names another data directory begins anew.
        let place = xxh3_64(data.as_os_str().as_encoded_bytes()) as u32;
        paths.push(file.with_file_name(format!("{name}-{place:08x}.roster")));
    }
    paths
}

/// Whether the roster can be written beside the cluster file.
pub(super) fn can_be_kept(cluster: &Cluster) -> bool {
    let place = paths(cluster).pop().and_then(|path| std::path::absolute(path).ok());
    place.is_some_and(|path| access(path.parent().unwrap_or(&path), Access::WRITE_OK).is_ok())
}

/// The files that an operator should look at.
pub(super) fn witnesses(cluster: &Cluster) -> Vec<String> {
    Vec::from_iter(paths(cluster).iter().filter(|path| path.exists()).map(|path| path.display().to_string()))
}

pub(super) fn read(cluster: &Cluster) -> Roster {
    read_first(&paths(cluster))
}

fn read_first(paths: &[PathBuf]) -> Roster {
    paths.iter().find_map(|path| stored::read(path).ok()?).unwrap_or_default()
}

fn write(paths: &[PathBuf], roster: &Roster) {
    for path in paths {
        let _ = folder::replace(path, &stored::encode(roster), false);
    }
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
    Err(explain::rejection(cluster, empty, Mismatch::Missing, &witnesses(cluster)))
}

/// Records the folders on this machine, unless they are outdated or disagree.
pub(crate) fn record(cluster: &Cluster) {
    let last = read(cluster);
    let cookies = peers::local(cluster);
    let mut all = Cookie::new("", None, Roster::default());
    if !cookies.is_empty() && cookies.iter().all(|cookie| !cookie.is_behind(&last) && all.meet(cookie).is_ok()) {
        write(&paths(cluster), &all.roster);
    }
}

/// Adds the disk of a running node to the rosters at `paths`. Returns `false` if another node is doing so. Blocks.
pub(super) fn add(paths: &[PathBuf], data: &Path, cookie: &Cookie) -> bool {
    let Ok(lock) = File::open(data) else { return true };
    if matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
        return false;
    }
    let last = read_first(paths);
    let is_known = Cookie::new(&cookie.node, None, Roster::default()).mismatch(&last).is_some();
    if !is_known || cookie.mismatch(&last).is_some() || !paths.iter().all(|path| path.exists()) {
        let mut all = Cookie::new("", None, last);
        // The node was admitted, so a roster that contradicts it is that of an earlier cluster.
        let roster = if all.meet(cookie).is_ok() { &all.roster } else { &cookie.roster };
        write(paths, roster);
    }
    true
}

/// Call this before the data directory is made. A volume that is not mounted leaves its mount point or a link behind, or
/// takes the roster beside the directory with it. So a directory that is gone alone was removed on purpose.
pub(crate) fn forget_removed(cluster: &Cluster) {
    let is_gone = cluster.data.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound);
    if is_gone && paths(cluster).first().is_some_and(|path| path.exists()) {
        forget(cluster);
    }
}

/// A restore goes back on purpose.
pub(crate) fn forget(cluster: &Cluster) {
    for path in paths(cluster) {
        let _ = std::fs::remove_file(path);
    }
}
