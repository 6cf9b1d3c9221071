//! Interprets the records of a territory's snapshots: which ones a recovery may use, and how much of the log it needs.
//!
//! The committed snapshot and the one before it are *usable*. The one before it is the fallback if the committed one
//! turns out to be unreadable; while there is none, the fallback is the whole log. A snapshot that is superseded and no
//! longer the fallback is *retired*, which it stays for good.

use consensus::rcs::message::{Keys, Range, Read, Row};
use consensus::rcs::schema::snapshot::State;
use consensus::rcs::schema::{Found, Snapshot};

/// The usable snapshots among the records of a territory, the committed one first.
pub fn usable<'r>(records: impl IntoIterator<Item = &'r Found<Snapshot>> + Clone) -> Vec<&'r Found<Snapshot>> {
    let committed = records.clone().into_iter().find(|found| found.record.state == State::Committed);
    let superseded = records.into_iter().filter(|found| found.record.state == State::Superseded);
    let fallback = superseded.max_by_key(|found| found.record.lsn);
    if let (Some(committed), Some(fallback)) = (committed, fallback) {
        assert!(committed.record.lsn > fallback.record.lsn, "commits go forward");
    }
    committed.into_iter().chain(fallback).collect()
}

/// Whether a snapshot is usable, given the records of any territories. `snapshot verify` fails only for these: a lost snapshot
/// that was replaced keeps its record for the controller's `grace`.
pub fn is_needed(snapshot: &Snapshot, all: &[Snapshot]) -> bool {
    let retires = |other: &Snapshot| {
        other.territory_id == snapshot.territory_id && other.state == State::Superseded && other.lsn > snapshot.lsn
    };
    snapshot.state >= State::Committed && !all.iter().any(retires)
}

/// The revision in which a superseded snapshot was retired, or a later one; `None` if it is not retired.
pub fn retired_at(found: &Found<Snapshot>, records: &[Found<Snapshot>]) -> Option<u64> {
    assert!(found.record.state == State::Superseded, "only a snapshot that was committed is retired");
    let newer = records.iter().filter(|other| other.record.lsn > found.record.lsn);
    newer.filter(|other| other.record.state == State::Superseded).map(|other| other.modified).min()
}

/// The first entry of a territory's log that a recovery may still need, from 1. It never falls, so a log may be trimmed
/// below it, even if the records are not the newest ones.
///
/// Retired snapshots count as long as their records exist, because someone may still be reading them.
pub fn log_needed_from<'r>(records: impl IntoIterator<Item = &'r Found<Snapshot>> + Clone) -> u64 {
    let superseded = records.into_iter().filter(|found| found.record.state == State::Superseded);
    superseded.map(|found| found.record.lsn + 1).min().unwrap_or(1)
}

/// Reads all rows of some keys page by page, as of one revision.
#[derive(Clone, Debug)]
pub struct Listing {
    /// The unread part of the current range.
    keys: Keys,
    /// Those that come next, the last one first.
    rest: Vec<Keys>,
    /// The revision; 0 before the first page.
    pub revision: u64,
    /// The rows so far.
    pub rows: Vec<Row>,
}

impl Listing {
    /// Nothing has been read yet.
    pub fn new(keys: Keys) -> Self {
        Listing { keys, rest: Vec::new(), revision: 0, rows: Vec::new() }
    }

    /// The same listing, which goes on with other keys.
    #[must_use]
    pub fn and(mut self, keys: Keys) -> Self {
        self.rest.insert(0, keys);
        self
    }

    /// The request for the next page.
    pub fn next(&self) -> Read {
        Read { keys: self.keys.clone(), revision: self.revision, limit: 0, linearizable: true, traced: 0 }
    }

    /// Adds a page; returns whether it was the last one.
    pub fn take(&mut self, page: Range) -> bool {
        assert!(self.revision == 0 || self.revision == page.revision, "all pages are as of one revision");
        assert!(!page.more || !page.rows.is_empty(), "a page makes progress");
        self.revision = page.revision;
        let next = match page.rows.last().filter(|_| page.more) {
            Some(last) => Some(self.keys.after(&last.key)),
            None => self.rest.pop(),
        };
        self.rows.extend(page.rows);
        let is_last = next.is_none();
        self.keys = next.unwrap_or_else(|| self.keys.clone());
        is_last
    }

    /// The snapshots among the rows, with the revisions that created their records. Leaves out what cannot be read.
    pub fn snapshots(&self) -> impl Iterator<Item = (Found<Snapshot>, u64)> + '_ {
        self.rows.iter().filter_map(|row| Some((Found::read(row).ok()?, row.created)))
    }
}

#[cfg(test)]
mod tests {
    use super::{is_needed, log_needed_from, retired_at, usable};
    use consensus::rcs::schema::snapshot::State;
    use consensus::rcs::schema::{Found, Snapshot};

    fn records(all: &[(State, u64)]) -> Vec<Found<Snapshot>> {
        let record = |&(state, lsn): &(State, u64)| Snapshot {
            territory_id: "T".to_owned(),
            snapshot_uuid: lsn.to_string(),
            state,
            lsn,
            object: None,
            last_updated_ts: String::new(),
        };
        all.iter().map(|it| Found { record: record(it), modified: 1 }).collect()
    }

    #[test]
    fn a_snapshot_is_retired_when_the_one_after_it_is_superseded() {
        use State::{Committed, Superseded};
        let mut records = records(&[(Superseded, 3), (Superseded, 5), (Superseded, 7), (Committed, 9)]);
        for (revision, found) in (1..).zip(&mut records) {
            found.modified = revision;
        }
        let retired: Vec<Option<u64>> = records[..3].iter().map(|found| retired_at(found, &records)).collect();
        assert_eq!(retired, [Some(2), Some(3), None]);
    }

    #[test]
    fn the_committed_snapshot_and_the_one_before_it_are_usable_and_the_log_reaches_back_to_them() {
        use State::{Committed, Superseded, Uploading, Verifying};
        for (all, lsns, from) in [
            (&[][..], &[][..], 1),
            (&[(Uploading, 5), (Verifying, 7)], &[], 1),
            (&[(Committed, 5)], &[5], 1),
            (&[(Superseded, 5), (Committed, 9), (Uploading, 12)], &[9, 5], 6),
            (&[(Superseded, 5), (Superseded, 7), (Committed, 9)], &[9, 7], 6),
        ] {
            let records = records(all);
            let found: Vec<u64> = usable(&records).iter().map(|found| found.record.lsn).collect();
            assert_eq!((&found[..], log_needed_from(&records)), (lsns, from), "{all:?}");
            let plain: Vec<Snapshot> = records.into_iter().map(|found| found.record).collect();
            assert!(plain.iter().all(|it| is_needed(it, &plain) == lsns.contains(&it.lsn)), "{all:?}");
        }
    }
}
