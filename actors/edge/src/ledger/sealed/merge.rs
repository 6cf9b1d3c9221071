//! Merges runs of similar size, so that their number grows only with the logarithm of the ledger's length.
//!
//! A merge advances in short steps between appends. A restart abandons it, and it then begins again.

use super::manifest::Manifest;
use super::run::{ENTRY_BYTES, Entry, Reader, Run, Writer};
use super::{Sealed, create_run};
use crate::ledger::Ledger;
use crate::planted::Defect;
use component::Ctx;
use contract::{Disk, limit, mark};
use log::{Failure, Reserve};
use std::collections::VecDeque;

/// A step merges this many entries. That is 32 times the largest append, so merges keep up with any load.
const MERGE_STEP_ENTRIES: usize = 32_768;

#[derive(Clone, Debug)]
pub(super) struct Merge {
    sources: [Source; 2],
    writer: Writer,
}

#[derive(Clone, Debug)]
struct Source {
    reader: Reader,
    next_block: u64,
    entries: VecDeque<Entry>,
}

impl Sealed {
    /// Takes one step of a merge. Returns false if none is due, or if the disk has no room for it.
    pub(in crate::ledger) fn merge_step(&mut self, ctx: &mut Ctx<'_, Ledger>) -> Result<bool, Failure> {
        if self.merge.is_none() {
            self.merge = Merge::begin(&self.manifest, ctx)?;
        }
        let Some(mut merge) = self.merge.take() else { return Ok(false) };
        let mut is_complete = merge.advance(limit!(ctx, MERGE_STEP_ENTRIES, 4), &self.manifest, &mut ctx.disk());
        // A sync in each step keeps the last one short.
        if !self.planted.has(Defect::MergeNotSynced) {
            is_complete = is_complete.and_then(|it| merge.writer.sync(&mut ctx.disk()).map(|()| it));
        }
        if is_complete == Ok(false) {
            self.merge = Some(merge);
            return Ok(true);
        }
        let mut manifest = self.manifest.clone();
        manifest.runs.retain(|run| merge.sources.iter().all(|source| source.reader.run != *run));
        let merged = merge.close(&mut ctx.disk());
        is_complete?;
        manifest.runs.extend((merged.entries > 0).then_some(merged));
        self.commit(manifest, &mut ctx.disk())?;
        ctx.mark(mark!("edge.ledger_index_merged", records = merged.entries));
        Ok(true)
    }
}

impl Merge {
    /// Chooses the two smallest runs whose sizes differ by less than a factor of two.
    fn begin(manifest: &Manifest, ctx: &mut Ctx<'_, Ledger>) -> Result<Option<Merge>, Failure> {
        let mut runs = manifest.runs.clone();
        runs.sort_by_key(|run| run.entries);
        let Some(&[small, large]) = runs.windows(2).find(|pair| pair[1].entries < 2 * pair[0].entries) else {
            return Ok(None);
        };
        // The margin leaves room for the appends that drive the merge to its end.
        if Reserve::room(&mut ctx.disk()) < 2 * ENTRY_BYTES * (small.entries + large.entries) {
            return Ok(None);
        }
        let source = |run| Source { reader: Reader::new(run), next_block: 0, entries: VecDeque::new() };
        Ok(Some(Merge { sources: [small, large].map(source), writer: create_run(ctx)? }))
    }

    pub(super) fn output(&self) -> Run {
        self.writer.run
    }

    pub(super) fn close(self, disk: &mut Disk<'_>) -> Run {
        for mut source in self.sources {
            source.reader.close(disk);
        }
        self.writer.close(disk)
    }

    /// Returns whether both sources are exhausted.
    fn advance(&mut self, entries: usize, manifest: &Manifest, disk: &mut Disk<'_>) -> Result<bool, Failure> {
        let [left, right] = &mut self.sources;
        for _ in 0..entries {
            let lowest = match (left.peek(disk)?, right.peek(disk)?) {
                (Some(one), Some(other)) if other < one => right.entries.pop_front(),
                (Some(_), _) => left.entries.pop_front(),
                (None, _) => right.entries.pop_front(),
            };
            match lowest {
                None => return self.writer.finish(disk).map(|()| true),
                Some((_, lsn)) if manifest.is_lost(lsn) => {}
                Some(entry) => self.writer.push(entry, disk)?,
            }
        }
        Ok(false)
    }
}

impl Source {
    fn peek(&mut self, disk: &mut Disk<'_>) -> Result<Option<Entry>, Failure> {
        if self.entries.is_empty() && self.next_block < self.reader.run.blocks() {
            self.entries = self.reader.block(self.next_block, disk)?.entries.into();
            self.next_block += 1;
        }
        Ok(self.entries.front().copied())
    }
}
