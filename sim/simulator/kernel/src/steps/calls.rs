//! The calls by which the runner lists and records steps, and by which a workload takes them.

use super::{OpenStep, Step, StepState};
use crate::draw::{Identity, Purpose};
use crate::syscall::ProcessHost;
use crate::world::World;
use contract::machine::Notice;
use contract::step::{NextStep, Steps};
use contract::{Duration, ProcessId, Time};
use std::collections::BTreeMap;
use std::sync::Arc;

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

    /// Gives each step of a hosted program random choices of its own. Call it before the first event.
    pub fn reseed_steps(&mut self) {
        self.steps.reseeds = true;
    }

    /// Records the steps from here on. That changes no run.
    pub fn record_steps(&mut self) {
        self.steps.taken.get_or_insert_default();
    }

    /// Leaves the steps from here on out of the record, because the driver asks for them in every run.
    pub fn close_step_record(&mut self) {
        self.steps.is_closed = true;
    }

    /// Asks a program for further steps. It hears of them unless it is down or busy, so remind it with a count of 0.
    pub fn request_steps(&mut self, process: ProcessId, count: u64) {
        *self.steps.extra.entry(process).or_default() += count;
        self.notify(process, Notice::ExtraStep);
    }

    /// How many further steps all programs were asked for.
    pub fn extra_steps(&self) -> u64 {
        self.steps.extra.values().sum()
    }

    /// The latest time of a listed step.
    pub fn last_listed_step(&self) -> Option<Time> {
        self.steps.listed.as_ref()?.values().flatten().filter_map(|step| step.at).max()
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
        let nth = steps.begun_by(self.process);
        let Some(step) = steps.listed_step(self.process, nth) else {
            let extra = steps.id_after_list(self.process, nth);
            return extra.map_or(NextStep::Done, |id| NextStep::Listed { id, wait: Some(Duration::ZERO) });
        };
        let wait = step.at.map(|at| Duration::from_nanos(at.0.saturating_sub(self.local)));
        NextStep::Listed { id: step.id, wait }
    }

    fn begin(&mut self) -> u64 {
        let World { steps, topology, .. } = &mut *self.world;
        let nth = steps.begun_by(self.process);
        let listed = steps.listed_step(self.process, nth).map(|step| step.id);
        let id = listed.or_else(|| steps.id_after_list(self.process, nth)).unwrap_or(nth as u64);
        steps.begun.insert(self.process, nth + 1);
        steps.end(self.process);
        if steps.listed.is_some() || steps.taken.is_some() {
            let taken = steps.taken.as_ref().filter(|_| !steps.is_closed).map(Vec::len);
            steps.open.push(OpenStep { process: self.process, nth, taken, draws: 0 });
        }
        if let Some(taken) = steps.taken.as_mut().filter(|_| !steps.is_closed) {
            let process = topology.on(self.node).iter().position(|it| *it == self.process).unwrap_or(0);
            taken.push(Step { at: Some(Time(self.local)), ..Step::new(self.node, process, id) });
        }
        id
    }

    fn reseed(&mut self, id: u64) -> Option<u64> {
        if !self.world.steps.reseeds {
            return None;
        }
        let identity = Identity::step(self.process.0, id);
        self.continue_as(identity);
        self.world.steps.origins.insert(self.process, identity);
        Some(self.world.draw.bits(identity, Purpose::Step))
    }

    fn draw(&mut self, drawn: u64, bound: u64) -> u64 {
        self.world.steps.draw(self.process, drawn, bound.saturating_sub(1))
    }

    fn describe(&mut self, words: &str) {
        let StepState { open, taken: Some(taken), .. } = &mut self.world.steps else { return };
        if let Some(index) = open.iter().find(|open| open.process == self.process).and_then(|open| open.taken) {
            words.clone_into(&mut taken[index].words);
        }
    }

    fn end(&mut self) {
        self.world.steps.end(self.process);
    }
}
