//! The core's state, its timeouts, and the dispatch of messages.

use super::durable::Durable;
use super::effect::{Effect, Io, Tuning};
use super::log::Log;
use super::planted::OldAnswers;
use super::progress::LeaderState;
use super::survey::Survey;
use super::types::{
    Appended, Body, Configuration, Entry, Envelope, Hard, MemberId, Payload, Position, Snapshot, SnapshotMeta,
};
use crate::planted::Planted;
use contract::{Blob, Duration, Time, mark};
use std::collections::BTreeSet;

/// One member's Raft state machine: plain data, driven by calls.
#[derive(Clone, Debug)]
pub struct Raft {
    pub(super) me: MemberId,
    pub(super) tuning: Tuning,
    pub(super) planted: Planted,
    pub(super) hard: Hard,
    pub(super) log: Log,
    /// The log up to here is committed, and has been handed to the state machine.
    pub(super) commit_index: u64,
    pub(super) durable: Durable,
    pub(super) role: Role,
    /// The leader of this term, if known.
    pub(super) leader: Option<MemberId>,
    /// When it last heard from a leader; initially, when this core started. It grants no votes for a while after that.
    pub(super) leader_heard_at: Time,
    /// When to stand for election if no leader is heard before.
    pub(super) election_at: Time,
    pub(super) follower: FollowerState,
    pub(super) survey: Survey,
    /// Only for a planted defect.
    pub(super) old_answers: OldAnswers,
}

/// A member's role in its term.
#[derive(Clone, Debug)]
pub enum Role {
    Follower,
    /// Asks whether it could win an election, without raising its term (thesis, section 9.6).
    PreCandidate {
        granted: BTreeSet<MemberId>,
    },
    Candidate {
        granted: BTreeSet<MemberId>,
        refused: BTreeSet<MemberId>,
    },
    Leader(Box<LeaderState>),
}

/// A follower's volatile state. Reset when the term or the leader changes.
#[derive(Clone, Debug, Default)]
pub(super) struct FollowerState {
    /// The log matches the leader's up to here, but may not be durable yet.
    pub(super) verified: u64,
    /// The highest index that was reported to the leader as durable.
    pub(super) acknowledged: u64,
    /// The leader's latest round.
    pub(super) round: u64,
    pub(super) incoming: Option<PartialSnapshot>,
    /// The contexts of the reads that were forwarded to the leader.
    pub(super) reads: BTreeSet<u64>,
}

/// A snapshot of which some pages have arrived.
#[derive(Clone, Debug)]
pub(super) struct PartialSnapshot {
    pub(super) meta: SnapshotMeta,
    pub(super) pages: Vec<Option<Blob>>,
}

/// The state read back from a disk.
#[derive(Clone, Debug)]
pub struct Recovered {
    /// Term, vote and claim.
    pub hard: Hard,
    /// The snapshot; without pages if there is none yet.
    pub snapshot: Snapshot,
    /// The position before the first entry.
    pub before: Position,
    /// The kept entries.
    pub entries: Vec<Entry>,
}

/// Why a proposal was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotTaken {
    /// This member does not lead.
    NotLeader,
    /// It leads, but too many entries are uncommitted, it is handing over, or the change is not possible yet.
    NotNow,
    /// The change has no effect, is invalid, or would leave no voter.
    Pointless,
}

impl Raft {
    /// Starts a member from its recovered state, at `io.now`.
    pub fn new(me: MemberId, recovered: Recovered, tuning: Tuning, planted: Planted, io: &mut Io<'_>) -> Self {
        assert!(tuning.election > tuning.round_interval(), "a leader is heard before its followers lose patience");
        assert!(tuning.longest_election() > tuning.election, "elections come at different times");
        let log = Log::new(recovered.snapshot, recovered.before, recovered.entries);
        // The commit index is not stored. The snapshot is committed, and a leader will tell the rest.
        let covered = log.snapshot.meta.at.index;
        let mut core = Raft {
            me,
            tuning,
            planted,
            hard: recovered.hard,
            durable: Durable::new(recovered.hard, log.last().index),
            log,
            commit_index: covered,
            role: Role::Follower,
            leader: None,
            // Before the restart, this member may have answered a heartbeat on which a leader's lease rests.
            leader_heard_at: io.now,
            election_at: Time::MAX,
            follower: FollowerState::default(),
            survey: Survey::default(),
            old_answers: OldAnswers::default(),
        };
        if !core.log.snapshot.pages.is_empty() {
            io.effects.push(Effect::Install(core.log.snapshot.clone()));
        }
        core.settle_claim(io);
        core.reset_election_timer(io);
        core
    }

    /// When [`Raft::tick`] must be called next.
    pub fn deadline(&self) -> Time {
        match &self.role {
            Role::Leader(leadership) => leadership.deadline(self.tuning.election),
            _ => self.election_at,
        }
    }

