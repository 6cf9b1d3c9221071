//! A leader's volatile state (Raft, figure 2).

use super::types::{MemberId, Snapshot};
use contract::{Duration, Time};
use std::collections::{BTreeMap, VecDeque};

/// What a leader knows in addition to its log.
#[derive(Clone, Debug)]
pub struct LeaderState {
    pub(super) progress: BTreeMap<MemberId, Progress>,
    /// The index of this term's first entry.
    pub(super) term_start: u64,
    /// The current round.
    pub(super) round: u64,
    /// When the latest rounds began.
    pub(super) rounds: VecDeque<(u64, Time)>,
    pub(super) heartbeat_at: Time,
    pub(super) reads: VecDeque<PendingRead>,
    pub(super) transfer: Option<Transfer>,
    /// When it last committed an entry, completed a write of its own, or had nothing to commit.
    pub(super) progressed_at: Time,
    /// When a majority was last seen to answer within half of the shortest election timeout.
    pub(super) prompt_majority_at: Time,
    /// Another member was told to stand for election, so this leader's lease no longer counts.
    pub(super) handed_over: bool,
}

/// A leadership transfer in progress; proposals are refused meanwhile.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    pub(super) to: MemberId,
    pub(super) until: Time,
}

/// A read that waits for a majority to confirm the leader.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingRead {
    pub(super) context: u64,
    /// The follower that asked; `None` for this member itself.
    pub(super) follower: Option<MemberId>,
    pub(super) index: u64,
    /// The round that confirms it; `None` until one begins.
    pub(super) round: Option<u64>,
}

/// What a leader knows about another member.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    /// The next entry to send.
    pub(super) next_index: u64,
    /// As far as is known, it has everything up to here, durably.
    pub(super) match_index: u64,
    pub(super) state: State,
    /// The last index of each message with entries that is in flight.
    pub(super) in_flight: VecDeque<u64>,
    /// When the leader began to track it.
    pub(super) since: Time,
    /// The last round that it has answered, and when that round began.
    pub(super) round: u64,
    pub(super) round_at: Time,
}

/// How entries are sent to a member.
#[derive(Clone, Debug)]
pub(super) enum State {
    /// It is unknown up to where its log matches the leader's: one message at a time.
    Probe { waiting: bool },
    /// Messages are sent without waiting for replies.
    Replicate,
    /// It lacks entries that are no longer kept, so it is sent the snapshot.
    Snapshot { snapshot: Snapshot, wanted: u32 },
}

impl Progress {
    pub(super) fn new(next: u64, now: Time) -> Self {
        let state = State::Probe { waiting: false };
        Progress {
            next_index: next,
            match_index: 0,
            state,
            in_flight: VecDeque::new(),
            since: now,
            round: 0,
            round_at: Time::ZERO,
        }
    }

    /// Whether it has answered a round that began less than `timeout` ago. When the reply arrived proves nothing:
    /// answers that are late, or that waited at a slow leader, arrive as steadily as others.
    pub(super) fn is_responsive(&self, now: Time, timeout: Duration) -> bool {
        now < self.since.max(self.round_at) + timeout
    }

    /// Notes that it has everything up to `matched`.
    pub(super) fn on_match(&mut self, matched: u64) {
        self.match_index = self.match_index.max(matched);
        self.next_index = self.next_index.max(self.match_index + 1);
        while self.in_flight.pop_front_if(|last| *last <= matched).is_some() {}
        let whole = match &self.state {
            State::Snapshot { snapshot, .. } => matched >= snapshot.meta.at.index,
            _ => true,
        };
        if whole {
            self.state = State::Replicate;
        }
    }

    /// The two logs may agree up to `common`, but not beyond. That may be less than before: the member's disk was
    /// damaged (its claim covers what it lost), or this reply is an old one, which costs one message.
    pub(super) fn on_conflict(&mut self, common: u64) {
        if !matches!(self.state, State::Snapshot { .. }) {
            self.match_index = self.match_index.min(common);
            self.next_index = common + 1;
            self.state = State::Probe { waiting: false };
            self.in_flight.clear();
        }
    }
}

impl LeaderState {
    pub(super) fn new(
        others: impl Iterator<Item = MemberId>,
        term_start: u64,
        term: u64,
        now: Time,
        heartbeat: Duration,
    ) -> Self {
        assert!(term > 0 && term_start > 0, "nobody leads before the first term");
        LeaderState {
            progress: others.map(|member| (member, Progress::new(term_start, now))).collect(),
            term_start,
            round: 0,
            rounds: VecDeque::new(),
            heartbeat_at: now + heartbeat,
            reads: VecDeque::new(),
            transfer: None,
            progressed_at: now,
            prompt_majority_at: now,
            handed_over: false,
        }
    }

    pub(super) fn deadline(&self) -> Time {
        self.transfer.map_or(self.heartbeat_at, |transfer| self.heartbeat_at.min(transfer.until))
    }
}
