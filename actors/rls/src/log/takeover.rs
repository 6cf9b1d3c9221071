//! Takes a log over from a process that may still be writing it.
//!
//! 1. Raise the epoch in the list. This comes first: otherwise the former owner could escape the seal by listing a new ledger.
//! 2. Seal the last ledger. Once enough bookies have done so, no record can reach a quorum any more, and their replies
//!    contain every record that has (see [`super::recovery`]).
//! 3. Write the records that may be uncommitted to a new ledger, since some of them may have been acknowledged.
//!    On full bookies they stay in the old one (see [`super::filling`]).
//! 4. List the new ledger, which ends the old one. A quorum must have the carried records by then, because the next
//!    takeover looks only at the last ledger.

use super::filling::Filling;
use super::recovery::Recovered;
use super::writer::{Pending, Writer};
use super::{Phase, TerritoryLog, planted};
use crate::chain::{Chain, Member, NO_REVISION};
use crate::message::{BookieReply, BookieRequest, Claim, LedgerId, Reply, Request};
use crate::owners::Kind;
use crate::planted::Defect;
use component::{Call, Ctx};
use contract::mark;
use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};

/// The first ledger of an epoch gets a random number below this, which is encoded in five bytes.
const ROLLS: u64 = 1 << 31;

/// The latest takeover by this process.
#[derive(Clone, Debug, Default)]
pub(super) struct Takeover {
    /// `None` if the process took the log in order to repair it.
    pub opener: Option<Opener>,
    /// All steps are done, and the log accepts appends.
    pub is_complete: bool,
    /// The carried records may use the bookies' reserve, because the last ledger must end before it can be trimmed.
    pub uses_reserve: bool,
    pub filling: Filling,
}

/// The client that asked for a takeover.
#[derive(Clone, Copy, Debug)]
pub(super) struct Opener {
    call: Call<Request>,
    claim: Claim,
}

impl TerritoryLog {
    /// Starts a takeover, even if this process has the log already: the new epoch fences the former client.
    pub(super) fn on_open(&mut self, call: Call<Request>, claim: Claim, ctx: &mut Ctx<'_, Self>) {
        let is_retry =
            self.takeover.opener.is_some_and(|opener| opener.call.from == call.from && opener.call.id == call.id);
        match &self.phase {
            Phase::Writing(writer) if self.takeover.is_complete && (is_retry || claim == Claim::Reader) => {
                call.reply(Reply::Opened { epoch: self.list.chain.epoch, next: writer.confirmed }, ctx);
            }
            Phase::Writing(_) if claim.must_yield_to(self.list.chain.owner) => {
                call.reply(Reply::Replaced { epoch: self.list.chain.epoch }, ctx);
            }
            Phase::Closed if is_retry => call.reply(Reply::NotOpen, ctx),
            _ if is_retry => {}
            // A reader must not interrupt a running takeover. It retries.
            Phase::Claiming { .. } | Phase::Founding(_) | Phase::Sealing(_) | Phase::Writing(_)
                if claim == Claim::Reader => {}
            _ => {
                self.step_down(ctx);
                self.takeover.opener = Some(Opener { call, claim });
                self.phase = Phase::Claiming { seen_epoch: None };
                self.poll_bookies(ctx);
            }
        }
    }

    /// Raises the epoch. `is_read` says that this takeover has read the list.
    pub(super) fn claim(&mut self, is_read: bool, ctx: &mut Ctx<'_, Self>) {
        let claim = self.takeover.opener.map_or(Claim::Reader, |opener| opener.claim);
        if matches!(claim, Claim::Again { .. }) && !is_read {
            // An older list may name another owner. This write is bound to fail, and returns the current list.
            self.list.revision = NO_REVISION;
            return self.change_list(self.list.chain.clone(), ctx);
        }
        let mut chain = self.list.chain.clone();
        if chain.epoch < self.epoch_floor {
            // The list is from a backup. Its owner may remember records that are gone, so it must start afresh too.
            let nobody = if Kind::Service.has(chain.owner) { Kind::Service.owner(0) } else { 0 };
            chain.epoch = self.epoch_floor;
            chain.owner = nobody;
            chain.since = self.epoch_floor;
        }
        let epoch = chain.epoch + 1;
        match claim.grant((chain.owner, chain.since), epoch) {
            Some((owner, since)) => self.change_list(Chain { epoch, owner, since, ..chain }, ctx),
            None => {
                self.phase = Phase::Closed;
                self.answer_opener(Reply::Replaced { epoch: chain.epoch }, ctx);
            }
        }
    }

    pub(super) fn answer_opener(&self, reply: Reply, ctx: &mut Ctx<'_, Self>) {
        if let Some(Opener { call, .. }) = self.takeover.opener {
            call.reply(reply, ctx);
        }
    }