    /// Handles the timeouts that are due.
    pub fn tick(&mut self, io: &mut Io<'_>) {
        if self.leads() {
            self.tick_leader(io);
        } else if io.now >= self.election_at {
            self.start_pre_vote(io);
        }
    }

    /// Handles a message. The caller has checked that it is for this cluster and this disk.
    pub fn receive(&mut self, from: MemberId, term: u64, body: Body, io: &mut Io<'_>) {
        assert!(from != self.me, "a member sends itself nothing");
        // These two carry a term that has not begun, so they must not reach the comparison of terms below.
        match body {
            Body::PreVote { last } => return self.on_pre_vote(from, term, last, io),
            Body::PreVoteReply { granted: true } => return self.on_pre_vote_granted(from, term, io),
            _ => {}
        }
        // A candidate that has lost contact must not unseat a leader that others still hear (thesis, section 4.2.3).
        // Leases rely on this even if something else has raised this member's term since it heard its leader.
        let is_disruptive = matches!(body, Body::Vote { transfer: false, .. }) && self.hears_leader(io.now);
        if is_disruptive && term >= self.hard.term {
            io.mark(mark!("raft.vote_ignored"));
            return;
        }
        if term > self.hard.term {
            self.become_follower(term, None, io);
        }
        if term < self.hard.term {
            return self.reply_to_stale(from, &body, io);
        }
        self.dispatch(from, body, io);
        assert!(self.hard.term >= term, "terms never fall");
    }

    /// Handles a message of the current term.
    fn dispatch(&mut self, from: MemberId, body: Body, io: &mut Io<'_>) {
        match body {
            // A refused pre-vote matters only for its term.
            Body::PreVote { .. } | Body::PreVoteReply { .. } => {}
            Body::Vote { last, .. } => self.on_request_vote(from, last, io),
            Body::VoteReply { granted } => self.on_vote_reply(from, granted, io),
            Body::Append { previous, entries, commit, round } => {
                self.accept_leader(from, round, io);
                self.on_append_entries(previous, entries, commit, round, io);
            }
            Body::AppendReply { round, outcome } => self.on_append_reply(from, round, outcome, io),
            Body::Page { meta, page, pages, data, round } => {
                self.accept_leader(from, round, io);
                self.on_install_snapshot(meta, page, pages, data, round, io);
            }
            Body::PageReply { round, index, wanted } => self.on_page_reply(from, round, index, wanted, io),
            Body::TimeoutNow => self.on_timeout_now(from, io),
            Body::ReadIndex { context } => self.on_read_index(from, context, io),
            Body::ReadIndexReply { context, index } => self.on_read_index_reply(context, index, io),
        }
    }

    /// Answers a message of an earlier term if its sender needs the current one.
    fn reply_to_stale(&mut self, from: MemberId, body: &Body, io: &mut Io<'_>) {
        let reply = match body {
            Body::Append { .. } | Body::Page { .. } => Body::AppendReply { round: 0, outcome: Appended::Matched(0) },
            Body::Vote { .. } => Body::VoteReply { granted: false },
            _ => return,
        };
        self.send(from, reply, io);
    }

    /// Becomes a follower in `term`, which is the current term or a later one.
    pub(super) fn become_follower(&mut self, term: u64, leader: Option<MemberId>, io: &mut Io<'_>) {
        assert!(term >= self.hard.term, "terms never fall");
        let was_leader = self.leads();
        if was_leader {
            io.mark(mark!("raft.stepped_down"));
            self.fail_pending_reads(io);
        }
        // Within a term the vote stays, or this member could vote twice.
        let is_new_term = term > self.hard.term;
        if is_new_term {
            self.hard = Hard { term, vote: None, ..self.hard };
        }
        self.role = Role::Follower;
        if was_leader || is_new_term || self.leader != leader {
            self.change_leader(leader, io);
        }
        self.reset_election_timer(io);
        assert!(self.hard.term == term, "it follows in that term");
    }

    /// Drops all state that refers to the previous leader, and reports the change.
    pub(super) fn change_leader(&mut self, leader: Option<MemberId>, io: &mut Io<'_>) {
        for context in std::mem::take(&mut self.follower).reads {
            io.effects.push(Effect::ReadLost { context });
        }
        self.leader = leader;
        io.effects.push(Effect::Leader { leader, term: self.hard.term });
    }

    /// Starts a new election timeout. It is random, so that split votes are rare (Raft, section 5.2).
    pub(super) fn reset_election_timer(&mut self, io: &mut Io<'_>) {
        self.set_election_timer(self.tuning.election, self.tuning.election_spread, io);
    }

