//! Lets `cluster up` replace a folder that was removed after `cluster check NODE --wait` had said yes.
//!
//! The permit is a file in the data directory. A missing volume cannot use it: it leaves its mount point behind, or
//! takes the permit with it.

use crate::node::cluster::{Cluster, Node};
use std::fs;
use std::time::Duration;

/// Holds the name of one node, because each answer of the check assumes that all others stay.
const FILE: &str = "checked";
const VALID_FOR: Duration = Duration::from_secs(3_600);

/// Records whose disk the latest check has let go. If that fails, the operator is asked for `cluster replace`.
pub(crate) fn set(cluster: &Cluster, node: Option<&Node>) {
    let path = cluster.data.join(FILE);
    let _ = match node {
        Some(node) => fs::write(path, &node.name),
        None => fs::remove_file(path),
    };
}

/// Uses up the node's permit, and returns whether its folder was removed under it.
pub(crate) fn take(cluster: &Cluster, node: &Node) -> bool {
    let path = cluster.data.join(FILE);
    if !fs::read_to_string(&path).is_ok_and(|name| name == node.name) {
        return false;
    }
    let granted = path.metadata().and_then(|file| file.modified());
    let is_valid = granted.is_ok_and(|time| time.elapsed().is_ok_and(|age| age < VALID_FOR));
    fs::remove_file(path).is_ok() && is_valid && cluster.folder(node).symlink_metadata().is_err()
}
