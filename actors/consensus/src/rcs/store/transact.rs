//! Transactions: compare, then change, all or nothing, in one revision.

use super::Store;
use super::range::Budget;
use crate::rcs::limits::{ITEM_BYTES, WIDE_REQUEST_BYTES};
use crate::rcs::message::{Compare, Done, Refusal, Relation, Row, Step, StepDone, Target, Transaction};
use contract::Blob;

/// How far a transaction has come. Its changes are invisible until it ends, since they are in the next revision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Progress {
    held: bool,
    /// The results of the finished steps.
    steps: Vec<StepDone>,
    budget: Budget,
    has_changed: bool,
    /// How many keys the unfinished step has deleted, and the last of them.
    deleted: u64,
    last: Option<Blob>,
}

fn branch(transaction: &Transaction, held: bool) -> &[Step] {
    if held { &transaction.then } else { &transaction.otherwise }
}

impl Store {
    /// Accepts or refuses a transaction whose form was checked, and which may change `most` bytes.
    pub(super) fn admit(&self, transaction: &Transaction, most: usize) -> Result<Progress, Refusal> {
        let held = transaction.compare.iter().all(|compare| self.holds(compare));
        let branch = branch(transaction, held);
        self.check_branch(branch, most)?;
        let steps = Vec::with_capacity(branch.len());
        let budget = Budget::new(self.limits.answer_bytes);
        Ok(Progress { held, steps, budget, has_changed: false, deleted: 0, last: None })
    }

    /// Executes steps until `slice` keys are deleted. Returns the result if the transaction has ended.
    pub(super) fn transact(
        &mut self,
        transaction: &Transaction,
        progress: &mut Progress,
        mut slice: usize,
        changed: &mut Vec<(u64, Blob)>,
    ) -> Option<Done> {
        let revision = self.revision + 1;
        for step in &branch(transaction, progress.held)[progress.steps.len()..] {
            let done = match step {
                Step::Put { key, value, lease } => {
                    let before = self.table.put(key.clone(), value.clone(), *lease, revision);
                    self.move_key(key, before, *lease);
                    changed.push((revision, key.clone()));
                    StepDone::Put
                }
                Step::Delete(keys) => {
                    let found = self.table.existing(keys, progress.last.take(), slice);
                    slice -= found.len();
                    progress.deleted += found.len() as u64;
                    progress.last = found.last().filter(|_| slice == 0).cloned();
                    for key in found {
                        self.delete_one(key, revision, changed);
                    }
                    if slice == 0 {
                        return None;
                    }
                    StepDone::Deleted(std::mem::take(&mut progress.deleted))
                }
                Step::Range { keys, limit } => {
                    let shown = self.revision + u64::from(progress.has_changed);
                    StepDone::Range(progress.budget.page(self.table.rows(keys, shown), shown, *limit))
                }
            };
            progress.has_changed |= matches!(done, StepDone::Put | StepDone::Deleted(1..));
            progress.steps.push(done);
        }
        self.revision += u64::from(progress.has_changed);
        Some(Done::Transacted { held: progress.held, steps: std::mem::take(&mut progress.steps) })
    }

    /// Whether a comparison holds.
    fn holds(&self, compare: &Compare) -> bool {
        let row = self.table.row(&compare.key, self.revision);
        let property = |of: fn(&Row) -> u64| row.as_ref().map_or(0, of);
        let order = match &compare.target {
            Target::Created(revision) => property(|row| row.created).cmp(revision),
            Target::Modified(revision) => property(|row| row.modified).cmp(revision),
            Target::Version(version) => property(|row| row.version).cmp(version),
            Target::Lease(lease) => property(|row| row.lease).cmp(lease),
            Target::Value(value) => match &row {
                Some(row) => row.value.cmp(value),
                None => return false,
            },
        };
        match compare.relation {
            Relation::Equal => order.is_eq(),
            Relation::NotEqual => order.is_ne(),
            Relation::Less => order.is_lt(),
            Relation::Greater => order.is_gt(),
        }
    }

    /// Checks that the named leases run, and that the changes fit into a reply to a watch, which never splits a
    /// revision.
    fn check_branch(&self, branch: &[Step], most: usize) -> Result<(), Refusal> {
        // Counting takes long, and is needless if each deletion could take all keys.
        let deletions = branch.iter().filter(|step| matches!(step, Step::Delete(_))).count();
        let may_exceed = self.table.size().keys.saturating_mul(deletions).saturating_add(WIDE_REQUEST_BYTES) > most;
        let mut bytes = 0;
        for step in branch {
            match step {
                Step::Put { lease, .. } if *lease > 0 && !self.leases.contains_key(lease) => {
                    return Err(Refusal::NoLease);
                }
                Step::Put { key, value, .. } => bytes += ITEM_BYTES + key.len() + value.len(),
                Step::Delete(keys) if may_exceed => {
                    // Stops counting as soon as the limit is exceeded.
                    for row in self.table.rows(keys, self.revision) {
                        bytes += ITEM_BYTES + row.key.len();
                        if bytes > most {
                            break;
                        }
                    }
                }
                Step::Delete(_) | Step::Range { .. } => {}
            }
        }
        if bytes > most {
            return Err(Refusal::too_many_changes(most));
        }
        Ok(())
    }

    pub(super) fn delete_one(&mut self, key: Blob, revision: u64, changed: &mut Vec<(u64, Blob)>) {
        let before = self.table.delete(&key, revision);
        self.move_key(&key, before, 0);
        changed.push((revision, key));
    }

    /// Moves a key from the lease `before` to the lease `after`; 0 stands for none, and an ended lease has no keys.
    fn move_key(&mut self, key: &Blob, before: u64, after: u64) {
        if let Some(lease) = self.leases.get_mut(&before) {
            lease.keys.remove(key);
        }
        if let Some(lease) = self.leases.get_mut(&after) {
            lease.keys.insert(key.clone());
        }
    }
}
