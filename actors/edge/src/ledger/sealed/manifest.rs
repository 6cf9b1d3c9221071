//! The manifest says which sealed files count. Each change writes a new one, whose rename commits that change.

use super::run::Run;
use crate::cursor::Cursor;
use contract::Disk;
use log::{Failure, Name, Names, Segment};
use serde::{Deserialize, Serialize};
use std::ops::Range;

pub(super) const LOG: &str = "ledger1.manifest";
/// The file has two copies this far apart, so that no bad sector destroys both.
const COPY_DISTANCE: usize = 4_096;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::ledger) struct Manifest {
    /// The records before this number are trimmed.
    pub first: u64,
    /// The position of the last sealed record. Later ones are in the log.
    pub end: Cursor,
    /// The digest of the first record, which identifies the ledger.
    pub origin: u64,
    /// The records that an operator has given up, as disjoint ranges in ascending order.
    pub lost: Vec<Range<u64>>,
    /// The number of other records whose ids an operator has given up.
    pub(super) forgotten: u64,
    pub(super) runs: Vec<Run>,
}

impl Manifest {
    pub(super) const EMPTY: Manifest =
        Manifest { first: 1, end: Cursor::START, origin: 0, lost: Vec::new(), forgotten: 0, runs: Vec::new() };

    /// Reads a manifest and makes its name durable, which the previous process may have failed to do.
    pub(super) fn recover(name: Name, names: &mut Names, disk: &mut Disk<'_>) -> Result<(Manifest, Name), Failure> {
        let (mut file, contents) = Segment::open::<Manifest>(name, disk).map_err(Failure::Refused)?;
        let recovered = match contents.into_entries().find(Manifest::is_consistent) {
            Some(manifest) => file.confirm_name(names, disk).map(|()| (manifest, *file.name())),
            None => Err(Failure::Damaged { file: name.to_string(), entry: 1 }),
        };
        file.close(disk);
        recovered
    }

    pub(super) fn write(&self, name: Name, disk: &mut Disk<'_>) -> Result<(), Failure> {
        assert!(self.is_consistent(), "the next start accepts the manifest");
        let file = Segment::create(name, disk, |draft| {
            draft.add(&[self])?;
            draft.add_apart(COPY_DISTANCE, &[self])
        })?;
        file.close(disk);
        Ok(())
    }

    /// The number of the first record that is not sealed.
    pub fn next(&self) -> u64 {
        self.end.lsn + 1
    }

    /// The number of sealed records, including the trimmed ones.
    pub fn records(&self) -> u64 {
        self.end.lsn - self.lost.iter().map(|range| range.end - range.start).sum::<u64>()
    }

    pub fn is_lost(&self, lsn: u64) -> bool {
        self.lost.get(self.lost.partition_point(|range| range.end <= lsn)).is_some_and(|range| range.contains(&lsn))
    }

    pub(super) fn give_up(&mut self, lsn: u64) {
        let after = self.lost.partition_point(|range| range.start <= lsn);
        match self.lost[..after].last_mut() {
            Some(range) if range.end >= lsn => range.end = range.end.max(lsn + 1),
            _ => self.lost.insert(after, lsn..lsn + 1),
        }
    }

    fn is_consistent(&self) -> bool {
        let bounds = self.lost.iter().flat_map(|range| [range.start, range.end]);
        self.end.lsn < 1 << 56
            && (1..=self.next()).contains(&self.first)
            && [1].into_iter().chain(bounds).chain([self.next()]).is_sorted()
            && self.forgotten <= self.end.lsn
            && self.runs.iter().all(|run| (1..=self.end.lsn).contains(&run.entries))
    }
}
