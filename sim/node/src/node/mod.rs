//! Runs the nodes of a cluster file, as one OS process for each node or all in one.
//!
//! | to | read |
//! |---|---|
//! | say what can be run | [`Catalog`] |
//! | describe a cluster | [`Cluster`], which reads the cluster file |
//! | give a program the commands `node`, `cluster`, `top` and `certs` | [`main`] |
//! | run nodes inside a program | [`Embedded`] |
//!
//! A node whose actor halts or panics is started again after a pause. What its actors report as facts appears as log lines
//! and as metrics.

// This module runs real processes on real machines.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

// The hidden items are for the program `stormproof` and the shipped systems.
mod access;
mod backup;
#[doc(hidden)]
pub mod certs;
#[doc(hidden)]
pub mod cli;
#[doc(hidden)]
pub mod cluster;
mod damage;
mod defaults;
mod directory;
mod edges;
mod effects;
mod embedded;
mod endpoint;
mod error;
mod expiry;
#[doc(hidden)]
pub mod folder;
mod identity;
#[doc(hidden)]
pub mod log;
mod monitor;
mod network;
mod obstacles;
mod oracles;
mod otlp;
#[doc(hidden)]
pub mod recordings;
mod section;
mod series;
mod settings;
mod store;
mod supervisor;
mod warnings;

#[doc(inline)]
pub use cli::{Removal, RemovalCheck, cluster_with, main};
#[doc(inline)]
pub use cluster::{Cluster, FileError, Node};
pub use effects::{Performer, perform};
pub use embedded::Embedded;
pub use error::{StartError, UnknownNode};
#[doc(inline)]
pub use host::{Address, ExitStatus};
#[doc(hidden)]
pub use monitor::Monitor;
pub use store::{Carry, Check, Store};
#[doc(hidden)]
pub use supervisor::run;

use component::metrics;
use contract::plan::Role;

/// The roles that a program can run as services.
#[derive(Clone, Default)]
pub struct Catalog {
    /// All roles. Their order decides how processes are numbered, so it must be the same in all programs of a cluster.
    pub roles: Vec<Role>,
    /// The code for the effects of their entities.
    pub effects: Vec<Performer>,
    /// The metrics of each role.
    pub metrics: Vec<metrics::Role>,
    /// Roles that cannot be services, because their processes lock each other out by their OS process.
    pub apart: &'static [&'static str],
    /// Outside services that can take the place of roles, if there are any.
    pub engines: Option<&'static dyn host::engine::Engines>,
    /// Other protocols that nodes can serve.
    pub frontends: &'static [Frontend],
    /// The roles that keep more than logs, or have data that a restore must not roll back.
    pub stores: &'static [Store],
}

/// A server for another protocol, which runs beside the processes of a node and has a port of its own.
#[derive(Clone, Copy, Debug)]
pub struct Frontend {
    /// The section of the cluster file that gives its addresses, by node.
    pub section: &'static str,
    /// The role whose nodes can have it.
    pub role: &'static str,
    /// Starts it for the node of this name, given the whole section, except for host names that do not resolve.
    pub start: fn(&Cluster, &str, &Addresses) -> Result<Running, String>,
}

/// Addresses by the names of nodes.
pub type Addresses = std::collections::BTreeMap<String, std::net::SocketAddr>;
/// A frontend that serves until this is dropped.
pub type Running = Box<dyn Send>;

impl Catalog {
    /// The metrics of a role; none if it has declared none.
    fn metrics_of(&self, role: &'static str) -> metrics::Role {
        let declared = self.metrics.iter().find(|metrics| metrics.role == role);
        declared.copied().unwrap_or(metrics::Role { role, metrics: &[] })
    }
}
