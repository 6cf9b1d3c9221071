//! Tells the operator why a node does not start, and what to do.

use super::stored;
use crate::node::StartError;
use crate::node::cluster::{Cluster, Node};
use crate::node::edges::is_edge;
use contract::admission::Mismatch;
use std::path::Path;

/// Further witnesses are only counted.
const NAMES_MAX: usize = 5;

/// The remedy while a node waits for its peers after a restore.
pub(crate) const AWAIT_HELP: &str =
    "start the awaited nodes; to go on without a lost one, stop all nodes and restore again with `--without NODE`";

pub(super) fn replace_command(cluster: &Cluster, node: &Node) -> String {
    if cluster.path == Path::new("cluster.toml") {
        return format!("stormproof cluster replace {}", node.name);
    }
    format!("stormproof cluster replace {} {}", node.name, cluster.path.display())
}

pub(super) fn rejection(cluster: &Cluster, node: &Node, mismatch: Mismatch, witnesses: &[String]) -> StartError {
    let name = &node.name;
    let is_own = witnesses == std::slice::from_ref(name);
    let others = if is_own { "its roster".to_owned() } else { list(witnesses) };
    let has_data = stored::holds_data(&cluster.folder(node).join("disk"));
    let problem = match mismatch {
        Mismatch::Missing if has_data => format!("has data, but not the identity of {name}, according to {others}"),
        Mismatch::Missing => format!("lacks the data that {name} had, according to {others}"),
        Mismatch::Outdated => format!("is an old copy: {name} has run since, according to {others}"),
        Mismatch::OtherCluster => format!("is not from the same cluster as {others}, although the name is the same"),
        Mismatch::OtherRestore => format!("was not restored together with {others}"),
        Mismatch::OtherBackup => format!("was not restored from the same backup as {others}"),
        _ => format!("is not the current disk of {name}, according to {others}"),
    };
    let remedy = match mismatch {
        Mismatch::OtherRestore | Mismatch::OtherBackup | Mismatch::OtherCluster if is_edge(cluster, name) => &format!(
            "mount the right volume, or finish the restore on all machines; if this edge's records do belong to that \
             cluster, deliver them with `{} --keep-data`",
            replace_command(cluster, node)
        ),
        Mismatch::OtherRestore | Mismatch::OtherBackup => {
            "stop all nodes, and run `cluster restore` on every machine with the same backup and the same new --at"
        }
        Mismatch::Outdated => "put the current folder back, or take all nodes back with `cluster restore COPY`",
        Mismatch::Missing | Mismatch::OtherCluster if !is_own => {
            "mount the right volumes; if those nodes are left from another cluster, stop them and remove their folders"
        }
        _ => "mount the right volume",
    };
    let folder = cluster.folder(node);
    let command = replace_command(cluster, node);
    let mut lines = vec![format!("{} {problem}", folder.display()), remedy.to_owned()];
    // The data of another cluster or restore must not join this one.
    if has_data && matches!(mismatch, Mismatch::Missing | Mismatch::Outdated | Mismatch::OtherDisk) {
        lines.push(format!("if this is the latest data of {name}, keep it with `{command} --keep-data`"));
    }
    if !has_data && mismatch == Mismatch::Missing {
        lines.push("if the only copy of that data is lost, go back to a backup with `cluster restore`".to_owned());
    }
    let aside = if has_data { ", which moves the present data aside" } else { "" };
    lines.push(format!("to give {name} an empty disk on purpose, run `{command}`{aside}"));
    StartError::Invalid(lines.join("\n  help: "))
}

fn list(names: &[String]) -> String {
    match names.split_at_checked(NAMES_MAX) {
        Some((first, rest)) if !rest.is_empty() => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
