//! Decides whether an empty folder may be taken for a node's first start.
//!
//! A volume that is not mounted looks just the same. Only [a roster](super::last_run) beside the cluster file tells the
//! two apart, since that file is there at every start. Where none can be kept, the operator must say that the node is new.

use super::{explain, last_run};
use crate::node::backup::files::{self, At};
use crate::node::{Cluster, StartError, folder};
use anyhow::{Context, Result, ensure};

/// Refuses an empty folder, unless an earlier start would have left a trace.
pub(super) fn check(cluster: &Cluster, node: usize) -> Result<(), StartError> {
    let (described, role) = (&cluster.nodes[node], cluster.plan.nodes[node].role);
    let path = cluster.folder(described);
    let has_no_data = cluster.has_engine(role) || cluster.is_stateless(&described.name);
    let why = match () {
        () if !folder::is_new(&path) => return Ok(()),
        () if cluster.existing => "the cluster file says `existing = true`",
        () if has_no_data || last_run::can_be_kept(cluster) => return Ok(()),
        () => "no roster can be kept beside the cluster file to show whether it had data",
    };
    let (name, replace) = (&described.name, explain::replace_command(cluster, described));
    Err(StartError::Invalid(format!(
        "{} is empty, and {why}\n  help: if {name} has run before, mount the volume, or give its data up with `{replace}`\n  \
         help: if this is its first start, run `stormproof node --init --node {name} --config {}` once",
        path.display(),
        cluster.path.display()
    )))
}

/// Creates the folder of a node that has never run. Peers and rosters that know better still refuse it.
pub(crate) fn init(cluster: &Cluster, node: usize) -> Result<()> {
    let (name, path) = (&cluster.nodes[node].name, cluster.folder(&cluster.nodes[node]));
    let is_new = folder::is_new(&path) && folder::flaw(&path, &cluster.name, name).is_none();
    ensure!(is_new, "{} is not empty: start {name} without --init", path.display());
    folder::make(&path).at(&path)?;
    let _lock = folder::reserve(&path).at(&path)?.with_context(|| format!("{name} is in use: stop it first"))?;
    folder::reset(&path, &cluster.name, name).at(&path)?;
    files::hand_over(&path, &cluster.data)
}
