//! Counts the evidence that the ledger should have and does not, so that a report never passes a part for the whole.

use super::summary::{Transmission, money};
use edge_protocol::message::Record;
use outbound::message::Tally;
use serde_json::{Value, json};

/// Begins the payload of evidence in any format.
const EVIDENCE_PREFIX: &[u8] = b"outbound/";
/// The most ranges of log sequence numbers that a report names.
const RANGES_MAX: usize = 5;

/// What a pass over the whole ledger has not found.
#[derive(Default)]
pub(super) struct Missing {
    /// What the purse has settled; `None` if it is unknown, or if evidence is still on its way.
    tally: Option<Tally>,
    /// How many of those transmissions the ledger has.
    tallied: u64,
    last_lsn: u64,
    /// The log sequence numbers without a record, and their first ranges.
    absent: u64,
    ranges: Vec<[u64; 2]>,
    unreadable: u64,
    /// The transmissions that have only their outcome, and the money that they cost.
    undeclared: u64,
    undeclared_money: u64,
}

impl Missing {
    pub fn new(tally: Option<Tally>) -> Missing {
        Missing { tally, ..Missing::default() }
    }

    /// Takes each record in the order of the ledger, and whether it could be read as evidence.
    pub fn see_record(&mut self, lsn: u64, record: &Record, is_evidence: bool) {
        let expected = std::mem::replace(&mut self.last_lsn, lsn).saturating_add(1);
        if expected < lsn {
            self.absent += lsn - expected;
            if self.ranges.len() < RANGES_MAX {
                self.ranges.push([expected, lsn - 1]);
            }
        }
        self.unreadable += u64::from(!is_evidence && record.payload.starts_with(EVIDENCE_PREFIX));
    }

    pub fn see_transmission(&mut self, transmission: &Transmission) {
        if transmission.was_released {
            self.tallied += u64::from(self.tally.is_some_and(|tally| tally.since <= transmission.declaration.at));
        } else if !transmission.is_declared && !transmission.entries.is_empty() {
            self.undeclared += 1;
            self.undeclared_money = self.undeclared_money.saturating_add(transmission.cost().money);
        }
    }

    /// The least number of requests that no row has.
    fn requests(&self) -> u64 {
        self.tally.map_or(0, |tally| tally.transmissions.saturating_sub(self.tallied)).max(self.undeclared)
    }

    /// A sentence for each kind of loss.
    pub fn sentences(&self) -> Vec<String> {
        let Missing { absent, unreadable, undeclared, .. } = *self;
        let mut ranges = Vec::from_iter(self.ranges.iter().map(|[first, last]| format!("{first} to {last}")));
        if self.ranges.iter().map(|[first, last]| last - first + 1).sum::<u64>() < absent {
            ranges.push("and more".to_owned());
        }
        let charged = self.tally.map_or(0, |tally| tally.transmissions);
        let lacking = charged.saturating_sub(self.tallied);
        let cost = money(self.undeclared_money);
        let all = [
            (absent, format!("records of the ledger are trimmed, or lost to damage: LSN {}", ranges.join(", "))),
            (unreadable, "records of evidence cannot be read: they are damaged, or from a newer program".to_owned()),
            (lacking, format!("of the {charged} requests that the purse has charged are missing from the ledger")),
            (undeclared, format!("requests have only their outcome in the ledger, so no row has their cost of {cost}")),
        ];
        all.into_iter().filter(|(count, _)| *count > 0).map(|(count, text)| format!("{count} {text}")).collect()
    }

    pub fn json(&self) -> Value {
        json!({ "records": self.absent + self.unreadable, "requests": self.requests() })
    }
}

#[cfg(test)]
mod tests {
    use super::{Missing, Record};

    #[test]
    fn every_hole_and_every_unreadable_record_is_counted() {
        let mut missing = Missing::default();
        let record = |payload: &[u8]| Record { id: 1, taken_at: contract::Wall(0), payload: payload.into() };
        missing.see_record(1, &record(b"another program's"), false);
        assert!(missing.sentences().is_empty());
        missing.see_record(2, &record(b"outbound/9\n"), false);
        for lsn in [5, 6, 8, 10, 12, 14, 16] {
            missing.see_record(lsn, &record(b"outbound/1\n"), true);
        }
        let ranges = "3 to 4, 7 to 7, 9 to 9, 11 to 11, 13 to 13, and more";
        assert_eq!(
            missing.sentences()[0],
            format!("7 records of the ledger are trimmed, or lost to damage: LSN {ranges}")
        );
        assert_eq!(missing.json()["records"], 8);
    }
}
