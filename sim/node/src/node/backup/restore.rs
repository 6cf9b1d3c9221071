//! Restores a backup.
//!
//! It is first copied beside each node's data and verified. Then all nodes are marked, switched, and unmarked. A marked
//! node does not start, so an interruption never lets old and restored nodes run together. Renames stay inside a node's
//! folder, which may be a file system of its own.

use super::carried::{self, Carried};
use super::files::{self, At, Listing};
use super::undelivered::{self, Undelivered};
use super::{CHECKSUMS, CLUSTER_FILE, HEADER, HEADER_1, check_apart, check_others, lock_stopped, parts, placeholders};
use crate::node::cluster::{Cluster, Node};
use crate::node::damage::{self, FINDINGS, INVENTORIES};
use crate::node::edges::is_edge;
use crate::node::folder::{self, BACKUP, RESTORING};
use crate::node::identity::last_run;
use crate::node::identity::stored::{self, ROSTER};
use anyhow::{Result, anyhow, bail, ensure};
use component::operator::{RESTORED, restore_record, restored_at};
use contract::Wall;
use contract::admission::Roster;
use contract::disk::Disk;
use host::storage::DirStorage;
use std::fs;
use std::path::{Path, PathBuf};

/// Where the backup waits in a node's folder.
const STAGED: &str = "staged";

/// The result of a restore.
#[derive(Debug)]
pub(crate) struct Restored {
    /// False for a plain copy, which has no checksums.
    pub(crate) verified: bool,
    /// The subfolder of each node that has its previous data, if there was any.
    pub(crate) kept: Option<String>,
    /// What became of each edge's undelivered records.
    pub(crate) undelivered: Vec<(String, Undelivered)>,
    /// What became of the newer data of the other nodes that keep some.
    pub(crate) carried: Vec<(String, Carried)>,
}

/// Puts the backup in `source` in the place of the data of `nodes`, and records the time `at` on their disks.
/// `force` skips the checks that a deliberate restore can fail. The nodes will not wait for those in `without`.
pub(crate) fn restore(
    cluster: &Cluster,
    nodes: &[&Node],
    source: &Path,
    at: Wall,
    force: bool,
    without: &[String],
) -> Result<Restored> {
    check_apart(cluster, source)?;
    let checksums = read_checksums(cluster, source)?;
    for node in nodes {
        check_source(cluster, node, source)?;
    }
    placeholders::verify(source)?;
    let has_rejoined = nodes.iter().all(|node| is_edge(cluster, &node.name) && has_joined(&cluster.folder(node), at));
    if !has_rejoined {
        // An edge that is left out may keep running, because it joins the restore by itself.
        let left_out = cluster.nodes.iter().filter(|node| without.contains(&node.name) && is_edge(cluster, &node.name));
        check_others(cluster, &Vec::from_iter(nodes.iter().copied().chain(left_out)))?;
    }
    let _locks = lock_stopped(cluster, nodes)?;
    if !force {
        parts::check_same_cluster(cluster, nodes, source)?;
        if checksums.is_none() {
            parts::check_stopped_cleanly(nodes, source)?;
        }
    }
    let cookies = parts::restored_cookies(cluster, nodes, source, checksums.as_ref(), at, without)?;
    let folders: Vec<PathBuf> = nodes.iter().map(|node| cluster.folder(node)).collect();
    let resumed = folders.iter().any(|folder| folder.join(RESTORING).exists());
    let restore = Restore { cluster, source, checksums, at, resumed, force };
    if has_rejoined {
        return restore.add_records(nodes);
    }
    // Every node is staged before any is switched, so that a damaged backup or a full disk changes nothing.
    let staged = nodes.iter().zip(&cookies).try_for_each(|(node, cookie)| restore.stage(node, &cookie.roster));
    let kept_data = staged.and_then(|()| Ok((restore.carry_records(nodes)?, restore.carry_stores(nodes)?)));
    let (undelivered, carried) = kept_data.map_err(|why| {
        // The next restore removes what remains.
        for folder in &folders {
            let _ = fs::remove_dir_all(folder.join(STAGED));
            let _ = undelivered::release(folder);
        }
        anyhow!("{why:#}\n  nothing was changed")
    })?;
    let sources = carried.iter().filter(|(_, carried)| *carried != Carried::Lost);
    let sources = Vec::from_iter(sources.map(|(node, _)| cluster.data.join(node)));
    let switched = placeholders::restore(source, &cluster.data).and_then(|()| switch(&folders, &sources));
    let kept = switched.map_err(|why| anyhow!("{why:#}\n  the restore is unfinished: run it again"))?;
    last_run::forget(cluster);
    for folder in &folders {
        // If the files stay, the next restore removes them.
        let _ = undelivered::release(folder).and(carried::release(folder));
    }
    Ok(Restored { verified: restore.checksums.is_some(), kept, undelivered, carried })
}

