//! Reads and watches, with answers of bounded size.

use super::Store;
use crate::planted::Defect;
use crate::rcs::limits::ITEM_BYTES;
use crate::rcs::message::{Answer, Change, Done, Keys, Range, Read, Refusal, Row, StepDone, Watch};
use contract::Blob;

/// The bytes that are left in a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Budget {
    left: usize,
    unused: bool,
}

impl Budget {
    pub(super) fn new(bytes: usize) -> Self {
        Budget { left: bytes, unused: true }
    }

    /// Takes `bytes` if that many are left. The first row always fits, since it may have been stored under a higher limit.
    fn take(&mut self, bytes: usize) -> bool {
        let fits = std::mem::take(&mut self.unused) || bytes <= self.left;
        if fits {
            self.left = self.left.saturating_sub(bytes);
        }
        fits
    }

    /// As many of the rows of `revision` as are wanted and fit.
    pub(super) fn page(&mut self, rows: impl Iterator<Item = Row>, revision: u64, limit: u64) -> Range {
        let mut range = Range { revision, ..Range::default() };
        for row in rows {
            let full = limit > 0 && range.rows.len() as u64 >= limit;
            if full || !self.take(row_bytes(&row)) {
                range.more = true;
                break;
            }
            range.rows.push(row);
        }
        range
    }
}

impl Store {
    /// Answers a read from the current state. The caller must ensure that this is new enough for
    /// [`Read::linearizable`].
    pub fn read(&self, read: &Read) -> Answer {
        self.read_as(read, |row| row)
    }

    /// Like [`Store::read`], with empty values.
    pub(crate) fn read_keys(&self, read: &Read) -> Answer {
        let empty = Blob::from(Vec::new());
        self.read_as(read, |row| Row { value: empty.clone(), ..row })
    }

    /// The number of keys that a read without a limit would find. Takes time linear in that number.
    pub(crate) fn count(&self, read: &Read) -> Result<u64, Refusal> {
        Ok(self.table.count(&read.keys, self.readable(read)?))
    }

    fn read_as(&self, read: &Read, shown: impl Fn(Row) -> Row) -> Answer {
        self.readable(read).map_or_else(Answer::Refused, |revision| {
            let rows = self.table.rows(&read.keys, revision).map(shown);
            Answer::Range(Budget::new(self.limits.answer_bytes).page(rows, revision, read.limit))
        })
    }

    /// The changes that a watcher can be told now. If there are none, the request can wait. The reply says up to which
    /// revision it is complete, which claims nothing while the store has not reached [`Watch::from`].
    pub fn changes(&self, watch: &Watch) -> Answer {
        let Ok(answer) = self.changes_within(watch, usize::MAX) else { unreachable!("no revision is that large") };
        answer
    }

    /// The changes of `keys` in one revision that is not compacted, after the key `last`.
    pub(crate) fn changes_in(&self, keys: &Keys, revision: u64, last: Option<Blob>) -> impl Iterator<Item = Change> {
        self.table.changes_after(keys, revision, last).map_while(move |(of, change)| (of == revision).then_some(change))
    }

    /// Like [`Store::changes`], but fails with the first revision if its keys and values alone exceed `most` bytes.
    pub(crate) fn changes_within(&self, watch: &Watch, most: usize) -> Result<Answer, u64> {
        if let Err(refusal) = self.limits.check_keys(&watch.keys) {
            return Ok(Answer::Refused(refusal));
        }
        if watch.from < self.compacted {
            return Ok(Answer::Refused(Refusal::Compacted(self.compacted)));
        }
        let (changes, cut) = self.page(watch, most)?;
        let complete = match cut {
            Some(_) if self.planted.has(Defect::EarlyProgress) => self.revision,
            Some(next) => next - 1,
            None => self.revision,
        };
        Ok(Answer::Changes { from: watch.from, until: complete.max(watch.from.saturating_sub(1)), changes })
    }

    /// The revision to read.
    fn readable(&self, read: &Read) -> Result<u64, Refusal> {
        self.limits.check_keys(&read.keys)?;
        match read.revision {
            0 => Ok(self.revision),
            revision if revision > self.revision => Err(Refusal::Future),
            revision if revision < self.compacted => Err(Refusal::Compacted(self.compacted)),
            revision => Ok(revision),
        }
    }

    /// The first changes of a watch, in whole revisions and at least one, and the first revision that was left out.
    fn page(&self, watch: &Watch, mut most: usize) -> Result<(Vec<Change>, Option<u64>), u64> {
        let mut changes: Vec<Change> = Vec::new();
        let mut budget = Budget::new(self.limits.answer_bytes);
        // The revision that is being added, and where it starts in `changes`.
        let mut current = 0;
        let mut start = 0;
        for (revision, change) in self.table.changes(&watch.keys, watch.from) {
            // The transaction that makes this revision is unfinished.
            if revision > self.revision {
                break;
            }
            if revision != current {
                current = revision;
                start = changes.len();
            }
            if start == 0 {
                most = most.checked_sub(change_bytes(&change) - ITEM_BYTES).ok_or(revision)?;
            }
            changes.push(change);
            let fits = budget.take(changes.last().map_or(0, change_bytes));
            let wanted = watch.limit == 0 || changes.len() as u64 <= watch.limit;
            if start > 0 && !(fits && wanted) {
                changes.truncate(start);
                return Ok((changes, Some(revision)));
            }
        }
        Ok((changes, None))
    }
}

impl Answer {
    /// The size of its rows and changes, in bytes. The encoding is shorter.
    pub(crate) fn bytes(&self) -> usize {
        let of_range = |range: &Range| range.rows.iter().map(row_bytes).sum();
        match self {
            Answer::Range(range) => of_range(range),
            Answer::Changes { changes, .. } => changes.iter().map(change_bytes).sum(),
            Answer::Done { done: Done::Transacted { steps, .. }, .. } => {
                steps.iter().map(|step| if let StepDone::Range(range) = step { of_range(range) } else { 0 }).sum()
            }
            _ => 0,
        }
    }
}

fn row_bytes(row: &Row) -> usize {
    ITEM_BYTES + row.key.len() + row.value.len()
}

fn change_bytes(change: &Change) -> usize {
    match change {
        Change::Put(row) => row_bytes(row),
        Change::Deleted { key, .. } => ITEM_BYTES + key.len(),
    }
}
