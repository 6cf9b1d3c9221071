//! Lets a leader go on without a minority of members that lack space, itself included.
//!
//! A member that is written past its reserve may have no room left for the snapshot that would free its disk. So it first
//! gets time to free space, and a majority must have room to spare. Equal disks fill together, and never meet that test.

use crate::raft::{MemberId, Raft};
use contract::{Duration, Time};
use std::collections::BTreeMap;

/// How long a minority may hold up writes while it frees space. It is also the period of the budget.
const PERIOD: Duration = Duration::from_secs(1);

/// Whether there is space for a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Room {
    Enough,
    /// The client should retry.
    Soon,
    Lacking,
}

/// A leader's view of which members are short of space.
#[derive(Clone, Debug, Default)]
pub(super) struct Minority {
    /// Until when the latest report of a nearly full disk counts, by slot.
    short_until: BTreeMap<u32, Time>,
    /// Since when some member has been short while a majority had room.
    since: Option<Time>,
    period_ends: Time,
    /// The bytes that were admitted in this period although some member had no room for them.
    admitted: u64,
    /// The commit indexes at the start of this period and of the one before.
    commit: u64,
    earlier_commit: u64,
}

impl Minority {
    pub(super) fn note_short(&mut self, member: MemberId, until: Time) {
        self.short_until.insert(member.slot, until);
    }

    /// Counts the members that have room. `is_short` describes this member's own disk.
    pub(super) fn update(&mut self, raft: &Raft, is_short: bool, now: Time) {
        if now >= self.period_ends {
            self.period_ends = now + PERIOD;
            self.admitted = 0;
            self.earlier_commit = std::mem::replace(&mut self.commit, raft.commit());
        }
        self.short_until.retain(|_, until| now < *until);
        let has_room = |voter: MemberId| {
            if voter == raft.me() {
                return !is_short;
            }
            // A member without a free byte sends no report and still answers heartbeats, but its log stops growing.
            let keeps_up = raft.hears(voter, now) && raft.has_replicated(voter, self.earlier_commit);
            keeps_up && !self.short_until.contains_key(&voter.slot)
        };
        let is_any_short = is_short || !self.short_until.is_empty();
        let is_minority = is_any_short && raft.configuration().has_majority(has_room);
        self.since = is_minority.then(|| self.since.unwrap_or(now));
    }

    /// Decides on a write that does not fit every disk. The `budget` of bytes for each period keeps the other members from
    /// being overfilled before their reports arrive.
    pub(super) fn admit(&mut self, bytes: u64, budget: u64, now: Time) -> Room {
        let Some(since) = self.since.filter(|_| bytes <= budget) else { return Room::Lacking };
        if now < since + PERIOD || self.admitted + bytes > budget {
            return Room::Soon;
        }
        self.admitted += bytes;
        Room::Enough
    }
}
