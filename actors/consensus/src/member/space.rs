//! Keeps room for the next snapshot, since only a snapshot frees space.
//!
//! | free space | effect |
//! |---|---|
//! | tight: near the size of the member's files | it takes snapshots early, and keeps no entries behind them |
//! | nearly full: within 4 MiB of being full | the leader compacts the history |
//! | full: less than a snapshot and the reserve | the leader refuses writes that add data, unless [a majority has room](super::minority) |
//! | none | the member counts as failed, and the others go on without it |

use super::Member;
use super::minority::{Minority, Room};
use super::serving::{Serving, Width};
use crate::planted::Defect;
use crate::raft::{MemberId, Position};
use crate::rcs::Command;
use crate::rcs::limits::{ITEM_BYTES, WIDE_REQUEST_BYTES};
use crate::rcs::message::{Answer, Done, Keys, Operation, OperationId, Refusal, Step};
use crate::rcs::store::Applied;
use component::Ctx;
use contract::plan::Directory;
use contract::{Duration, Halt, Time, mark, message};
use log::Reserve;
use serde::{Deserialize, Serialize};

/// Time between two checks of the disk.
const CHECK_EVERY: Duration = Duration::from_millis(100);
/// How long a report of a full disk, or a refusal, counts.
const VALID_FOR: Duration = Duration::from_secs(1);
/// More bytes than can be written between two checks.
const AMPLE: u64 = 1 << 30;
/// With fewer free bytes, a disk takes no write at all.
const BLOCK: u64 = 4_096;
/// A lock or an overwrite of at most this many bytes may use half of the reserve.
const SMALL_VALUE: usize = 4_096;

/// Tells the leader that a member's disk is full, or nearly so.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Full {
    from: MemberId,
    is_full: bool,
    /// The size of its reserve in bytes.
    reserved: u64,
}
message!(Full = "consensus.full/1");

/// Asks a member how many more free bytes its disk needs to take new data.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SpaceLacking;
component::request!(SpaceLacking => u64 = "consensus.space_lacking/1");

/// A member's view of its disk, and a leader's of the others.
#[derive(Clone, Debug, Default)]
pub(super) struct Space {
    reserve: Reserve,
    /// The size of the reserve and the free space at the last check, in bytes.
    reserved: u64,
    free: u64,
    /// The most free space at any check since the latest snapshot.
    most_free: u64,
    /// The free space that the latest snapshot left for the copy of the log, in bytes.
    beside_snapshot: u64,
    check_at: Time,
    is_tight: bool,
    /// Until when another member's disk counts as full.
    peer_full_until: Time,
    /// Until when another disk counts as nearly full, and the smallest reserve that such a disk has reported.
    peer_short_until: Time,
    peer_reserved: Option<u64>,
    minority: Minority,
    /// After a refused write, the member frees space until this time.
    refusing_until: Time,
    /// The last operation of the session in which this member compacts.
    session: Option<OperationId>,
    /// The entry of that session that is not applied yet.
    proposed: Option<Position>,
}

impl Space {
    /// Whether a log of `bytes` can be copied along with a snapshot. A copy that does not fit blocks all later writes.
    pub(super) fn can_keep_log(&self, bytes: usize) -> bool {
        !self.is_tight && self.beside_snapshot >= bytes as u64 + self.reserved
    }

    pub(super) fn note_snapshot(&mut self) {
        self.most_free = 0;
    }

    /// A disk is nearly full if it has less than this many bytes beyond a snapshot and the reserve.
    fn margin(&self) -> u64 {
        self.reserved.min(WIDE_REQUEST_BYTES as u64)
    }

    pub(super) fn note_applied(&mut self, at: Position, applied: &Applied) {
        if self.proposed.take_if(|proposed| *proposed == at).is_none() {
            return;
        }
        match applied.answer {
            Some(Answer::Done { done: Done::Session(session), .. }) => {
                self.session = Some(OperationId { session, ..OperationId::default() });
            }
            Some(Answer::Refused(Refusal::NoSession)) => self.session = None,
            _ => {}
        }
    }
}

fn steps(operation: &Operation) -> impl Iterator<Item = &Step> {
    match operation {
        Operation::Transact(transaction) => transaction.then.iter().chain(transaction.otherwise.iter()),
        _ => [].iter().chain([].iter()),
    }
}

