//! Keeps a log replicated that no process has open, as BookKeeper's auditor does.
//!
//! In each round, a process that does not have the log reads its list of ledgers and asks the bookies where the last
//! fragment ends. If neither has changed, the log is idle, and the process [audits](super::audit) it: anyone may copy
//! committed records. To repair the last fragment or change the list, it must take the log over, as a reader would.
//! That interrupts a process that still has the log, so it first leaves that one time to do the repair.

use super::metadata::Finished;
use super::{Config, Phase, TerritoryLog};
use crate::chain::Member;
use crate::fact::Fact;
use crate::message::{BookieRequest, LSN_MAX};
use component::Ctx;
use contract::{Duration, mark};
use std::collections::{BTreeMap, BTreeSet};

/// Rounds for which a repair is left to another process.
const GRACE_ROUNDS: u32 = 2;
/// How often that doubles. A process that alone cannot reach a bookie must not keep taking the log from the others.
const DOUBLINGS_MAX: u32 = 5;

/// A process's observations of a log that it does not have.
#[derive(Clone, Debug, Default)]
pub(super) struct Standby {
    /// The revision that the previous round found.
    revision: Option<u64>,
    /// The first LSN of the last fragment that each member lacks.
    ends: BTreeMap<Member, u64>,
    /// One of the `ends` has risen in this round.
    has_grown: bool,
    /// The audit has filled a bookie that the list does not name yet.
    pub must_change_list: bool,
    /// Consecutive rounds in which the idle log needed a takeover.
    overdue: u32,
    /// Takeovers since the log was last seen fully replicated.
    takeovers: u32,
}

impl Standby {
    /// Discards observations that a takeover makes obsolete.
    pub fn reset(&mut self) {
        *self = Standby { takeovers: self.takeovers, ..Standby::default() };
    }
}

impl Config {
    /// The time in which a process that has the log notices a failed bookie.
    pub(super) fn round(&self) -> Duration {
        self.look_every + self.patience
    }
}

impl TerritoryLog {
    /// Acts on what the bookies said in the previous round, and asks them again.
    pub(super) fn on_list_read(&mut self, finished: Finished, ctx: &mut Ctx<'_, Self>) {
        ctx.set_timer((), self.config.round());
        let Finished::Found { chain, revision } = finished else { return };
        if revision > 0 && revision != self.list.revision {
            ctx.emit(Fact::listed(self.territory, revision, self.config.write_quorum, &chain));
        }
        self.set_list(chain, revision, ctx);
        if self.list.chain.epoch < self.epoch_floor && !self.list.is_full {
            // From then on the list itself records the restore, whichever node opens it.
            return self.adopt(ctx);
        }
        if revision == 0 {
            return;
        }
        self.audit.forget(self.list.chain.start());

        let previous = self.standby.revision.replace(self.list.revision);
        if previous.is_some() {
            self.report_redundancy(ctx);
            if self.under_replicated == 0 {
                self.standby.takeovers = 0;
            }
        }
        if previous != Some(self.list.revision) {
            self.standby.ends.clear();
        }
        let is_idle = previous == Some(self.list.revision) && !self.standby.has_grown;
        self.standby.overdue = if is_idle && self.needs_takeover(ctx) { self.standby.overdue + 1 } else { 0 };
        self.standby.has_grown = false;
        self.standby.must_change_list = false;
        self.audit.is_due = is_idle;
        if self.standby.overdue >= GRACE_ROUNDS << self.standby.takeovers {
            self.adopt(ctx);
        } else {
            self.greet_bookies(ctx);
        }
    }

    /// Whether a takeover would repair something, and enough bookies are there to finish it.
    fn needs_takeover(&self, ctx: &Ctx<'_, Self>) -> bool {
        let Some(ledger) = self.list.chain.ledgers.last() else { return false };
        let ensemble = &ledger.last().ensemble;
        let up = ensemble.iter().filter(|member| self.bookies.is_up(**member));
        let quorums = self.config.quorums();
        let Some(usable) = self.bookies.choose(&[], |_| true, quorums.ack..=quorums.write, 0) else { return false };
        let sealers = ensemble.iter().filter(|member| self.bookies.can_seal(**member));
        let can_seal = sealers.count() + ledger.quorum > ensemble.len();
        let kept = ensemble.iter().filter(|member| !self.bookies.is_lost(**member, ctx.now(), self.config.lost_after));
        let ends: BTreeSet<_> = up.filter_map(|member| self.standby.ends.get(member)).collect();
        let must_change_list = self.standby.must_change_list || (self.list.is_full && self.can_trim());
        // If `write_quorum` was lowered, enough copies may be left, but another loss would leave too few members to seal.
        let wanted = if usable.len() == quorums.write { usable.len().max(ensemble.len()) } else { usable.len() };
        can_seal && (kept.count() < wanted || ends.len() > 1 || must_change_list)
    }

    /// Takes the log over without a client's request. Its owner stays the same.
    fn adopt(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("rls.adopted", log = self.territory));
        self.takeover.opener = None;
        self.step_down(ctx);
        self.standby.takeovers = DOUBLINGS_MAX.min(self.standby.takeovers + 1);
        self.phase = Phase::Claiming { seen_epoch: Some(self.list.chain.epoch) };
        self.poll_bookies(ctx);
    }

    /// The request that finds out where a member's copy of the last fragment ends.
    fn end_probe(&self, member: Member) -> Option<BookieRequest> {
        let ledger = self.list.chain.ledgers.last().filter(|ledger| ledger.last().ensemble.contains(&member))?;
        let from = self.standby.ends.get(&member).copied().unwrap_or(ledger.last().first);
        Some(BookieRequest::Check { ledger: ledger.id, disk: member.disk, from, until: LSN_MAX })
    }

    pub(super) fn probe_end(&self, member: Member, ctx: &mut Ctx<'_, Self>) {
        if let (Phase::Closed, Some(probe)) = (&self.phase, self.end_probe(member)) {
            self.ask(member.slot as usize, probe, ctx);
        }
    }

    pub(super) fn on_end(&mut self, member: Member, probe: &BookieRequest, end: u64) {
        // The list may have changed since the probe was sent.
        if self.end_probe(member).as_ref() == Some(probe) {
            self.standby.has_grown |= self.standby.ends.insert(member, end).is_some_and(|before| before < end);
        }
    }
}
