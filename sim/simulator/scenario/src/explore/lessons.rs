//! Preliminary runs that teach a strategy about a scenario: one without faults, and some with them.
//!
//! Their results depend only on the scenario, so a token that names a strategy reproduces the same run.

use super::states::{Seen, Watch};
use crate::draw::setup::Drawn;
use crate::file::Scenario;
use crate::registry::Registry;
use crate::run::Keep;
use contract::fact::Name;
use contract::plan::PlanError;
use contract::time::Duration;
use contract::{NodeId, Observed};
use std::collections::{BTreeMap, BTreeSet};

/// The number of preliminary runs; the first has no faults.
pub const RUNS: u64 = 8;
/// Their first seed. No sweep is likely to reach it.
const FIRST_SEED: u64 = u64::MAX - RUNS;

/// The results of the preliminary runs.
#[derive(Clone, Debug)]
pub struct Lessons {
    /// For each group of nodes, the kinds of facts that its processes emit, and in how many of the runs.
    facts: Vec<BTreeMap<Name, u64>>,
    /// The longest time that a run needed to finish its workload.
    pub busy: Duration,
    /// The states that the runs reached.
    pub seen: Seen,
    /// The number of events in the runs.
    pub events: u64,
}

impl Scenario {
    /// Does the preliminary runs of a scenario. Fails only if its plan cannot be built.
    pub fn learn(&self, registry: &Registry) -> Result<Lessons, PlanError> {
        let mut lessons = Lessons::empty(self);
        for nth in 0..RUNS {
            let mut drawn = self.draw(FIRST_SEED + nth, Keep::LITTLE.trace, Keep::LITTLE.narrate)?;
            if nth == 0 {
                for fault in &mut drawn.settings.faults {
                    fault.limit = 0;
                }
            }
            lessons.add(&self.sized(drawn.seed), registry, &drawn);
        }
        Ok(lessons)
    }
}

impl Lessons {
    /// Empty lessons.
    pub(crate) fn empty(scenario: &Scenario) -> Lessons {
        let facts = vec![BTreeMap::new(); scenario.groups.len()];
        Lessons { facts, busy: Duration::ZERO, seen: Seen::default(), events: 0 }
    }

    fn add(&mut self, scenario: &Scenario, registry: &Registry, drawn: &Drawn) {
        let mut engine = crate::run::conclude(scenario.engine(drawn, registry).recording());
        let end = engine.healed_at().unwrap_or(engine.world().now());
        self.busy = self.busy.max(Duration::from_nanos(end.0)).min(scenario.limits.safety);
        self.events += engine.world().events();
        let mut watch = Watch::new(&drawn.plan);
        let mut heard = BTreeSet::new();
        for fact in engine.take_history() {
            for state in watch.states(&fact) {
                self.seen.add(state);
            }
            heard.extend(group(scenario, drawn, &fact).map(|group| (group, fact.mark.kind)));
        }
        for (group, kind) in heard {
            *self.facts[group].entry(kind).or_default() += 1;
        }
    }

    /// The kinds of facts that processes on these nodes emit in at least half of the runs, sorted by name. A fault that
    /// waits for a rarer fact would hardly ever occur.
    pub(crate) fn facts_on(&self, scenario: &Scenario, nodes: &[NodeId]) -> Vec<&Name> {
        let groups: BTreeSet<usize> = nodes.iter().filter_map(|node| scenario.group_of(*node)).collect();
        let facts = groups.into_iter().flat_map(|group| &self.facts[group]);
        let common: BTreeSet<&Name> = facts.filter(|(_, runs)| **runs >= RUNS / 2).map(|(kind, _)| kind).collect();
        common.into_iter().collect()
    }
}

/// The group of the process that emitted the fact.
fn group(scenario: &Scenario, drawn: &Drawn, fact: &Observed) -> Option<usize> {
    scenario.group_of(drawn.plan.processes[fact.process.0 as usize].node)
}
