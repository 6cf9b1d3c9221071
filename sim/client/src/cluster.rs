//! Which cluster to ask, and where its nodes listen.
//!
//! The cluster file is the one that starts the cluster. A client reads only this part of it:
//!
//! ```toml
//! name = "demo"
//! data = "data"   # optional: the folder of the nodes, whose keys admit the cluster's owner
//! tls = "certs"   # optional: the folder of the certificates
//! open = false    # optional: whether the nodes admit anyone
//! [nodes]
//! rcs-0 = "127.0.0.1:7100"
//! edge-0 = "localhost:7110"
//! ```

use net::tls::Credentials;
use net::{Address, Trace};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use textio::input;
use xxhash_rust::xxh3::xxh3_64;

/// A cluster's name and its nodes.
#[derive(Clone, Debug)]
pub struct Cluster {
    name: String,
    nodes: Vec<Node>,
    addresses: Arc<BTreeMap<String, Address>>,
    trace: Option<Trace>,
    pub(crate) access: Access,
}

/// How a client and the nodes authenticate each other.
#[derive(Clone, Debug)]
pub(crate) enum Access {
    Open,
    /// As the [owner](net::owner) of this data folder.
    Owner(Option<PathBuf>),
    Tls(Credentials),
}

/// One node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its role and number, for example `rcs-0`.
    pub name: String,
    /// Its IP address, or [`Address::PLACEHOLDER`] if it has a host name. [`Cluster::address_of`] covers both.
    pub address: SocketAddr,
}

/// Why a cluster file cannot be used. The text names the file, the line and the remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterError(pub String);

impl fmt::Display for ClusterError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ClusterError {}

/// The part of the file that a client needs.
#[derive(Deserialize)]
struct File {
    name: String,
    data: Option<PathBuf>,
    tls: Option<PathBuf>,
    open: Option<toml::Value>,
    nodes: BTreeMap<String, Address>,
}

impl Cluster {
    /// The cluster `name`, with nodes given by their names (`rcs-0`) and addresses.
    pub fn new<N: Into<String>>(name: impl Into<String>, nodes: impl IntoIterator<Item = (N, SocketAddr)>) -> Cluster {
        let mut nodes: Vec<Node> =
            nodes.into_iter().map(|(name, address)| Node { name: name.into(), address }).collect();
        nodes.sort_by(|a, b| role_and_number(&a.name).cmp(&role_and_number(&b.name)));
        Cluster { name: name.into(), nodes, addresses: Arc::default(), trace: None, access: Access::Owner(None) }
    }

    /// Like [`Cluster::new`], with addresses that may have host names. These are looked up for each new connection.
    pub fn with_addresses<N: Into<String>>(
        name: impl Into<String>,
        nodes: impl IntoIterator<Item = (N, Address)>,
    ) -> Cluster {
        let addresses: BTreeMap<String, Address> = nodes.into_iter().map(|(node, at)| (node.into(), at)).collect();
        let cluster = Cluster::new(name, addresses.iter().map(|(node, at)| (node, at.ip_or_placeholder())));
        Cluster { addresses: Arc::new(addresses), ..cluster }
    }

    /// Returns the address of a node as the cluster file gives it.
    pub fn address_of(&self, node: &Node) -> Address {
        // A caller of `alone` may have given the node another IP address.
        let named = self.addresses.get(&node.name).filter(|_| node.address == Address::PLACEHOLDER);
        named.cloned().unwrap_or_else(|| node.address.into())
    }

    /// Reads a cluster file.
    ///
    /// # Errors
    /// If it cannot be read, or lacks the name or the nodes.
    pub fn read(path: impl AsRef<Path>) -> Result<Cluster, ClusterError> {
        let path = path.as_ref();
        let text = input::read(path).map_err(|error| ClusterError(error.reason()));
        let cluster = text.and_then(|text| Cluster::parse_in(path.parent().unwrap_or(path), &text));
        cluster.map_err(|ClusterError(why)| ClusterError(format!("cluster file {}: {why}", path.display())))
    }

    /// Reads the text of a cluster file.
    ///
    /// # Errors
    /// If it lacks the name or the nodes. The message shows the line.
    pub fn parse(text: &str) -> Result<Cluster, ClusterError> {
        Cluster::parse_in(Path::new(""), text)
    }

