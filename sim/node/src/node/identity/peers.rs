//! Collects the cookies of the other nodes, from the network and from their folders on this machine.

use super::stored;
use crate::node::{Cluster, folder};
use contract::admission::Cookie;
use contract::{Duration, NodeId};
use host::Security;
use host::gate::Prober;
use std::sync::Arc;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// A peer that takes longer is checked when it connects.
pub(super) const TIMEOUT: Duration = Duration::from_secs(1);
/// How long a starting node waits for slow peers, if no other machine has answered.
const SLOW_TIMEOUT: Duration = Duration::from_secs(4);

/// The cookies of the running peers of `node`. They check `ours` in turn, if it is given.
pub(super) async fn running(
    cluster: &Cluster,
    node: usize,
    security: Security,
    ours: Option<Vec<u8>>,
    wait_max: Duration,
) -> Vec<Cookie> {
    let first_process = |node: usize| cluster.plan.on_node(NodeId(node as u32)).next();
    let Some(from) = first_process(node) else { return Vec::new() };
    let prober = Prober::new(cluster.number(), from, security);
    let names = cluster.names(node);
    let mut probes = JoinSet::new();
    for (index, peer) in cluster.nodes.iter().enumerate() {
        let Some(to) = first_process(index).filter(|_| index != node) else { continue };
        let prober = prober.clone();
        let peer = peer.clone();
        let names = Arc::clone(&names);
        let ours = ours.clone();
        probes.spawn(async move {
            let bytes = timeout(wait_max, prober.exchange(to, &names, ours)).await.ok()?.ok()?;
            stored::decode::<Cookie>(&bytes).filter(|cookie| cookie.node == peer.name)
        });
    }
    let mut cookies = Vec::from_iter(probes.join_all().await.into_iter().flatten());
    cookies.sort_by(|a, b| a.node.cmp(&b.node));
    cookies
}

/// The cookies in the usable folders on this machine.
pub(super) fn local(cluster: &Cluster) -> Vec<Cookie> {
    let mut cookies = Vec::new();
    for node in &cluster.nodes {
        let path = cluster.folder(node);
        if !folder::is_new(&path) && folder::flaw(&path, &cluster.name, &node.name).is_none() {
            cookies.extend(stored::read_durable_cookie(&path, &node.name));
        }
    }
    cookies
}

/// The cookies of all peers of `node` that run or have a folder here.
pub(super) async fn all(cluster: &Cluster, node: usize, security: Security) -> Vec<Cookie> {
    let mut cookies = running(cluster, node, security.clone(), None, TIMEOUT).await;
    // The nodes of this machine may share the wrong volume.
    let is_remote = |name: &str| !cluster.data.join(name).exists();
    if cluster.nodes.iter().any(|it| is_remote(&it.name)) && !cookies.iter().any(|it| is_remote(&it.node)) {
        cookies = running(cluster, node, security, None, SLOW_TIMEOUT).await;
    }
    for cookie in local(cluster) {
        if cookie.node != cluster.nodes[node].name && cookies.iter().all(|known| known.node != cookie.node) {
            cookies.push(cookie);
        }
    }
    cookies
}
