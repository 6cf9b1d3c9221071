//! The store's limits. The store has no context, so its owner passes them in.

use crate::segment::merged::MERGED_MAX;
use contract::{Actor, Context, limit};

/// Bytes after which a log begins another file.
const LOG_FILE_BYTES: u64 = 16 << 20;
/// Entries that the log of deletions may have beyond those of a checkpoint.
const SPARE_ENTRIES: u64 = 1_000;
/// Segments that one call checks, at most.
const CHECKS_MAX: usize = 8;
/// The most urgent marks in memory. Further ones wait on disk. The backfill has room of its own for half as many.
const MARKED_MAX: usize = 100_000;
/// Bytes of index files that stay in memory.
const INDEX_BYTES_MAX: usize = 512 << 20;
/// The most indexed segments whose manifests stay in memory.
const OPEN_SEGMENTS_MAX: usize = 64;
/// The rows of the table of accounts that one step indexes or merges, even if the stream is idle.
const STEP_ROWS: usize = 2_048;
/// A window is sealed once repairs have added this many bytes, because its last step takes longer with each record.
const WINDOW_REPAIR_BYTES: usize = 1 << 20;
/// The [work](crate::budget) of one step of maintenance.
const MAINTENANCE_WORK: usize = 1_000;
/// For each unit of that work, a shard keeps this many bytes in memory between steps. The last step writes them.
const BUFFERED_PER_UNIT: usize = 64;
/// Deleted paths that one pass over the segments keeps in memory.
const PATHS_MAX: usize = 16_000_000;
/// All runs of a table below this number of rows count as equally large.
const SMALL_ROWS: u64 = 1_024;
/// The size of a table's blocks. Each must hold several rows that name other blocks, or the tree would never end.
const BLOCK_BYTES: usize = 1_024;

/// The limits in this run. The default is that of production.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(super) file_bytes: u64,
    pub(super) spare_entries: u64,
    pub(super) checks_max: usize,
    pub(super) marked_max: usize,
    pub(super) index_bytes_max: usize,
    pub(super) open_max: usize,
    pub(super) step_rows: usize,
    pub(super) repair_bytes: usize,
    pub(super) step_work: usize,
    pub(super) merged_max: usize,
    pub(super) paths_max: usize,
    pub(super) small_rows: u64,
    pub(super) block_bytes: usize,
    /// Whether this start ignores the index, as if an earlier release had written the archive.
    pub(super) forgets_index: bool,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            file_bytes: LOG_FILE_BYTES,
            spare_entries: SPARE_ENTRIES,
            checks_max: CHECKS_MAX,
            marked_max: MARKED_MAX,
            index_bytes_max: INDEX_BYTES_MAX,
            open_max: OPEN_SEGMENTS_MAX,
            step_rows: STEP_ROWS,
            repair_bytes: WINDOW_REPAIR_BYTES,
            step_work: MAINTENANCE_WORK,
            merged_max: MERGED_MAX,
            paths_max: PATHS_MAX,
            small_rows: SMALL_ROWS,
            block_bytes: BLOCK_BYTES,
            forgets_index: false,
        }
    }
}

impl Limits {
    /// Lets a few rows make deep tables, and a few deletions several passes.
    #[cfg(test)]
    pub(super) fn small() -> Limits {
        Limits { paths_max: 2, small_rows: 4, block_bytes: 128, ..Limits::default() }
    }

    pub(super) fn buffered_max(&self) -> usize {
        self.step_work * BUFFERED_PER_UNIT
    }

    pub(crate) fn of<A: Actor>(ctx: &mut Context<'_, A>) -> Limits {
        Limits {
            file_bytes: limit!(ctx, LOG_FILE_BYTES, 2 << 10),
            spare_entries: limit!(ctx, SPARE_ENTRIES, 1),
            checks_max: limit!(ctx, CHECKS_MAX, 2),
            marked_max: limit!(ctx, MARKED_MAX, 2),
            index_bytes_max: limit!(ctx, INDEX_BYTES_MAX, 1 << 10),
            open_max: limit!(ctx, OPEN_SEGMENTS_MAX, 1),
            step_rows: limit!(ctx, STEP_ROWS, 2),
            repair_bytes: limit!(ctx, WINDOW_REPAIR_BYTES, 1 << 10),
            step_work: limit!(ctx, MAINTENANCE_WORK, 2),
            merged_max: limit!(ctx, MERGED_MAX, 2),
            paths_max: limit!(ctx, PATHS_MAX, 2),
            small_rows: limit!(ctx, SMALL_ROWS, 4),
            block_bytes: limit!(ctx, BLOCK_BYTES, 128),
            forgets_index: ctx.choose("archive.forget_index"),
        }
    }
}