/// The most bytes that an operation's puts add to the store.
pub(super) fn growth(operation: &Operation) -> u64 {
    let mut bytes = 0;
    for step in steps(operation) {
        if let Step::Put { key, value, .. } = step {
            bytes += (ITEM_BYTES + key.len() + value.len()) as u64;
        }
    }
    bytes
}

impl Serving {
    fn free_bytes(&self, ctx: &mut Ctx<'_, Member>) -> u64 {
        if self.config.planted.has(Defect::IgnoresFreeSpace) {
            return u64::MAX;
        }
        ctx.disk().space().map_or(u64::MAX, |space| space.free)
    }

    /// The bytes that the next snapshot has yet to write.
    fn snapshot_bytes(&self) -> u64 {
        self.store.bytes().saturating_sub(self.snapshots.bytes_ahead()) as u64
    }

    /// Answers [`SpaceLacking`] by the threshold at which the member reports a full disk.
    pub(super) fn lacking_bytes(&self, ctx: &mut Ctx<'_, Member>) -> u64 {
        let needed = self.snapshot_bytes().max(1) + Reserve::size(&mut ctx.disk());
        needed.saturating_sub(self.free_bytes(ctx))
    }

    /// A snapshot that does not fit would block the deletes behind it.
    pub(super) fn has_room_for_snapshot(&mut self, ctx: &mut Ctx<'_, Member>) -> bool {
        let left = self.free_bytes(ctx).checked_sub(self.snapshot_bytes());
        self.space.beside_snapshot = left.unwrap_or(0);
        left.is_some()
    }

    pub(super) fn snapshot_frees_space(&self) -> bool {
        let freed = self.snapshots.bytes_on_disk().saturating_sub(self.store.bytes()) as u64;
        // The member does not know of the log's seals, which can take far more space than small entries do.
        let lost = self.space.most_free.saturating_sub(self.space.free);
        let is_worthwhile = freed > self.space.reserved / 16 || lost > self.space.reserved / 4;
        self.space.is_tight && is_worthwhile && !self.raft.is_saving_snapshot()
    }

    /// Whether this leader may log an operation.
    pub(super) fn room_for(&mut self, operation: &Operation, ctx: &mut Ctx<'_, Member>) -> Room {
        let bytes = growth(operation);
        let is_peer_full = ctx.now() < self.space.peer_full_until;
        if bytes == 0 || (self.space.free > self.snapshot_bytes() + AMPLE && !is_peer_full) {
            return Room::Enough;
        }
        // Each write goes into the log, and later into a snapshot.
        let pending: u64 = self.proposals.values().map(|proposal| proposal.growth).sum();
        // While this disk lags, it has space that the followers have already used.
        let needed = self.snapshot_bytes() + self.raft.unsaved_bytes() as u64 + 2 * (pending + bytes);
        // The tombstones of the newest revision can only be compacted after another write.
        let frees_tombstones = self.has_much_history() && self.store.compacted() == self.store.revision();
        let free = self.free_bytes(ctx);
        let is_upkeep = frees_tombstones || self.is_upkeep(operation);
        let largest = self.space.reserved.max(2 * SMALL_VALUE as u64);
        let fits_here = free >= needed + self.space.reserved / if is_upkeep { 2 } else { 1 };
        let fits_all = if free < BLOCK {
            // The followers commit without this disk. Until they report that they are full, only their reserve is certain.
            pending + bytes <= largest && (is_upkeep || !is_peer_full)
        } else {
            // A follower may have more garbage than this member, and frees it only in time for a write of this size.
            fits_here && if is_upkeep { bytes <= largest } else { !is_peer_full && bytes <= self.space.reserved }
        };
        if fits_all {
            return Room::Enough;
        }
        let now = ctx.now();
        let is_short = self.is_nearly_full(free);
        self.space.minority.update(&self.raft, is_short, now);
        // A leader that counts towards the majority needs room for this very write.
        let budget = if fits_here || is_short { self.space.reserved / 2 } else { 0 };
        let room = self.space.minority.admit(bytes, budget, now);
        if room != Room::Enough {
            self.space.refusing_until = now + VALID_FOR;
        }
        room
    }

