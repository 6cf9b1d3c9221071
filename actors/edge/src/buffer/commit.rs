//! The second phase of a pass: re-queues undelivered records, then unlinks staging, or keeps it if in doubt.
//!
//! | still volatile | re-queue refused by the active log | active log torn or sealed | staging |
//! |---|---|---|---|
//! | no | no | no | unlinked |
//! | any yes | | | kept for the next pass |

use super::drain::discard;
use super::{Buffer, planted};
use crate::message::{Commit, Ended, Record};
use crate::planted::Defect;
use crate::storage::{DIRECTORY, batches};
use component::Ctx;
use contract::{ProcessId, mark};
use std::collections::BTreeSet;
use std::sync::Arc;

impl Buffer {
    pub(super) fn on_commit(&mut self, worker: ProcessId, commit: &Commit, ctx: &mut Ctx<'_, Self>) -> Ended {
        let pass = commit.pass;
        let Some(held) = self.gate.held(pass, worker, ctx.now()).map(|pass| Arc::clone(&pass.records)) else {
            if self.config.planted.has(Defect::CommitWithoutGate) {
                return planted::commit_without_gate(self, ctx);
            }
            ctx.mark(mark!("edge.stale_commit", pass = pass.number));
            return Ended::Stale;
        };
        self.settle_stranded(&commit.delivered, ctx);
        self.backlog.settle(&commit.delivered, &self.config.places, ctx);
        if self.is_cordoned() {
            self.confirm_waiting(&commit.delivered, ctx);
        }
        let mut undelivered = left_over(&held, commit, ctx);
        // Backlogged, stranded and waiting records stay where they are.
        undelivered.retain(|record| self.staging.holds(record.id));
        // Staging may hold the only copy, so it goes only after the undelivered records are durable again.
        let flushed = self.requeue(&undelivered, ctx);
        let certain = flushed && self.volatile.is_empty() && self.active.is_sound();
        let ended = if certain || self.config.planted.has(Defect::LostOnCommit) {
            if self.staging.exists() {
                discard(&mut self.staging, &self.config.places, ctx);
                // Safe to ignore: if staging reappears after a crash, the ledger drops the duplicates.
                let _ = ctx.disk().sync_dir(DIRECTORY);
            }
            Ended::Committed
        } else {
            ctx.mark(mark!("edge.commit_aborted", volatile = self.volatile.len(), flushed = flushed));
            self.nudge(ctx);
            Ended::Aborted
        };
        self.gate.leave();
        assert!(ended == Ended::Aborted || !self.staging.exists(), "after a commit there is no staging");
        ended
    }

    fn confirm_waiting(&mut self, delivered: &[u64], ctx: &mut Ctx<'_, Self>) {
        for &id in delivered {
            if let Some(request) = self.waiting.remove(id) {
                self.accept(id, request.call, ctx);
            }
        }
    }

    /// Puts records back into the active log; returns whether it took all of them. Records that it refuses go to
    /// quarantine or, failing that, to memory.
    fn requeue(&mut self, records: &[Record], ctx: &mut Ctx<'_, Self>) -> bool {
        // An earlier pass whose commit was aborted may already have re-queued some of them.
        let missing = |record: &&Record| !self.active.holds(record.id) && !self.quarantine.holds(record.id);
        let missing: Vec<Record> = records.iter().filter(missing).cloned().collect();
        let mut flushed = true;
        for batch in batches(&missing) {
            let place = self.store(batch, ctx);
            flushed &= place == Some(self.active.place);
            ctx.mark(mark!("edge.requeued", records = batch.len()));
            if place.is_none() {
                // They are still in staging, which the commit now keeps.
                for record in batch {
                    self.keep_in_memory(record.clone(), None, ctx);
                }
            }
        }
        flushed
    }
}

/// The records of the pass that were not delivered: reported as failed, or missing from the commit.
fn left_over(all: &[Record], commit: &Commit, ctx: &mut Ctx<'_, Buffer>) -> Vec<Record> {
    let delivered: BTreeSet<u64> = commit.delivered.iter().copied().collect();
    let failed: BTreeSet<u64> = commit.failed.iter().copied().collect();
    let rest: Vec<Record> = all.iter().filter(|record| !delivered.contains(&record.id)).cloned().collect();
    if delivered.len() + failed.len() != all.len() || !rest.iter().all(|record| failed.contains(&record.id)) {
        ctx.mark(mark!("edge.commit_inexact", yielded = all.len(), delivered = delivered.len(), failed = failed.len()));
    }
    rest
}
