//! Takes snapshots without stopping requests.
//!
//! A small store is encoded at once. A large one is encoded a page at a time, and the next page only when the append process
//! has written the last, so requests and their writes get a turn between any two. It is also taken less often: only when
//! the log has grown as large, so the cost of a write does not depend on the size of the store.

use super::serving::Serving;
use super::{MemberV2, payload_max};
use crate::rcs::store::Encoder;
use crate::wal::SMALL_SNAPSHOT_BYTES;
use component::Ctx;
use contract::{Blob, mark};

/// What an entry costs in memory and at a start, beside its command, in bytes of a snapshot.
const ENTRY_BYTES: usize = 256;

/// When the next snapshot is taken, and how far it has come.
#[derive(Clone, Debug, Default)]
pub(super) struct Snapshots {
    /// Whether to take one after the entries that are being applied, at once, whatever its size.
    pub(super) due: bool,
    /// By how much the latest one is larger than a small one, in bytes.
    excess: usize,
    /// The size of the entries since then, in bytes.
    logged: usize,
    taking: Option<Taking>,
    /// The index of the latest one whose pages were written before it was complete.
    written_ahead: Option<u64>,
}

#[derive(Clone, Debug)]
struct Taking {
    index: u64,
    encoder: Encoder,
    pages: Vec<Blob>,
    /// Whether the last page is not durable yet.
    waits: bool,
}

/// A page for the append process.
pub(super) struct Page {
    /// The last entry that its snapshot covers.
    pub(super) index: u64,
    pub(super) number: u32,
    pub(super) data: Blob,
}

impl Snapshots {
    /// The state after a snapshot was installed.
    pub(super) fn after(&self, pages: &[Blob]) -> Snapshots {
        Snapshots { due: self.due, excess: excess(pages), ..Snapshots::default() }
    }

    pub(super) fn note_entry(&mut self, command_bytes: usize) {
        self.logged = self.logged.saturating_add(ENTRY_BYTES + command_bytes);
    }

    /// The page that was sent last of the snapshot up to `index` is durable.
    pub(super) fn note_staged(&mut self, index: u64) {
        if let Some(taking) = self.taking.as_mut().filter(|taking| taking.index == index) {
            taking.waits = false;
        }
    }

    /// Whether the append process has the pages of the snapshot up to `index`.
    pub(super) fn is_written(&self, index: u64) -> bool {
        self.written_ahead == Some(index)
    }
}

fn excess(pages: &[Blob]) -> usize {
    pages.iter().map(|page| page.len()).sum::<usize>().saturating_sub(SMALL_SNAPSHOT_BYTES)
}

impl Serving {
    /// Takes or starts a snapshot, if it is time.
    pub(super) fn take_snapshot(&mut self, ctx: &Ctx<'_, MemberV2>) {
        // A snapshot has no place for the first parts of a command.
        if self.reader.is_within_command() {
            return;
        }
        let (snapshots, due) = (&self.snapshots, self.snapshots.due);
        // The append process keeps one unfinished snapshot, so the previous one must be durable first.
        let is_busy = snapshots.taking.is_some() || (snapshots.excess > 0 && self.core.is_saving_snapshot());
        let is_time = self.applied >= self.core.snapshot_index() + self.config.snapshot_entries
            && snapshots.logged >= snapshots.excess;
        if !due && (is_busy || !is_time) {
            return;
        }
        if self.snapshots.taking.take().is_some() {
            self.store.unpin();
        }
        (self.snapshots.due, self.snapshots.logged) = (false, 0);
        let mut encoder = self.store.pin();
        if due || encoder.fill(&self.store, SMALL_SNAPSHOT_BYTES) || self.core.is_saving_snapshot() {
            let pages = encoder.rest(&self.store, self.page_bytes(ctx));
            self.finish_snapshot(self.applied, pages);
        } else {
            self.snapshots.taking = Some(Taking { index: self.applied, encoder, pages: Vec::new(), waits: false });
        }
    }

    /// Encodes the next page if it is its turn. After the last one, the snapshot replaces the log before it.
    pub(super) fn next_page(&mut self, ctx: &mut Ctx<'_, MemberV2>) -> Option<Page> {
        let mut taking = self.snapshots.taking.take_if(|taking| !taking.waits)?;
        let Some(data) = taking.encoder.page(&self.store, self.page_bytes(ctx)) else {
            ctx.mark(mark!("member.large_snapshot", pages = taking.pages.len(), entries = self.applied - taking.index));
            self.snapshots.written_ahead = Some(taking.index);
            self.finish_snapshot(taking.index, taking.pages);
            return None;
        };
        let page = Page { index: taking.index, number: taking.pages.len() as u32, data: data.clone() };
        taking.pages.push(data);
        self.snapshots.taking = Some(Taking { waits: true, ..taking });
        Some(page)
    }

    fn finish_snapshot(&mut self, index: u64, pages: Vec<Blob>) {
        self.store.unpin();
        self.snapshots.excess = excess(&pages);
        self.core.snapshot_taken(index, pages);
    }

    fn page_bytes(&self, ctx: &Ctx<'_, MemberV2>) -> usize {
        self.config.tuning.page_bytes.min(payload_max(ctx))
    }
}
