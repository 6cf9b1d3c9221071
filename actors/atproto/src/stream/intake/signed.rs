//! The common fields of `#commit` and `#sync`.

use crate::identity::syntax::Tid;
use crate::wire::{Blocks, Cid, Frame};

/// The common fields of `#commit` and `#sync`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Signed {
    pub(super) is_sync: bool,
    pub(super) rev: Tid,
    pub(super) commit: Cid,
    /// Whether it names an earlier revision.
    pub(super) has_since: bool,
    pub(super) prev: Option<Cid>,
}

impl Signed {
    /// `None` if it is neither, or its revision is invalid.
    pub(super) fn of(frame: &Frame<'_>) -> Option<Signed> {
        let (rev, commit, has_since, prev) = match frame {
            Frame::Commit(event) => (event.rev, event.commit, event.since.is_some(), event.prev_data),
            Frame::Sync(event) => {
                let blocks = Blocks::read(event.blocks).ok()?;
                let commit = blocks.root();
                blocks.get(&commit)?;
                (event.rev, commit, false, None)
            }
            _ => return None,
        };
        Some(Signed { is_sync: matches!(frame, Frame::Sync(_)), rev: Tid::parse(rev).ok()?, commit, has_since, prev })
    }
}
