//! Tracks what is durable, and holds back messages that depend on what is not.
//!
//! Terms and votes are durable before any message of their term is sent. Entries are durable before a follower
//! acknowledges them and before a leader counts its own copy (Raft, figure 2). Messages that need only the term do not
//! wait for entries, so heartbeats and their replies continue while a sync of entries hangs.

use super::core::{Raft, Role};
use super::effect::{Effect, Io};
use super::types::{Body, Hard, MemberId, Snapshot, Write};
use crate::planted::Defect;
use std::collections::VecDeque;

/// How many messages may wait for a write. Beyond that the oldest are dropped, as if the network had lost them.
const HELD_MAX: usize = 256;

/// Tracks writes, and the messages that wait for them.
#[derive(Clone, Debug, Default)]
pub(super) struct Durable {
    /// The log up to this index is durable.
    pub(super) index: u64,
    /// Entries up to this index have been put into a write.
    submitted: u64,
    /// The term, vote and claim in the last write.
    hard: Hard,
    /// The number of the first write that contained them.
    hard_seq: u64,
    /// Whether a snapshot waits to be written.
    snapshot: bool,
    /// The number of the last write with a snapshot.
    snapshot_seq: u64,
    /// The next write's number.
    next_seq: u64,
    /// Writes up to this number are durable.
    saved: u64,
    /// Oldest first.
    writes: VecDeque<PendingWrite>,
    held: VecDeque<HeldMessage>,
}

/// A write that the disk has not confirmed.
#[derive(Clone, Debug)]
struct PendingWrite {
    seq: u64,
    /// After this write, the log is durable up to here.
    last_index: u64,
}

/// A message that is sent once write `seq` is durable.
#[derive(Clone, Debug)]
struct HeldMessage {
    seq: u64,
    to: MemberId,
    term: u64,
    body: Body,
}

impl Durable {
    /// Everything that was read back is durable; the writes of a session are numbered from 1.
    pub(super) fn new(hard: Hard, last_index: u64) -> Self {
        Durable { index: last_index, submitted: last_index, hard, next_seq: 1, ..Durable::default() }
    }

    /// The log was truncated from `index` on: what was written of those entries no longer counts.
    pub(super) fn truncated(&mut self, index: u64) {
        let last = index - 1;
        self.index = self.index.min(last);
        self.submitted = self.submitted.min(last);
        // Writes in flight carry the old entries. Their completion must not count for new ones at the same indexes.
        for write in &mut self.writes {
            write.last_index = write.last_index.min(last);
        }
    }

    /// A snapshot of this log must be written. Entries before `first` are dropped. If a slow disk has not written some
    /// of them yet, the snapshot replaces them.
    pub(super) fn compacted(&mut self, first: u64) {
        assert!(first > 0, "indices begin with 1");
        self.submitted = self.submitted.max(first - 1);
        self.snapshot = true;
    }

    /// The log was replaced by a snapshot, which the next write contains.
    pub(super) fn restored(&mut self, index: u64) {
        self.truncated(1);
        self.submitted = index;
        self.snapshot = true;
    }
}

impl Raft {
    /// The next write, with its number and the snapshot if there is a new one; `None` if everything has been written.
    pub fn next_write(&mut self) -> Option<(u64, Write, Option<Snapshot>)> {
        let last = self.log.last().index;
        let durable = &mut self.durable;
        if durable.hard == self.hard && durable.submitted == last && !durable.snapshot {
            return None;
        }
        let seq = durable.next_seq;
        durable.next_seq += 1;
        let mut write = Write { hard: self.hard, keep_from: self.log.first(), ..Write::default() };
        if durable.hard != self.hard {
            durable.hard = self.hard;
            durable.hard_seq = seq;
        }
        if durable.submitted < last {
            write.entries = self.log.slice(durable.submitted + 1, usize::MAX, self.tuning.append_bytes);
            durable.submitted += write.entries.len() as u64;
        }
        let snapshot = std::mem::take(&mut durable.snapshot).then(|| self.log.snapshot.clone());
        if let Some(snapshot) = &snapshot {
            write.snapshot = Some((snapshot.meta.clone(), snapshot.pages.len() as u32));
            durable.snapshot_seq = seq;
        }
        assert!(durable.submitted <= last, "only entries of the log are written");
        durable.writes.push_back(PendingWrite { seq, last_index: durable.submitted });
        Some((seq, write, snapshot))
    }

    /// The number of writes that are not durable yet.
    pub fn writes_on_their_way(&self) -> usize {
        self.durable.writes.len()
    }

    /// Whether the latest snapshot is not durable yet.
    pub(crate) fn is_saving_snapshot(&self) -> bool {
        self.durable.snapshot || self.durable.saved < self.durable.snapshot_seq
    }

    /// Every write up to `seq` is durable.
    pub fn saved(&mut self, seq: u64, io: &mut Io<'_>) {
        let durable = &mut self.durable;
        assert!(seq < durable.next_seq, "only what was written is durable");
        durable.saved = durable.saved.max(seq);
        while let Some(write) = durable.writes.pop_front_if(|write| write.seq <= seq) {
            assert!(write.seq <= durable.saved, "writes become durable in their order");
            durable.index = durable.index.max(write.last_index);
        }
        self.note_progress(io.now);
        self.send_held(io);
        self.count_own_vote(io);
        self.settle_claim(io);
        match self.role {
            Role::Leader(_) => self.advance_commit(io),
            _ => self.acknowledge_durable(io),
        }
    }

    /// Whether this member's term and vote are durable.
    pub(super) fn hard_is_durable(&self) -> bool {
        self.durable.hard == self.hard && self.durable.saved >= self.durable.hard_seq
    }

    /// Sends a message of the current term as soon as this member's term and vote are durable.
    pub(super) fn send(&mut self, to: MemberId, body: Body, io: &mut Io<'_>) {
        self.send_in_term(to, self.hard.term, body, io);
    }

    /// Like [`Raft::send`], for pre-votes, which name a future term.
    pub(super) fn send_in_term(&mut self, to: MemberId, term: u64, body: Body, io: &mut Io<'_>) {
        assert!(to != self.me, "a member sends itself nothing");
        if self.planted.has(Defect::VoteBeforeSync) && matches!(body, Body::VoteReply { .. }) {
            return io.effects.push(Effect::Send { to, term, body });
        }
        if self.hard_is_durable() {
            return io.effects.push(Effect::Send { to, term, body });
        }
        let durable = &mut self.durable;
        // If no write has the current term and vote yet, the next one will.
        let seq = if durable.hard == self.hard { durable.hard_seq } else { durable.next_seq };
        durable.held.push_back(HeldMessage { seq, to, term, body });
        if durable.held.len() > HELD_MAX {
            durable.held.pop_front();
        }
    }

    fn send_held(&mut self, io: &mut Io<'_>) {
        let durable = &mut self.durable;
        while let Some(HeldMessage { to, term, body, .. }) = durable.held.pop_front_if(|held| held.seq <= durable.saved)
        {
            // The term may have risen while the message waited, which makes it obsolete.
            if term >= self.hard.term {
                io.effects.push(Effect::Send { to, term, body });
            }
        }
    }

    /// Drops the claim once the durable log is at least as up to date as what was lost.
    pub(super) fn settle_claim(&mut self, io: &mut Io<'_>) {
        let Some(claim) = self.hard.claim else { return };
        if self.log.position(self.durable.index).is_some_and(|durable_end| durable_end >= claim) {
            self.hard.claim = None;
            io.mark(contract::mark!("raft.claim_settled"));
        }
    }
}