    /// Seals the last ledger, now that its owner can no longer change the list.
    pub(super) fn seal(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.producers.clone_from(&self.list.chain.producers);
        let Some(last) = self.list.chain.ledgers.last() else {
            self.phase = Phase::Founding(BTreeSet::new());
            return self.greet_bookies(ctx);
        };
        self.phase = Phase::Sealing(BTreeMap::new());
        self.takeover.filling = Filling::default();
        let epoch = self.list.chain.epoch;
        for &Member { slot, disk } in &last.last().ensemble {
            self.ask(slot as usize, BookieRequest::Seal { ledger: last.id, disk, epoch, from: 0 }, ctx);
        }
    }

    /// Handles a bookie's reply on whether a log without ledgers is really new. Beginning it again would tell
    /// the bookies that its earlier ledgers were trimmed.
    pub(super) fn on_founding(&mut self, slot: usize, reply: &BookieReply, ctx: &mut Ctx<'_, Self>) {
        let Phase::Founding(empty) = &mut self.phase else { return };
        if *reply != BookieReply::Fenced {
            empty.insert(slot);
            return;
        }
        let why = format!("bookie-{slot} knows the log, but the routing service does not: check their data folders");
        ctx.mark(mark!("rls.list_lost", log = self.territory, why = why));
        self.step_down(ctx);
    }

    /// Notes a page of a bookie's reply to the seal. Requests the next page, or the same one after a timeout.
    pub(super) fn on_sealed(
        &mut self,
        member: Member,
        ledger: LedgerId,
        from: u64,
        answer: Option<BookieReply>,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let Phase::Sealing(replies) = &mut self.phase else { return };
        if self.list.chain.ledgers.last().is_none_or(|last| last.id != ledger) {
            return;
        }
        let next = match answer {
            Some(BookieReply::Sealed(sealed)) => {
                let next = sealed.tail.last().filter(|_| sealed.more).map(|(lsn, _)| lsn + 1);
                match replies.entry(member) {
                    Entry::Vacant(entry) => _ = entry.insert(sealed),
                    Entry::Occupied(mut entry) => entry.get_mut().extend(sealed),
                }
                next
            }
            None => Some(from),
            Some(_) => None,
        };
        if let Some(from) = next {
            self.ask(
                member.slot as usize,
                BookieRequest::Seal { ledger, disk: member.disk, epoch: self.list.chain.epoch, from },
                ctx,
            );
        }
    }

    /// Begins the first ledger of this epoch, once enough bookies have replied.
    pub(super) fn recover(&mut self, ctx: &mut Ctx<'_, Self>) {
        let found = match (&self.phase, self.list.chain.ledgers.last()) {
            (Phase::Founding(empty), None) => (empty.len() > self.config.bookies.len() / 2).then(Recovered::nothing),
            (Phase::Sealing(replies), Some(ledger)) if self.config.planted.has(Defect::TrustsFirstBookie) => {
                planted::recover_from_one(ledger, replies)
            }
            (Phase::Sealing(replies), Some(ledger)) if self.lacks_space() => {
                let is_awaited = |member: &Member| {
                    self.bookies.is_readable(*member) && replies.get(member).is_none_or(|sealed| sealed.more)
                };
                // A bookie that has yet to reply may spare the others a write.
                Recovered::in_place(ledger, replies)
                    .filter(|found| found.tail.is_empty() || !ledger.last().ensemble.iter().any(is_awaited))
            }
            (Phase::Sealing(replies), Some(ledger)) => Recovered::from(ledger, replies),
            _ => unreachable!("the list does not change while its last ledger is being sealed"),
        };
        let found = if self.lacks_space() { found.and_then(|found| self.fill(found, ctx)) } else { found };
        let Some(Recovered { end, tail, producers }) = found else { return };
        self.producers.merge(&producers);
        self.takeover.uses_reserve = self.lacks_space();
        let carried = tail.into_iter().map(Pending::new);
        self.begin_ledger(ctx.random_below(ROLLS), end, carried.collect(), ctx);
    }

    /// Whether the takeover must begin again, because its bookies cannot take the records that it carries over.
    pub(super) fn is_stuck(&self, writer: &Writer) -> bool {
        if self.takeover.is_complete || self.listed().is_some() || writer.is_carried() || !self.lacks_space() {
            return false;
        }
        let working = writer.ensemble().iter().filter(|member| self.bookies.is_readable(**member));
        !self.takeover.uses_reserve || working.count() < writer.quorum
    }

    /// Whether this takeover may have to wait for a trim. It then serves reads and releases before it is complete.
    pub(super) fn takeover_lacks_space(&self) -> bool {
        matches!(self.phase, Phase::Sealing(_) | Phase::Writing(_)) && !self.takeover.is_complete && self.lacks_space()
    }

    /// Whether full disks keep records from being committed.
    pub(super) fn lacks_space(&self) -> bool {
        self.bookies.lack_space(self.config.quorums().ack)
    }
}
