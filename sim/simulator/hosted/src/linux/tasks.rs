//! Follows the wakers of async tasks in a process that is inspected, to say where each task waits.

use super::stacks::{call_chain, lines};
use crate::abi::syscall::WakerCall;
use contract::report::{Wait, Waiter};
use kernel::Origin;
use scenario::places;
use std::collections::{BTreeMap, BTreeSet};

/// A task may wait for thousands of things at once. The first ones show where.
const CLONES_KEPT: usize = 8;
/// The stacks of further tasks are not taken.
const TASKS_SHOWN: usize = 1_000;

#[derive(Default)]
pub struct Tasks {
    /// By the data of their wakers.
    all: BTreeMap<usize, Task>,
    clones: u64,
    /// The numbers of the clones whose stacks are taken.
    wanted: BTreeSet<u64>,
}

/// A spawned task, or the future of a `block_on`.
#[derive(Clone, Default)]
pub struct Task {
    pub data: usize,
    pub table: usize,
    /// The clones of its waker that exist.
    wakers: usize,
    /// Those that it has made since it was last woken.
    clones: Vec<WakerClone>,
}

#[derive(Clone)]
struct WakerClone {
    number: u64,
    stack: Origin,
}

impl Tasks {
    /// For a second replay, which takes the stacks of the tasks that waited at the end of the first.
    pub fn with_stacks_of(waiting: &[Task]) -> Tasks {
        let clones = waiting.iter().take(TASKS_SHOWN).flat_map(|task| &task.clones);
        Tasks { wanted: clones.map(|clone| clone.number).collect(), ..Tasks::default() }
    }

    #[cold]
    pub(super) fn see(&mut self, call: WakerCall) {
        match call {
            WakerCall::Clone { data, table } => {
                self.clones += 1;
                let task = self.all.entry(data).or_insert_with(|| Task { data, table, ..Task::default() });
                task.wakers += 1;
                if task.clones.len() < CLONES_KEPT {
                    let stack = if self.wanted.contains(&self.clones) { places::here() } else { Origin::default() };
                    task.clones.push(WakerClone { number: self.clones, stack });
                }
            }
            WakerCall::Wake { data } => {
                if let Some(task) = self.all.get_mut(&data) {
                    task.clones.clear();
                }
            }
            WakerCall::Drop { data } => match self.all.get_mut(&data) {
                Some(task) if task.wakers > 1 => task.wakers -= 1,
                _ => drop(self.all.remove(&data)),
            },
        }
    }

    /// The tasks that nothing has woken since they left a waker behind. The one that has waited longest comes first.
    pub fn waiting(&self) -> Vec<Task> {
        let mut waiting: Vec<Task> = self.all.values().filter(|task| !task.clones.is_empty()).cloned().collect();
        waiting.sort_by_key(|task| task.clones[0].number);
        waiting
    }

    /// Each place in the program's own code at which tasks wait.
    pub fn describe(waiting: &[Task]) -> Vec<Wait> {
        let mut counts = Vec::<(String, usize)>::new();
        for task in waiting {
            // A timeout around a call registers too, but nearer to the root of the task.
            let stacks = task.clones.iter().rev().map(|clone| lines(&clone.stack));
            let Some(deepest) = stacks.max_by_key(Vec::len).filter(|lines| !lines.is_empty()) else { continue };
            let chain = call_chain(&deepest);
            match counts.iter_mut().find(|(known, _)| *known == chain) {
                Some((_, count)) => *count += 1,
                None => counts.push((chain, 1)),
            }
        }
        counts
            .into_iter()
            .map(|(chain, count)| Wait { waiter: Waiter::Tasks(count), call_chain: Some(chain) })
            .collect()
    }
}
