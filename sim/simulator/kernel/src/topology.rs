//! Which process runs on which node. This never changes during a run.

use contract::plan::Plan;
use contract::{NodeId, ProcessId};
use std::sync::Arc;

/// Maps processes to nodes, and nodes to processes.
#[derive(Clone, Debug)]
pub struct Topology {
    /// Kept apart from the processes, so that sending touches nothing else of the receiver.
    node_of: Vec<NodeId>,
    on_node: Arc<[Arc<[ProcessId]>]>,
}

impl Topology {
    pub fn of(plan: &Plan) -> Topology {
        let node_of: Vec<NodeId> = plan.processes.iter().map(|process| process.node).collect();
        let mut on_node = vec![Vec::new(); plan.nodes.len()];
        for (process, node) in node_of.iter().enumerate() {
            on_node[node.0 as usize].push(ProcessId(process as u32));
        }
        Topology { node_of, on_node: on_node.into_iter().map(Arc::from).collect() }
    }

    /// The node of a process that exists.
    #[inline]
    pub fn node_of(&self, process: ProcessId) -> NodeId {
        self.node_of[process.0 as usize]
    }

    /// The node of a process, if there is such a process.
    #[inline]
    pub fn find(&self, process: ProcessId) -> Option<NodeId> {
        self.node_of.get(process.0 as usize).copied()
    }

    /// The processes of a node.
    #[inline]
    pub fn on(&self, node: NodeId) -> &Arc<[ProcessId]> {
        &self.on_node[node.0 as usize]
    }
}
