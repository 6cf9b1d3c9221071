//! The follower of workload B, without I/O.

use std::collections::VecDeque;

use super::{Progress, Record};

/// A follower's state since its last start.
#[derive(Debug)]
pub struct Follower {
    replica: usize,
    /// Records on its disk.
    records: u64,
    /// Records that have arrived, from `records` on; `None` where the network delivered a later one first. Bounded by
    /// what clients have in flight and what the follower missed while it was down.
    arrived: VecDeque<Option<Record>>,
}

impl Follower {
    /// A follower that found `records` records on its disk.
    pub fn recover(replica: usize, records: u64) -> Self {
        Self { replica, records, arrived: VecDeque::new() }
    }

    pub fn replica(&self) -> usize {
        self.replica
    }

    pub fn records(&self) -> u64 {
        self.records
    }

    /// Takes a record from the leader. Records that it already has are ignored.
    pub fn offer(&mut self, index: u64, record: Record) {
        let Some(ahead) = index.checked_sub(self.records) else {
            return;
        };
        let ahead = usize::try_from(ahead).expect("the leader sends what fits in its memory");
        if self.arrived.len() <= ahead {
            self.arrived.resize(ahead + 1, None);
        }
        self.arrived[ahead] = Some(record);
    }

    /// The next record of the log, if it has arrived. The caller must write and sync it, then call
    /// [`Follower::written`].
    pub fn next_record(&self) -> Option<Record> {
        self.arrived.front().copied().flatten()
    }

    /// Records that one more record is synced, and returns how many are.
    pub fn written(&mut self, progress: &Progress) -> u64 {
        self.arrived.pop_front();
        self.records += 1;
        progress.durable(self.replica, self.records);
        self.records
    }
}
