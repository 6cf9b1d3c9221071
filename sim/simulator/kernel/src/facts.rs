//! Facts that have not been handed out yet. A crash can still undo those that lie in the future.

use contract::{Observed, ProcessId, Time};
use std::collections::VecDeque;

/// Facts in the order of their times.
#[derive(Clone, Debug, Default)]
pub struct Facts(VecDeque<Observed>);

impl Facts {
    /// Inserts a fact in the order of time, after others of the same time.
    pub fn add(&mut self, fact: Observed) {
        let later = self.0.iter().rev().take_while(|other| other.at > fact.at).count();
        if later == 0 { self.0.push_back(fact) } else { self.0.insert(self.0.len() - later, fact) }
    }

    /// Moves out all facts up to `now`. Nothing can undo them any more.
    pub fn take(&mut self, now: u64, into: &mut Vec<Observed>) {
        let certain = self.0.partition_point(|fact| fact.at.0 <= now);
        into.extend(self.0.drain(..certain));
    }

    /// Whether `process` has a fact that is later than `now`.
    pub fn awaits(&self, process: ProcessId, now: u64) -> bool {
        self.0.iter().any(|fact| fact.process == process && fact.at.0 > now)
    }

    /// Removes the facts of `process` that are later than `now`. Returns whether its exit was among them.
    pub fn cut(&mut self, process: ProcessId, now: u64) -> bool {
        let is_undone = |fact: &Observed| fact.process == process && fact.at.0 > now;
        let has_exit = self.0.iter().any(|fact| is_undone(fact) && fact.mark.kind == "system.exit");
        self.0.retain(|fact| !is_undone(fact));
        has_exit
    }

    /// Changes the times of the facts of `process` that are later than `now`.
    pub fn shift(&mut self, process: ProcessId, now: u64, moved: impl Fn(u64) -> u64) {
        for fact in self.0.iter_mut().filter(|fact| fact.process == process && fact.at.0 > now) {
            fact.at = Time(moved(fact.at.0));
        }
        self.0.make_contiguous().sort_by_key(|fact| fact.at);
    }
}