    fn is_nearly_full(&self, free: u64) -> bool {
        free < self.snapshot_bytes() + self.space.reserved + self.space.margin()
    }

    fn has_much_history(&self) -> bool {
        let smallest = self.space.reserved.min(self.space.peer_reserved.unwrap_or(u64::MAX));
        self.store.history_bytes() as u64 > smallest / 16
    }

    /// Whether a compaction would free enough to be worthwhile.
    pub(super) fn can_compact(&self) -> bool {
        self.has_much_history() && self.store.compacted() < self.store.revision()
    }

    /// Whether an operation only takes locks, updates small records or shrinks the store, as failovers and trims do.
    fn is_upkeep(&self, operation: &Operation) -> bool {
        let mut deleted = 0;
        for step in steps(operation) {
            if let Step::Delete(Keys::One(key)) = step {
                deleted += self.store.value_bytes(key).map_or(0, |value| ITEM_BYTES + key.len() + value);
            }
        }
        growth(operation) <= deleted as u64
            || steps(operation).all(|step| {
                let Step::Put { key, value, lease } = step else { return true };
                match self.store.value_bytes(key) {
                    Some(old) => value.len() < old || value.len() <= SMALL_VALUE,
                    None => *lease > 0 && value.len() <= SMALL_VALUE,
                }
            })
    }

    pub(super) fn on_full(&mut self, full: &Full, now: Time) {
        if !self.raft.configuration().has(full.from) {
            return;
        }
        self.space.peer_short_until = now + VALID_FOR;
        self.space.minority.note_short(full.from, now + VALID_FOR);
        self.space.peer_reserved = Some(full.reserved.min(self.space.peer_reserved.unwrap_or(u64::MAX)));
        if full.is_full {
            self.space.peer_full_until = now + VALID_FOR;
        }
    }

    /// Checks the disk if that is due, and frees space if it is short.
    pub(super) fn check_space(&mut self, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        let now = ctx.now();
        let needed = self.snapshot_bytes();
        if now < self.space.check_at {
            return Ok(());
        }
        let free = self.free_bytes(ctx);
        let reserved = Reserve::size(&mut ctx.disk());
        // A start copies the log, so there must be room for that too.
        let files = needed.max(self.snapshots.bytes_on_disk() as u64);
        self.space.reserved = reserved;
        let margin = self.space.margin();
        let is_tight = free < files + reserved + 2 * margin;
        self.space.free = free;
        self.space.most_free = self.space.most_free.max(free);
        self.space.is_tight = is_tight || now < self.space.refusing_until;
        let is_nearly_full = self.is_nearly_full(free);
        self.space.minority.update(&self.raft, is_nearly_full, now);
        self.take_snapshot(ctx);
        self.space.check_at = now + CHECK_EVERY;
        let is_full = !self.space.reserve.admits(needed, ctx);
        let is_short = is_nearly_full && free >= BLOCK;
        if let Some(leader) = self.other_leader().and_then(|slot| self.config.peers.get(slot as usize))
            && is_short
        {
            ctx.send(Directory::known(leader.process()), Full { from: self.raft.me(), is_full, reserved });
        }
        if self.raft.leads() && (is_short || now < self.space.peer_short_until.max(self.space.refusing_until)) {
            self.compact_history(ctx)?;
        }
        Ok(())
    }

    /// Deleted and overwritten values take space until they are compacted.
    fn compact_history(&mut self, ctx: &mut Ctx<'_, Member>) -> Result<(), Halt> {
        let revision = self.store.revision();
        let is_pending = self.space.proposed.is_some_and(|at| at.term == self.raft.term());
        if is_pending || !self.can_compact() {
            return Ok(());
        }
        let command = match &mut self.space.session {
            None => Command::Client { id: OperationId::default(), operation: Operation::OpenSession },
            Some(id) => {
                id.number += 1;
                ctx.mark(mark!("rcs.compacted_for_space", revision = revision));
                Command::Client { id: *id, operation: Operation::Compact { revision } }
            }
        };
        self.space.proposed = self.propose(&command, Width::Plain, ctx)?;
        Ok(())
    }
}