    fn parse_in(folder: &Path, text: &str) -> Result<Cluster, ClusterError> {
        let File { name, data, tls, open, nodes } = toml::from_str(text).map_err(|error| {
            let remedy = "a cluster file has name = \"NAME\" and, under [nodes], lines such as rcs-0 = \"HOST:PORT\"";
            let remedy = error.span().and_then(|span| input::lookalike_at(text, span.start)).unwrap_or(remedy);
            ClusterError(format!("{}\n{remedy}", error.to_string().trim_end()))
        })?;
        let credentials = tls.map(|tls| Credentials::of_program(&folder.join(tls), &name)).transpose();
        let lists_nodes = |open: &toml::Value| open.as_array().is_some_and(|it| it.contains(&"nodes".into()));
        let mut cluster = Cluster::with_addresses(name, nodes).with_data(&folder.join(data.unwrap_or("data".into())));
        if open.is_some_and(|open| open.as_bool() == Some(true) || lists_nodes(&open)) {
            cluster.access = Access::Open;
        }
        Ok(cluster.secured(credentials.map_err(ClusterError)?))
    }

    /// The same cluster, for clients that are admitted because they can read its data folder. Without one, a cluster on
    /// loopback must belong to the same user.
    #[must_use]
    pub fn with_data(self, data: &Path) -> Cluster {
        // The program may change its directory later.
        Cluster { access: Access::Owner(Some(std::path::absolute(data).unwrap_or_else(|_| data.to_owned()))), ..self }
    }

    /// The same cluster, for clients that show these credentials.
    #[must_use]
    pub fn secured(self, credentials: Option<Credentials>) -> Cluster {
        Cluster { access: credentials.map_or(self.access, Access::Tls), ..self }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its nodes, by role and number.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The same cluster with only the nodes of one role: `rcs-0`, `rcs-1` and so on for `rcs`.
    ///
    /// # Errors
    /// If there are none.
    pub fn role(&self, role: &str) -> Result<Cluster, ClusterError> {
        let nodes: Vec<Node> =
            self.nodes.iter().filter(|node| role_and_number(&node.name).0 == role).cloned().collect();
        if nodes.is_empty() {
            let known: Vec<&str> = self.nodes.iter().map(|node| node.name.as_str()).collect();
            return Err(ClusterError(format!(
                "cluster {:?} has no node of role {role:?}, only [{}]: add {role}-0 = \"HOST:PORT\" under [nodes]",
                self.name,
                known.join(", ")
            )));
        }
        Ok(Cluster { nodes, ..self.clone() })
    }

    /// The same cluster, for clients whose requests are followed: each node logs what it does because of them, with the
    /// number `trace`.
    #[must_use]
    pub fn traced(mut self, trace: u64) -> Cluster {
        self.trace = Some(Trace(trace));
        self
    }

    pub(crate) fn trace(&self) -> Option<Trace> {
        self.trace
    }

    /// The same cluster with only this node.
    #[must_use]
    pub fn alone(&self, node: &Node) -> Cluster {
        Cluster { nodes: vec![node.clone()], ..self.clone() }
    }

    /// The number by which nodes recognise their own cluster.
    pub fn number(&self) -> u64 {
        xxh3_64(self.name.as_bytes())
    }
}

/// `("rcs", 10)` for `rcs-10`, so that it follows `rcs-9`.
fn role_and_number(node: &str) -> (&str, Option<u64>) {
    let parts = node.rsplit_once('-').and_then(|(role, number)| Some((role, number.parse().ok()?)));
    parts.map_or((node, None), |(role, number)| (role, Some(number)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_may_have_keys_that_clients_ignore() {
        let text = "name = 'demo'\ndata = '/var/x'\n[nodes]\nrcs-10 = '127.0.0.1:3'\nrcs-9 = '127.0.0.1:2'\nedge-0 = '[::1]:1'\n[knobs]\na = 1";
        let cluster = Cluster::parse(text).unwrap();
        let names = |cluster: &Cluster| cluster.nodes().iter().map(|node| node.name.clone()).collect::<Vec<_>>();
        assert_eq!(names(&cluster), ["edge-0", "rcs-9", "rcs-10"]);
        assert_eq!(names(&cluster.role("rcs").unwrap()), ["rcs-9", "rcs-10"]);
        assert_eq!(cluster.role("rcs").unwrap().number(), cluster.number());
        let error = cluster.role("primary").unwrap_err().to_string();
        assert!(error.contains("primary-0 = "), "{error}");
    }

    #[test]
    fn an_error_shows_the_line() {
        let error = Cluster::parse("name = 'demo'\n[nodes]\nrcs-0 = 'localhost'").unwrap_err().to_string();
        assert!(error.contains("line 3"), "{error}");
        let error = Cluster::read("/does/not/exist.toml").unwrap_err().to_string();
        assert!(error.contains("/does/not/exist.toml"), "{error}");
    }
}
