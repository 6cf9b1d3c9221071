//! Where a node listens, and how it finds its peers.

use super::access::NODES;
use super::cluster::Node;
use super::edges::{is_edge, is_primary};
use super::{Cluster, StartError};
use contract::{NodeId, ProcessId, Protocol};
use host::Address;
use host::Names;
use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

impl Cluster {
    /// Returns the address of a node as the cluster file gives it.
    pub fn address_of(&self, node: &Node) -> Address {
        with_host_name(node.address, self.ports.nodes.get(&node.name))
    }

    /// Returns the address of a node's metrics as the cluster file gives it.
    pub fn metrics_address_of(&self, node: &Node) -> Option<Address> {
        Some(with_host_name(node.metrics?, self.ports.metrics.get(&node.name)))
    }

    /// Returns the address on which a node of this machine accepts peers and clients.
    pub(crate) async fn listen_address(&self, node: &Node) -> Result<SocketAddr, StartError> {
        let address = self.ports.listen.get(&node.name).cloned().unwrap_or_else(|| self.address_of(node));
        let address = local_address(&address, "listen").await?;
        self.check_exposure(NODES, address).map(|()| address)
    }

    /// Returns the address on which a node of this machine serves its entry under `section`, such as `metrics`.
    pub(crate) async fn listen_address_in(&self, section: &str, entry: &Address) -> Result<SocketAddr, StartError> {
        let address = local_address(entry, section).await?;
        self.check_exposure(section, address).map(|()| address)
    }

    /// Checks what a start of `node` would check of all its addresses, without using them.
    pub(crate) async fn check_addresses(&self, node: &Node) -> Result<(), StartError> {
        self.listen_address(node).await?;
        let frontends = self.ports.frontends.iter().map(|(it, section)| (it.section, section.get(&node.name).cloned()));
        for (section, entry) in frontends.chain([("metrics", self.metrics_address_of(node))]) {
            if let Some(entry) = entry {
                self.listen_address_in(section, &entry).await?;
            }
        }
        Ok(())
    }

    /// Lists every process. The network takes host names from [`Cluster::names`].
    pub(crate) fn addresses(&self) -> BTreeMap<ProcessId, SocketAddr> {
        let addresses = self.plan.processes.iter().map(|process| self.nodes[process.node.0 as usize].address);
        (0..).map(ProcessId).zip(addresses).collect()
    }

    /// Returns the names by which `node` greets its peers.
    pub(crate) fn names(&self, node: usize) -> Arc<Names> {
        let processes = self.plan.processes.iter();
        let processes = processes.map(|it| (it.name.clone(), self.address_of(&self.nodes[it.node.0 as usize])));
        Arc::new(Names::new(processes.collect(), Vec::from_iter(self.link_to_primary(node))))
    }

    /// An edge without records sends nothing, but its operator must learn at once if the primary refuses it.
    /// This is the link that also carries the records, so it costs the primary no further connection.
    fn link_to_primary(&self, node: usize) -> Option<(ProcessId, ProcessId)> {
        let takes_records =
            |id: &ProcessId| self.plan.processes[id.0 as usize].blueprint.accepts(Protocol::of("edge.submit/1"));
        let end_on = |node: usize| self.plan.on_node(NodeId(node as u32)).find(takes_records);
        let from = end_on(node).filter(|_| is_edge(self, &self.nodes[node].name))?;
        Some((from, end_on(self.nodes.iter().rposition(|peer| is_primary(self, &peer.name))?)?))
    }
}

/// A program may have changed the public field of a [`Node`], so the file only counts while that is a placeholder.
fn with_host_name(field: SocketAddr, in_file: Option<&Address>) -> Address {
    in_file.filter(|_| field == Address::PLACEHOLDER).cloned().unwrap_or_else(|| field.into())
}

/// Returns the first of a name's addresses that this machine has. An IP address under `section` would replace the name.
async fn local_address(address: &Address, section: &str) -> Result<SocketAddr, StartError> {
    if address.ip_or_placeholder() != Address::PLACEHOLDER {
        return Ok(address.ip_or_placeholder());
    }
    let failed = |why: String| {
        let remedy = format!("correct the name, or give this node an IP address under [{section}]");
        StartError::System(format!("cannot listen on {address}, because {why}: {remedy}"))
    };
    let candidates = address.resolve().await.map_err(|error| failed(error.to_string()))?;
    let local = candidates.iter().find(|candidate| TcpListener::bind((candidate.ip(), 0)).is_ok());
    local.copied().ok_or_else(|| failed(format!("this machine does not have the address {}", candidates[0].ip())))
}
