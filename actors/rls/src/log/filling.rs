//! Gives the doubtful records of a sealed ledger a quorum within that ledger, when the bookies are full.
//!
//! Carrying them over takes new space on every bookie at each attempt. That can use up the reserve, without which no trim
//! frees anything. Here a bookie stores only the records that it lacks, and a second takeover finds them there.
//!
//! The seal still refuses the former owner, so it cannot acknowledge these copies.
//!
//! The sealed ledger may itself fill the disks, and cannot end without the copies. So trims may shorten it.

use super::appending::add_bytes;
use super::recovery::{Recovered, confirmed_until};
use super::{Phase, TerritoryLog};
use crate::chain::{Chain, Fragment, Member};
use crate::limits::fitting;
use crate::message::{BookieReply, BookieRequest, LSN_MAX, LedgerId};
use component::Ctx;
use contract::mark;
use std::collections::{BTreeMap, BTreeSet};

/// The copies that were sent since the ledger was sealed.
#[derive(Clone, Debug, Default)]
pub(super) struct Filling {
    /// The receiver of each open request.
    pub requests: BTreeMap<u64, Member>,
    /// The LSNs that each bookie has confirmed.
    held: BTreeMap<Member, BTreeSet<u64>>,
    timeouts: BTreeMap<Member, u32>,
    done: Option<(LedgerId, Fragment)>,
}

impl Filling {
    /// The first copy, until its holders are listed. Another takeover may still drop it, so no reader may get it (Q1).
    pub fn unlisted_from(&self, chain: &Chain) -> Option<u64> {
        let (id, fragment) = self.done.as_ref()?;
        (chain.ledgers.last()?.id == *id).then_some(fragment.first)
    }

    /// Lists the holders of the copies. The same change must end their ledger, because they need not have sealed it.
    pub fn add_to(&self, chain: &mut Chain) {
        if let Some((id, fragment)) = &self.done
            && let Some(last) = chain.ledgers.last().filter(|last| last.id == *id)
        {
            chain.list(*id, last.quorum, fragment.clone());
        }
    }
}

impl TerritoryLog {
    /// Copies the tail. Once a quorum has it, returns the ledger's new end, with nothing left to carry over.
    pub(super) fn fill(&mut self, mut found: Recovered, ctx: &mut Ctx<'_, Self>) -> Option<Recovered> {
        let Some(ledger) = self.list.chain.ledgers.last().filter(|_| !found.tail.is_empty()) else {
            return Some(found);
        };
        let replying = self.bookies.including_full().choose(&[], |_| true, ledger.quorum..=usize::MAX, 0);
        // The next ledger may have a lower quorum.
        let Some(mut ensemble) = replying else { return Some(found) };
        let is_new = |member: &Member| ledger.last().ensemble.iter().all(|old| old.slot != member.slot);
        ensemble.sort_by_key(|member| (self.takeover.filling.timeouts.get(member), is_new(member)));
        ensemble.truncate(ledger.quorum);
        let mut is_done = true;
        for &member in &ensemble {
            let held = self.takeover.filling.held.entry(member).or_default();
            let Some(first) = (found.end..).take(found.tail.len()).find(|lsn| !held.contains(lsn)) else { continue };
            is_done = false;
            if self.takeover.filling.requests.values().any(|asked| *asked == member) {
                continue;
            }
            let rest = &found.tail[(first - found.end) as usize..];
            let bytes = ctx.message_bytes_max().min(add_bytes(ctx));
            let count = fitting(bytes, rest.iter().map(|record| record.payload.len()));
            let records = rest[..count].to_vec();
            let confirmed = ledger.last().first;
            let add =
                BookieRequest::Add { ledger: ledger.id, disk: member.disk, first, records, confirmed, copy: true };
            let id = self.ask(member.slot as usize, add, ctx)?;
            self.takeover.filling.requests.insert(id, member);
        }
        if !is_done {
            self.shorten_ledger(ctx);
            return None;
        }
        ctx.mark(mark!("rls.tail_filled", log = self.territory, records = found.tail.len()));
        self.takeover.filling.done = Some((ledger.id, Fragment { first: found.end, ensemble }));
        for record in found.tail.drain(..) {
            found.producers.note(&record, found.end);
            found.end += 1;
        }
        Some(found)
    }

    /// Removes the released records of the sealed ledger from the list.
    fn shorten_ledger(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (Phase::Sealing(replies), [ledger]) = (&self.phase, &self.list.chain.ledgers[..]) else { return };
        let start = self.needed_from().min(confirmed_until(ledger, replies));
        if start <= ledger.first() || self.list.is_full {
            return;
        }
        let Some(found) = Recovered::from(ledger, replies) else { return };
        let mut chain = self.list.chain.clone();
        chain.trim_exactly(start);
        // Bookies know a producer only by its records (Q3).
        chain.producers.merge(&found.producers);
        chain.producers.forget(self.config.producers);
        ctx.mark(mark!("rls.trimmed", start = start));
        self.change_list(chain, ctx);
    }

    /// Tells a full bookie to drop trimmed records and abandoned ledgers. This is repeated, because a restart undoes it.
    pub(super) fn tell_garbage(&self, Member { slot, disk }: Member, ctx: &mut Ctx<'_, Self>) {
        let Chain { epoch, ledgers, .. } = &self.list.chain;
        let (Phase::Sealing(_), Some(oldest), Some(last)) = (&self.phase, ledgers.first(), ledgers.last()) else {
            return;
        };
        if !self.lacks_space() {
            return;
        }
        let trim = BookieRequest::Add {
            ledger: oldest.id,
            disk,
            first: oldest.first(),
            records: Vec::new(),
            confirmed: LSN_MAX,
            copy: true,
        };
        self.ask(slot as usize, trim, ctx);
        self.ask(slot as usize, BookieRequest::Seal { ledger: last.id, disk, epoch: *epoch, from: LSN_MAX }, ctx);
    }

    /// Handles a bookie's reply to copies, or a timeout.
    pub(super) fn on_filled(
        &mut self,
        id: u64,
        add: &BookieRequest,
        reply: Option<&BookieReply>,
        ctx: &mut Ctx<'_, Self>,
    ) {
        let filling = &mut self.takeover.filling;
        let Some(member) = filling.requests.remove(&id) else { return };
        let (Phase::Sealing(_), BookieRequest::Add { first, records, .. }) = (&self.phase, add) else { return };
        match reply {
            Some(BookieReply::Added) => filling.held.entry(member).or_default().extend((*first..).take(records.len())),
            Some(BookieReply::Fenced) => self.step_down(ctx),
            // The next greeting tells its new disk.
            Some(_) => self.bookies.set_silent(member.slot as usize),
            None => *filling.timeouts.entry(member).or_default() += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_count_only_once_their_holders_are_listed() {
        let fragment =
            |first, slots: [u32; 2]| Fragment { first, ensemble: slots.map(|slot| Member { slot, disk: 1 }).into() };
        let [old, new] = [1, 2].map(|epoch| LedgerId { log: 0, epoch, roll: 0 });
        let mut chain = Chain::default();
        chain.list(old, 2, fragment(1, [0, 1]));
        let filling = Filling { done: Some((old, fragment(5, [0, 2]))), ..Filling::default() };
        assert_eq!(filling.unlisted_from(&chain), Some(5));

        for _ in 0..2 {
            filling.add_to(&mut chain);
            chain.list(new, 2, fragment(8, [0, 2]));
            assert_eq!(filling.unlisted_from(&chain), None);
            assert_eq!(chain.ledgers[0].fragments, [fragment(1, [0, 1]), fragment(5, [0, 2])]);
        }
    }
}
