//! The identity of a stall: who waits for what.
//!
//! A signature says little more than "a client waits", which is true of almost any stall. Processes are compared by
//! role, so that the same stall may move to another node.

use contract::plan::RoleKind;
use contract::{NodeId, ProcessId};
use scenario::stalls;
use scenario::{Finished, Scenario, panics, panics::without_numbers};
use std::collections::BTreeSet;

/// The waits of a run that did not converge.
pub struct Stall(BTreeSet<Wait>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Wait {
    Oracle(&'static str),
    /// A process of the healed core is not running.
    Down(String),
    /// A process of the healed core keeps sending, and gets no reply.
    Reply {
        from: String,
        to: String,
        is_client: bool,
    },
    /// Some nodes were left broken.
    Repair,
}

impl Stall {
    /// The waits at the end of a run in which `core` was healed.
    pub fn of(scenario: &Scenario, finished: &Finished, core: &BTreeSet<NodeId>) -> Stall {
        let plan = finished.world.plan();
        let node = |process: ProcessId| plan.processes[process.0 as usize].node;
        let role = |process: ProcessId| without_numbers(&plan.processes[process.0 as usize].name);
        let pending = finished.judge.panel.pending().into_iter();
        let mut waits: BTreeSet<Wait> = pending.map(|(oracle, _)| Wait::Oracle(oracle)).collect();
        let healed = (0..plan.processes.len() as u32).map(ProcessId).filter(|it| core.contains(&node(*it)));
        waits.extend(healed.filter(|it| !finished.world.is_running(*it)).map(|it| Wait::Down(role(it))));
        waits.extend((core.len() < scenario.node_names().len()).then_some(Wait::Repair));
        let unanswered = panics::caught(|| stalls::unanswered_from_now(finished.world.clone(), core));
        for traffic in unanswered.unwrap_or_default() {
            let is_client = plan.nodes[node(traffic.from).0 as usize].kind == RoleKind::Workload;
            waits.insert(Wait::Reply { from: role(traffic.from), to: role(traffic.to), is_client });
        }
        Stall(waits)
    }

    /// Whether this is what remains of `original`. Waits may go with the faults that caused them, but none may be new,
    /// and a client that gets no reply is another stall than one that has stopped asking.
    pub fn is_part_of(&self, original: &Stall) -> bool {
        self.0.is_subset(&original.0) && self.has_retrying_client() == original.has_retrying_client()
    }

    fn has_retrying_client(&self) -> bool {
        self.0.iter().any(|wait| matches!(wait, Wait::Reply { is_client: true, .. }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_may_lose_waits_but_not_gain_any_or_lose_its_client() {
        let client = |to: &str| Wait::Reply { from: "client".into(), to: to.into(), is_client: true };
        let original = Stall([client("log"), Wait::Repair].into());
        assert!(Stall([client("log")].into()).is_part_of(&original));
        assert!(!Stall([client("store")].into()).is_part_of(&original));
        assert!(!Stall([client("log"), Wait::Down("log".into())].into()).is_part_of(&original));
        assert!(!Stall([Wait::Repair].into()).is_part_of(&original));
    }
}
