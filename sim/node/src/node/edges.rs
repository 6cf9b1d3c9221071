//! What a restore must know about edge custody. An edge has the only copy of its undelivered records, and the primary
//! drops duplicates, so an edge never has to go back with its cluster.
//!
//! Nodes are recognised by their protocols, because another program may have a role of its own named `edge`.

use super::cluster::{Cluster, EDGE_PROTOCOL};
use contract::Protocol;

/// The names of the files that hold an edge's records, and of their receipts, begin with these.
const RECORD_FILES: &[&str] = &["active.log-", "quarantine.log-", "staging.log-", "backlog1.log-", "receipts1-"];

pub(crate) fn is_edge(cluster: &Cluster, node: &str) -> bool {
    serves(cluster, node, EDGE_PROTOCOL)
}

pub(crate) fn is_primary(cluster: &Cluster, node: &str) -> bool {
    serves(cluster, node, "edge.fetch/1")
}

/// Drafts and copies of damaged files do not count, because an edge never reads them.
pub(crate) fn is_record_file(name: &str) -> bool {
    let mut suffixes = RECORD_FILES.iter().filter_map(|prefix| name.strip_prefix(prefix));
    suffixes.any(|suffix| suffix.chars().all(|it| it == '-' || it.is_ascii_hexdigit()))
}

fn serves(cluster: &Cluster, node: &str, protocol: &str) -> bool {
    let Ok(index) = cluster.index_of(node) else { return false };
    let mut processes = cluster.plan.processes.iter().filter(|process| process.node.0 as usize == index);
    processes.any(|process| process.blueprint.accepts(Protocol::of(protocol)))
}
