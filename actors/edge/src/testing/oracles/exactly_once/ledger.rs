//! The oracle's model of one ledger: its records and, as far as possible, their order.

use std::collections::BTreeMap;

/// The records of one ledger, by position.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// The LSN of the first record; unknown until a record is seen being applied.
    base: Option<u64>,
    /// The record at each position. `None` where recovery found several records whose facts were lost: their order is
    /// unknown until the next scan.
    order: Vec<Option<u64>>,
    /// The position of each record, if known.
    positions: BTreeMap<u64, Option<usize>>,
}

/// How a scan contradicts the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Misplaced {
    /// The scan returned the record before.
    Twice { id: u64 },
    /// The record belongs at another position.
    OutOfOrder { id: u64, at: usize },
}

impl Ledger {
    /// The number of records.
    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    /// The ids of the records that are certainly at position `first` or later, in ascending order.
    pub(super) fn ids_from(&self, first: usize) -> impl Iterator<Item = u64> + '_ {
        let first_unknown = self.order.iter().position(Option::is_none);
        self.positions.iter().filter(move |(_, at)| at.or(first_unknown) >= Some(first)).map(|(id, _)| *id)
    }

    /// Whether it holds the record.
    pub(super) fn contains(&self, id: u64) -> bool {
        self.positions.contains_key(&id)
    }

    /// Adds a new record that was applied at `lsn`; if that is not the next LSN, fails with the one expected.
    pub(super) fn append(&mut self, id: u64, lsn: u64) -> Result<(), u64> {
        assert!(!self.contains(id), "whoever appends has looked for the record");
        let held = self.order.len() as u64;
        let base = *self.base.get_or_insert(lsn.saturating_sub(held));
        if lsn != base + held {
            return Err(base + held);
        }
        self.positions.insert(id, Some(self.order.len()));
        self.order.push(Some(id));
        assert!(self.order.len() == self.positions.len(), "each record has one position");
        Ok(())
    }

    /// Adds records that a recovery found in addition to the known ones; they come last.
    pub(super) fn recover(&mut self, new: &[u64]) {
        let first = self.order.len();
        match new {
            [id] => {
                self.positions.insert(*id, Some(first));
                self.order.push(Some(*id));
            }
            several => {
                self.positions.extend(several.iter().map(|&id| (id, None)));
                self.order.resize(first + several.len(), None);
            }
        }
        assert!(self.order.len() == self.positions.len(), "each record has one position");
    }

    /// How many of the first records of `scan` are where they are known to be. Usually all, and no look-up is needed.
    pub(super) fn agrees(&self, scan: &[u64]) -> usize {
        self.order.iter().zip(scan).take_while(|(known, id)| **known == Some(**id)).count()
    }

    /// Checks that `scan` shows the ledger from its start and in order, and learns positions from it. The ledger must
    /// hold all scanned records.
    pub(super) fn check_scan(&mut self, scan: &[u64]) -> Result<(), Misplaced> {
        for (at, &id) in scan.iter().enumerate().skip(self.agrees(scan)) {
            let known =
                self.positions.get_mut(&id).unwrap_or_else(|| unreachable!("the caller looked for record {id}"));
            match (*known, self.order.get(at)) {
                (Some(position), _) if position == at => {}
                (None, Some(None)) => {
                    *known = Some(at);
                    self.order[at] = Some(id);
                }
                (Some(position), _) if position < at => return Err(Misplaced::Twice { id }),
                _ => return Err(Misplaced::OutOfOrder { id, at }),
            }
        }
        Ok(())
    }
}
