//! The state of the intake's planted defects. Nothing here is correct.

use super::event::Event;
use crate::wire::{Cid, Frame};
use std::collections::BTreeSet;

/// The records of all commits so far, in any account.
#[derive(Clone, Debug, Default)]
pub(super) struct SeenRecords(BTreeSet<Cid>);

impl SeenRecords {
    /// Whether the records of a commit came before. Notes them.
    pub(super) fn repeats(&mut self, event: &Event) -> bool {
        let Ok(Frame::Commit(event)) = Frame::decode(&event.message) else { return false };
        let mut records = event.ops.iter().filter_map(|op| op.cid).peekable();
        records.peek().is_some() && records.all(|record| !self.0.insert(record))
    }
}
