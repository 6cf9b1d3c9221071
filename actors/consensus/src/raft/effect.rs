//! The core's inputs for one event, and the actions that it requests.

use super::types::{Body, Entry, MemberId, Snapshot};
use contract::{Duration, Fact, Time};

/// The inputs for one event: the core reads no clock and no random source of its own.
pub struct Io<'t> {
    /// The node's monotonic clock.
    pub now: Time,
    /// Sixty-four uniform random bits.
    pub random: &'t mut dyn FnMut() -> u64,
    /// Whether to take a rare legal choice ([`contract::Context::choose`]).
    pub choose: &'t mut dyn FnMut(&'static str) -> bool,
    /// Actions to carry out after the event, in order.
    pub effects: &'t mut Vec<Effect>,
}

impl Io<'_> {
    pub(super) fn mark(&mut self, fact: Fact) {
        self.effects.push(Effect::Fact(fact));
    }
}

/// An action that the core requests. Messages may be sent at once: the core holds back those that depend on a write.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Send a message.
    Send {
        /// The receiver.
        to: MemberId,
        /// [`super::Envelope::term`].
        term: u64,
        /// The message.
        body: Body,
    },
    /// Apply these committed entries, in order. A core hands out each entry once.
    Commit(Vec<Entry>),
    /// Replace the state machine's state with this snapshot.
    Install(Snapshot),
    /// The read may be answered once everything up to this index has been applied.
    ReadAt {
        /// The one given to [`super::Raft::read`].
        context: u64,
        /// The index that must have been applied.
        index: u64,
    },
    /// The read cannot be confirmed because leadership was lost. Ask the next leader.
    ReadLost {
        /// The one given to [`super::Raft::read`].
        context: u64,
    },
    /// The leader or the term has changed, so earlier proposals may be lost.
    Leader {
        /// The leader, if one is known.
        leader: Option<MemberId>,
        /// Its term.
        term: u64,
    },
    /// A trace event for oracles and coverage.
    Fact(Fact),
}

component::config! {
    /// Timeouts and limits of the core.
    #[derive(Copy, PartialEq, Eq)]
    pub struct Tuning {
        /// A member grants no vote within this time of hearing from a leader.
        election: Duration = millis(300, 50..=5_000, "the shortest election timeout"),
        election_spread: Duration = millis(300, 50..=5_000, "the largest random addition to `election`"),
        heartbeat: Duration =
            millis(75, 10..=1_000, "time between heartbeats; at most a third of `election`"),
        /// See the thesis, section 6.4.1.
        lease_reads: bool = flag(false, "whether a leader serves reads under its lease, without asking a majority"),
        drift_ppm: u64 = count(50_000, 0..=500_000, "the largest difference in clock rates, in parts per million"),
        append_entries: usize = count(64, 1..=1_024, "the most entries in one AppendEntries message"),
        /// At least one entry is always sent.
        append_bytes: usize = bytes(262_144, 1_024..=393_216, "the most bytes of entries in one message or write"),
        in_flight: usize = count(4, 1..=64, "the most unacknowledged AppendEntries messages for each follower"),
        /// Beyond this, proposals are refused.
        uncommitted: usize = count(1_024, 16..=65_536, "the most uncommitted entries; further writes must retry"),
        keep_entries: u64 = count(200, 0..=100_000, "entries kept behind a snapshot, for followers that lag"),
        page_bytes: usize = bytes(65_536, 1_024..=262_144, "the size of a snapshot's pages"),
    }
}

impl Tuning {
    /// The longest time that a follower waits for a leader.
    pub fn longest_election(&self) -> Duration {
        self.election + self.election_spread
    }

    /// Time between two rounds of a leader, short enough that followers can miss one.
    pub(super) fn round_interval(&self) -> Duration {
        self.heartbeat.min(self.election / 3)
    }
}
