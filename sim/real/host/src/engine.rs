//! Outside services that take the place of a role's own processes, such as an etcd for the routing service.
//!
//! Each process of the role becomes a gateway, which speaks the role's protocol and keeps everything in the service. So its
//! clients, inside and outside of the cluster, notice nothing.

use crate::ProcessHandle;
use contract::ProcessId;
use contract::cell::Blueprint;
use contract::plan::Plan;
use std::sync::Arc;

/// The outside services that a program can use.
pub trait Engines: Sync {
    /// Checks that the service answers, and that it can take the place of the role.
    ///
    /// # Errors
    /// Why not, and what to do about it.
    fn check(&self, role: &str, url: &str) -> Result<(), String>;

    /// The gateway for one process. Does not wait for the service.
    ///
    /// # Errors
    /// What is wrong with the URL, or that this build has no such gateway.
    fn stand_in(&self, url: &str, replaced: &Replaced<'_>) -> Result<StandIn, String>;

    /// Whether the role's service stores data of the cluster, which must be backed up and restored with the nodes.
    fn stores_data(&self, _role: &str) -> bool {
        true
    }

    /// If the role's own processes only simulate an outside service, the URL that suits most users.
    /// A node of that role then starts only if its cluster file names an engine, or asks for the simulation.
    fn simulated_service(&self, _role: &str) -> Option<&'static str> {
        None
    }
}

/// A process that is replaced.
#[derive(Clone, Copy, Debug)]
pub struct Replaced<'a> {
    /// Its role.
    pub role: &'a str,
    /// Its name on its node, such as `member`.
    pub name: &'a str,
    /// Its node's index among those of the role.
    pub node: usize,
    /// How many processes its node has.
    pub processes: usize,
}

impl<'a> Replaced<'a> {
    /// A process of a plan.
    pub fn of(plan: &'a Plan, process: ProcessId) -> Self {
        let seat = &plan.processes[process.0 as usize];
        let role = plan.nodes[seat.node.0 as usize].role;
        Replaced {
            role,
            name: seat.name.rsplit('/').next().unwrap_or_default(),
            node: plan.nodes[..seat.node.0 as usize].iter().filter(|other| other.role == role).count(),
            processes: plan.on_node(seat.node).count(),
        }
    }
}

/// The gateway that replaces a process.
pub struct StandIn {
    /// Starts it.
    pub blueprint: Arc<dyn Blueprint>,
    /// The handle through which its threads reach it.
    pub door: ProcessHandle,
}