    /// Starts an election timeout of `least` plus a random part of `spread`.
    pub(super) fn set_election_timer(&mut self, least: Duration, spread: Duration, io: &mut Io<'_>) {
        let later = (io.random)() % (contract::time::nanos(spread) + 1);
        self.election_at = io.now + least + Duration::from_nanos(later);
    }

    /// Whether this member leads, or heard a leader too recently to vote for another one.
    pub(crate) fn hears_leader(&self, now: Time) -> bool {
        self.leads() || now < self.leader_heard_at + self.tuning.election
    }

    /// Commits the log up to `index` and hands out the new entries to be applied.
    pub(super) fn commit_to(&mut self, index: u64, io: &mut Io<'_>) {
        let index = index.min(self.log.last().index);
        if index <= self.commit_index {
            return;
        }
        let first = self.commit_index + 1;
        assert!(first >= self.log.first(), "what is not applied is kept");
        let count = (index - self.commit_index) as usize;
        self.commit_index = index;
        self.note_progress(io.now);
        io.effects.push(Effect::Commit(self.log.slice(first, count, usize::MAX)));
    }

    /// Takes a snapshot of the state machine as of `index`; entries that it covers may be dropped.
    pub fn snapshot_taken(&mut self, index: u64, pages: Vec<Blob>) {
        self.compact(index, pages, self.tuning.keep_entries);
    }

    /// Like [`Raft::snapshot_taken`], and keeps `keep` of the entries that the snapshot covers.
    pub(crate) fn compact(&mut self, index: u64, pages: Vec<Blob>, keep: u64) {
        assert!(index <= self.commit_index && !pages.is_empty(), "a snapshot shows what was applied");
        if index <= self.log.snapshot.meta.at.index {
            return;
        }
        let Some(term) = self.log.term_at(index) else { return };
        let configuration = self.log.configuration_at(index).clone();
        let meta = SnapshotMeta { at: Position { term, index }, configuration };
        self.log.compact(Snapshot { meta, pages: pages.into() }, keep);
        self.durable.compacted(self.log.first());
    }

    /// This member's id.
    pub fn me(&self) -> MemberId {
        self.me
    }

    /// Its term.
    pub fn term(&self) -> u64 {
        self.hard.term
    }

    /// The leader, as far as it knows.
    pub fn leader(&self) -> Option<MemberId> {
        self.leader
    }

    /// Whether it leads, as far as it knows.
    pub fn leads(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// The log up to here is committed.
    pub fn commit(&self) -> u64 {
        self.commit_index
    }

    /// The end of its log.
    pub fn last(&self) -> Position {
        self.log.last()
    }

    /// The last index that the newest snapshot covers.
    pub fn snapshot_index(&self) -> u64 {
        self.log.snapshot.meta.at.index
    }

    /// The approximate size of the kept entries that the snapshot covers, in bytes.
    pub(crate) fn covered_bytes(&self) -> usize {
        let covered = self.log.from(self.log.first()).take_while(|entry| entry.at.index <= self.snapshot_index());
        covered.map(Entry::weight).sum()
    }

    /// The approximate size of the kept entries after `index`, in bytes.
    pub(crate) fn bytes_after(&self, index: u64) -> usize {
        self.log.from(self.log.first().max(index + 1)).map(Entry::weight).sum()
    }

    /// The approximate size of the entries that others have committed and this disk still lacks, in bytes.
    pub(crate) fn unsaved_bytes(&self) -> usize {
        let unsaved = self.log.from(self.durable.index + 1);
        unsaved.take_while(|entry| entry.at.index <= self.commit_index).map(Entry::weight).sum()
    }

    /// Whether it leads, and no earlier change of the configuration can still take effect or be lost.
    pub(crate) fn is_settled(&self) -> bool {
        let Role::Leader(leadership) = &self.role else { return false };
        self.commit_index >= leadership.term_start && self.configuration_is_committed()
    }

    /// Whether any entry that it keeps is a command, committed or not.
    pub(crate) fn has_commands(&self) -> bool {
        self.log.from(self.log.first()).any(|entry| matches!(entry.payload, Payload::Command(_)))
    }

    /// The configuration in force, committed or not.
    pub fn configuration(&self) -> &Configuration {
        self.log.configuration()
    }

    /// Whether the configuration in force is committed.
    pub fn configuration_is_committed(&self) -> bool {
        self.log.configuration_index() <= self.commit_index
    }

    /// Whether it votes in both the committed and the newest configuration, and has no lost entries to fetch.
    pub(crate) fn is_full_voter(&self) -> bool {
        let configurations = [self.configuration(), self.log.configuration_at(self.commit_index)];
        self.hard.claim.is_none() && configurations.iter().all(|it| it.voters.contains(&self.me))
    }

    /// Wraps a message from this member for sending.
    pub fn envelope(&self, cluster: u64, to: MemberId, term: u64, body: Body) -> Envelope {
        Envelope { cluster, from: self.me, to, term, body }
    }
}
