//! Linearizable reads without a log entry (thesis, section 6.4): ReadIndex and leases.
//!
//! A leader may have been deposed without knowing it. So it notes its commit index, and then waits until a majority
//! replies to a new round of heartbeats. No later leader can have committed anything before that round began.

use super::core::{Raft, Role};
use super::effect::{Effect, Io};
use super::planted;
use super::progress::PendingRead;
use super::types::{Body, MemberId};
use crate::planted::Defect;
use contract::time::nanos;
use contract::{Duration, Time, mark};

impl Raft {
    /// Finds out from which index on the state machine can answer a read. `context` must never be reused, not even
    /// after a restart: a late reply to another read must not be taken for this one's. Ends with [`Effect::ReadAt`],
    /// [`Effect::ReadLost`] or [`Raft::forget_read`].
    pub fn read(&mut self, context: u64, io: &mut Io<'_>) {
        if self.planted.has(Defect::UnconfirmedReads) {
            return planted::read_at_once(context, io);
        }
        match (&self.role, self.leader) {
            (Role::Leader(_), _) => self.queue_read(context, None, io),
            (_, Some(leader)) => {
                self.follower.reads.insert(context);
                self.send(leader, Body::ReadIndex { context }, io);
            }
            _ => io.effects.push(Effect::ReadLost { context }),
        }
    }

    /// The caller no longer waits for this read.
    pub fn forget_read(&mut self, context: u64) {
        self.follower.reads.remove(&context);
        if let Role::Leader(leadership) = &mut self.role {
            leadership.reads.retain(|read| read.context != context || read.follower.is_some());
        }
    }

    fn queue_read(&mut self, context: u64, follower: Option<MemberId>, io: &mut Io<'_>) {
        let leased = self.has_lease(io.now);
        let Role::Leader(leadership) = &mut self.role else { return };
        // Everything that was committed in earlier terms is before this term's first entry.
        let read = PendingRead { context, follower, index: self.commit_index.max(leadership.term_start), round: None };
        if leased {
            assert!(self.tuning.lease_reads, "lease reads rely on clocks, so they are opt-in");
            assert!(!leadership.handed_over, "a successor does not wait for the lease to end");
            io.mark(mark!("raft.lease_read"));
            return self.finish_read(read, io);
        }
        // Reads that arrive during a round share the next one.
        let idle = leadership.reads.is_empty();
        leadership.reads.push_back(read);
        if idle {
            self.begin_round(io);
        }
    }

    /// Whether no other member can lead yet. A majority has promised not to vote for a while, counted from when it was
    /// asked and shortened by the possible clock drift.
    fn has_lease(&self, now: Time) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        if !self.tuning.lease_reads || leadership.handed_over {
            return false;
        }
        let asked_at = |voter: MemberId| if voter == self.me { now } else { leadership.progress[&voter].round_at };
        let Some(since) = self.configuration().reached_by_majority(asked_at) else { return false };
        let promised = nanos(self.tuning.election);
        let margin = (u128::from(promised) * u128::from(self.tuning.drift_ppm) * 2 / 1_000_000) as u64;
        since > Time::ZERO && now < since + Duration::from_nanos(promised.saturating_sub(margin))
    }

    /// Finishes the reads whose round a majority has replied to, and begins a round if the next read has none.
    pub(super) fn confirm_reads(&mut self, io: &mut Io<'_>) {
        loop {
            let Role::Leader(leadership) = &mut self.role else { return };
            let Some(&read) = leadership.reads.front() else { return };
            let Some(round) = read.round else { return self.begin_round(io) };
            let has_replied = |voter: MemberId| {
                if self.planted.has(Defect::OldAnswersConfirmReads) && self.old_answers.confirm(voter, round) {
                    return true;
                }
                voter == self.me || leadership.progress[&voter].round >= round
            };
            if !self.log.configuration().has_majority(has_replied) {
                return;
            }
            leadership.reads.pop_front();
            self.finish_read(read, io);
        }
    }

    fn finish_read(&mut self, read: PendingRead, io: &mut Io<'_>) {
        let PendingRead { context, follower, index, .. } = read;
        match follower {
            None => io.effects.push(Effect::ReadAt { context, index }),
            Some(follower) => self.send(follower, Body::ReadIndexReply { context, index }, io),
        }
    }

    pub(super) fn on_read_index(&mut self, from: MemberId, context: u64, io: &mut Io<'_>) {
        if self.leads() {
            self.queue_read(context, Some(from), io);
        }
    }

    pub(super) fn on_read_index_reply(&mut self, context: u64, index: u64, io: &mut Io<'_>) {
        if self.follower.reads.remove(&context) {
            io.effects.push(Effect::ReadAt { context, index });
        }
    }

    /// Drops the reads that wait for confirmation, because leadership is lost.
    pub(super) fn fail_pending_reads(&mut self, io: &mut Io<'_>) {
        let Role::Leader(leadership) = &mut self.role else { return };
        if self.planted.has(Defect::OldAnswersConfirmReads) {
            self.old_answers.keep(leadership);
        }
        for read in leadership.reads.drain(..).filter(|read| read.follower.is_none()) {
            io.effects.push(Effect::ReadLost { context: read.context });
        }
    }
}
