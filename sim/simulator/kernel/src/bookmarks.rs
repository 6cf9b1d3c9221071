//! How far each node has come in its steps. A node that takes steps may crash, and must go on where its facts end.

use contract::ProcessId;
use std::collections::BTreeMap;

/// The bookmarks of each process with their times, oldest first. Like facts, those in the future can be undone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bookmarks(BTreeMap<ProcessId, Vec<(u64, Vec<u64>)>>);

impl Bookmarks {
    /// Adds a bookmark for the time `at`, and drops those to which no crash after `now` can lead back.
    pub fn set(&mut self, process: ProcessId, now: u64, at: u64, numbers: &[u64]) {
        let all = self.0.entry(process).or_default();
        all.drain(..all.iter().rposition(|(at, _)| *at <= now).unwrap_or(0));
        all.push((at, numbers.to_vec()));
    }

    pub fn latest(&self, process: ProcessId) -> &[u64] {
        self.0.get(&process).and_then(|all| all.last()).map_or(&[], |(_, numbers)| numbers)
    }

    /// Removes the bookmarks of `process` that are later than `now`.
    pub fn cut(&mut self, process: ProcessId, now: u64) {
        self.0.entry(process).and_modify(|all| all.retain(|(at, _)| *at <= now));
    }

    /// Changes the times of the bookmarks of `process` that are later than `now`.
    pub fn shift(&mut self, process: ProcessId, now: u64, moved: impl Fn(u64) -> u64) {
        for (at, _) in self.0.get_mut(&process).into_iter().flatten().filter(|(at, _)| *at > now) {
            *at = moved(*at);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_leads_back_to_the_last_bookmark_before_it() {
        let (mut bookmarks, process) = (Bookmarks::default(), ProcessId(0));
        for (now, at) in [(1, 1), (5, 6), (5, 8)] {
            bookmarks.set(process, now, at, &[at]);
        }
        bookmarks.shift(process, 5, |at| at + 10);
        for (crash, expected) in [(18, 8), (17, 6), (15, 1)] {
            bookmarks.cut(process, crash);
            assert_eq!(bookmarks.latest(process), [expected]);
        }
    }
}
