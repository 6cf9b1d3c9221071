//! Delivery without a free byte: files that cannot be merged into staging stay as they are until all their records are
//! delivered.
//!
//! Such a file may end with a write whose sync failed, so the buffer confirms no record on the strength of it.

use super::Buffer;
use crate::message::{Place, Record};
use crate::storage::DIRECTORY;
use component::Ctx;
use contract::mark;
use log::{Failure, Name};
use std::collections::{BTreeMap, BTreeSet};

/// The name of these files in facts.
pub(super) const PLACE: &str = "stranded";

#[derive(Clone, Debug, Default)]
pub(super) struct Stranded {
    pub(super) files: Vec<Name>,
    /// The undelivered records of the files, by id.
    pub(super) records: BTreeMap<u64, Record>,
    /// Records that may be only in the page cache.
    pub(super) doubtful: BTreeSet<u64>,
}

impl Stranded {
    pub(super) fn add(&mut self, records: Vec<Record>) {
        for record in records {
            self.records.entry(record.id).or_insert(record);
        }
    }

    pub(super) fn place_of(&self, id: u64) -> Option<Place> {
        let place = if self.doubtful.contains(&id) { Place::Memory } else { Place::Staged };
        self.records.contains_key(&id).then_some(place)
    }
}

impl Buffer {
    /// Strands the files of all stores.
    pub(super) fn strand(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Failure> {
        assert!(self.gate.holder().is_none(), "no pass depends on staging");
        for store in [&mut self.staging, &mut self.quarantine, &mut self.active] {
            let records = store.read_back(&mut ctx.disk())?;
            let Some(file) = store.release(&mut ctx.disk()) else { continue };
            self.config.places.stored(PLACE, &records, ctx);
            self.config.places.removed(store.place, ctx);
            ctx.mark(mark!("edge.stranded", records = records.len()));
            self.stranded.files.push(file);
            self.stranded.add(records);
        }
        self.volatile.retain(|id, _| !self.stranded.records.contains_key(id));
        Ok(())
    }

    /// Forgets delivered records, and removes the files after the last one.
    pub(super) fn settle_stranded(&mut self, delivered: &[u64], ctx: &mut Ctx<'_, Self>) {
        for id in delivered {
            self.stranded.records.remove(id);
        }
        if self.stranded.files.is_empty() || !self.stranded.records.is_empty() {
            return;
        }
        self.config.places.removed(PLACE, ctx);
        // If a file stays or reappears, the next boot reads it again, and the ledger drops the duplicates.
        for file in std::mem::take(&mut self.stranded).files {
            if let Err(error) = self.staging.leftovers.unlink(file, &mut ctx.disk()) {
                ctx.mark(mark!("edge.unlink_failed", place = PLACE, error = error.to_string()));
            }
        }
        let _ = ctx.disk().sync_dir(DIRECTORY);
    }
}
