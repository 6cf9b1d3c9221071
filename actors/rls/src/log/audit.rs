//! Looks for records with too few copies, and copies them again.
//!
//! A record is committed with [`crate::chain::Ledger::quorum`] copies, and a bookie may lose its disk or never come
//! back. So a log's process checks each fragment that has ended, bookie by bookie, and copies what one lacks. If a
//! bookie is lost, another one gets all records of the fragment first, and only then takes its place in the list.
//!
//! A bookie never forgets a record without drawing a new disk id, so each member of a fragment is checked once.

use super::reading::{Fetch, Target};
use super::{Phase, TerritoryLog};
use crate::chain::{Member, Stretch};
use crate::message::{BookieReply, BookieRequest, Record};
use component::Ctx;
use contract::mark;
use std::collections::BTreeSet;

/// The progress of the search for missing copies.
#[derive(Clone, Debug, Default)]
pub(super) struct Audit {
    /// The bookies that have all records of a fragment.
    complete: BTreeSet<(Stretch, Member)>,
    /// The member that is being checked or refilled.
    job: Option<Job>,
    /// Fragments that no bookie could supply in this pass. They must not hold up the repair of later ones.
    skipped: BTreeSet<Stretch>,
    /// Something may have changed since everything was found in order.
    pub is_due: bool,
}

#[derive(Clone, Copy, Debug)]
struct Job {
    part: Stretch,
    member: Member,
    /// The open request to that member; `None` while its missing records are being fetched.
    request: Option<u64>,
}

impl Audit {
    /// The records before `start` are no longer needed.
    pub fn forget(&mut self, start: u64) {
        self.complete.retain(|(part, _)| part.until > start);
    }

    /// Ends the job if its records cannot be fetched. The next pass over the fragments starts it again.
    pub fn stop_if(&mut self, target: Target) {
        if matches!(target, Target::Copy(_)) {
            self.skipped.extend(self.job.take().map(|job| job.part));
        }
    }
}

impl TerritoryLog {
    /// Starts the next job, or names a bookie in the list that has taken another's place.
    pub(super) fn audit(&mut self, ctx: &mut Ctx<'_, Self>) {
        if !self.audit.is_due || self.audit.job.is_some() {
            return;
        }
        for (part, ensemble) in self.list.chain.stretches().into_iter().filter(|(part, _)| part.until < u64::MAX) {
            if self.audit.skipped.contains(&part) {
                continue;
            }
            let keeps = |member| !self.bookies.is_lost(member, ctx.now(), self.config.lost_after);
            let size = ensemble.len()..=self.config.quorums().write.max(ensemble.len());
            let better = self.bookies.choose(ensemble, keeps, size, part.from);
            let wanted = better.as_deref().unwrap_or(ensemble);
            let lacking = |member: &&Member| !self.audit.complete.contains(&(part, **member));
            if let Some(&member) = wanted.iter().filter(lacking).find(|member| self.bookies.is_up(**member)) {
                return self.check(part, member, ctx);
            }
            if let Some(better) = better.filter(|better| !better.iter().any(|member| lacking(&member))) {
                if matches!(self.phase, Phase::Closed) {
                    self.standby.must_change_list = true;
                    break;
                }
                ctx.mark(mark!("rls.bookie_replaced"));
                let mut chain = self.list.chain.clone();
                chain.move_to(part, &better);
                return self.change_list(chain, ctx);
            }
        }
        self.audit.skipped.clear();
        self.audit.is_due = false;
    }

    /// Tells the operator when the number of fragments with too few working bookies has changed.
    pub(super) fn report_redundancy(&mut self, ctx: &mut Ctx<'_, Self>) {
        let log = self.territory;
        let wanted = self.config.quorums().write;
        let working = |ensemble: &[Member]| ensemble.iter().filter(|member| self.bookies.is_readable(**member)).count();
        let all = self.list.chain.ledgers.iter().flat_map(|ledger| &ledger.fragments);
        let fragments = all.filter(|fragment| working(&fragment.ensemble) < wanted).count();
        if std::mem::replace(&mut self.under_replicated, fragments) != fragments {
            ctx.mark(match fragments {
                0 => mark!("rls.redundancy_restored", log = log),
                _ => mark!("rls.redundancy_lost", log = log, fragments = fragments),
            });
        }
    }

    fn check(&mut self, part: Stretch, member: Member, ctx: &mut Ctx<'_, Self>) {
        let Stretch { ledger, from, until } = part;
        let check = BookieRequest::Check { ledger, disk: member.disk, from, until };
        let request = self.ask(member.slot as usize, check, ctx);
        self.audit.job = Some(Job { part, member, request });
    }

    /// Continues a job. It repeats check, fetch and copy until the member lacks nothing.
    pub(super) fn on_audited(&mut self, id: u64, answer: Option<&BookieReply>, ctx: &mut Ctx<'_, Self>) {
        let Some(Job { part, member, .. }) = self.audit.job.take_if(|job| job.request == Some(id)) else { return };
        match answer {
            Some(BookieReply::Lacks(None)) => _ = self.audit.complete.insert((part, member)),
            Some(&BookieReply::Lacks(Some(lsn))) => {
                self.audit.job = Some(Job { part, member, request: None });
                let mut sources = self.list.chain.find(part.from).map_or_default(|(_, ensemble)| ensemble.to_vec());
                sources.retain(|source| *source != member);
                let part = Stretch { from: lsn.max(part.from), ..part };
                // An earlier repair may have made a copy and ended before it changed the list. That may now be the last one.
                let is_asked = |slot: &u32| *slot == member.slot || sources.iter().any(|source| source.slot == *slot);
                let others = self.bookies.replying_slots().filter(|slot| !is_asked(slot)).collect();
                self.fetch(Fetch { target: Target::Copy(member), part, sources, others }, ctx);
            }
            Some(BookieReply::Added) => self.check(part, member, ctx),
            // It is asked again after the next poll of the bookies.
            _ => self.audit.is_due = false,
        }
    }

    /// Gives records to a bookie that lacks them.
    pub(super) fn copy(&mut self, member: Member, from: Stretch, records: Vec<Record>, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("rls.copied", records = records.len()));
        let confirmed = from.from + records.len() as u64;
        let add = BookieRequest::Add {
            ledger: from.ledger,
            disk: member.disk,
            first: from.from,
            records,
            confirmed,
            copy: true,
        };
        let request = self.ask(member.slot as usize, add, ctx);
        if let Some(job) = &mut self.audit.job {
            job.request = request;
        }
    }
}
