//! Takes snapshots without stopping requests.
//!
//! A small store is encoded at once. A large one is encoded a page at a time, and the next page only when the append process
//! has written the last, so requests and their writes get a turn between any two. It is also taken less often: only when
//! the log has grown as large, so the cost of a write does not depend on the size of the store.

use super::serving::Serving;
use super::{Member, payload_max};
use crate::rcs::store::Encoder;
use crate::wal::small_snapshot_bytes;
use component::Ctx;
use contract::{Blob, mark};

/// The cost of an entry in memory and at a start, beside its command, in bytes of a snapshot.
const ENTRY_BYTES: usize = 256;

/// Pages grow beyond `page_bytes` to stay near this number.
const PAGES: usize = 1 << 15;

/// When the next snapshot is taken, and how far it has come.
#[derive(Clone, Debug, Default)]
pub(super) struct Snapshots {
    /// Whether to take a snapshot as soon as possible, however short the log is.
    pub(super) is_due: bool,
    /// By how much the latest snapshot is larger than a small one, in bytes.
    excess: usize,
    /// The size of the entries since then, in bytes.
    logged: usize,
    /// The size of the latest snapshot and of the entries that are kept behind it, in bytes.
    stored: usize,
    taking: Option<Taking>,
    /// The index of the latest snapshot whose pages were written before it was complete.
    written_ahead: Option<u64>,
}

#[derive(Clone, Debug)]
struct Taking {
    index: u64,
    encoder: Encoder,
    page_bytes: usize,
    pages: Vec<Blob>,
    /// Whether the last page is not durable yet.
    awaits_disk: bool,
}

/// A page for the append process.
pub(super) struct Page {
    /// The last entry that its snapshot covers.
    pub(super) index: u64,
    pub(super) number: u32,
    pub(super) data: Blob,
}

impl Snapshots {
    /// Drops the unfinished snapshot, because a newer one has arrived.
    pub(super) fn abandon(&mut self) {
        self.taking = None;
    }

    /// The approximate size of the latest snapshot and the log, in bytes.
    pub(super) fn bytes_on_disk(&self) -> usize {
        self.stored.saturating_add(self.logged)
    }

    /// How much of the unfinished snapshot is written, in bytes.
    pub(super) fn bytes_ahead(&self) -> usize {
        self.taking.as_ref().map_or(0, |taking| taking.pages.len() * taking.page_bytes)
    }

    pub(super) fn note_entry(&mut self, command_bytes: usize) {
        self.logged = self.logged.saturating_add(ENTRY_BYTES + command_bytes);
    }

    /// The page that was sent last of the snapshot up to `index` is durable.
    pub(super) fn note_staged(&mut self, index: u64) {
        if let Some(taking) = self.taking.as_mut().filter(|taking| taking.index == index) {
            taking.awaits_disk = false;
        }
    }

    /// Whether the append process has the pages of the snapshot up to `index`.
    pub(super) fn is_written(&self, index: u64) -> bool {
        self.written_ahead == Some(index)
    }
}

fn excess(pages: &[Blob], ctx: &mut Ctx<'_, Member>) -> usize {
    pages.iter().map(|page| page.len()).sum::<usize>().saturating_sub(small_snapshot_bytes(ctx))
}

impl Serving {
    pub(super) fn note_installed(&mut self, pages: &[Blob], ctx: &mut Ctx<'_, Member>) {
        let stored = self.store.bytes() + self.raft.covered_bytes();
        self.snapshots =
            Snapshots { is_due: self.snapshots.is_due, excess: excess(pages, ctx), stored, ..Snapshots::default() };
    }

    /// Takes or starts a snapshot, if it is time.
    pub(super) fn take_snapshot(&mut self, ctx: &mut Ctx<'_, Member>) {
        // A snapshot has no place for the first parts or slices of a command.
        if self.reader.is_within_command() || self.store.is_unfinished() || self.backlog.is_loading() {
            return;
        }
        // An unfinished snapshot may be older than the entry that made a new one due.
        if self.snapshots.is_due && self.snapshots.taking.take().is_some() {
            self.store.unpin();
        }
        // The append process keeps one unfinished snapshot, so the previous one must be durable first.
        let is_saving = self.raft.is_saving_snapshot();
        let small_bytes = small_snapshot_bytes(ctx);
        let is_small = self.snapshots.excess == 0 && self.store.bytes() <= small_bytes;
        let is_busy = self.snapshots.taking.is_some() || self.store.needs_sweep() || (is_saving && !is_small);
        if is_busy || !self.wants_snapshot() || !self.has_room_for_snapshot(ctx) {
            return;
        }
        self.snapshots.is_due = false;
        self.snapshots.logged = 0;
        self.space.note_snapshot();
        self.snapshots.stored = self.store.bytes();
        let page_bytes = self.config.tuning.page_bytes.max(self.store.bytes() / PAGES).min(payload_max(ctx));
        let index = self.applied;
        let mut encoder = self.store.pin();
        if encoder.fill(&self.store, small_bytes) || is_saving {
            let pages = encoder.rest(&self.store, page_bytes);
            self.finish_snapshot(index, pages, ctx);
        } else {
            self.snapshots.taking = Some(Taking { index, encoder, page_bytes, pages: Vec::new(), awaits_disk: false });
        }
    }

    fn wants_snapshot(&self) -> bool {
        let Snapshots { is_due, excess, logged, .. } = self.snapshots;
        let entries = self.applied.saturating_sub(self.raft.snapshot_index());
        // Replacing large files stalls a disk. If members do it at different times, the others keep committing.
        let threshold = excess + excess / 5 * (self.config.me as usize % 5);
        let is_time = entries >= self.config.snapshot_entries && logged >= threshold;
        entries > 0 && (is_due || is_time || self.snapshot_frees_space())
    }

    /// Encodes the next page if it is its turn. After the last one, the snapshot replaces the log before it.
    pub(super) fn next_page(&mut self, ctx: &mut Ctx<'_, Member>) -> Option<Page> {
        let mut taking = self.snapshots.taking.take_if(|taking| !taking.awaits_disk)?;
        let Some(data) = taking.encoder.page(&self.store, taking.page_bytes) else {
            ctx.mark(mark!("member.large_snapshot", pages = taking.pages.len(), entries = self.applied - taking.index));
            self.snapshots.written_ahead = Some(taking.index);
            self.finish_snapshot(taking.index, taking.pages, ctx);
            return None;
        };
        let page = Page { index: taking.index, number: taking.pages.len() as u32, data: data.clone() };
        taking.pages.push(data);
        self.snapshots.taking = Some(Taking { awaits_disk: true, ..taking });
        Some(page)
    }

    fn finish_snapshot(&mut self, index: u64, pages: Vec<Blob>, ctx: &mut Ctx<'_, Member>) {
        self.store.unpin();
        self.snapshots.excess = excess(&pages, ctx);
        let keep = self.config.tuning.keep_entries;
        let fits = self.space.can_keep_log(self.raft.bytes_after(index.saturating_sub(keep)));
        self.raft.compact(index, pages, if fits { keep } else { 0 });
        self.snapshots.stored += self.raft.covered_bytes();
    }
}
