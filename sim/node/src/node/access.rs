//! Whom a node admits: its owner, the holders of certificates, or anyone if the cluster file says `open`.

use super::cluster::Node;
use super::{Cluster, StartError};
use contract::ProcessId;
use contract::plan::ProcessPlan;
use host::tls::{Credentials, Trust};
use host::{Folders, Security, owner};
use std::net::SocketAddr;
use std::sync::Arc;

/// The section that lists the ports for peers and clients.
pub(crate) const NODES: &str = "nodes";

impl Cluster {
    /// Whether the file lets anyone use the ports of a section, such as `nodes` or `metrics`.
    pub fn is_open(&self, section: &str) -> bool {
        self.open.contains(section)
    }

    /// How a node authenticates its peers and clients. Reads its certificates, if the cluster uses any.
    pub(crate) fn security(&self, node: usize) -> Result<Security, StartError> {
        let node_of = |process: &ProcessPlan| &self.nodes[process.node.0 as usize];
        let nodes = (0..).map(ProcessId).zip(self.plan.processes.iter().map(node_of));
        if let Some(folder) = &self.tls {
            let credentials = Credentials::load(folder, &self.name, &self.nodes[node].name);
            let names = nodes.map(|(process, node)| (process, node.name.clone())).collect();
            let trust = credentials.and_then(|it| Trust::new(it, self.plan.nodes[node].role, names));
            return trust.map(Security::Tls).map_err(StartError::Invalid);
        }
        if self.is_open(NODES) {
            return Ok(Security::Open);
        }
        let by_process = nodes.map(|(process, node)| (process, self.folder(node))).collect();
        Ok(Security::Owner(Arc::new(Folders { own: Some(self.folder(&self.nodes[node])), by_process })))
    }

    /// Refuses a listener of `section` that other machines could use without authentication.
    pub(crate) fn check_exposure(&self, section: &str, address: SocketAddr) -> Result<(), StartError> {
        if self.tls.is_some() || self.is_open(section) || owner::is_loopback(address) {
            return Ok(());
        }
        let exposed = if section == "metrics" { "read the node's metrics" } else { "read and change all data" };
        let open = if section == NODES {
            "true".to_owned()
        } else {
            format!("{:?}", Vec::from_iter(self.open.iter().copied().chain([section])))
        };
        Err(StartError::Invalid(format!(
            "{address} is not a loopback address, so anyone who can reach it could {exposed}: write `tls = \"certs\"` at \
             the top of {} and run `stormproof certs`, or write `open = {open}` there if you trust the whole network",
            self.path.display()
        )))
    }

    /// Gives a node that admits only its owner a key. With `is_renewed`, it replaces the key that the node has.
    ///
    /// # Errors
    /// If the node has no key, and cannot recognise its owner without one.
    pub(crate) fn provide_key(&self, node: &Node, is_renewed: bool) -> Result<(), StartError> {
        let folder = self.folder(node);
        if self.tls.is_some() || self.is_open(NODES) || (!is_renewed && owner::has_key(&folder)) {
            return Ok(());
        }
        let Err(error) = owner::renew_key(&folder) else { return Ok(()) };
        let why = format!("cannot write {}: {error}", folder.join(owner::KEY_FILE).display());
        if !owner::has_key(&folder) && !owner::can_tell_users() {
            return Err(StartError::System(why));
        }
        tracing::warn!(node = node.name, "{why}; the node's own user and root are still admitted");
        Ok(())
    }
}
