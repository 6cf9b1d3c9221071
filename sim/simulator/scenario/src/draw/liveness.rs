//! Liveness checks: which cores of a system are healed on copies of a run, and whether a run that did not converge
//! could have.
//!
//! A run heals everything at its end, which hides bugs that only show while something stays broken. So some copies of
//! the run heal only a core: at least as many nodes of each role as the role needs. The rest stays broken for good, and
//! the core must still converge. This is modelled on TigerBeetle's liveness mode.
//!
//! A run is copied at up to two random moments of its safety phase, and at its end. The nodes outside the core are
//! chosen at random, starting with those that have an active fault. If the core would then have too few nodes with
//! intact data, damaged nodes are left out instead.

use crate::draw::setup::Drawn;
use crate::draw::{Draws, below};
use crate::file::Scenario;
use crate::units::counted;
use contract::time::nanos;
use contract::{NodeId, Time};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

/// Stands for the end of the safety phase, as the time of a check.
pub const AT_THE_END: Time = Time::MAX;

/// A liveness check: a core to be healed on a copy of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// When the core is healed; [`AT_THE_END`] is when the run itself is healed.
    pub at: Time,
    /// The drawn nodes. Some may be exchanged when the core is healed: see [`Scenario::leave_out`].
    pub core: BTreeSet<NodeId>,
}

impl Scenario {
    /// The liveness checks of a seed in time order: up to two during the safety phase, and one at its end unless that core is the
    /// whole system, which the run itself checks. Leaving nodes broken is a fault too, so no check comes before the
    /// scenario's own faults may begin.
    pub fn draw_checks(&self, drawn: &Drawn) -> Vec<Check> {
        let scenario = &*self.sized(drawn.seed);
        if !scenario.makes_copies(drawn.seed) || drawn.safety < scenario.quiet() {
            return Vec::new();
        }
        let draws = Draws { seed: drawn.seed };
        let mut rng = draws.stream("liveness");
        let count = below(&mut rng, 3);
        let quiet = nanos(scenario.quiet());
        let mut moment = || Time((1 + below(&mut rng, nanos(scenario.kind.pace(drawn.safety)).max(1))).max(quiet));
        let mut moments: Vec<Time> = (0..count).map(|_| moment()).collect();
        moments.sort_unstable();
        moments.push(AT_THE_END);
        let cores =
            (0..moments.len()).map(|nth| draw_core(scenario, &mut draws.stream(&format!("liveness/core/{nth}"))));
        let node_count = scenario.all_nodes().len();
        let checks = moments.into_iter().zip(cores).map(|(at, core)| Check { at, core });
        checks.filter(|check| check.at != AT_THE_END || check.core.len() < node_count).collect()
    }

    /// Every node.
    pub fn all_nodes(&self) -> BTreeSet<NodeId> {
        self.nodes_where(|_, _| true).into_iter().collect()
    }

    /// Why a run that healed `core` could not have converged: faults destroyed more data than the budget allows, or too few
    /// nodes of the core still have their data intact. `None` if it could have.
    pub fn hopeless(&self, damaged: &BTreeSet<NodeId>, core: &BTreeSet<NodeId>) -> Option<String> {
        if self.is_beyond_budget(damaged) {
            return Some(format!("faults destroyed data on {}, more than the budget allows", self.names_of(damaged)));
        }
        self.members().find_map(|(group, nodes)| {
            let inside: BTreeSet<NodeId> = nodes.iter().copied().filter(|node| core.contains(node)).collect();
            let whole = inside.difference(damaged).count();
            let least = group.role.core.of(group.count);
            // If all nodes of a role are healed, no surviving data is missing.
            let lacks = inside.len() < group.count && whole < least;
            lacks.then(|| {
                let role = group.role.name;
                let nodes = counted(group.count, &format!("{role} node"));
                format!("a core needs {least} of {nodes}, and has {whole} with intact data")
            })
        })
    }

    /// Improves a core without changing its size. Leaving out a healthy node tests nothing, so `faulty` nodes are left
    /// out before others of their role. But a core with too few intact nodes could not converge, so `damaged` nodes are
    /// left out first if necessary.
    pub fn leave_out(
        &self,
        core: &BTreeSet<NodeId>,
        faulty: &BTreeSet<NodeId>,
        damaged: &BTreeSet<NodeId>,
    ) -> BTreeSet<NodeId> {
        let mut better = core.clone();
        for (group, nodes) in self.members() {
            exchange(&mut better, &nodes, faulty);
            let whole = nodes.iter().filter(|node| better.contains(node) && !damaged.contains(node)).count();
            if whole < group.role.core.of(group.count) {
                exchange(&mut better, &nodes, damaged);
            }
        }
        assert_eq!(better.len(), core.len(), "nodes are exchanged one for one");
        better
    }

    /// The names of these nodes, as a list for a sentence.
    pub fn names_of(&self, nodes: &BTreeSet<NodeId>) -> String {
        let all = self.node_names();
        let named = nodes.iter().filter_map(|node| all.get(node.0 as usize));
        let named: Vec<&str> = named.map(|name| &**name).collect();
        if named.is_empty() { "no node".to_owned() } else { named.join(", ") }
    }
}

/// Draws nodes of each role, at least as many as it needs.
fn draw_core(scenario: &Scenario, rng: &mut ChaCha8Rng) -> BTreeSet<NodeId> {
    let mut core = BTreeSet::new();
    for (group, mut nodes) in scenario.members() {
        let least = group.role.core.of(group.count);
        let size = least + below(rng, (group.count - least + 1) as u64) as usize;
        for _ in 0..size {
            core.insert(nodes.swap_remove(below(rng, nodes.len() as u64) as usize));
        }
    }
    core
}

/// Replaces core nodes that are in `worse` by nodes outside the core that are not, as far as there are any.
fn exchange(core: &mut BTreeSet<NodeId>, nodes: &[NodeId], worse: &BTreeSet<NodeId>) {
    let (inside, outside): (Vec<NodeId>, Vec<NodeId>) = nodes.iter().partition(|node| core.contains(node));
    let leaving = inside.into_iter().filter(|node| worse.contains(node));
    let coming = outside.into_iter().filter(|node| !worse.contains(node));
    for (leaving, coming) in leaving.zip(coming) {
        core.remove(&leaving);
        core.insert(coming);
    }
}
