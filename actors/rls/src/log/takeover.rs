//! The steps of a takeover after the epoch was raised: sealing the last ledger, and beginning the next one.

use super::recovery::Recovered;
use super::writer::{Pending, Writer};
use super::{Phase, Runs, TerritoryLog, planted};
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

impl TerritoryLog {
    /// Takes the log over, also from itself: the asker is then its only writer.
    pub(super) fn on_open(&mut self, call: Call<Request>, claim: Claim, ctx: &mut Ctx<'_, impl Runs>) {
        let again = self.opener.is_some_and(|(opener, _)| (opener.from, opener.id) == (call.from, call.id));
        match &self.phase {
            Phase::Writing(writer) if self.opened && (again || claim == Claim::Reader) => {
                call.answer(Reply::Opened { epoch: self.chain.epoch, next: writer.confirmed }, ctx);
            }
            Phase::Writing(_) if claim.must_yield_to(self.chain.owner) => {
                call.answer(Reply::Replaced { epoch: self.chain.epoch }, ctx);
            }
            Phase::Closed if again => call.answer(Reply::NotOpen, ctx),
            _ if again => {}
            // It asks again until the owner has the log.
            Phase::Claiming(_) | Phase::Founding(_) | Phase::Sealing(_) | Phase::Writing(_)
                if claim == Claim::Reader => {}
            _ => {
                self.step_down(ctx);
                (self.opener, self.phase) = (Some((call, claim)), Phase::Claiming(None));
                self.poll_bookies(ctx);
            }
        }
    }

    /// Raises the epoch. `is_read` says that the list was read for this.
    pub(super) fn claim(&mut self, is_read: bool, ctx: &mut Ctx<'_, impl Runs>) {
        let claim = self.opener.map_or(Claim::Reader, |(_, claim)| claim);
        if matches!(claim, Claim::Again { .. }) && !is_read {
            // An older list may name another owner. This change fails, and the answer is the current one.
            self.revision = NO_REVISION;
            return self.change_list(self.chain.clone(), ctx);
        }
        let mut chain = self.chain.clone();
        if chain.epoch < self.epoch_floor {
            // The list is from a backup. Its owner may remember records that are gone, so it must start afresh too.
            let nobody = if Kind::Service.has(chain.owner) { Kind::Service.owner(0) } else { 0 };
            (chain.epoch, chain.owner, chain.since) = (self.epoch_floor, nobody, self.epoch_floor);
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

    pub(super) fn answer_opener(&self, reply: Reply, ctx: &mut Ctx<'_, impl Runs>) {
        if let Some((call, _)) = self.opener {
            call.answer(reply, ctx);
        }
    }

    /// Seals the last ledger, now that its owner can no longer change the list.
    pub(super) fn seal(&mut self, ctx: &mut Ctx<'_, impl Runs>) {
        self.producers.clone_from(&self.chain.producers);
        let Some(last) = self.chain.ledgers.last() else {
            self.phase = Phase::Founding(BTreeSet::new());
            return self.greet_bookies(ctx);
        };
        self.phase = Phase::Sealing(BTreeMap::new());
        let epoch = self.chain.epoch;
        for &Member { slot, disk } in &last.last().ensemble {
            self.ask(slot as usize, BookieRequest::Seal { ledger: last.id, disk, epoch, from: 0 }, ctx);
        }
    }

    /// Handles a bookie's reply to the question whether a log without ledgers is really new. Beginning it again would tell
    /// the bookies that its earlier ledgers were trimmed.
    pub(super) fn on_founding(&mut self, slot: usize, reply: &BookieReply, ctx: &mut Ctx<'_, impl Runs>) {
        let Phase::Founding(empty) = &mut self.phase else { return };
        if *reply != BookieReply::Fenced {
            empty.insert(slot);
            return;
        }
        let why = format!("bookie-{slot} knows the log, but the routing service does not: check their data folders");
        ctx.mark(mark!("rls.list_lost", log = self.territory, why = why));
        self.step_down(ctx);
    }

    pub(super) fn on_sealed(
        &mut self,
        member: Member,
        (ledger, from): (LedgerId, u64),
        answer: Option<BookieReply>,
        ctx: &mut Ctx<'_, impl Runs>,
    ) {
        let Phase::Sealing(answers) = &mut self.phase else { return };
        if self.chain.ledgers.last().is_none_or(|last| last.id != ledger) {
            return;
        }
        let next = match answer {
            Some(BookieReply::Sealed(sealed)) => {
                let next = sealed.tail.last().filter(|_| sealed.more).map(|(lsn, _)| lsn + 1);
                match answers.entry(member) {
                    Entry::Vacant(entry) => _ = entry.insert(sealed),
                    Entry::Occupied(mut entry) => entry.get_mut().extend(sealed),
                }
                next
            }
            None => Some(from),
            Some(_) => None,
        };
        if let Some(from) = next {
            let (disk, epoch) = (member.disk, self.chain.epoch);
            self.ask(member.slot as usize, BookieRequest::Seal { ledger, disk, epoch, from }, ctx);
        }
    }

    /// Begins the first ledger of this epoch, once enough bookies have replied.
    pub(super) fn recover(&mut self, ctx: &mut Ctx<'_, impl Runs>) {
        let found = match (&self.phase, self.chain.ledgers.last()) {
            (Phase::Founding(empty), None) => (empty.len() > self.config.bookies.len() / 2).then(Recovered::nothing),
            (Phase::Sealing(answers), Some(ledger)) if self.config.planted.has(Defect::TrustsFirstBookie) => {
                planted::recover_from_one(ledger, answers)
            }
            (Phase::Sealing(answers), Some(ledger)) if self.lacks_space() => {
                let is_awaited = |member: &Member| {
                    self.bookies.is_readable(*member) && answers.get(member).is_none_or(|sealed| sealed.more)
                };
                // A bookie that has yet to reply may spare the others a write.
                Recovered::in_place(ledger, answers)
                    .filter(|found| found.tail.is_empty() || !ledger.last().ensemble.iter().any(is_awaited))
            }
            (Phase::Sealing(answers), Some(ledger)) => Recovered::from(ledger, answers),
            _ => unreachable!("the list does not change while its last ledger is being sealed"),
        };
        let Some(Recovered { end, tail, producers }) = found else { return };
        self.producers.merge(&producers);
        self.uses_reserve = self.lacks_space();
        let carried = tail.into_iter().map(|record| Pending { record, holders: Vec::new(), call: None });
        self.begin_ledger(ctx.random_below(ROLLS), end, carried.collect(), ctx);
    }

    /// Whether the takeover must begin again, because its bookies cannot take the records that it carries over.
    pub(super) fn is_stuck(&self, writer: &Writer) -> bool {
        if self.opened || self.listed().is_some() || writer.is_carried() || !self.lacks_space() {
            return false;
        }
        let working = writer.ensemble().iter().filter(|member| self.bookies.is_readable(**member));
        !self.uses_reserve || working.count() < writer.quorum
    }

    /// Whether full disks keep records from being committed.
    pub(super) fn lacks_space(&self) -> bool {
        self.bookies.lack_space(self.config.quorums().0)
    }
}
