//! Facts that have not been handed out yet. A crash can still undo those that lie in the future.

use contract::{Observed, ProcessId, Time};
use std::collections::VecDeque;

/// Facts in the order of their times.
#[derive(Clone, Debug, Default)]
pub struct Marks(VecDeque<Observed>);

impl Marks {
    /// Inserts a fact in the order of time, after others of the same time.
    pub fn add(&mut self, mark: Observed) {
        let later = self.0.iter().rev().take_while(|other| other.at > mark.at).count();
        if later == 0 { self.0.push_back(mark) } else { self.0.insert(self.0.len() - later, mark) }
    }

    /// Moves out all facts up to `now`. Nothing can undo them any more.
    pub fn take(&mut self, now: u64, into: &mut Vec<Observed>) {
        let certain = self.0.partition_point(|mark| mark.at.0 <= now);
        into.extend(self.0.drain(..certain));
    }

    /// Whether `process` has a fact that is later than `now`.
    pub fn awaits(&self, process: ProcessId, now: u64) -> bool {
        self.0.iter().any(|mark| mark.process == process && mark.at.0 > now)
    }

    /// Removes the facts of `process` that are later than `now`.
    pub fn cut(&mut self, process: ProcessId, now: u64) {
        self.0.retain(|mark| mark.process != process || mark.at.0 <= now);
    }

    /// Changes the times of the facts of `process` that are later than `now`.
    pub fn shift(&mut self, process: ProcessId, now: u64, moved: impl Fn(u64) -> u64) {
        for mark in self.0.iter_mut().filter(|mark| mark.process == process && mark.at.0 > now) {
            mark.at = Time(moved(mark.at.0));
        }
        self.0.make_contiguous().sort_by_key(|mark| mark.at);
    }
}
