//! A queue of tasks with exponential backoff for each.

use contract::{Duration, Time};
use std::collections::{BTreeMap, BTreeSet};

const FIRST_WAIT: Duration = Duration::from_millis(500);
const LONGEST_WAIT: Duration = Duration::from_secs(3_600);

/// Tasks by the time at which they are due.
#[derive(Clone, Debug)]
pub struct Schedule<T> {
    tasks: BTreeMap<T, Entry>,
    due: BTreeSet<(Time, T)>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Entry {
    /// `None` while the task runs.
    due: Option<Time>,
    failures: u32,
}

impl<T> Default for Schedule<T> {
    fn default() -> Self {
        Schedule { tasks: BTreeMap::new(), due: BTreeSet::new() }
    }
}

impl<T: Clone + Ord> Schedule<T> {
    /// Makes a task due by that time. One that is running will run again.
    pub fn add(&mut self, task: T, by: Time) {
        let entry = self.tasks.entry(task.clone()).or_default();
        if entry.due.is_some_and(|due| due <= by) {
            return;
        }
        if let Some(later) = entry.due.replace(by) {
            // Only a wait that has run its course doubles the next one.
            entry.failures = entry.failures.saturating_sub(1);
            self.due.remove(&(later, task.clone()));
        }
        self.due.insert((by, task));
    }

    /// Starts the task that has been due for longest. End it with [`Self::finish`] or [`Self::fail`].
    pub fn start(&mut self, now: Time) -> Option<T> {
        self.due.first().filter(|(due, _)| *due <= now)?;
        let (_, task) = self.due.pop_first()?;
        self.tasks.get_mut(&task)?.due = None;
        Some(task)
    }

    /// Removes a running task, unless it was added again.
    pub fn finish(&mut self, task: &T) {
        if self.tasks.get(task).is_some_and(|entry| entry.due.is_none()) {
            self.tasks.remove(task);
        }
    }

    /// Repeats a running task after a wait that doubles each time.
    pub fn fail(&mut self, task: T, now: Time) {
        let entry = self.tasks.entry(task.clone()).or_default();
        let wait = (FIRST_WAIT * (1 << entry.failures.min(16))).min(LONGEST_WAIT);
        entry.failures += u32::from(entry.due.is_none());
        self.add(task, now + wait);
    }

    /// Whether a task waits or runs.
    pub fn contains(&self, task: &T) -> bool {
        self.tasks.contains_key(task)
    }

    /// How often a task has failed.
    pub fn failures(&self, task: &T) -> u32 {
        self.tasks.get(task).map_or(0, |entry| entry.failures)
    }

    /// All tasks, including those that are running.
    pub fn tasks(&self) -> impl ExactSizeIterator<Item = &T> {
        self.tasks.keys()
    }
}
