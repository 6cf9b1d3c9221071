//! The code and state of Raft's planted defects. Nothing here is correct.

use super::core::Raft;
use super::effect::{Effect, Io};
use super::progress::LeaderState;
use super::types::MemberId;
use std::collections::BTreeMap;

/// Commits what a majority has, also if it is an entry of an earlier term.
pub(super) fn commit_any_term(raft: &mut Raft, index: u64, io: &mut Io<'_>) {
    if index > raft.commit_index {
        raft.commit_to(index, io);
        raft.replicate_all(io);
        raft.leave_if_removed(io);
    }
}

/// Lets the state machine answer with whatever it has applied.
pub(super) fn read_at_once(context: u64, io: &mut Io<'_>) {
    io.effects.push(Effect::ReadAt { context, index: 0 });
}

/// The highest round that each other member has answered in this member's earlier leaderships.
#[derive(Clone, Debug, Default)]
pub(super) struct OldAnswers(BTreeMap<MemberId, u64>);

impl OldAnswers {
    pub(super) fn keep(&mut self, ended: &LeaderState) {
        for (member, progress) in &ended.progress {
            let answered = self.0.entry(*member).or_default();
            *answered = progress.round.max(*answered);
        }
    }

    pub(super) fn confirm(&self, member: MemberId, round: u64) -> bool {
        self.0.get(&member).is_some_and(|answered| *answered >= round)
    }
}
