//! How the two ends of a connection authenticate each other.

use crate::tls::{Credentials, Trust};
use contract::ProcessId;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Whom a node talks to.
#[derive(Clone, Debug, Default)]
pub enum Security {
    /// Anyone who can reach it.
    #[default]
    Open,
    /// Only its [owner](crate::owner).
    Owner(Arc<Folders>),
    /// Only the holders of [certificates](crate::tls).
    Tls(Trust),
}

/// Where the keys of a cluster's nodes are. Without folders, only the same user and root count as the owner.
#[derive(Debug, Default)]
pub struct Folders {
    /// This node's folder.
    pub own: Option<PathBuf>,
    /// The folder of each process's node.
    pub by_process: BTreeMap<ProcessId, PathBuf>,
}

/// What a dialler expects at the other end.
#[derive(Clone, Copy, Debug)]
pub enum Expected<'a> {
    /// Any program.
    Anyone,
    /// On loopback, a program of the [owner](crate::owner) of the node that has this folder.
    Owner(Option<&'a Path>),
    /// The named node, to which the dialler shows these credentials.
    Tls(&'a Credentials, &'a str),
}

impl Security {
    /// The node's own certificate, if it has one.
    pub fn credentials(&self) -> Option<&Credentials> {
        if let Security::Tls(trust) = self { Some(trust.credentials()) } else { None }
    }

    pub(crate) fn towards(&self, process: ProcessId) -> Expected<'_> {
        match self {
            Security::Open => Expected::Anyone,
            Security::Owner(folders) => Expected::Owner(folders.by_process.get(&process).map(PathBuf::as_path)),
            Security::Tls(trust) => Expected::Tls(trust.credentials(), trust.node_of(process)),
        }
    }
}
