//! Gives a stopped node a new disk on purpose.
//!
//! The stamp is written last. After an interruption, peers still reject the node, and the command can be repeated.

use super::stored::{self, ROSTER, ReadError, StampFile};
use super::{last_run, peers};
use crate::node::backup::files::{self, At};
use crate::node::cluster::Cluster;
use crate::node::damage::{self, FINDINGS};
use crate::node::folder::{self, BACKUP, RESTORING};
use anyhow::{Context, Result, anyhow, bail};
use contract::admission::{Cookie, Roster, Stamp};
use host::storage::STAMP;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// Returns where the node's previous data is kept, if it had any. With `keep_data`, the data stays in use.
pub(crate) fn replace(cluster: &Cluster, node: usize, keep_data: bool) -> Result<Option<PathBuf>> {
    let name = &cluster.nodes[node].name;
    let path = cluster.folder(&cluster.nodes[node]);
    crate::node::backup::check_stopped(cluster, &cluster.nodes[node])
        .map_err(|why| anyhow!("{why:#}: stop it first"))?;
    files::make_folder(&path)?;
    let _lock = folder::reserve(&path).at(&path)?.with_context(|| format!("{name} is in use: stop it first"))?;
    if let Some(flaw) = folder::flaw(&path, &cluster.name, name) {
        if flaw.foreign || (keep_data && !flaw.is_identity_lost) || path.join(RESTORING).exists() {
            bail!("{} {flaw}", path.display());
        }
        // Without node.toml, only the stamp says whose data this is.
        if keep_data && let Err(why @ ReadError::OtherNode { .. }) = stored::read_cookie(&path, name) {
            bail!("{why}: mount the right volume");
        }
    }
    let stamp = new_stamp(cluster, node)?;
    let disk = path.join("disk");
    let kept = if !keep_data && stored::holds_data(&disk) { Some(set_aside(&path)?) } else { None };
    folder::reset(&path, &cluster.name, name).at(&path)?;
    for file in [disk.join(STAMP), path.join(ROSTER), path.join(BACKUP)] {
        files::remove(&file)?;
    }
    damage::discard_inventory(&path)?;
    if !keep_data {
        files::remove(&disk.join(component::operator::RESTORED))?;
        files::remove(&path.join(FINDINGS))?;
    }
    files::make_folder(&disk)?;
    if let Some(stamp) = stamp {
        if !keep_data {
            cluster.store_of(name).roll_back(&disk)?;
        }
        stored::write_stamp(&path, &StampFile { node: name.clone(), stamp, running: false }).at(&disk)?;
    }
    files::hand_over(&path, &cluster.data)?;
    Ok(kept)
}

/// `None` if all nodes agree that this one never had data.
fn new_stamp(cluster: &Cluster, node: usize) -> Result<Option<Stamp>> {
    let name = &cluster.nodes[node].name;
    let path = cluster.folder(&cluster.nodes[node]);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().at(&path)?;
    let mut known = runtime.block_on(peers::all(cluster, node, cluster.security(node)?));
    known.extend(stored::read_cookie(&path, name));
    let blank = Cookie::new(name, None, Roster::default());
    let is_complete = known.len() == cluster.nodes.len();
    known.push(Cookie::new("", None, last_run::read(cluster)));
    if is_complete && known.iter().all(|peer| blank.mismatch(&peer.roster).is_none()) {
        return Ok(None);
    }
    Ok(Some(Stamp::replacement(name, host::random_id().at(&path)?, super::now(), &known)))
}

fn set_aside(folder: &Path) -> Result<PathBuf> {
    let disk = folder.join("disk");
    if disk.is_symlink() || disk.metadata().at(&disk)?.dev() != folder.metadata().at(folder)?.dev() {
        bail!("{} is a volume of its own, and has data: mount an empty one, or add --keep-data", disk.display());
    }
    let kept = folder.join(files::unused_name(&[folder.to_owned()])?);
    files::make_folder(&kept)?;
    fs::rename(&disk, kept.join("disk")).at(&disk)?;
    files::sync(&kept)?;
    Ok(kept)
}
