//! Holds back entries that a member of 0.1.0 cannot read, until all members are known to be newer.
//!
//! Only newer members answer [`crate::rcs::bulk`], so one of its steps serves as a probe. A log that already has such an
//! entry needs none. A file keeps the result, so that a member that is down after a restart holds nothing back.
//!
//! An old member would also apply a restored log without [the jump](crate::raft::restore), and so disagree on all revisions.
//! It is therefore left out of Raft after a restore. Its disk stays as it is, and it catches up once it is upgraded.

use super::MemberV2;
use super::serving::Serving;
use crate::raft::restore::is_jump;
use crate::rcs::bulk::Step;
use component::{Ctx, RequestMessage};
use contract::plan::Directory;
use contract::{Open, mark};
use std::collections::BTreeSet;

/// Exists, empty, once all members have been upgraded.
const MARKER: &str = "members-upgraded";
/// Probes that a leader sends with its heartbeats, before it takes silence for an old version.
const ROUNDS: u32 = 20;

/// The results of probing the other members.
#[derive(Clone, Debug, Default)]
pub(super) struct Versions {
    /// Whether every member can read every kind of entry.
    pub(super) are_new: bool,
    is_recorded: bool,
    /// The slots that have answered a probe.
    answered: BTreeSet<u64>,
    rounds: u32,
}

impl Versions {
    /// For a member that may be unable to hear the replies to probes.
    pub(super) fn assumed() -> Versions {
        Versions { are_new: true, is_recorded: true, ..Versions::default() }
    }

    /// Whether answers to the probes may still be on their way.
    pub(super) fn are_awaited(&self) -> bool {
        !self.are_new && self.rounds < ROUNDS
    }
}

impl Serving {
    /// The slots of the other members that have answered no probe.
    fn unconfirmed_slots(&self) -> impl Iterator<Item = u32> {
        let slots = self.raft.configuration().all().map(|member| member.slot);
        slots.filter(|slot| *slot != self.config.me && !self.versions.answered.contains(&u64::from(*slot)))
    }

    /// Whether this leader hears from a member that has answered no probe.
    pub(super) fn hears_old_member(&self, ctx: &Ctx<'_, MemberV2>) -> bool {
        !self.versions.are_new && self.unconfirmed_slots().any(|slot| self.raft.hears_slot(slot, ctx.now()))
    }

    /// Probes the doubtful members, or records that there are none.
    pub(super) fn check_versions(&mut self, ctx: &mut Ctx<'_, MemberV2>) {
        if self.versions.is_recorded {
            return;
        }
        if self.versions.are_new || self.unconfirmed_slots().next().is_none() {
            self.versions.are_new = true;
            // Without a sync, which could hang. If the file is lost, the members are probed again.
            if let Ok(file) = ctx.disk().open(MARKER, Open::Create) {
                ctx.disk().close(file);
                self.versions.is_recorded = true;
                ctx.mark(mark!("member.all_upgraded"));
            }
        } else if ctx.disk().exists(MARKER) == Ok(true) {
            self.versions = Versions::assumed();
        } else {
            self.versions.rounds = self.versions.rounds.saturating_add(u32::from(self.raft.leads()));
            for slot in self.unconfirmed_slots() {
                self.probe(slot, ctx);
            }
        }
    }

    /// Whether Raft messages may pass to and from the member in `slot`. Probes it if not.
    pub(super) fn admits_peer(&self, slot: u32, ctx: &mut Ctx<'_, MemberV2>) -> bool {
        let was_restored = is_jump(0, self.raft.term());
        if self.versions.are_new || !was_restored || self.versions.answered.contains(&u64::from(slot)) {
            return true;
        }
        ctx.mark(mark!("member.peer_held_back", slot = slot));
        self.probe(slot, ctx);
        false
    }

    fn probe(&self, slot: u32, ctx: &mut Ctx<'_, MemberV2>) {
        let Some(peer) = self.config.peers.get(slot as usize) else { return };
        let reply_to = Directory::known(self.config.peers[self.config.me as usize].process());
        let question = Step::Fetch { reply: 0, offset: 0 };
        ctx.send(Directory::known(peer.process()), RequestMessage { id: slot.into(), reply_to, question });
    }

    pub(super) fn on_probed(&mut self, slot: u64, ctx: &mut Ctx<'_, MemberV2>) {
        self.versions.answered.insert(slot);
        if self.unconfirmed_slots().next().is_none() {
            self.check_versions(ctx);
        }
    }
}