/// Whether the node in `folder` already belongs to the restore at that time.
fn has_joined(folder: &Path, at: Wall) -> bool {
    last_restore(folder).is_ok_and(|last| last == Some(at)) && !folder.join(RESTORING).exists()
}

/// `None` for a plain copy of the data directory.
fn read_checksums(cluster: &Cluster, source: &Path) -> Result<Option<Listing>> {
    source.read_dir().at(source).map_err(|why| anyhow!("{why:#}: name the folder of a backup"))?;
    let path = source.join(CHECKSUMS);
    let shown = source.display();
    if !path.exists() {
        let is_plain_copy = !source.join(CLUSTER_FILE).exists();
        ensure!(is_plain_copy, "{shown} is incomplete, as {CHECKSUMS} is missing: use another backup");
        return Ok(None);
    }
    let text = String::from_utf8_lossy(&fs::read(&path).at(&path)?).into_owned();
    let mut lines = text.lines();
    if !matches!(lines.next(), Some(HEADER | HEADER_1)) {
        bail!("{shown} is damaged or from a newer program: use another backup, or that program");
    }
    let mut names = lines.clone().filter_map(|line| line.split('/').next());
    if let Some(name) = names.find(|name| cluster.index_of(name).is_err()) {
        bail!("{shown} has a node {name:?}, but the cluster file does not: see {shown}/{CLUSTER_FILE}");
    }
    Ok(Some(lines.map(str::to_owned).collect()))
}

fn check_source(cluster: &Cluster, node: &Node, source: &Path) -> Result<()> {
    let path = source.join(&node.name);
    if let Some(missing) = ["node.toml", "disk"].map(|name| path.join(name)).iter().find(|path| !path.exists()) {
        let mut remedy =
            "use a complete backup with the [nodes] of its time, or name only the nodes of this machine".to_owned();
        if is_edge(cluster, &node.name) {
            remedy +=
                &format!("\n  to keep this edge as it is, name the other nodes and add `--without {}`", node.name);
        }
        bail!("{} is missing: {remedy}", missing.display());
    }
    if let Some(flaw) = folder::flaw(&path, &cluster.name, &node.name) {
        bail!("{} {}: use another backup", path.display(), flaw.what);
    }
    Ok(())
}

struct Restore<'a> {
    cluster: &'a Cluster,
    source: &'a Path,
    checksums: Option<Listing>,
    at: Wall,
    /// Whether an earlier attempt was interrupted, which may have recorded the same time.
    resumed: bool,
    force: bool,
}

