//! Work on any number of keys, a slice at a time. The size of the slices does not affect the result.

use super::transact::Progress;
use super::{Applied, LeaseEvent, Store};
use crate::rcs::Command;
use crate::rcs::limits::ITEM_BYTES;
use crate::rcs::message::{Done, Operation};
use contract::Blob;
use std::collections::BTreeSet;

/// As many keys as take a few milliseconds.
pub(crate) const SLICE: usize = 2_048;

/// The rest of a command that was accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Job {
    Transaction(Progress),
    EndLease { lease: u64, keys: BTreeSet<Blob> },
}

impl Store {
    /// Whether the last command needs [`Store::resume`]. Reads and watches meanwhile see only whole revisions.
    pub(crate) fn is_unfinished(&self) -> bool {
        self.job.is_some()
    }

    /// Applies the next slice of the unfinished `command`. The last slice has the reply.
    pub(crate) fn resume(&mut self, command: &Command, slice: usize) -> Applied {
        assert!(self.is_unfinished(), "a command is applied once");
        let mut applied = Applied::default();
        self.work(command, slice, &mut applied);
        applied
    }

    pub(super) fn work(&mut self, command: &Command, slice: usize, applied: &mut Applied) {
        assert!(slice > 0, "a slice makes progress");
        if let Some(mut job) = self.job.take() {
            let Some(done) = self.advance(&mut job, command, slice, applied) else {
                self.job = Some(job);
                return;
            };
            if let Command::Client { id, .. } = command {
                let answer = self.done(done);
                self.sessions.answered(*id, answer.clone());
                applied.answer = Some(answer);
            }
        }
        self.bound_history(applied);
        // Many commands may be applied in a row, so each frees only a small part of a backlog.
        self.sweep((slice / 64).saturating_add(2 * applied.changed.len()));
    }

    fn advance(&mut self, job: &mut Job, command: &Command, slice: usize, applied: &mut Applied) -> Option<Done> {
        match (job, command) {
            (Job::Transaction(progress), Command::Client { id, operation: Operation::Transact(transaction) }) => {
                let done = self.transact(transaction, progress, slice, &mut applied.changed)?;
                if id.traced > 0 {
                    applied.points = self.points(transaction);
                }
                Some(done)
            }
            (Job::Transaction(_), _) => unreachable!("a job is resumed with its own command"),
            (Job::EndLease { lease, keys }, _) => {
                while !keys.is_empty() {
                    if applied.changed.len() >= slice {
                        return None;
                    }
                    self.delete_some(keys, applied);
                }
                applied.lease = Some(LeaseEvent::Ended { lease: *lease });
                Some(Done::Revoked)
            }
        }
    }

    /// Deletes as many of `keys` in one revision as fit into a reply, and at least one.
    fn delete_some(&mut self, keys: &mut BTreeSet<Blob>, applied: &mut Applied) {
        self.revision += 1;
        let mut bytes = 0;
        while let Some(key) = keys.pop_first() {
            bytes += ITEM_BYTES + key.len();
            self.delete_one(key, self.revision, &mut applied.changed);
            if keys.first().is_some_and(|next| bytes + ITEM_BYTES + next.len() > self.limits.answer_bytes) {
                break;
            }
        }
    }

    /// Whether [`Store::sweep`] has work to do, which must be done before a snapshot.
    pub(crate) fn needs_sweep(&self) -> bool {
        self.unswept && !self.pinned
    }

    /// Frees the compacted versions of up to `slice` keys.
    pub(crate) fn sweep(&mut self, slice: usize) {
        if self.needs_sweep() {
            self.unswept = !self.table.compact(self.compacted, slice);
        }
    }

    /// Frees up to `slice` keys of a store that was replaced, and returns whether it is empty.
    pub(crate) fn discard(&mut self, slice: usize) -> bool {
        self.table.discard(slice)
    }
}
