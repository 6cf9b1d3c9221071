//! What the operator can see of the nodes: readiness, the end of a command, and why processes halt.

use contract::plan::Plan;
use contract::{Fact, NodeId, ProcessId};
use kernel::World;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Default)]
pub struct Monitor {
    /// The facts of running processes that decide their nodes' readiness, oldest first.
    signals: Vec<Signal>,
    done: BTreeSet<ProcessId>,
    /// The reason for each process's latest halt.
    pub halts: BTreeMap<ProcessId, String>,
}

#[derive(Clone)]
struct Signal {
    process: ProcessId,
    node: NodeId,
    fact: Fact,
}

impl Monitor {
    pub fn observe(&mut self, process: ProcessId, fact: &Fact, plan: &Plan) {
        match &*fact.kind {
            "system.boot" => {
                self.signals.retain(|signal| signal.process != process);
                self.done.remove(&process);
            }
            "system.exit" => {
                if let Some(why) = fact.text("why") {
                    self.halts.insert(process, why.to_owned());
                }
            }
            "workload.done" => {
                self.done.insert(process);
            }
            _ => {}
        }
        let planned = &plan.processes[process.0 as usize];
        if planned.blueprint.affects_readiness(&fact.kind) {
            self.signals.push(Signal { process, node: planned.node, fact: fact.clone() });
        }
    }

    pub fn is_ready(&self, node: NodeId, world: &World) -> bool {
        remaining(node, world).all(|process| {
            let mut facts = self.signals.iter().filter(|signal| signal.node == node).map(|signal| &signal.fact);
            world.is_up(process) && world.plan().processes[process.0 as usize].blueprint.is_ready(&mut facts)
        })
    }

    pub fn is_done(&self, node: NodeId, world: &World) -> bool {
        remaining(node, world).all(|process| world.is_up(process) && self.done.contains(&process))
    }
}

/// The processes of a node, without those that are gone for good.
fn remaining(node: NodeId, world: &World) -> impl Iterator<Item = ProcessId> {
    world.plan().on_node(node).filter(|process| world.lost().all(|lost| lost != *process))
}
