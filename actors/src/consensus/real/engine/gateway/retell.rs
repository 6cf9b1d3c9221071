//! Reconstructs the reply of an earlier transaction from the state of the store just before it.

use super::rows;
use super::space::{Room, Space, rows_asked};
use consensus::rcs::message::{Keys, Range, Row, Step, StepDone};
use contract::Blob;
use host::gateway::etcd::{Etcd, EtcdError, Read};
use std::collections::BTreeMap;

/// Whether the step changed the store.
pub fn changed(step: Option<&StepDone>) -> bool {
    matches!(step, Some(StepDone::Put | StepDone::Deleted(1..)))
}

/// Reconstructs the replies to the steps of `branch`, which ran at `revision`.
///
/// # Errors
/// [`EtcdError::Compacted`] when the state before the transaction can no longer be read. Puts alone do not need it.
pub fn steps(etcd: &Etcd, space: &Space, branch: &[Step], revision: u64) -> Result<Vec<StepDone>, EtcdError> {
    if branch.iter().all(|step| matches!(step, Step::Put { .. })) {
        return Ok(branch.iter().map(|_| StepDone::Put).collect());
    }
    let mut past = Past { etcd, space, revision, changes: BTreeMap::new(), room: Room::new() };
    let mut done = Vec::new();
    for step in branch {
        done.push(past.step(step, done.iter().any(|step| changed(Some(step))))?);
    }
    Ok(done)
}

/// The store in the middle of an earlier transaction.
struct Past<'a> {
    etcd: &'a Etcd,
    space: &'a Space,
    revision: u64,
    /// The keys that its steps have changed so far; `None` for a deleted one.
    changes: BTreeMap<Blob, Option<Row>>,
    room: Room,
}

impl Past<'_> {
    fn step(&mut self, step: &Step, changed: bool) -> Result<StepDone, EtcdError> {
        match step {
            Step::Put { key, value, lease } => {
                let before = self.rows(&Keys::One(key.clone()), |_| true)?.remove(key);
                let (created, version) = before.map_or((self.revision, 1), |row| (row.created, row.version + 1));
                let (key, value, modified, lease) = (key.clone(), value.clone(), self.revision, *lease);
                self.changes.insert(key.clone(), Some(Row { key, value, created, modified, version, lease }));
                Ok(StepDone::Put)
            }
            Step::Delete(keys) => {
                let there = self.rows(keys, |row| {
                    row.value = Blob::from(&[][..]);
                    true
                })?;
                let count = there.len() as u64;
                self.changes.extend(there.into_keys().map(|key| (key, None)));
                Ok(StepDone::Deleted(count))
            }
            Step::Range { keys, limit } => {
                let shown = if changed { self.revision } else { self.revision - 1 };
                let mut range = Range { revision: shown, ..Range::default() };
                let (limit, mut count, mut room) = (rows_asked(*limit), 0, self.room.clone());
                let rows = self.rows(keys, |row| {
                    count += 1;
                    count <= limit && room.take(row.key.len() + row.value.len())
                })?;
                for row in rows.into_values() {
                    let full = range.rows.len() as u64 >= limit;
                    if full || !self.room.take(row.key.len() + row.value.len()) {
                        range.more = true;
                        break;
                    }
                    range.rows.push(row);
                }
                Ok(StepDone::Range(range))
            }
        }
    }

    /// The rows as the steps so far have left them. `keep` sees each unchanged row, and the first for which it returns
    /// false is the last of those.
    fn rows(&self, keys: &Keys, mut keep: impl FnMut(&mut Row) -> bool) -> Result<BTreeMap<Blob, Row>, EtcdError> {
        let mut rows = BTreeMap::new();
        let read = Read { keys: self.space.keys(keys), revision: self.revision - 1, limit: 0, linearizable: true };
        rows::scan(self.etcd, read, |row| {
            let unchanged = self.space.row(row).filter(|row| !self.changes.contains_key(&row.key));
            let Some(mut row) = unchanged else { return true };
            let goes_on = keep(&mut row);
            rows.insert(row.key.clone(), row);
            goes_on
        })?;
        let written = self.changes.values().flatten().filter(|row| keys.contains(&row.key));
        rows.extend(written.map(|row| (row.key.clone(), row.clone())));
        Ok(rows)
    }
}
