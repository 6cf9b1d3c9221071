//! Does long work on the store in slices, so that heartbeats and replication get a turn between any two.
//!
//! That covers large deletes, long runs of committed entries, compactions, and loading a snapshot.

use super::Member;
use crate::raft::{Entry, Position, Snapshot};
use crate::rcs::store::{Loader, SLICE};
use crate::rcs::{Command, Store};
use component::Ctx;
use contract::{Time, limit};
use std::collections::VecDeque;

/// With this slice, the small stores of simulated runs take several too.
const SMALL_SLICE: usize = 16;

/// The store's outstanding work, in the order of the fields.
#[derive(Clone, Debug, Default)]
pub(super) struct Backlog {
    pub(super) loading: Option<Loading>,
    pub(super) unfinished: Option<Unfinished>,
    pub(super) entries: VecDeque<Entry>,
    /// The store that a snapshot has replaced, until it is freed.
    pub(super) replaced: Option<Store>,
    /// When the next slice is due.
    pub(super) resume_at: Option<Time>,
}

#[derive(Clone, Debug)]
pub(super) struct Loading {
    pub(super) snapshot: Snapshot,
    pub(super) loader: Loader,
}

/// A command that is partly applied.
#[derive(Clone, Debug)]
pub(super) struct Unfinished {
    pub(super) at: Position,
    pub(super) command: Command,
}

impl Backlog {
    pub(super) fn is_loading(&self) -> bool {
        self.loading.is_some()
    }

    /// Whether the store lacks something that is committed.
    pub(super) fn is_behind(&self) -> bool {
        self.is_loading() || self.unfinished.is_some() || !self.entries.is_empty()
    }
}

/// The number of keys in the next slice of work that may be long.
pub(super) fn slice(ctx: &mut Ctx<'_, Member>) -> usize {
    if ctx.choose("member.small_slice") { SMALL_SLICE } else { full_slice(ctx) }
}

/// The number of keys that one turn may work on.
pub(super) fn full_slice(ctx: &mut Ctx<'_, Member>) -> usize {
    limit!(ctx, SLICE, 4)
}
