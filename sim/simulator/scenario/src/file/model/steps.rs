//! The listed steps of a scenario.

use crate::file::Scenario;
use contract::{NodeId, Time};
use kernel::Step;

/// A step names its node by group and index, because node IDs change when a group shrinks.
#[derive(Clone, PartialEq)]
pub(crate) struct ListedStep {
    group: usize,
    index: usize,
    process: usize,
    id: u64,
    at: Option<Time>,
    draws: Vec<u64>,
}

impl Scenario {
    /// The listed steps, without those of nodes that are gone. `None` if the workloads draw their own.
    pub fn steps(&self) -> Option<Vec<Step>> {
        let listed = self.steps.as_ref()?;
        let members: Vec<Vec<NodeId>> = self.members().map(|(_, nodes)| nodes).collect();
        let step = |listed: &ListedStep| {
            let mut step = Step::new(*members.get(listed.group)?.get(listed.index)?, listed.process, listed.id);
            step.at = listed.at;
            step.draws.clone_from(&listed.draws);
            Some(step)
        };
        Some(listed.iter().filter_map(step).collect())
    }

    /// Replaces the list of steps.
    pub fn set_steps(&mut self, steps: Option<&[Step]>) {
        let members: Vec<Vec<NodeId>> = self.members().map(|(_, nodes)| nodes).collect();
        let listed = |step: &Step| {
            let group = members.iter().position(|nodes| nodes.contains(&step.node))?;
            let index = (step.node.0 - members[group][0].0) as usize;
            Some(ListedStep {
                group,
                index,
                process: step.process,
                id: step.id,
                at: step.at,
                draws: step.draws.clone(),
            })
        };
        self.steps = steps.map(|steps| steps.iter().filter_map(listed).collect());
    }
}
