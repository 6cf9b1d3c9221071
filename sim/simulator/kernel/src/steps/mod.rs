//! Hands out the steps of workloads, and records them for the shrinker.

mod calls;

use crate::draw::{self, Identity};
use contract::{NodeId, ProcessId, Time};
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
    /// How many steps each process is to take beyond its own, or beyond its list.
    extra: BTreeMap<ProcessId, u64>,
    /// Whether further steps are left out of `taken`.
    is_closed: bool,
    /// `None` unless the steps are recorded.
    taken: Option<Vec<Step>>,
    /// The steps in progress, as far as they are listed or recorded.
    open: Vec<OpenStep>,
    /// Whether a process may reseed.
    reseeds: bool,
    /// For each process that has reseeded: its latest step, crash or start. Its next start follows from that.
    origins: BTreeMap<ProcessId, Identity>,
}

#[derive(Clone, Debug)]
struct OpenStep {
    process: ProcessId,
    /// Its index among the steps of its process.
    nth: usize,
    /// Its index in [`StepState::taken`].
    taken: Option<usize>,
    draws: usize,
}

impl StepState {
    fn listed_step(&self, process: ProcessId, nth: usize) -> Option<&Step> {
        self.listed.as_ref()?.get(&process)?.get(nth)
    }

    pub fn extra_of(&self, process: ProcessId) -> u64 {
        self.extra.get(&process).copied().unwrap_or(0)
    }

    /// The id of a step that follows the list, if that many extra steps were asked for.
    fn id_after_list(&self, process: ProcessId, nth: usize) -> Option<u64> {
        let list = self.listed.as_ref()?.get(&process).map_or(&[][..], Vec::as_slice);
        let beyond = nth.checked_sub(list.len())? as u64;
        (beyond < self.extra_of(process)).then(|| list.last().map_or(0, |last| last.id + 1) + beyond)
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
        if let Some((all, taken)) = self.taken.as_mut().zip(taken) {
            all[taken].draws.push(drawn);
        }
        drawn
    }

    pub fn origin(&self, process: ProcessId) -> Option<Identity> {
        self.origins.get(&process).copied()
    }

    /// Lets the next start follow from this crash, so that removing earlier crashes does not change it.
    pub fn crashed(&mut self, process: ProcessId, crash: Identity) {
        self.origins.entry(process).and_modify(|origin| *origin = crash);
    }

    /// The identity of the start that begins now, if the process has reseeded.
    pub fn next_boot(&mut self, process: ProcessId) -> Option<Identity> {
        let origin = self.origins.get_mut(&process)?;
        *origin = origin.then(draw::Step::Copy, 0, 0);
        Some(*origin)
    }

    pub fn end(&mut self, process: ProcessId) {
        self.open.retain(|open| open.process != process);
    }
}
