//! Backups of stopped nodes.
//!
//! | file | content |
//! |---|---|
//! | `backup-cluster.toml` | the cluster file; written first, so that an interrupted backup is not taken for a plain copy |
//! | `NODE/node.toml`, `NODE/roster`, `NODE/disk/` | as in the [node's folder](super::folder) |
//! | `NODE/backup-part` | empty; keeps a folder that is copied back by hand from starting |
//! | `placeholders/`, `backup-placeholders.txt` | the outbound gateway's key and values, and their checksums |
//! | `backup-checksums.txt` | a header, and a line for each file and directory of the nodes; written last |

mod carried;
pub(crate) mod files;
mod parts;
mod placeholders;
mod restore;
#[cfg(test)]
mod tests;
mod undelivered;
mod volume;

pub(crate) use carried::Carried;
pub(crate) use restore::{last_restore, restore};
pub(crate) use undelivered::{Undelivered, size as undelivered_bytes};

use super::cluster::{Cluster, Node};
use super::damage::Damage;
use super::edges::is_edge;
use super::folder;
use super::identity::stored::ROSTER;
use anyhow::{Context, Result, anyhow, bail, ensure};
use files::{At, Listing};
use std::fs::File;
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

const CLUSTER_FILE: &str = "backup-cluster.toml";
const CHECKSUMS: &str = "backup-checksums.txt";
/// The first line of the checksums, with the format's version.
const HEADER: &str = "stormproof backup 2";
/// The format without rosters. Folders of earlier releases are still saved in it, so that those can restore them.
const HEADER_1: &str = "stormproof backup 1";
/// How long a node on another machine may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Verifies `nodes`, and copies them into the new or empty folder `target`. Returns the log files that end with a torn write.
pub(crate) fn back_up(cluster: &Cluster, nodes: &[&Node], target: &Path) -> Result<Vec<String>> {
    check_apart(cluster, target)?;
    if target.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        bail!("{} is not empty: name a new folder", target.display());
    }
    if let Some(node) = nodes.iter().find(|node| !has_data(cluster, node)) {
        let name = &node.name;
        let data = cluster.data.display();
        bail!("{name} has no data in {data}: start it once, or name only the nodes of this machine");
    }
    check_others_for_backup(cluster, nodes)?;
    let _locks = lock_stopped(cluster, nodes)?;
    for node in nodes {
        let path = cluster.folder(node);
        if let Some(flaw) = folder::flaw(&path, &cluster.name, &node.name) {
            bail!("{} {flaw}", path.display());
        }
    }
    parts::check_present(cluster, nodes)?;
    let torn = verify(cluster, nodes)?;
    let written = write(cluster, nodes, target).map(|()| torn);
    written.map_err(|why| anyhow!("{why:#}\n  the backup is incomplete: remove {} and try again", target.display()))
}

/// A backup of damaged data would displace the last good one. What this finds is kept for `cluster status`.
fn verify(cluster: &Cluster, nodes: &[&Node]) -> Result<Vec<String>> {
    let mut torn = Vec::new();
    let mut reasons = Vec::new();
    for node in nodes {
        let damage = Damage::of(&cluster.folder(node), cluster.store_of(&node.name));
        torn.extend(damage.examine().iter().map(|file| format!("{}/disk/{file}", node.name)));
        reasons.extend(damage.explain(&damage.unsaved()).iter().map(|reason| format!("\n  {}: {reason}", node.name)));
    }
    ensure!(reasons.is_empty(), "no backup was made, so keep the last one{}", reasons.concat());
    Ok(torn)
}

fn write(cluster: &Cluster, nodes: &[&Node], target: &Path) -> Result<()> {
    files::make_folder(target)?;
    files::write(&target.join(CLUSTER_FILE), cluster.source.as_bytes())?;
    let mut listing = Listing::new();
    for node in nodes {
        listing.extend(files::copy_node(&cluster.folder(node), &target.join(&node.name), &node.name)?);
        files::write(&target.join(&node.name).join(folder::BACKUP), b"")?;
    }
    placeholders::back_up(&cluster.data, target)?;
    // Our locks do not keep the nodes of other machines from starting.
    check_others_for_backup(cluster, nodes)?;
    let header = if nodes.iter().any(|node| cluster.folder(node).join(ROSTER).exists()) { HEADER } else { HEADER_1 };
    let text = listing.iter().fold(format!("{header}\n"), |text, line| text + line + "\n");
    files::write(&target.join(CHECKSUMS), text.as_bytes())
}

fn has_data(cluster: &Cluster, node: &Node) -> bool {
    cluster.folder(node).join("disk").exists()
}

/// Refuses a backup that is the data directory, or is inside a node's folder.
fn check_apart(cluster: &Cluster, backup: &Path) -> Result<()> {
    let absolute = std::path::absolute(backup).at(backup)?;
    let existing = absolute.ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
    let mut folders = cluster.nodes.iter().filter_map(|node| cluster.folder(node).canonicalize().ok());
    let is_data = backup.exists() && cluster.data.canonicalize().is_ok_and(|data| data == existing);
    if is_data || folders.any(|folder| existing.starts_with(folder)) {
        bail!("{} is part of the cluster's data: name a folder outside it", backup.display());
    }
    Ok(())
}

/// Checks that `nodes` are stopped. They cannot start until the result is dropped.
fn lock_stopped(cluster: &Cluster, nodes: &[&Node]) -> Result<Vec<File>> {
    let mut locks = Vec::new();
    for node in nodes {
        let path = cluster.folder(node);
        files::make_folder(&path)?;
        let in_use = || format!("{} is in use: stop all nodes first, with `cluster down`", node.name);
        locks.push(folder::reserve(&path).at(&path)?.with_context(in_use)?);
        // A node whose folder was removed holds no lock here.
        check_stopped(cluster, node).map_err(|why| anyhow!("{why:#}: stop all nodes first"))?;
    }
    Ok(locks)
}

/// An edge on another machine may keep running: while its primary is stopped, it only collects records.
fn check_others_for_backup(cluster: &Cluster, nodes: &[&Node]) -> Result<()> {
    let remote_edges = cluster.nodes.iter().filter(|node| is_edge(cluster, &node.name) && !has_data(cluster, node));
    check_others(cluster, &Vec::from_iter(nodes.iter().copied().chain(remote_edges)))
}

/// Checks that all but `nodes` are on other machines, and do not run.
fn check_others(cluster: &Cluster, nodes: &[&Node]) -> Result<()> {
    for other in cluster.nodes.iter().filter(|other| !nodes.contains(other)) {
        let name = &other.name;
        if has_data(cluster, other) {
            bail!("{name} has data here too, and all nodes must be from the same moment: add it to the command");
        }
        check_stopped(cluster, other).map_err(|why| anyhow!("{why:#}: stop the nodes on all machines first"))?;
    }
    Ok(())
}

/// Checks that nothing listens at the node's address, which may be on another machine.
pub(crate) fn check_stopped(cluster: &Cluster, node: &Node) -> Result<()> {
    // A node whose name does not resolve is out of reach, like one whose machine is off.
    for address in cluster.address_of(node).resolve_blocking().unwrap_or_default() {
        ensure!(TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_err(), "{} runs at {address}", node.name);
    }
    Ok(())
}
