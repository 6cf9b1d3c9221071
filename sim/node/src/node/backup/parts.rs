//! Checks that the folders of a backup belong together. Nodes on different machines check that when they connect.

use super::files::Listing;
use crate::node::cluster::{Cluster, Node};
use crate::node::identity::stored;
use anyhow::{Result, anyhow, bail};
use contract::Wall;
use contract::admission::{Cookie, Mismatch, Roster};
use std::collections::BTreeSet;
use std::path::Path;
use xxhash_rust::xxh3::Xxh3;

/// Refuses to back up folders that could not be restored together.
pub(super) fn check_present(cluster: &Cluster, nodes: &[&Node]) -> Result<()> {
    let checked = read(nodes, &cluster.data).and_then(|cookies| check_together(&cookies, &cluster.data));
    checked.map_err(|why| anyhow!("{why:#}: mount the right volumes; `cluster up` shows which are wrong"))
}

/// The cookies that `nodes` have after the restore.
pub(super) fn restored_cookies(
    cluster: &Cluster,
    nodes: &[&Node],
    source: &Path,
    checksums: Option<&Listing>,
    at: Wall,
    without: &[String],
) -> Result<Vec<Cookie>> {
    let unusable = |why| anyhow!("{why:#}: use another backup");
    let mut cookies = read(nodes, source).map_err(unusable)?;
    check_together(&cookies, source).map_err(unusable)?;
    let names = BTreeSet::from_iter(cluster.nodes.iter().map(|node| node.name.clone()));
    let id = checksums.and_then(|checksums| backup_id(checksums, &names));
    for cookie in &mut cookies {
        cookie.restore(at, id, names.clone());
        for name in without {
            cookie.roster.go_on_without(name);
        }
    }
    // Nodes that are restored together need not wait for each other.
    for peer in cookies.clone() {
        for cookie in cookies.iter_mut().filter(|cookie| cookie.node != peer.node) {
            if cookie.meet(&peer).is_err() {
                return Err(unusable(anyhow!("{} and {} are not from the same moment", cookie.node, peer.node)));
            }
        }
    }
    Ok(cookies)
}

/// Refuses to replace the data of another cluster that has the same name.
pub(super) fn check_same_cluster(cluster: &Cluster, nodes: &[&Node], source: &Path) -> Result<()> {
    for Node { name, .. } in nodes {
        if is_other_cluster(cluster, name, source) {
            let remedy = "use another backup, or add --force to replace the present cluster";
            bail!("{} is from another cluster than the data of {name}: {remedy}", source.display());
        }
    }
    Ok(())
}

fn is_other_cluster(cluster: &Cluster, node: &str, source: &Path) -> bool {
    saved_and_present(cluster, node, source)
        .is_some_and(|[saved, present]| !saved.roster.disputed(&present.roster).is_empty())
}

/// Whether the present disk of `node` is from another cluster than the backup. Its own stamp can prove that it is not.
pub(super) fn is_foreign_disk(cluster: &Cluster, node: &str, source: &Path) -> bool {
    let is_same_disk = saved_and_present(cluster, node, source).is_some_and(|[saved, present]| {
        saved.stamp.is_some() && Cookie::new(node, present.stamp, saved.roster).own_mismatch().is_none()
    });
    // The roster lies outside a volume that is mounted at `disk`, so only the stamp shows that it is the wrong one.
    let is_other_volume = stored::read_cookie(&cluster.data.join(node), node)
        .is_ok_and(|present| present.own_mismatch() == Some(Mismatch::OtherDisk));
    !is_same_disk && (is_other_volume || is_other_cluster(cluster, node, source))
}

fn saved_and_present(cluster: &Cluster, node: &str, source: &Path) -> Option<[Cookie; 2]> {
    let read = |root: &Path| stored::read_cookie(&root.join(node), node).ok();
    Some([read(source)?, read(&cluster.data)?])
}

/// The files of a running node are copied at different moments, and may not fit each other.
pub(super) fn check_stopped_cleanly(nodes: &[&Node], source: &Path) -> Result<()> {
    for Node { name, .. } in nodes {
        if stored::read_stamp(&source.join(name)).ok().flatten().is_some_and(|file| file.running) {
            let remedy = "use another backup, or add --force if no node ran during the copy";
            bail!("{} was copied while {name} was running or had crashed: {remedy}", source.display());
        }
    }
    Ok(())
}

fn read(nodes: &[&Node], root: &Path) -> Result<Vec<Cookie>> {
    nodes.iter().map(|node| Ok(stored::read_cookie(&root.join(&node.name), &node.name)?)).collect()
}

fn check_together(cookies: &[Cookie], root: &Path) -> Result<()> {
    let mut all = Cookie::new("", None, Roster::default());
    // The second pass checks each folder against what the later ones know.
    for cookie in cookies.iter().chain(cookies) {
        if all.meet(cookie).is_err() {
            let path = root.join(&cookie.node);
            bail!("{} is not from the same cluster and moment as the rest", path.display());
        }
    }
    Ok(())
}

/// Identifies a backup of all nodes by its checksums, which backups of earlier releases have too.
fn backup_id(checksums: &Listing, nodes: &BTreeSet<String>) -> Option<u64> {
    let mut hash = Xxh3::new();
    for line in checksums {
        hash.update(line.as_bytes());
    }
    nodes.iter().all(|node| checksums.contains(&format!("{node}/disk/"))).then(|| hash.digest())
}
