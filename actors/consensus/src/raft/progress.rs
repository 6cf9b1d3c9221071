//! A leader's volatile state (Raft, figure 2).

use super::types::{MemberId, Snapshot};
use contract::{Duration, Time};
use std::collections::{BTreeMap, VecDeque};

/// How many start times of rounds are kept.
const ROUNDS_KEPT: usize = 64;

/// Created anew after each election.
#[derive(Clone, Debug, Default)]
pub struct LeaderState {
    /// For every other member of the latest configuration.
    pub(super) progress: BTreeMap<MemberId, Progress>,
    /// The index of this term's no-op.
    pub(super) term_start: u64,
    /// The number of the current round of heartbeats, from 1.
    pub(super) round: u64,
    /// When the latest rounds began, newest first.
    round_starts: VecDeque<Time>,
    /// When the next round is due.
    pub(super) heartbeat_at: Time,
    /// When the leader last handled its timeouts.
    pub(super) ticked_at: Time,
    pub(super) reads: VecDeque<PendingRead>,
    pub(super) transfer: Option<Transfer>,
    /// When the leader last committed an entry, completed a write of its own, or had nothing to commit.
    pub(super) progressed_at: Time,
    /// When a majority was last seen to reply within half of the shortest election timeout.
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

/// The state of replication to one follower.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress {
    /// The next entry to send.
    pub(super) next_index: u64,
    /// The follower has reported that its log matches up to here, durably.
    pub(super) match_index: u64,
    pub(super) state: State,
    /// The last index of each message with entries that is in flight.
    pub(super) in_flight: VecDeque<u64>,
    /// When the leader began to track the follower.
    since: Time,
    /// The last round that the follower has replied to, and when that round began.
    pub(super) round: u64,
    pub(super) round_at: Time,
}

/// How entries are sent to a follower.
#[derive(Clone, Debug, Default)]
pub(super) enum State {
    /// It is unknown up to where the logs match, so one message is sent at a time.
    #[default]
    Probe,
    /// That message is in flight. A reply or the next heartbeat allows another.
    ProbeSent,
    /// Messages are sent without waiting for replies.
    Replicate,
    /// The follower lacks compacted entries, so it is sent the snapshot, from page `wanted` on.
    Snapshot { snapshot: Snapshot, wanted: u32 },
}

impl Progress {
    pub(super) fn new(next_index: u64, now: Time) -> Self {
        Progress { next_index, since: now, ..Progress::default() }
    }

    /// Whether the follower has replied to a round that began less than `timeout` ago. The time of arrival proves
    /// nothing: replies that are late, or that waited at a slow leader, arrive as steadily as others.
    pub(super) fn is_responsive(&self, now: Time, timeout: Duration) -> bool {
        now < self.since.max(self.round_at) + timeout
    }

    /// Whether flow control allows another message with entries.
    pub(super) fn may_send(&self, in_flight_max: usize) -> bool {
        matches!(self.state, State::Probe | State::Replicate) && self.in_flight.len() < in_flight_max
    }

    /// Entries up to `index` were sent.
    pub(super) fn on_sent(&mut self, index: u64) {
        if let State::Probe = self.state {
            self.state = State::ProbeSent;
        } else {
            // If the message is lost, the next one fails the consistency check, and the leader backs up.
            self.next_index = index + 1;
            self.in_flight.push_back(index);
        }
    }

    /// The follower's log matches up to `index`. Replies may arrive out of order, so nothing is lowered.
    pub(super) fn on_match(&mut self, index: u64) {
        self.match_index = self.match_index.max(index);
        self.next_index = self.next_index.max(self.match_index + 1);
        while self.in_flight.pop_front_if(|last| *last <= index).is_some() {}
        let needs_snapshot = matches!(&self.state, State::Snapshot { snapshot, .. } if index < snapshot.meta.at.index);
        if !needs_snapshot {
            self.state = State::Replicate;
        }
    }

    /// The logs may agree up to `index`, but not beyond. Unlike in the paper, `match_index` can fall: the follower's
    /// disk was damaged (its claim covers what it lost), or this reply is an old one, which costs one message.
    pub(super) fn on_conflict(&mut self, index: u64) {
        if !matches!(self.state, State::Snapshot { .. }) {
            self.match_index = self.match_index.min(index);
            self.next_index = index + 1;
            self.state = State::Probe;
            self.in_flight.clear();
        }
    }
}

impl LeaderState {
    /// Tracks no follower until the first entry is appended.
    pub(super) fn new(term_start: u64, now: Time) -> Self {
        LeaderState {
            term_start,
            ticked_at: now,
            progressed_at: now,
            prompt_majority_at: now,
            ..LeaderState::default()
        }
    }

    /// When the next tick is due. Each read begins a round and so postpones the heartbeat. Without `interval_max`,
    /// steady reads would keep the leader from ever checking its disk, its majority and its configuration.
    pub(super) fn deadline(&self, interval_max: Duration) -> Time {
        let tick_at = self.heartbeat_at.min(self.ticked_at + interval_max);
        self.transfer.map_or(tick_at, |transfer| tick_at.min(transfer.until))
    }

    pub(super) fn followers(&self) -> Vec<MemberId> {
        self.progress.keys().copied().collect()
    }

    pub(super) fn next_round(&mut self, now: Time, interval: Duration) {
        self.round += 1;
        self.round_starts.push_front(now);
        self.round_starts.truncate(ROUNDS_KEPT);
        self.heartbeat_at = now + interval;
        // Only a round that begins after a read has arrived proves that this member still led then.
        for read in &mut self.reads {
            read.round.get_or_insert(self.round);
        }
    }

    /// Notes that a follower has replied to a message of `round`. Returns `None` if it is not in the configuration.
    pub(super) fn note_reply(&mut self, from: MemberId, round: u64) -> Option<&mut Progress> {
        let progress = self.progress.get_mut(&from)?;
        if progress.round < round && round <= self.round {
            progress.round = round;
            if let Some(start) = self.round_starts.get((self.round - round) as usize) {
                progress.round_at = *start;
            }
        }
        Some(progress)
    }
}

#[cfg(test)]
mod tests {
    use super::Progress;
    use contract::Time;

    #[test]
    fn a_follower_that_has_lost_entries_no_longer_counts_for_them() {
        let mut progress = Progress::new(1, Time(0));
        progress.on_match(9);
        progress.on_conflict(4);
        assert_eq!((progress.match_index, progress.next_index), (4, 5));
        progress.on_conflict(7);
        assert_eq!(progress.match_index, 4, "a conflict proves no match");
    }
}
