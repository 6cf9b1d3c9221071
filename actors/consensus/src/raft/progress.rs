//! A leader's volatile state (Raft, figure 2).

use super::types::{MemberId, Snapshot};
use contract::{Duration, Time};
use std::collections::{BTreeMap, VecDeque};

/// What a leader knows in addition to its log.
#[derive(Clone, Debug)]
pub struct Leadership {
    pub(super) progress: BTreeMap<MemberId, Progress>,
    /// The index of this term's first entry.
    pub(super) start: u64,
    /// The current round.
    pub(super) round: u64,
    /// When the latest rounds began.
    pub(super) rounds: VecDeque<(u64, Time)>,
    pub(super) heartbeat_at: Time,
    pub(super) reads: VecDeque<PendingRead>,
    pub(super) transfer: Option<Transfer>,
    /// When it last committed an entry, completed a write of its own, or had nothing to commit.
    pub(super) moved: Time,
    /// When a majority was last seen to answer within half of the shortest election timeout.
    pub(super) prompt: Time,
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
    pub(super) asker: Option<MemberId>,
    pub(super) index: u64,
    /// The round that confirms it; `None` until one begins.
    pub(super) round: Option<u64>,
}

/// What a leader knows about another member.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    /// The next entry to send.
    pub(super) next: u64,
    /// As far as is known, it has everything up to here, durably.
    pub(super) matched: u64,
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
    Pages { snapshot: Snapshot, wanted: u32 },
}

impl Progress {
    pub(super) fn new(next: u64, now: Time) -> Self {
        let state = State::Probe { waiting: false };
        Progress { next, matched: 0, state, in_flight: VecDeque::new(), since: now, round: 0, round_at: Time::ZERO }
    }

    /// Whether it has answered a round that began less than `patience` ago. When the answer arrived proves nothing:
    /// answers that are late, or that waited at a slow leader, arrive as steadily as others.
    pub(super) fn is_there(&self, now: Time, patience: Duration) -> bool {
        now < self.since.max(self.round_at) + patience
    }

    /// Notes that it has everything up to `matched`.
    pub(super) fn has(&mut self, matched: u64) {
        self.matched = self.matched.max(matched);
        self.next = self.next.max(self.matched + 1);
        while self.in_flight.pop_front_if(|last| *last <= matched).is_some() {}
        let whole = match &self.state {
            State::Pages { snapshot, .. } => matched >= snapshot.meta.at.index,
            _ => true,
        };
        if whole {
            self.state = State::Replicate;
        }
    }

    /// The two logs may agree up to `common`, but not beyond. That may be less than before: the member's disk was
    /// damaged (its claim covers what it lost), or this answer is an old one, which costs one message.
    pub(super) fn conflicts(&mut self, common: u64) {
        if !matches!(self.state, State::Pages { .. }) {
            self.matched = self.matched.min(common);
            self.next = common + 1;
            self.state = State::Probe { waiting: false };
            self.in_flight.clear();
        }
    }
}

impl Leadership {
    pub(super) fn new(
        others: impl Iterator<Item = MemberId>,
        start: u64,
        term: u64,
        now: Time,
        heartbeat: Duration,
    ) -> Self {
        assert!(term > 0 && start > 0, "nobody leads before the first term");
        Leadership {
            progress: others.map(|member| (member, Progress::new(start, now))).collect(),
            start,
            round: 0,
            rounds: VecDeque::new(),
            heartbeat_at: now + heartbeat,
            reads: VecDeque::new(),
            transfer: None,
            moved: now,
            prompt: now,
            handed_over: false,
        }
    }

    pub(super) fn deadline(&self) -> Time {
        self.transfer.map_or(self.heartbeat_at, |transfer| self.heartbeat_at.min(transfer.until))
    }
}
