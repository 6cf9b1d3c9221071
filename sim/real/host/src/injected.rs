//! Faults that a [`Cluster`] orders its processes to inject: in their links, disks, clocks and processors.

use crate::clock;
use crate::cluster::{Cluster, ClusterError};
use crate::machine::MachineFault;
use crate::orders::{Begun, Fault, Inherited, Order};
use contract::{Duration, NodeId, Observed, ProcessId, Time};
use net::LinkFault;
use std::collections::BTreeMap;

/// A fault in the links between a node and others.
#[derive(Clone, Debug, PartialEq)]
pub struct Outage {
    /// Its kind, as in a scenario file.
    pub kind: &'static str,
    /// The node.
    pub node: NodeId,
    /// The nodes at the other ends.
    pub peers: Vec<NodeId>,
    /// Whether it affects the links from the node to its peers.
    pub outward: bool,
    /// Whether it affects the links from the peers to the node.
    pub inward: bool,
    /// The fault of these links.
    pub fault: LinkFault,
    /// How long.
    pub lasts: Duration,
}

/// A fault of one node's disk, clocks or processor.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeFault {
    /// Its kind, as in a scenario file.
    pub kind: &'static str,
    /// The node.
    pub node: NodeId,
    /// The faults of its disk, clocks and processor.
    pub faults: Vec<MachineFault>,
    /// A fault of its links for the same time.
    pub links: Option<Outage>,
    /// How long.
    pub lasts: Duration,
}

/// The faults that have been ordered and not ended.
#[derive(Debug, Default)]
pub(crate) struct ActiveFaults {
    active: Vec<(ProcessId, Begun)>,
    /// The time that each process's clocks have gained in drifts that are over.
    gained: BTreeMap<ProcessId, i64>,
    next: u64,
}

impl ActiveFaults {
    /// The faults and the clock drift with which a process starts.
    pub(crate) fn of(&self, process: ProcessId) -> Inherited {
        let faults = self.active.iter().filter(|(of, _)| *of == process).map(|(_, begun)| begun.clone()).collect();
        Inherited { gained: self.gained.get(&process).copied().unwrap_or(0), faults }
    }

    /// Ends the faults that expire by `limit`, and returns the orders to send.
    pub(crate) fn over(&mut self, limit: Time) -> Vec<(ProcessId, Order)> {
        let at = clock::monotonic();
        let mut orders = Vec::new();
        for (process, begun) in self.active.extract_if(.., |(_, begun)| begun.during.1 <= limit) {
            if let Fault::Machine(fault) = begun.fault {
                *self.gained.entry(process).or_default() += fault.gain(begun.during, at);
            }
            orders.push((process, Order::End { id: begun.id, at }));
        }
        orders
    }
}

impl Cluster {
    /// Disturbs links for a while.
    pub fn disturb(&mut self, outage: &Outage) -> Result<(), ClusterError> {
        self.tally(outage.kind).asked += 1;
        self.disturb_links(outage)
    }

    /// Disturbs a machine for a while.
    pub fn disturb_node(&mut self, node_fault: &NodeFault) -> Result<(), ClusterError> {
        self.tally(node_fault.kind).asked += 1;
        for &fault in &node_fault.faults {
            self.order_fault(&[node_fault.node], node_fault.kind, node_fault.lasts, &Fault::Machine(fault))?;
        }
        if let Some(outage) = &node_fault.links {
            self.disturb_links(outage)?;
        }
        Ok(())
    }

    fn disturb_links(&mut self, outage: &Outage) -> Result<(), ClusterError> {
        let Outage { kind, node, ref peers, fault, lasts, .. } = *outage;
        if outage.outward {
            self.order_fault(&[node], kind, lasts, &Fault::Links(self.on_nodes(peers), fault))?;
        }
        if outage.inward {
            self.order_fault(peers, kind, lasts, &Fault::Links(self.on_nodes(&[node]), fault))?;
        }
        Ok(())
    }

    fn order_fault(
        &mut self,
        nodes: &[NodeId],
        kind: &str,
        lasts: Duration,
        fault: &Fault,
    ) -> Result<(), ClusterError> {
        let id = self.active_faults.next;
        let now = clock::monotonic();
        self.active_faults.next += 1;
        let begun = Begun { id, kind: kind.to_owned(), during: (now, now + lasts), fault: fault.clone() };
        for process in self.on_nodes(nodes) {
            self.order(process, &Order::Begin(begun.clone()))?;
            self.active_faults.active.push((process, begun.clone()));
        }
        Ok(())
    }
}

/// How many messages, connections and calls each kind of fault affected.
pub(crate) fn effects(facts: &[Observed]) -> BTreeMap<String, u64> {
    let mut effects = BTreeMap::new();
    for fact in facts.iter().map(|seen| &seen.mark).filter(|fact| fact.kind == "system.injected") {
        if let (Some(kind), Some(number)) = (fact.text("kind"), fact.number("effects")) {
            *effects.entry(kind.to_owned()).or_insert(0) += number;
        }
    }
    effects
}
