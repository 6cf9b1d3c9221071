//! The store's limits. The store has no context, so its owner passes them in.

use contract::{Actor, Context, limit};

/// Bytes after which a log begins another file.
const LOG_FILE_BYTES: u64 = 16 << 20;
/// Entries that the log of deletions may have beyond those of a checkpoint.
const SPARE_ENTRIES: u64 = 1_000;
/// Segments that one call checks, at most.
const CHECKS_MAX: usize = 8;
/// Marked accounts that are active, at most. A survey finds the others later.
const MARKED_MAX: usize = 100_000;
/// Bytes of index files that stay in memory.
const INDEX_BYTES_MAX: usize = 512 << 20;

/// The limits in this run. The default is that of production.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(super) file_bytes: u64,
    pub(super) spare_entries: u64,
    pub(super) checks_max: usize,
    pub(super) marked_max: usize,
    pub(super) index_bytes_max: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            file_bytes: LOG_FILE_BYTES,
            spare_entries: SPARE_ENTRIES,
            checks_max: CHECKS_MAX,
            marked_max: MARKED_MAX,
            index_bytes_max: INDEX_BYTES_MAX,
        }
    }
}

impl Limits {
    pub(crate) fn of<A: Actor>(ctx: &mut Context<'_, A>) -> Limits {
        Limits {
            file_bytes: limit!(ctx, LOG_FILE_BYTES, 2 << 10),
            spare_entries: limit!(ctx, SPARE_ENTRIES, 1),
            checks_max: limit!(ctx, CHECKS_MAX, 2),
            // Half of the room is for urgent marks, and a mark in the other half must not crowd it by itself.
            marked_max: limit!(ctx, MARKED_MAX, 4),
            index_bytes_max: limit!(ctx, INDEX_BYTES_MAX, 1 << 10),
        }
    }
}
