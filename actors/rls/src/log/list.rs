//! Changes the list of ledgers, one change at a time.
//!
//! The list is *full* when the routing service refuses it. If it was too long, the next attempt splits it into pages. So it
//! only stays full while that service has no space, or while a node is too old for pages.
//! The process then keeps the log, as if the change were slow: it serves
//! reads and accepts releases, so that holders can catch up. It retries after each release and each poll, and trims the
//! list in the same change.

use super::metadata::Finished;
use super::{Phase, TerritoryLog};
use crate::chain::{Chain, Ledger};
use crate::fact::Fact;
use crate::history::is_restored;
use crate::message::{Holder, Reply};
use component::Ctx;
use contract::mark;
use std::collections::BTreeMap;

/// A process's copy of the list of ledgers, and its attempts to change it.
#[derive(Clone, Debug, Default)]
pub(super) struct List {
    /// The list as last read or written.
    pub chain: Chain,
    /// Its revision in the routing service, which the next write must match.
    pub revision: u64,
    /// The list that is being written.
    pub change: Option<Chain>,
    /// The routing service has refused the list.
    pub is_full: bool,
    /// The first needed LSN at the last attempt to write a full list. Each poll of the bookies resets it.
    pub attempted_from: Option<u64>,
    /// The first LSN that each holder still needs. It is not stored: holders repeat their releases.
    pub released: BTreeMap<Holder, u64>,
}

impl TerritoryLog {
    /// Notes that a holder no longer needs the records before `below`.
    pub(super) fn on_release(&mut self, holder: Holder, below: u64, epoch: Option<u64>) -> Reply {
        let has_log = self.takeover.is_complete && epoch.is_none_or(|epoch| epoch == self.list.chain.epoch);
        let is_outdated = epoch.is_some_and(|epoch| is_restored(epoch, self.list.chain.epoch.max(self.epoch_floor)));
        let needs_trim = self.list.is_full || self.takeover_lacks_space();
        if has_log || (needs_trim && !is_outdated) {
            // No snapshot contains future records. An LSN that is too high must not release them as they arrive.
            let end = self.readable_until().unwrap_or(self.list.chain.ledgers.last().map_or(1, Ledger::first));
            let below = if holder == Holder::Snapshot { below.min(end) } else { below };
            let known = self.list.released.entry(holder).or_default();
            *known = below.max(*known);
        }
        // A client that names an epoch is looking for the process that has the log.
        if has_log || (needs_trim && epoch.is_none()) { Reply::Released } else { Reply::NotOpen }
    }

    /// The first LSN that some holder still needs.
    pub(super) fn needed_from(&self) -> u64 {
        let released = |holder| self.list.released.get(holder).copied().unwrap_or_default();
        Holder::ALL.iter().map(released).min().unwrap_or_default()
    }

    /// Whether the last ledger only wastes the space of a full bookie. It must end before it can be trimmed.
    pub(super) fn is_last_ledger_garbage(&self) -> bool {
        let (Phase::Writing(writer), Some(ledger)) = (&self.phase, self.listed()) else { return false };
        self.bookies.any_full()
            && writer.pending.is_empty()
            && (ledger.first() + 1..=self.needed_from()).contains(&writer.confirmed)
    }

    pub(super) fn can_trim(&self) -> bool {
        self.list.chain.ledgers.get(1).is_some_and(|next| next.first() <= self.needed_from())
    }

    /// Whether the list is full, and it is too early for another attempt.
    pub(super) fn waits_for_room(&self) -> bool {
        self.list.is_full && self.list.attempted_from == Some(self.needed_from())
    }

    /// Removes ledgers that nobody needs any more; returns whether there are any.
    pub(super) fn trim(&mut self, ctx: &mut Ctx<'_, Self>) -> bool {
        if !self.can_trim() {
            return false;
        }
        let mut chain = self.list.chain.clone();
        self.drop_released(&mut chain, ctx);
        assert!(chain.ledgers.len() < self.list.chain.ledgers.len(), "the first ledger can go");
        self.change_list(chain, ctx);
        true
    }

