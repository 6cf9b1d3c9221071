//! The last committed record of each producer, by which a record that is sent again is recognised.

use crate::message::Record;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most producers that a bookie reports, and that a log remembers.
pub const PRODUCERS_MAX: usize = 1_024;

/// The last committed records, by producer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Producers(BTreeMap<u64, Last>);

/// The last record of a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Last {
    /// Its number.
    pub number: u64,
    /// Where it is.
    pub lsn: u64,
}

impl Producers {
    /// The last record of that producer.
    pub fn last(&self, producer: u64) -> Option<Last> {
        self.0.get(&producer).copied()
    }

    /// The LSN of the newest record of any producer.
    pub fn newest(&self) -> Option<u64> {
        self.0.values().map(|last| last.lsn).max()
    }

    /// Notes a committed record. Records may be noted in any order.
    pub fn note(&mut self, record: &Record, lsn: u64) {
        self.note_last(record.producer, Last { number: record.number, lsn });
    }

    /// Same as [`Producers::note`], without the record.
    pub fn note_last(&mut self, producer: u64, last: Last) {
        let known = self.0.entry(producer).or_insert(last);
        *known = last.max(*known);
    }

    /// Adds what another bookie knows.
    pub fn merge(&mut self, other: &Producers) {
        for (&producer, &last) in &other.0 {
            self.note_last(producer, last);
        }
    }

    /// Forgets the producers that have been silent for longest, down to `most`.
    pub fn forget(&mut self, most: usize) {
        let Some(surplus @ 1..) = self.0.len().checked_sub(most) else { return };
        let mut by_silence: Vec<(u64, u64)> = self.0.iter().map(|(&producer, last)| (last.lsn, producer)).collect();
        by_silence.select_nth_unstable(surplus - 1);
        for (_, producer) in &by_silence[..surplus] {
            self.0.remove(producer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Last, Producers};

    #[test]
    fn the_latest_number_counts_and_the_most_silent_producer_is_forgotten_first() {
        let last = |number, lsn| Last { number, lsn };
        let mut producers = Producers::default();
        producers.note_last(7, last(2, 20));
        producers.note_last(7, last(1, 10));
        producers.note_last(8, last(5, 15));
        assert_eq!(producers.last(7), Some(last(2, 20)));
        producers.forget(1);
        assert_eq!((producers.last(7), producers.last(8)), (Some(last(2, 20)), None));
        let mut other = Producers::default();
        other.note_last(9, last(1, 30));
        producers.merge(&other);
        assert_eq!(producers.last(9), Some(last(1, 30)));
    }
}
