//! The first phase of a pass: collects the recent records in one durable staging file, then hands them out in pages,
//! along with one file of the backlog.

use super::{Buffer, Volatile, planted};
use crate::gate::Entry;
use crate::message::{Drain, Page, Record};
use crate::places::Places;
use crate::planted::Defect;
use crate::storage::{DIRECTORY, Store, fitting};
use component::{Call, Ctx};
use contract::{DiskError, Halt, mark};
use log::Failure;
use std::collections::BTreeSet;

/// A pass yields at most this many stranded records, so that its ids fit into one message.
const STRANDED_PER_PASS: usize = 16_384;

impl Buffer {
    /// Returns the requested page if the worker's pass holds the gate.
    pub(super) fn on_drain(
        &mut self,
        call: Call<Drain>,
        question: Drain,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<Option<Page>, Halt> {
        let from = match question {
            Drain::Open => self.open(call, ctx)?.then_some(0),
            Drain::Turn { pass, from } => {
                let held = self.gate.held(pass, call.from, ctx.now()).is_some();
                if !held {
                    ctx.mark(mark!("edge.stale_page", pass = pass.number));
                }
                held.then_some(from)
            }
        };
        Ok(from.and_then(|from| self.page(from)))
    }

    /// Opens a pass for `call` if possible; returns whether `call` has an open pass.
    fn open(&mut self, call: Call<Drain>, ctx: &mut Ctx<'_, Self>) -> Result<bool, Halt> {
        match self.gate.enter(call.from, call.id, ctx.now()) {
            Entry::Again => return Ok(true),
            Entry::Busy => {
                ctx.mark(mark!("edge.gate_busy"));
                return Ok(false);
            }
            Entry::TakenOver(pass) => ctx.mark(mark!("edge.gate_taken_over", pass = pass.number)),
            Entry::Free => {}
        }
        assert!(self.gate.holder().is_none(), "whoever is let in finds the gate free");
        self.nudged = false;
        match self.collect(ctx) {
            Ok(records) if records.is_empty() => Ok(false),
            Ok(records) => {
                self.gate.open(call.from, call.id, records, ctx.now());
                Ok(true)
            }
            Err(Failure::Refused(error)) => {
                ctx.mark(mark!("edge.drain_refused", error = error.to_string()));
                Ok(false)
            }
            // The state of the disk is unknown: halt, so that the next boot reads it back.
            Err(failure) => Err(failure.into()),
        }
    }

    /// Returns the current pass's page from index `from` on; an index beyond the end gives an empty last page.
    fn page(&self, from: u64) -> Option<Page> {
        let pass = self.gate.holder()?;
        let start = usize::try_from(from).unwrap_or(usize::MAX).min(pass.records.len());
        let rest = &pass.records[start..];
        let count = fitting(rest, self.config.batch_bytes).min(self.config.batch_records);
        let end = start + count;
        let next = (end < pass.records.len()).then_some(end as u64);
        assert!(next.is_none_or(|next| next > from), "each page goes forward");
        Some(Page { pass: pass.id, records: rest[..count].to_vec(), next })
    }

    /// The records of a new pass.
    fn collect(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<Vec<Record>, Failure> {
        self.remove_leftovers(ctx);
        self.spill_oversized(ctx);
        let may_strand = !self.config.planted.has(Defect::NeedsSpaceToDeliver);
        let mut records = match self.prepare(ctx) {
            Err(Failure::Refused(DiskError::NoSpace | DiskError::ReadOnly)) if may_strand => {
                self.strand(ctx)?;
                Vec::new()
            }
            staged => staged?,
        };
        let staged = records.len();
        records.extend(self.stranded.records.values().take(STRANDED_PER_PASS).cloned());
        self.advance_backlog(ctx)?;
        records.extend(self.backlog.next_records(&self.config.places, ctx)?);
        if self.is_cordoned() {
            let room = self.config.records_max.saturating_sub(records.len());
            for record in self.waiting.records().take(room) {
                records.push(Record { taken_at: ctx.wall(), ..record.clone() });
            }
        }
        Ok(if records.len() == staged { records } else { unique(records) })
    }

    fn remove_leftovers(&mut self, ctx: &mut Ctx<'_, Self>) {
        for store in [&mut self.active, &mut self.quarantine, &mut self.staging] {
            store.leftovers.retry(&mut ctx.disk());
        }
        self.backlog.leftovers.retry(&mut ctx.disk());
    }

    /// Moves everything into staging, durably, and reads back the records that the pass yields.
    fn prepare(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<Vec<Record>, Failure> {
        if self.active.exists() && self.active.ids().is_empty() {
            discard(&mut self.active, &self.config.places, ctx);
        }
        let active_missing = !self.active.exists();
        if self.config.planted.has(Defect::OverwritesStaging) {
            planted::rotate_over_staging(self, ctx)?;
        } else if self.staging.exists() {
            ctx.mark(mark!("edge.staging_resumed", records = self.staging.ids().len()));
        } else if !active_missing {
            self.rotate(ctx)?;
        }
        if active_missing && self.config.planted.has(Defect::YieldsFromMemory) {
            return planted::yield_from_memory(self, ctx);
        }
        let volatile: Vec<Record> = self.volatile.values().map(|volatile| volatile.record.clone()).collect();
        if !volatile.is_empty() || self.quarantine.exists() || !self.active.is_sound() {
            self.consolidate(volatile, ctx)?;
        }
        let records = self.staging.read_back(&mut ctx.disk())?;
        // Staging now has the volatile records durably, so their clients get their acknowledgements.
        for (id, Volatile { call, .. }) in std::mem::take(&mut self.volatile) {
            if let Some(call) = call {
                self.accept(id, call, ctx);
            }
        }
        assert!(self.volatile.is_empty(), "nothing is yielded while anything is volatile");
        Ok(records)
    }

    /// Renames the active log to staging.
    pub(super) fn rotate(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        assert!(self.active.exists(), "there is something to rotate");
        self.active.rename_to(&mut self.staging, &mut ctx.disk()).map_err(|error| self.rename_failure(error))?;
        self.config.places.moved(self.active.place, self.staging.place, ctx);
        ctx.disk().sync_dir(DIRECTORY).map_err(Failure::Unknown)?;
        assert!(!self.active.exists() && self.staging.exists(), "the active log is staging now");
        Ok(())
    }

    /// Writes staging, quarantine, an unusable active log and `volatile` to one new staging file. Each source stays
    /// until that file and its name are durable. Duplicate records are kept once.
    pub(super) fn consolidate(&mut self, volatile: Vec<Record>, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        let takes_active = !self.active.is_sound();
        let mut all = self.staging.read_back(&mut ctx.disk())?;
        if takes_active {
            all.extend(self.active.read_back(&mut ctx.disk())?);
        }
        all.extend(self.quarantine.read_back(&mut ctx.disk())?);
        all.extend(volatile);
        let merged = unique(all);
        if !merged.is_empty() {
            self.staging.replace(&merged, &mut self.names, &mut ctx.disk())?;
            self.config.places.stored(self.staging.place, &merged, ctx);
        }
        assert!(merged.iter().all(|record| self.staging.holds(record.id)), "all of it is in staging now");
        if takes_active {
            discard(&mut self.active, &self.config.places, ctx);
        }
        if self.quarantine.exists() {
            discard(&mut self.quarantine, &self.config.places, ctx);
        }
        Ok(())
    }

    /// After `NoSpace` or `ReadOnly` a rename changed nothing; after any other error it may have taken effect.
    fn rename_failure(&self, error: DiskError) -> Failure {
        match error {
            DiskError::NoSpace | DiskError::ReadOnly => Failure::Refused(error),
            _ if self.config.planted.has(Defect::TrustsRenameError) => Failure::Refused(error),
            other => Failure::Unknown(other),
        }
    }
}

/// Removes a file whose records, if any, are all elsewhere. The fact precedes the unlink, so that must already be true.
pub(super) fn discard(store: &mut Store, places: &Places, ctx: &mut Ctx<'_, Buffer>) {
    places.removed(store.place, ctx);
    if let Err(error) = store.remove(&mut ctx.disk()) {
        // If the file stays, the next boot reads it again, and the ledger drops the duplicates.
        ctx.mark(mark!("edge.unlink_failed", place = store.place, error = error.to_string()));
    }
    assert!(!store.exists(), "a discarded file is made anew");
}

/// Removes duplicate ids, keeping the first record of each, in order.
pub(super) fn unique(records: Vec<Record>) -> Vec<Record> {
    let mut seen = BTreeSet::new();
    records.into_iter().filter(|record| seen.insert(record.id)).collect()
}