    fn drop_released(&mut self, chain: &mut Chain, ctx: &mut Ctx<'_, Self>) {
        if chain.trim(self.needed_from()) {
            ctx.mark(mark!("rls.trimmed", start = chain.start()));
            self.audit.forget(chain.start());
        }
    }

    /// Adds the writer's current fragment to the list.
    pub(super) fn list_ledger(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Phase::Writing(writer) = &self.phase else { return };
        let mut chain = self.list.chain.clone();
        self.takeover.filling.add_to(&mut chain);
        chain.list(writer.id, writer.quorum, writer.fragment.clone());
        // The next takeover asks only the last fragment's bookies, so the list must remember the earlier producers.
        chain.producers.clone_from(&self.producers);
        self.list.attempted_from = self.list.is_full.then(|| self.needed_from());
        self.change_list(chain, ctx);
    }

    /// Writes the list, unless somebody else has changed it.
    pub(super) fn change_list(&mut self, mut chain: Chain, ctx: &mut Ctx<'_, Self>) {
        assert!(self.list.change.is_none(), "changes are made one after the other");
        if self.list.is_full {
            self.drop_released(&mut chain, ctx);
        }
        match self.metadata.write(&chain, self.list.revision, ctx) {
            Ok(()) => self.list.change = Some(chain),
            Err(error) => self.on_full(&error.to_string(), ctx),
        }
    }

    /// Handles the end of the attempt to write `chain`.
    pub(super) fn on_changed(&mut self, chain: Chain, finished: Finished, ctx: &mut Ctx<'_, Self>) {
        match finished {
            Finished::Refused(why) => self.on_full(&why, ctx),
            Finished::Written { revision } => {
                self.set_list(chain, revision, ctx);
                ctx.emit(Fact::listed(self.territory, revision, self.config.write_quorum, &self.list.chain));
                if matches!(self.phase, Phase::Claiming { .. }) {
                    ctx.mark(mark!(
                        "leader.elected",
                        group = format!("log-{}", self.territory),
                        epoch = self.list.chain.epoch
                    ));
                    self.seal(ctx);
                } else {
                    self.on_room(ctx);
                }
            }
            Finished::Found { chain, revision } => {
                self.set_list(chain, revision, ctx);
                match &mut self.phase {
                    // Whoever changed the list looks after the log.
                    Phase::Claiming { .. } if self.takeover.opener.is_none() => self.step_down(ctx),
                    // Of several processes that claim the log at once, one gets it, and the others leave it alone.
                    Phase::Claiming { seen_epoch } if seen_epoch.is_none_or(|epoch| epoch == self.list.chain.epoch) => {
                        *seen_epoch = Some(self.list.chain.epoch);
                    }
                    _ => self.step_down(ctx),
                }
            }
            Finished::Unknown => {
                ctx.mark(mark!("rls.list_unknown"));
                self.step_down(ctx);
            }
            Finished::Failed => {
                ctx.mark(mark!("rls.list_failed", log = self.territory));
                self.step_down(ctx);
            }
        }
    }

    /// Adopts the list that the routing service holds.
    pub(super) fn set_list(&mut self, chain: Chain, revision: u64, ctx: &mut Ctx<'_, Self>) {
        if self.list.is_full && chain.ledgers != self.list.chain.ledgers {
            self.on_room(ctx);
        }
        self.list.chain = chain;
        self.list.revision = revision;
    }

    fn on_room(&mut self, ctx: &mut Ctx<'_, Self>) {
        if std::mem::take(&mut self.list.is_full) {
            ctx.mark(mark!("rls.list_accepted", log = self.territory));
        }
    }

    fn on_full(&mut self, why: &str, ctx: &mut Ctx<'_, Self>) {
        if !std::mem::replace(&mut self.list.is_full, true) {
            let why = format!("the list of ledgers is full ({why}): if this lasts, trim the log");
            ctx.mark(mark!("rls.list_refused", log = self.territory, why = why));
        }
        if !matches!(self.phase, Phase::Writing(_)) {
            self.step_down(ctx);
        }
    }
}