impl Restore<'_> {
    /// Adds the present records of the edges among `nodes` to their staged disks.
    fn carry_records(&self, nodes: &[&Node]) -> Result<Vec<(String, Undelivered)>> {
        let mut carried = Vec::new();
        for node in nodes.iter().filter(|node| is_edge(self.cluster, &node.name)) {
            let folder = self.cluster.folder(node);
            let is_foreign = parts::is_foreign_disk(self.cluster, &node.name, self.source);
            let records = undelivered::carry(&folder, &folder.join(STAGED), is_foreign).map_err(|why| {
                let remedy = "make room for them, or move an unreadable file away to give up its records";
                anyhow!("cannot keep the undelivered records of {}: {why:#}: {remedy}", node.name)
            })?;
            files::hand_over(&folder, &self.cluster.data)?;
            carried.push((node.name.clone(), records));
        }
        Ok(carried)
    }

    /// Adds to the staged disks what the roles of `nodes` keep across a restore.
    fn carry_stores(&self, nodes: &[&Node]) -> Result<Vec<(String, Carried)>> {
        let mut all = Vec::new();
        for node @ Node { name, .. } in nodes {
            let store = self.cluster.store_of(name);
            let Some(carry @ (items, _)) = store.carry else { continue };
            let folder = self.cluster.folder(node);
            let is_foreign = parts::is_foreign_disk(self.cluster, name, self.source);
            let carried = carried::carry(store, carry, &folder, &folder.join(STAGED), is_foreign).map_err(|why| {
                let remedy = format!("make room for them, or move {}/disk away to give them up", folder.display());
                anyhow!("{name} cannot keep the {items}: {why:#}: {remedy}")
            })?;
            files::hand_over(&folder, &self.cluster.data)?;
            all.push((name.clone(), carried));
        }
        Ok(all)
    }

    /// Gives edges that have joined this restore the records that they held in the backup. Their identities stay.
    fn add_records(&self, edges: &[&Node]) -> Result<Restored> {
        let mut added = Vec::new();
        for edge in edges {
            let folder = self.cluster.folder(edge);
            let staged = self.copy_verified(edge)?;
            added.push((edge.name.clone(), undelivered::add(&staged, &folder)?));
            fs::remove_dir_all(&staged).at(&staged)?;
            undelivered::release(&folder)?;
            files::hand_over(&folder, &self.cluster.data)?;
        }
        Ok(Restored { verified: self.checksums.is_some(), kept: None, undelivered: added, carried: Vec::new() })
    }

    /// Copies the node's part of the backup into its folder, and returns the path of the copy.
    fn copy_verified(&self, node: &Node) -> Result<PathBuf> {
        let present = self.cluster.folder(node);
        self.check_present(node, &present)?;
        let staged = present.join(STAGED);
        if staged.exists() {
            fs::remove_dir_all(&staged).at(&staged)?;
        }
        self.verify(node, &files::copy_node(&self.source.join(&node.name), &staged, &node.name)?)?;
        Ok(staged)
    }

    fn stage(&self, node: &Node, roster: &Roster) -> Result<()> {
        let present = self.cluster.folder(node);
        let staged = self.copy_verified(node)?;
        // Earlier releases and plain copies saved damaged data without noticing. The latter know where their logs ended.
        let store = self.cluster.store_of(&node.name);
        let copy = if self.checksums.is_some() { staged.clone() } else { self.source.join(&node.name) };
        if !self.force
            && let Err(why) = damage::verify_stopped(&store, &copy)
        {
            let remedy = "use another backup, or add --force to restore it with that damage";
            bail!("{} has damaged data of {}: {why:#}: {remedy}", self.source.display(), node.name);
        }
        let last = last_restore(&staged).at(&staged)?.max(last_restore(&present).at(&present)?);
        if let Some(last) = last.filter(|&last| last > self.at || (last == self.at && !self.resumed)) {
            let remedy = "correct the clock or --at; if the recorded time is wrong, set --at a day after it, with --ignore-clock";
            let [last, at] = [last, self.at].map(|time| time.0 / 1_000_000_000);
            bail!("{} was restored at {last}, and the new time {at} is not later: {remedy}", node.name);
        }
        files::write(&staged.join("disk").join(RESTORED), &restore_record(self.at))?;
        folder::inherit_starts(&staged, &present).at(&staged)?;
        stored::write_roster(&staged, roster).at(&staged)?;
        files::hand_over(&present, &self.cluster.data)
    }

    fn check_present(&self, node: &Node, present: &Path) -> Result<()> {
        if let Some(flaw) = folder::flaw(present, &self.cluster.name, &node.name).filter(|flaw| flaw.foreign) {
            bail!("{} {flaw}", present.display());
        }
        Ok(())
    }

    fn verify(&self, node: &Node, found: &Listing) -> Result<()> {
        let Some(all) = &self.checksums else { return Ok(()) };
        let prefix = format!("{}/", node.name);
        let expected: Listing = all.iter().filter(|line| line.starts_with(&prefix)).cloned().collect();
        let Some(line) = expected.symmetric_difference(found).next() else { return Ok(()) };
        let shown = self.source.display();
        let file = line.split('\t').next().unwrap_or(line);
        bail!("{shown} is damaged, as {file} was changed, removed or added: use another backup")
    }
}

/// When the node in `folder` was last restored, if its disk still says so.
pub(crate) fn last_restore(folder: &Path) -> std::io::Result<Option<Wall>> {
    let disk = folder.join("disk");
    if !disk.join(RESTORED).exists() {
        return Ok(None);
    }
    // A damaged record must not prevent the restore that replaces it.
    Ok(restored_at(&mut Disk::new(&mut DirStorage::open_dir(&disk, 1)?)).unwrap_or(None))
}

/// Puts the staged data in place, and returns where the previous data is kept. Data was carried from the `sources`.
fn switch(folders: &[PathBuf], sources: &[PathBuf]) -> Result<Option<String>> {
    let exists = |name: &str| folders.iter().any(|folder| folder.join(name).exists());
    let kept = files::unused_name(folders)?;
    for folder in sources {
        carried::mark(&folder.join(&kept))?;
    }
    // All nodes are marked before the first is switched, and stay so until the last is.
    for folder in folders {
        files::write(&folder.join(RESTORING), b"")?;
    }
    for folder in folders {
        let staged = folder.join(STAGED);
        move_data(folder, &folder.join(&kept))?;
        move_data(&staged, folder)?;
        fs::remove_dir(&staged).at(&staged)?;
    }
    for folder in folders {
        fs::remove_file(folder.join(RESTORING)).at(folder)?;
        files::sync(folder)?;
    }
    Ok(exists(&kept).then_some(kept))
}

fn move_data(from: &Path, to: &Path) -> Result<()> {
    // Recordings describe the history that the restore discards.
    let names = ["disk", "node.toml", ROSTER, BACKUP, "recordings", FINDINGS];
    for name in names.into_iter().chain(INVENTORIES).filter(|name| from.join(name).exists()) {
        files::make_folder(to)?;
        super::volume::move_entry(name, from, to)?;
        files::sync(to)?;
    }
    files::sync(from)
}
