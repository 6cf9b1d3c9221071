//! Hands out the steps of workloads, and records them for the shrinker.

use crate::syscall::ProcessHost;
use crate::world::World;
use contract::step::{NextStep, Steps};
use contract::{Duration, NodeId, ProcessId, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

/// One operation of a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Step {
    /// The node that takes it.
    pub node: NodeId,
    /// Which process of that node takes it, from 0.
    pub process: usize,
    /// Its number among the steps of that process.
    pub id: u64,
    /// It begins no earlier than this, in true time.
    pub at: Option<Time>,
    /// Its random draws. A missing one is 0.
    pub draws: Vec<u64>,
    /// What the workload has said about it; empty in a list.
    pub words: String,
}

impl Step {
    /// A step without a time or draws.
    pub fn new(node: NodeId, process: usize, id: u64) -> Step {
        Step { node, process, id, at: None, draws: Vec::new(), words: String::new() }
    }
}

/// The steps of a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct StepState {
    /// The only steps that are taken, if the scenario lists them.
    listed: Option<Arc<BTreeMap<ProcessId, Vec<Step>>>>,
    /// How many steps each process has begun.
    begun: BTreeMap<ProcessId, usize>,
    /// `None` unless the steps are recorded.
    taken: Option<Vec<Step>>,
    /// The steps in progress, as far as they are listed or recorded.
    open: Vec<OpenStep>,
}

#[derive(Clone, Debug)]
struct OpenStep {
    process: ProcessId,
    /// Its index among the steps of its process.
    nth: usize,
    /// Its index in [`StepState::taken`].
    taken: usize,
    draws: usize,
}

impl StepState {
    fn listed_step(&self, process: ProcessId, nth: usize) -> Option<&Step> {
        self.listed.as_ref()?.get(&process)?.get(nth)
    }

    fn begun_by(&self, process: ProcessId) -> usize {
        self.begun.get(&process).copied().unwrap_or(0)
    }

    /// The draw that a process gets in place of `drawn`. Both are at most `most`.
    #[inline]
    pub fn draw(&mut self, process: ProcessId, drawn: u64, most: u64) -> u64 {
        if self.open.is_empty() { drawn } else { self.draw_in_step(process, drawn, most) }
    }

    #[cold]
    fn draw_in_step(&mut self, process: ProcessId, mut drawn: u64, most: u64) -> u64 {
        let Some(open) = self.open.iter_mut().find(|open| open.process == process) else { return drawn };
        let OpenStep { nth, taken, draws, .. } = *open;
        open.draws += 1;
        if let Some(step) = self.listed_step(process, nth) {
            drawn = step.draws.get(draws).map_or(0, |listed| most.min(*listed));
        }
        if let Some(all) = &mut self.taken {
            all[taken].draws.push(drawn);
        }
        drawn
    }

    pub fn end(&mut self, process: ProcessId) {
        self.open.retain(|open| open.process != process);
    }
}

impl World {
    /// Lets the workloads take only these steps, each process in this order. Call it before the first event.
    pub fn list_steps(&mut self, steps: Vec<Step>) {
        let mut listed = BTreeMap::<ProcessId, Vec<Step>>::new();
        for step in steps {
            if let Some(process) = self.plan.on_node(step.node).nth(step.process) {
                listed.entry(process).or_default().push(step);
            }
        }
        self.steps.listed = Some(Arc::new(listed));
    }

    /// Records the steps from here on. That changes no run.
    pub fn record_steps(&mut self) {
        self.steps.taken.get_or_insert_default();
    }

    /// The recorded steps, in the order in which they began.
    pub fn taken_steps(&self) -> &[Step] {
        self.steps.taken.as_deref().unwrap_or_default()
    }
}

impl Steps for ProcessHost<'_> {
    fn next_step(&self) -> NextStep {
        let steps = &self.world.steps;
        if steps.listed.is_none() {
            return NextStep::Any;
        }
        let Some(step) = steps.listed_step(self.process, steps.begun_by(self.process)) else { return NextStep::Done };
        let wait = step.at.map(|at| Duration::from_nanos(at.0.saturating_sub(self.local)));
        NextStep::Listed { id: step.id, wait }
    }

    fn begin(&mut self) -> u64 {
        let World { steps, topology, .. } = &mut *self.world;
        let nth = steps.begun_by(self.process);
        let id = steps.listed_step(self.process, nth).map_or(nth as u64, |step| step.id);
        steps.begun.insert(self.process, nth + 1);
        steps.end(self.process);
        if steps.listed.is_some() || steps.taken.is_some() {
            let taken = steps.taken.as_ref().map_or(0, Vec::len);
            steps.open.push(OpenStep { process: self.process, nth, taken, draws: 0 });
        }
        if let Some(taken) = &mut steps.taken {
            let process = topology.on(self.node).iter().position(|it| *it == self.process).unwrap_or(0);
            taken.push(Step { at: Some(Time(self.local)), ..Step::new(self.node, process, id) });
        }
        id
    }

    fn draw(&mut self, drawn: u64, bound: u64) -> u64 {
        self.world.steps.draw(self.process, drawn, bound.saturating_sub(1))
    }

    fn describe(&mut self, words: &str) {
        let StepState { open, taken: Some(taken), .. } = &mut self.world.steps else { return };
        if let Some(open) = open.iter().find(|open| open.process == self.process) {
            words.clone_into(&mut taken[open.taken].words);
        }
    }

    fn end(&mut self) {
        self.world.steps.end(self.process);
    }
}
