//! The index of the records that are not sealed yet: where each one is, and the digests that identify their history.

use crate::cursor::Cursor;
use crate::message::Record;
use crate::storage::weight;
use contract::Wall;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// No clock shows this time.
const NEVER: Wall = Wall(i64::MIN);

/// Takes the place of a record that damage has destroyed, so that later ones keep their numbers.
pub(super) fn filler() -> Record {
    Record { id: 0, taken_at: NEVER, payload: Vec::new().into() }
}

pub(super) fn is_filler(record: &Record) -> bool {
    record.id == 0 && record.taken_at == NEVER && record.payload.is_empty()
}

#[derive(Clone, Debug)]
pub(super) struct Index {
    pub(super) lsn_of: BTreeMap<u64, u64>,
    /// The log sequence numbers of fillers.
    pub(super) lost: BTreeSet<u64>,
    /// The total weight of the records.
    pub(super) bytes: usize,
    /// The log sequence number of the last sealed record.
    base: u64,
    /// The digests go from `base` up to the first lost record.
    digests: VecDeque<u64>,
    end: Cursor,
}

impl Index {
    /// An empty index for the records behind `end`.
    pub(super) fn after(end: Cursor) -> Index {
        let digests = VecDeque::from_iter(end.digest);
        Index { lsn_of: BTreeMap::new(), lost: BTreeSet::new(), bytes: 0, base: end.lsn, digests, end }
    }

    /// Adds the next entry of the log. Returns whether it is new.
    pub(super) fn add(&mut self, lsn: u64, record: &Record) -> bool {
        self.bytes += weight(record);
        if is_filler(record) {
            return self.lost.insert(lsn);
        }
        self.end = self.end.after(lsn, record);
        self.digests.extend(self.end.digest);
        self.lsn_of.insert(record.id, lsn).is_none()
    }

    /// Drops the oldest entry, which is now sealed.
    pub(super) fn remove_oldest(&mut self, record: &Record) {
        self.base += 1;
        self.bytes -= weight(record);
        self.digests.pop_front();
        let was_oldest = self.lost.remove(&self.base) || self.lsn_of.remove(&record.id) == Some(self.base);
        assert!(was_oldest, "records are sealed in order");
    }

    /// The number of entries, including fillers.
    pub(super) fn len(&self) -> usize {
        self.lsn_of.len() + self.lost.len()
    }

    /// The log sequence number of the next record.
    pub(super) fn next(&self) -> u64 {
        self.base + self.len() as u64 + 1
    }

    pub(super) fn digest(&self, lsn: u64) -> Option<u64> {
        self.digests.get(usize::try_from(lsn.checked_sub(self.base)?).ok()?).copied()
    }

    /// The same position with this ledger's digest; `None` if the cursor is from another history.
    pub(super) fn check(&self, cursor: Cursor) -> Option<Cursor> {
        let Cursor { lsn, record, .. } = cursor;
        let digest = self.digest(lsn);
        let matches = if digest.is_some() && cursor.digest.is_some() {
            digest == cursor.digest
        } else {
            lsn == 0 || self.lsn_of.get(&record) == Some(&lsn) || self.lost.contains(&lsn)
        };
        matches.then_some(Cursor::new(lsn, record, digest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The id 0 stands for a lost record.
    fn ledger(ids: &[u64]) -> Index {
        let mut index = Index::after(Cursor::START);
        for (lsn, &id) in (1..).zip(ids) {
            index.add(lsn, &Record { id, ..filler() });
        }
        index
    }

    #[test]
    fn a_cursor_fits_only_a_ledger_that_begins_with_what_it_has_read() {
        let cursor = ledger(&[7, 8, 9]).end;
        for same in [&[7, 8, 9][..], &[7, 8, 9, 5], &[7, 0, 9], &[7, 8, 0]] {
            assert!(ledger(same).check(cursor).is_some(), "{same:?}");
        }
        for other in [&[][..], &[7, 8], &[7, 8, 5, 9], &[7, 5, 9], &[8, 7, 9], &[7, 0, 5]] {
            assert_eq!(ledger(other).check(cursor), None, "{other:?}");
            assert_eq!(ledger(other).check(Cursor::START), Some(Cursor::START));
        }
    }

    #[test]
    fn a_cursor_without_a_digest_gets_one_if_its_record_matches() {
        let index = ledger(&[7, 8]);
        assert_eq!(index.check(Cursor::new(2, 8, None)), Some(index.end));
        assert_eq!(index.check(Cursor::new(2, 7, None)), None);
        assert_eq!(index.check(Cursor::new(u64::MAX, 8, None)), None);
    }
}
