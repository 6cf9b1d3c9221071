//! Deals with damage to sealed files. The index can be rebuilt from the records, as far as those still exist.

use super::manifest::Manifest;
use super::run::{Entry, Reader};
use super::{Sealed, find, write_entries, write_run};
use crate::ledger::Ledger;
use component::Ctx;
use contract::{Disk, limit};
use log::Failure;
use std::cmp::Reverse;

/// A repair writes a run once it holds this many entries in memory.
const REPAIR_ENTRIES: usize = 1 << 20;

/// The outcome of a repair of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::ledger) enum Repair {
    /// All blocks were readable this time.
    Needless,
    /// The index is readable again, and lacks this many ids more than before.
    Done { forgotten: u64 },
    /// Nothing has changed, because this many ids have no other copy.
    Incomplete { missing: u64 },
}

impl Sealed {
    /// Gives up the unreadable records of one file, if `lsn` is among them.
    pub(in crate::ledger) fn skip_damage_at(&mut self, lsn: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
        if !(self.manifest.first..self.manifest.next()).contains(&lsn) || self.manifest.is_lost(lsn) {
            return Ok(());
        }
        let span = self.files.span(lsn, self.manifest.next());
        let rows = self.files.read(span.start, disk)?;
        let is_unreadable = |lsn: &u64| rows.binary_search_by_key(lsn, |row| row.0).is_err();
        if !is_unreadable(&lsn) {
            return Ok(());
        }
        let mut manifest = self.manifest.clone();
        for lost in (span.start.max(manifest.first)..span.end).filter(is_unreadable) {
            manifest.give_up(lost);
        }
        self.commit(manifest, disk)
    }

    /// Reads the index entries of the records whose files a trim at `lsn` would remove.
    pub(in crate::ledger) fn verify_ids_before(&mut self, lsn: u64, disk: &mut Disk<'_>) -> Result<(), Failure> {
        let mut entries = Vec::new();
        for first in Vec::from_iter(self.files.firsts.range(..lsn).copied()) {
            if self.files.span(first, self.manifest.next()).end <= lsn {
                entries.extend(self.files.read(first, disk)?.iter().map(|(lsn, row)| (row.record.id, *lsn)));
            }
        }
        entries.sort_unstable();
        // The largest run usually has the oldest records, and then no other is read.
        let mut readers = Vec::from_iter(&mut self.readers);
        readers.sort_by_key(|reader| Reverse(reader.run.entries));
        for reader in readers {
            entries = reader.lacking(&entries, 0..reader.run.blocks(), disk)?;
        }
        Ok(())
    }

    /// Replaces the damaged runs. This reads the whole ledger.
    pub(in crate::ledger) fn repair_index(
        &mut self,
        may_forget: bool,
        ctx: &mut Ctx<'_, Ledger>,
    ) -> Result<Repair, Failure> {
        if let Some(merge) = self.merge.take() {
            merge.close(&mut ctx.disk());
        }
        let mut manifest = Manifest { runs: Vec::new(), ..self.manifest.clone() };
        let salvaged = self.salvage(&mut manifest, ctx)?;
        if manifest == self.manifest {
            return Ok(Repair::Needless);
        }
        let mut readers = Vec::from_iter(manifest.runs.iter().copied().map(Reader::new));
        let rebuilt = self.reindex(&mut readers, &mut manifest, ctx);
        for reader in &mut readers {
            reader.close(&mut ctx.disk());
        }
        manifest.forgotten = manifest.records().saturating_sub(salvaged + rebuilt?);
        let missing = manifest.forgotten.saturating_sub(self.manifest.forgotten);
        if missing > 0 && !may_forget {
            self.remove_unused(&mut ctx.disk());
            return Ok(Repair::Incomplete { missing });
        }
        self.commit(manifest, &mut ctx.disk())?;
        Ok(Repair::Done { forgotten: missing })
    }

    /// Gives `manifest` the intact runs and the readable entries of the others. Returns the number of their ids.
    fn salvage(&mut self, manifest: &mut Manifest, ctx: &mut Ctx<'_, Ledger>) -> Result<u64, Failure> {
        let mut total = 0;
        for reader in &mut self.readers {
            let mut ids = 0;
            let count = |_, _: &mut Disk<'_>| {
                ids += 1;
                Ok(())
            };
            if visit(reader, manifest, &mut ctx.disk(), count)? {
                manifest.runs.push(reader.run);
                total += ids;
                continue;
            }
            let copy = write_run(ctx, |writer, disk| {
                visit(reader, manifest, disk, |entry, disk| writer.push(entry, disk)).map(drop)
            })?;
            manifest.runs.extend(copy);
            total += copy.map_or(0, |run| run.entries);
        }
        Ok(total)
    }

    /// Gives `manifest` runs for the records that `readers` lack. Returns the number of those.
    fn reindex(
        &mut self,
        readers: &mut [Reader],
        manifest: &mut Manifest,
        ctx: &mut Ctx<'_, Ledger>,
    ) -> Result<u64, Failure> {
        let mut total = 0;
        let mut entries = Vec::new();
        for first in self.files.firsts.clone() {
            for (lsn, row) in self.files.read(first, &mut ctx.disk())?.iter() {
                let id = row.record.id;
                if !manifest.is_lost(*lsn) && find(readers, manifest, id, &mut ctx.disk())?.is_none() {
                    entries.push((id, *lsn));
                    total += 1;
                }
            }
            if entries.len() >= limit!(ctx, REPAIR_ENTRIES, 1) {
                manifest.runs.extend(write_entries(std::mem::take(&mut entries), ctx)?);
            }
        }
        manifest.runs.extend(write_entries(entries, ctx)?);
        Ok(total)
    }
}

/// Passes on the readable entries of a run, except those of lost records. Returns whether the run is intact.
fn visit(
    reader: &mut Reader,
    manifest: &Manifest,
    disk: &mut Disk<'_>,
    mut each: impl FnMut(Entry, &mut Disk<'_>) -> Result<(), Failure>,
) -> Result<bool, Failure> {
    let mut is_intact = true;
    for number in 0..reader.run.blocks() {
        match reader.block(number, disk) {
            Err(Failure::Damaged { .. }) => is_intact = false,
            block => {
                for entry in block?.entries.into_iter().filter(|(_, lsn)| !manifest.is_lost(*lsn)) {
                    each(entry, disk)?;
                }
            }
        }
    }
    Ok(is_intact)
}
