//! Elections: pre-votes, votes, and how a member that has lost entries takes part.

use super::core::{Campaign, Raft, Role};
use super::effect::{Effect, Io};
use super::progress::LeaderState;
use super::types::{Body, Hard, MemberId, Payload, Position};
use contract::mark;
use std::collections::BTreeSet;

impl Raft {
    /// The end of the log for elections: lost entries count as present.
    fn claimed_log_end(&self) -> Position {
        self.hard.claim.map_or(self.log.last(), |claim| claim.max(self.log.last()))
    }

    /// Stands for election, or only asks for pre-votes if `pre` is set.
    pub(super) fn campaign(&mut self, pre: bool, transfer: bool, io: &mut Io<'_>) {
        self.reset_election_timer(io);
        let may = self.is_eligible() && self.hard.claim.is_none();
        if !may {
            if self.hard.claim.is_some() {
                io.mark(mark!("raft.claim_waits"));
            }
            return;
        }
        let known = self.leader.take().is_some();
        if known {
            self.fail_forwarded_reads(io);
            self.follower = super::core::FollowerState::default();
            io.effects.push(Effect::Leader { leader: None, term: self.hard.term });
        }
        let granted = if pre { BTreeSet::from([self.me]) } else { BTreeSet::new() };
        self.role = Role::Candidate(Campaign { pre, granted, refused: BTreeSet::new() });
        let last = self.log.last();
        if pre {
            // It disturbs nobody, and the others may still be waiting for a leader that has just failed.
            let soon = self.tuning.round_interval();
            self.set_election_timer(soon, soon, io);
            self.send_to_voters(self.hard.term + 1, &Body::PreVote { last }, io);
            self.count_pre_votes(io);
        } else {
            self.hard = Hard { term: self.hard.term + 1, vote: Some(self.me), ..self.hard };
            self.follower = super::core::FollowerState::default();
            io.mark(mark!("raft.stood"));
            self.send_to_voters(self.hard.term, &Body::Vote { last, transfer }, io);
        }
    }

    /// Whether this member may be needed as leader. That includes one that an uncommitted change removes: others may
    /// lack the change and need its vote, which only a candidate with a log as long as its own gets (thesis, section
    /// 4.2.2). It does not count itself then.
    fn is_eligible(&self) -> bool {
        let leaves = || self.log.configuration_before().voters.contains(&self.me);
        self.configuration().voters.contains(&self.me) || (!self.configuration_is_committed() && leaves())
    }

    fn send_to_voters(&mut self, term: u64, body: &Body, io: &mut Io<'_>) {
        let others: Vec<MemberId> = self.configuration().voters.iter().copied().filter(|&m| m != self.me).collect();
        for to in others {
            self.send(to, term, body.clone(), io);
        }
    }

    /// Counts this member's own vote once it is durable.
    pub(super) fn count_own_vote(&mut self, io: &mut Io<'_>) {
        if !self.hard_is_durable() || self.hard.vote != Some(self.me) {
            return;
        }
        if let Role::Candidate(campaign) = &mut self.role
            && !campaign.pre
            && campaign.granted.insert(self.me)
        {
            self.count_votes(io);
        }
    }

    pub(super) fn on_pre_vote(&mut self, from: MemberId, term: u64, last: Position, io: &mut Io<'_>) {
        self.note_log_end(from, term, last);
        let granted = term > self.hard.term && last >= self.claimed_log_end() && !self.hears_leader(io.now);
        let said = if granted { term } else { self.hard.term };
        self.send(from, said, Body::PreVoteReply { granted }, io);
    }

    pub(super) fn on_pre_vote_granted(&mut self, from: MemberId, term: u64, io: &mut Io<'_>) {
        let wanted = self.hard.term + 1;
        if let Role::Candidate(campaign) = &mut self.role
            && campaign.pre
            && term == wanted
        {
            campaign.granted.insert(from);
            self.count_pre_votes(io);
        }
    }

    fn count_pre_votes(&mut self, io: &mut Io<'_>) {
        if self.has_majority() && !self.awaits_survey(io.now) {
            self.campaign(false, false, io);
        }
    }

    /// Whether a majority of the voters has granted its vote.
    fn has_majority(&self) -> bool {
        let Role::Candidate(campaign) = &self.role else { return false };
        let configuration = self.configuration();
        campaign.granted.intersection(&configuration.voters).count() >= configuration.majority()
    }

    pub(super) fn on_request_vote(&mut self, from: MemberId, last: Position, io: &mut Io<'_>) {
        let free = self.hard.vote.is_none_or(|vote| vote == from) && self.leader.is_none();
        let granted = free && last >= self.claimed_log_end();
        if granted {
            io.mark(mark!("raft.voted"));
            self.hard.vote = Some(from);
            self.role = Role::Follower;
            self.reset_election_timer(io);
        }
        self.send(from, self.hard.term, Body::VoteReply { granted }, io);
    }

    pub(super) fn on_vote_reply(&mut self, from: MemberId, granted: bool, io: &mut Io<'_>) {
        let Role::Candidate(campaign) = &mut self.role else { return };
        if campaign.pre {
            return;
        }
        if granted {
            campaign.granted.insert(from);
        } else if campaign.refused.insert(from) {
            let refused = campaign.refused.len();
            let configuration = self.configuration();
            if configuration.voters.len() <= configuration.majority() + refused {
                // It needs all the others now. Most likely, another candidate has those votes, and lacks this member's.
                self.set_election_timer(self.tuning.round_interval(), self.tuning.election, io);
            }
        }
        self.count_votes(io);
    }

    fn count_votes(&mut self, io: &mut Io<'_>) {
        if self.has_majority() {
            self.become_leader(io);
        }
    }

    /// The election is won. The term's first entry is a no-op, which commits everything before it.
    fn become_leader(&mut self, io: &mut Io<'_>) {
        assert!(self.hard_is_durable() && self.hard.vote == Some(self.me), "a leader has voted for itself, durably");
        assert!(self.hard.claim.is_none(), "who has lost entries does not lead");
        self.drop_doubtful_entries(io);
        let start = self.log.last().index + 1;
        let others = self.configuration().all().filter(|&member| member != self.me);
        let leadership = LeaderState::new(others, start, self.hard.term, io.now, self.tuning.round_interval());
        self.role = Role::Leader(Box::new(leadership));
        self.leader = Some(self.me);
        io.effects.push(Effect::Leader { leader: self.leader, term: self.hard.term });
        self.append_as_leader(Payload::Noop, io);
        self.begin_round(io);
    }

    pub(super) fn on_timeout_now(&mut self, from: MemberId, io: &mut Io<'_>) {
        if self.leader == Some(from) && matches!(self.role, Role::Follower) {
            io.mark(mark!("raft.handed_over"));
            self.campaign(false, true, io);
        }
    }
}
