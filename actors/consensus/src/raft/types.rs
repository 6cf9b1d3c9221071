//! Raft's data types: members, entries, configurations, durable state, snapshots and messages.

use contract::{Blob, message};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A replica: its slot in the plan, and the disk with its durable state.
///
/// A machine that comes back with an empty disk has forgotten its votes. It draws a new disk id, so it is not expected
/// to keep the old disk's promises: it is a different member, and joins by a configuration change (compare BookKeeper's
/// cookie, bookkeeper#2612).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberId {
    /// The index of its node among the nodes of the role.
    pub slot: u32,
    /// Drawn when the disk was first used; never zero.
    pub disk: u64,
}

/// A position in the log, ordered by "more up to date" (Raft, section 5.4.1): term first, then index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position {
    /// The term of the entry; 0 before the first.
    pub term: u64,
    /// The index of the entry, from 1; 0 before the first.
    pub index: u64,
}

/// Voters and learners. Changes one voter at a time (Ongaro's thesis, section 4.1).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// They vote, and entries commit by their majority.
    pub voters: BTreeSet<MemberId>,
    /// They receive the log but do not vote.
    pub learners: BTreeSet<MemberId>,
}

/// One entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its position.
    pub at: Position,
    /// Its content.
    pub payload: Payload,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    /// A new leader's first entry, which commits everything before it (Raft, section 8).
    Noop,
    /// A command for the state machine.
    Command(Blob),
    /// The configuration from here on, committed or not.
    Configure(Configuration),
}

/// State that must be durable before a message that depends on it is sent (Raft, figure 2, "persistent state").
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hard {
    /// The latest term that this member has seen.
    pub term: u64,
    /// The member that it voted for in that term.
    pub vote: Option<MemberId>,
    /// The last entry that it may have acknowledged and then lost to a damaged disk. Until its log is at least as up to
    /// date as this, it votes as if it still had that entry, and does not stand for election.
    pub claim: Option<Position>,
}

/// The prefix of the log that a snapshot covers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotMeta {
    /// The last entry that it covers.
    pub at: Position,
    /// The configuration as of that entry.
    pub configuration: Configuration,
}

/// A state machine's state, in pages that each fit into a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The prefix of the log that it replaces.
    pub meta: SnapshotMeta,
    /// The state, in pages of at most [`crate::raft::Tuning::page_bytes`]; empty only before the first snapshot.
    pub pages: Arc<[Blob]>,
}

/// One atomic write: everything in it becomes durable together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// The term, vote and claim from now on.
    pub hard: Hard,
    /// Entries to append. If the log already has the first one's index, that entry and all after it are removed first.
    pub entries: Vec<Entry>,
    /// A new snapshot and its number of pages. Kept entries that do not follow from it are removed.
    pub snapshot: Option<(SnapshotMeta, u32)>,
    /// Entries below this index are no longer needed; never above the snapshot's end plus one.
    pub keep_from: u64,
}

/// A message between members.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Envelope {
    /// The cluster's id, drawn when it was founded. Messages of other clusters are ignored.
    pub cluster: u64,
    /// The sender.
    pub from: MemberId,
    /// The receiver. Messages to an earlier disk of the same machine are ignored.
    pub to: MemberId,
    /// The sender's term; in [`Body::PreVote`] the term in which it would stand, which the receiver does not adopt.
    pub term: u64,
    /// The message.
    pub body: Body,
}
message!(Envelope = "consensus.raft/1");

/// The messages between members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// Asks whether the receiver would vote for the sender (thesis, section 9.6). Changes nothing at the receiver.
    PreVote {
        /// The end of the sender's log.
        last: Position,
    },
    /// The reply. Its envelope has the requested term if granted, else the voter's own.
    PreVoteReply {
        /// Whether it would vote for the sender.
        granted: bool,
    },
    /// RequestVote.
    Vote {
        /// The end of the candidate's log.
        last: Position,
        /// The leader asked for this election ([`Body::TimeoutNow`]), so voters need not wait until it has timed out.
        transfer: bool,
    },
    /// The reply.
    VoteReply {
        /// Whether the vote was given.
        granted: bool,
    },
    /// AppendEntries; without entries it is a heartbeat.
    Append {
        /// The position before the first entry: `prevLogTerm` and `prevLogIndex`.
        previous: Position,
        /// In order, without gaps.
        entries: Vec<Entry>,
        /// The leader's commit index.
        commit: u64,
        /// The leader's round counter. Replies repeat it, which confirms reads and leases as of that round.
        round: u64,
    },
    /// The reply, also sent unprompted when entries have become durable.
    AppendReply {
        /// The last round that the sender has heard of.
        round: u64,
        /// How far its log matches.
        outcome: Appended,
    },
    /// InstallSnapshot: one page of a snapshot.
    Page {
        /// The prefix of the log that the snapshot replaces.
        meta: SnapshotMeta,
        /// Which page, from 0.
        page: u32,
        /// The number of pages.
        pages: u32,
        /// The page.
        data: Blob,
        /// As in [`Body::Append`].
        round: u64,
    },
    /// The reply. When all pages are there and durable, a [`Body::AppendReply`] says so.
    PageReply {
        /// As in [`Body::AppendReply`].
        round: u64,
        /// The last index that the snapshot covers.
        index: u64,
        /// The first missing page.
        wanted: u32,
    },
    /// Tells the receiver to stand for election now, because the leader hands over (thesis, section 3.10).
    TimeoutNow,
    /// A follower asks which index a read must wait for (thesis, section 6.4).
    ReadIndex {
        /// Identifies the read; never reused, not even after a restart.
        context: u64,
    },
    /// The reply, sent after a majority has confirmed the leader.
    ReadIndexReply {
        /// The context of the request.
        context: u64,
        /// The index that must have been applied.
        index: u64,
    },
}

/// How a follower's log compares with the leader's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Appended {
    /// Its log matches the leader's up to this index, durably.
    Matched(u64),
    /// The entry before the first one does not match. The leader continues at or before this position, the last that
    /// may be common to both logs (Raft, section 5.3, end; one step per term, not per entry).
    Conflict(Position),
}

impl Configuration {
    /// The number of votes that a decision needs.
    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Whether a majority of the voters passes the test.
    pub(crate) fn has_majority(&self, test: impl Fn(MemberId) -> bool) -> bool {
        self.voters.iter().filter(|voter| test(**voter)).count() >= self.majority()
    }

    /// The highest value that a majority of the voters has reached; `None` if there are no voters.
    pub(super) fn reached_by_majority<T: Copy + Ord>(&self, value: impl Fn(MemberId) -> T) -> Option<T> {
        let mut values: Vec<T> = self.voters.iter().copied().map(value).collect();
        values.sort_unstable_by(|a, b| b.cmp(a));
        values.get(self.majority() - 1).copied()
    }

    /// Whether `member` is a voter or a learner.
    pub fn has(&self, member: MemberId) -> bool {
        self.voters.contains(&member) || self.learners.contains(&member)
    }

    /// All members, voters first.
    pub fn all(&self) -> impl Iterator<Item = MemberId> + '_ {
        self.voters.iter().chain(&self.learners).copied()
    }
}
