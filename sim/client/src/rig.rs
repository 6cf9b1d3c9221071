//! A cluster on loopback, inside the test process, whose nodes can be stopped and started again. For the tests of client
//! libraries; needs the feature `rig`. Whatever goes wrong here panics, and so fails the test.

use crate::Cluster;
use contract::knobs::Knobs;
use contract::plan::{Plan, Population, Role};
use contract::{Duration, NodeId, ProcessId};
use host::{Limits, LocalProcess, Node, NodeConfig, ReservedPort};
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

/// The cluster's name.
pub const NAME: &str = "test";

/// The nodes of a plan, each with its own listener.
pub struct Rig {
    plan: Plan,
    cluster: Cluster,
    _ports: Vec<ReservedPort>,
    running: BTreeMap<usize, Node>,
    starts: u32,
    dir: PathBuf,
}

impl Rig {
    /// Starts so many nodes of each role, with knobs at their defaults except for the given ones.
    pub fn start(roles: &[Role], counts: &[(&str, usize)], knobs: &[(&str, u64)]) -> Rig {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let mut rig = Rig::plan(roles, counts, knobs, dir.keep());
        for node in 0..rig.plan.nodes.len() {
            rig.start_node(node);
        }
        rig
    }

    /// The same without starting any node, on files in `dir`.
    pub fn plan(roles: &[Role], counts: &[(&str, usize)], knobs: &[(&str, u64)], dir: PathBuf) -> Rig {
        let population = |&(name, count): &(&str, usize)| {
            let role = roles.iter().find(|role| role.name == name).expect("the role is among those given");
            let mut values = Knobs::defaults(role.knobs);
            for (name, value) in knobs {
                if let Some(knob) = role.knobs.iter().find(|knob| knob.name == *name) {
                    values.set(knob, *value);
                }
            }
            Population { role, count, knobs: values }
        };
        let populations: Vec<Population<'_>> = counts.iter().map(population).collect();
        let plan = Plan::build(&populations, &BTreeSet::new(), 0).expect("the nodes make a cluster");
        let ports: Vec<ReservedPort> =
            plan.nodes.iter().map(|_| ReservedPort::on_loopback().expect("a free port")).collect();
        let nodes = plan.nodes.iter().zip(&ports).map(|(node, port)| (node.name.clone(), port.address()));
        let cluster = Cluster::new(NAME, nodes);
        Rig { plan, cluster, _ports: ports, running: BTreeMap::new(), starts: 0, dir }
    }

    /// The cluster as a client reads it from the cluster file.
    pub fn cluster(&self) -> Cluster {
        self.cluster.clone()
    }

    fn address(&self, node: usize) -> SocketAddr {
        let name = &self.plan.nodes[node].name;
        self.cluster.nodes().iter().find(|node| node.name == *name).expect("each node has an address").address
    }

    /// Starts a node, on the files that it has left.
    pub fn start_node(&mut self, node: usize) {
        self.starts += 1;
        let processes = self.plan.processes.iter().enumerate();
        let peers =
            processes.map(|(id, process)| (ProcessId(id as u32), self.address(process.node.0 as usize))).collect();
        let processes = self.plan.on_node(NodeId(node as u32)).map(|id| LocalProcess {
            id,
            incarnation: self.starts,
            blueprint: Arc::clone(&self.plan.processes[id.0 as usize].blueprint),
            data_dir: self.dir.join(&self.plan.processes[id.0 as usize].name),
            seed: None,
            facts: Box::new(host::local::Silent),
            door: None,
        });
        let processes: Vec<LocalProcess> = processes.collect();
        let cluster = self.cluster().number();
        let listen = self.address(node);
        let config = NodeConfig { cluster, listen, peers, limits: Limits::default(), processes };
        self.running.insert(node, Node::start(config).expect("the node can listen"));
    }

    /// Stops a node: its processes end between two events, and its connections are closed.
    pub async fn stop_node(&mut self, node: usize) {
        self.running.remove(&node).expect("the node runs").stop().await;
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

/// Runs a test inside an actix system, and fails it if it hangs.
pub fn in_system(test: impl Future<Output = ()>) {
    actix::System::new().block_on(async {
        tokio::time::timeout(Duration::from_secs(60), test).await.expect("the test hangs");
    });
}
