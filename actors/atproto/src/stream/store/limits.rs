//! The store's limits. The store has no context, so its owner passes them in.

use contract::{Actor, Context, limit};

/// Bytes by which each merge advances per byte of a new run. Merges thus keep up, and none blocks the owner for long.
const PACE: u64 = 8;
/// The size from which a run begins another block.
const BLOCK_BYTES: usize = 4_096;
/// The largest index that stays in memory. It covers about 40 MB of rows.
const RESIDENT_BYTES: u64 = 512 << 10;
/// Index rows that a writer collects before it moves them to a scratch file.
const COLLECTED_MAX: usize = 10_000;

/// The limits in this run. The default is that of production. A run that was written under some can be read under any others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(super) pace: u64,
    pub(super) block_bytes: usize,
    pub(super) resident_bytes: u64,
    pub(super) collected_max: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { pace: PACE, block_bytes: BLOCK_BYTES, resident_bytes: RESIDENT_BYTES, collected_max: COLLECTED_MAX }
    }
}

impl Limits {
    pub(crate) fn of<A: Actor>(ctx: &mut Context<'_, A>) -> Limits {
        Limits {
            pace: limit!(ctx, PACE, 2),
            block_bytes: limit!(ctx, BLOCK_BYTES, 64),
            resident_bytes: limit!(ctx, RESIDENT_BYTES, 128),
            collected_max: limit!(ctx, COLLECTED_MAX, 2),
        }
    }
}
