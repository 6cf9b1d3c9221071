//! Limits which nodes may lose durable data in a run: per role, at most as many as the scenario's budget allows.

use super::Draws;
use crate::file::{FaultEntry, Scenario};
use contract::NodeId;
use kernel::{FaultKind, FaultSpec};
use rand_core::Rng;
use std::collections::BTreeSet;

/// Removes the targets whose data a fault must not damage in this run. All damaging faults share one set of nodes;
/// otherwise two faults could damage two nodes where the budget allows one.
pub fn cut(scenario: &Scenario, draws: Draws, spec: &mut FaultSpec) {
    if spec.fault().is_some_and(|fault| fault.kind.damages()) && !scenario.budget.unsurvivable {
        let allowed = allowed(scenario, draws);
        spec.targets.retain(|target| allowed.contains(target));
    }
}

/// Spares the stores with `durable = false` from the crashes of every other seed. Their losses excuse most steps, and
/// would hide the application's own.
pub fn spare_stores(scenario: &Scenario, ask: &FaultEntry, draws: Draws, spec: &mut FaultSpec) {
    if scenario.swarm.faults && !ask.scripted && ask.is(FaultKind::is_crash) && draws.seed % 2 == 1 {
        let stores = scenario.nodes_where(|group, _| group.may_lose_data());
        spec.targets.retain(|target| !stores.contains(target));
    }
}

/// For each role, picks as many nodes as its budget allows from those that some fault could damage. Each node is ranked
/// by its own random number, so adding a fault or a role does not change the choice for others.
fn allowed(scenario: &Scenario, draws: Draws) -> BTreeSet<NodeId> {
    let names = scenario.node_names();
    let damaging = scenario.faults.iter().filter(|fault| fault.is(FaultKind::damages));
    let exposed: BTreeSet<NodeId> = damaging.flat_map(|fault| fault.targets.iter().copied()).collect();
    let mut allowed = BTreeSet::new();
    for ((_, mut nodes), &most) in scenario.members().zip(&scenario.budget.damage) {
        nodes.retain(|node| exposed.contains(node));
        nodes.sort_by_key(|node| draws.stream(&format!("budget/{}", names[node.0 as usize])).next_u64());
        allowed.extend(nodes.into_iter().take(most));
    }
    allowed
}
