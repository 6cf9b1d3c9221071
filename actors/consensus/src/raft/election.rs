//! Elections: pre-votes, votes, and how a member that has lost entries takes part.

use super::core::{FollowerState, Raft, Role};
use super::effect::{Effect, Io};
use super::progress::LeaderState;
use super::types::{Body, Hard, MemberId, Payload, Position};
use contract::mark;
use std::collections::BTreeSet;

impl Raft {
    /// The election timeout has passed. A pre-vote comes before the election, so that a member that cannot win does
    /// not raise its term, which would depose a working leader.
    pub(super) fn start_pre_vote(&mut self, io: &mut Io<'_>) {
        if !self.prepare_campaign(io) {
            return;
        }
        self.role = Role::PreCandidate { granted: BTreeSet::from([self.me]) };
        // A quick retry disturbs nobody, and the others may still be waiting for a leader that has just failed.
        let soon = self.tuning.round_interval();
        self.set_election_timer(soon, soon, io);
        self.send_to_voters(self.hard.term + 1, &Body::PreVote { last: self.log.last() }, io);
        // A lone voter needs no reply.
        self.count_pre_votes(io);
    }

    pub(super) fn on_pre_vote(&mut self, from: MemberId, term: u64, last: Position, io: &mut Io<'_>) {
        self.note_log_end(from, term, last);
        let granted = term > self.hard.term && self.is_up_to_date(last) && !self.hears_leader(io.now);
        // A refusal carries this member's term, so that a sender that lags catches up.
        let reply_term = if granted { term } else { self.hard.term };
        self.send_in_term(from, reply_term, Body::PreVoteReply { granted }, io);
    }

    pub(super) fn on_pre_vote_granted(&mut self, from: MemberId, term: u64, io: &mut Io<'_>) {
        let Role::PreCandidate { granted } = &mut self.role else { return };
        if term == self.hard.term + 1 {
            granted.insert(from);
            self.count_pre_votes(io);
        }
    }

    fn count_pre_votes(&mut self, io: &mut Io<'_>) {
        if self.has_won() && !self.awaits_survey(io.now) {
            self.start_election(false, io);
        }
    }

    /// The leader hands over. There is no pre-vote: the others still hear that leader, and would refuse.
    pub(super) fn on_timeout_now(&mut self, from: MemberId, io: &mut Io<'_>) {
        if self.leader == Some(from) && matches!(self.role, Role::Follower) {
            io.mark(mark!("raft.handed_over"));
            self.start_election(true, io);
        }
    }

    /// Becomes a candidate in the next term. See [`Body::Vote`] for `transfer`.
    fn start_election(&mut self, transfer: bool, io: &mut Io<'_>) {
        if !self.prepare_campaign(io) {
            return;
        }
        self.role = Role::Candidate { granted: BTreeSet::new(), refused: BTreeSet::new() };
        self.follower = FollowerState::default();
        // Term and vote change before the requests are sent, so the requests wait until both are durable.
        self.hard = Hard { term: self.hard.term + 1, vote: Some(self.me), ..self.hard };
        io.mark(mark!("raft.stood"));
        self.send_to_voters(self.hard.term, &Body::Vote { last: self.log.last(), transfer }, io);
    }

    /// Counts this member's own vote once it is durable. Until then, a crash would let it vote again in this term.
    pub(super) fn count_own_vote(&mut self, io: &mut Io<'_>) {
        if !self.hard_is_durable() || self.hard.vote != Some(self.me) {
            return;
        }
        let Role::Candidate { granted, .. } = &mut self.role else { return };
        if granted.insert(self.me) && self.has_won() {
            self.become_leader(io);
        }
    }

    pub(super) fn on_request_vote(&mut self, from: MemberId, last: Position, io: &mut Io<'_>) {
        let may_vote = self.hard.vote.is_none_or(|vote| vote == from) && self.leader.is_none();
        let granted = may_vote && self.is_up_to_date(last);
        if granted {
            io.mark(mark!("raft.voted"));
            // The vote is recorded before the reply is sent, so the reply waits until the vote is durable.
            self.hard.vote = Some(from);
            self.role = Role::Follower;
            self.reset_election_timer(io);
        }
        self.send(from, Body::VoteReply { granted }, io);
    }

    pub(super) fn on_vote_reply(&mut self, from: MemberId, is_granted: bool, io: &mut Io<'_>) {
        let Role::Candidate { granted, refused } = &mut self.role else { return };
        let configuration = self.log.configuration();
        if is_granted {
            granted.insert(from);
        } else if refused.insert(from) && configuration.voters.len() <= configuration.majority() + refused.len() {
            // This candidate now needs every remaining vote. The vote is probably split, so it retries sooner.
            self.set_election_timer(self.tuning.round_interval(), self.tuning.election, io);
        }
        if self.has_won() {
            self.become_leader(io);
        }
    }

    fn become_leader(&mut self, io: &mut Io<'_>) {
        assert!(self.hard_is_durable() && self.hard.vote == Some(self.me), "a leader has voted for itself, durably");
        assert!(self.hard.claim.is_none(), "who has lost entries does not lead");
        // This comes first, because a leader never removes its own entries (Leader Append-Only).
        self.drop_doubtful_entries(io);
        let term_start = self.log.last().index + 1;
        assert!(self.hard.term > 0, "nobody leads before the first term");
        self.role = Role::Leader(Box::new(LeaderState::new(term_start, io.now)));
        self.leader = Some(self.me);
        io.effects.push(Effect::Leader { leader: self.leader, term: self.hard.term });
        // Entries of earlier terms commit only with one of this term, and reads wait for that (Raft, section 8).
        self.append_as_leader(Payload::Noop, io);
        self.begin_round(io);
    }

    /// Restarts the election timer, and returns whether this member may campaign. If so, it forgets its leader.
    fn prepare_campaign(&mut self, io: &mut Io<'_>) -> bool {
        self.reset_election_timer(io);
        // The lost entries may be committed, and a leader must have those (Leader Completeness).
        if self.hard.claim.is_some() {
            io.mark(mark!("raft.claim_waits"));
            return false;
        }
        if !self.is_eligible() {
            return false;
        }
        if self.leader.is_some() {
            self.change_leader(None, io);
        }
        true
    }

    /// Whether this member may be needed as leader. That includes one that an uncommitted change removes: others may
    /// lack the change and need its vote, which only a candidate with a log as long as its own gets (thesis, section
    /// 4.2.2). It does not count itself then.
    fn is_eligible(&self) -> bool {
        let was_voter = self.log.configuration_before().voters.contains(&self.me);
        self.configuration().voters.contains(&self.me) || (was_voter && !self.configuration_is_committed())
    }

    /// The election restriction (Raft, section 5.4.1). Entries that this member has lost count as present.
    fn is_up_to_date(&self, candidate_end: Position) -> bool {
        candidate_end >= self.log.last() && self.hard.claim.is_none_or(|claim| candidate_end >= claim)
    }

    /// Whether a majority of the voters has granted its vote or pre-vote.
    fn has_won(&self) -> bool {
        let (Role::PreCandidate { granted } | Role::Candidate { granted, .. }) = &self.role else { return false };
        self.configuration().has_majority(|voter| granted.contains(&voter))
    }

    fn send_to_voters(&mut self, term: u64, body: &Body, io: &mut Io<'_>) {
        for voter in self.configuration().voters.clone() {
            if voter != self.me {
                self.send_in_term(voter, term, body.clone(), io);
            }
        }
    }
}
