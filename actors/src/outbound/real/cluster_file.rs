//! Finds the gateway's cluster file. Its data folder has the budgets, so a wrong guess would reset them.

use super::{failure, write};
use client::cli::{Failure, USAGE};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf, absolute};
use stormproof_node::node::{Catalog, Cluster};

/// The cluster file of a gateway that has none.
const TEMPLATE: &str = include_str!("cluster.toml");
const DEFAULT_NAME: &str = "cluster.toml";

/// What a start says about its place.
pub(super) struct Search<'s> {
    /// The value of `--cluster`.
    pub named: Option<&'s Path>,
    pub policy: &'s Path,
    pub policy_version: u64,
    /// False if the gateway runs only some nodes, which implies an existing cluster.
    pub may_create: bool,
}

impl Search<'_> {
    /// Loads the cluster file, which it writes first if this is clearly a new gateway.
    pub fn load(&self, catalog: &Catalog) -> Result<(PathBuf, Cluster), Failure> {
        let wanted = self.named.unwrap_or(Path::new(DEFAULT_NAME));
        let places = self.places(wanted);
        let is_gateway = |cluster: &Cluster| cluster.plan.nodes.iter().any(|node| node.role == "boundary");
        // The working directory may have the file of another cluster. A broken file may be ours, so it is not skipped.
        let is_ours = |path: &&PathBuf| path.exists() && Cluster::load(path, catalog).as_ref().map_or(true, is_gateway);
        let path = match places.iter().find(is_ours) {
            Some(path) if self.named.is_none() || !wanted.exists() => path.as_path(),
            _ => wanted,
        };
        if !path.exists() && self.may_create {
            self.check_is_new(path)?;
            write(path, TEMPLATE)?;
            tracing::info!("wrote {}", path.display());
        }
        let cluster = Cluster::load(path, catalog).map_err(|error| failure(USAGE, error, ""))?;
        let data = cluster.data.canonicalize().ok();
        if data.is_some() && self.named.is_some() {
            return Ok((path.to_owned(), cluster));
        }
        for other in places.iter().filter_map(|path| Cluster::load(path, catalog).ok()).filter(is_gateway) {
            if let Some(folder) = other.data.canonicalize().ok().filter(|folder| Some(folder) != data.as_ref()) {
                let [own, folder] = [shown(&cluster.data), folder.display().to_string()];
                let remedy = "pass the absolute path of this gateway's cluster file, not of a link to it, as --cluster";
                return Err(failure(USAGE, format!("the budgets may be in {own} or in {folder}"), remedy));
            }
        }
        Ok((path.to_owned(), cluster))
    }

    /// Where the file may be: in the working directory, beside the policy, and wherever links to either lead.
    fn places(&self, wanted: &Path) -> Vec<PathBuf> {
        let policies = [Some(self.policy.to_owned()), self.policy.canonicalize().ok()];
        let mut places = vec![wanted.to_owned()];
        places.extend(policies.iter().filter_map(|policy| Some(policy.as_ref()?.parent()?.join(wanted))));
        places.extend(Vec::from_iter(places.iter().filter_map(|place| place.canonicalize().ok())));
        places
    }

    /// Refuses to begin with full budgets if the policy may have been in force elsewhere.
    fn check_is_new(&self, path: &Path) -> Result<(), Failure> {
        let folder = self.policy.canonicalize().ok().and_then(|policy| Some(policy.parent()?.to_owned()));
        let doubt = if path.is_absolute() {
            return Ok(());
        } else if folder != Path::new(".").canonicalize().ok() {
            "is in another directory".to_owned()
        } else if self.policy.metadata().is_ok_and(|file| file.nlink() > 1) {
            "has a hard link".to_owned()
        } else if self.policy_version > 1 && self.named.is_none() {
            format!("already has version {}", self.policy_version)
        } else {
            return Ok(());
        };
        let error =
            format!("there is no {}, and the policy {doubt}, so its budgets may be kept elsewhere", shown(path));
        let remedy = format!(
            "name the gateway's cluster file with --cluster; for a new gateway with full budgets, pass --cluster {}",
            shown(path)
        );
        Err(failure(USAGE, error, remedy))
    }
}

fn shown(path: &Path) -> String {
    absolute(path).as_deref().unwrap_or(path).display().to_string()
}
