//! A relay's record of commits that it did not pass on, because its present state no longer explains them.
//!
//! A move or a deletion makes room for an account that was throttled, and a takedown can be lifted. A server that deletes an
//! account also removes the account's events from its stream, so a relay that lags passes their numbers without getting them.

use super::Intake;
use super::refusals::Refusals;
use crate::identity::syntax::Tid;
use crate::stream::standing::{CommitRequest, TAKEN_DOWN, THROTTLED, UNKNOWN};
use crate::stream::store::records::{OnceThrottled, Record, Skipped, TakenDown, Throttled, Upgrade};
use crate::stream::store::spans::Spans;
use crate::stream::store::{Row, Store};
use component::{Ctx, Service};
use contract::{Disk, Halt, mark};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Debug, Default)]
pub(super) struct Omissions {
    pub(super) refusals: Refusals,
    upgrade: Upgrade,
    is_upgrade_new: bool,
    /// By the server's address.
    skipped: BTreeMap<String, Skipped>,
    /// The servers in `skipped` that have changed since the last write.
    changed: BTreeSet<String>,
    /// Commits that were throttled since the last write, by [`Throttled::key`].
    throttled: BTreeMap<String, Vec<Link>>,
    /// Commits that were withheld because of a takedown since the last write, by the same key.
    taken_down: BTreeMap<String, Vec<Link>>,
}

/// A commit's revision, and that of the commit before it.
#[derive(Clone, Copy, Debug)]
struct Link {
    since: Option<Tid>,
    rev: Tid,
}

fn with_links(mut revs: Spans, links: Vec<Link>) -> Spans {
    for Link { since, rev } in links {
        // Only consecutive commits share a range, so none that the policy allowed is in one.
        let since = since.filter(|since| *since < rev && revs.contains(number(*since)) == Some(true));
        revs.add(number(since.unwrap_or(rev))..=number(rev));
    }
    revs
}

impl Omissions {
    pub(super) fn needs_write(&self) -> bool {
        !self.changed.is_empty() || !self.throttled.is_empty() || !self.taken_down.is_empty()
    }

    /// The rows that have changed since the last call.
    pub(super) fn rows(&mut self, store: &Store, disk: &mut Disk<'_>) -> Result<Vec<Row>, Halt> {
        let mut rows = Vec::from_iter(std::mem::take(&mut self.is_upgrade_new).then(|| self.upgrade.row("")));
        rows.extend(std::mem::take(&mut self.changed).iter().map(|server| self.skipped[server].row(server)));
        rows.extend(self.refusals.take_rows());
        for (key, links) in std::mem::take(&mut self.throttled) {
            let Throttled(revs) = Throttled::get(&key, store, disk)?.unwrap_or_default();
            rows.push(Throttled(with_links(revs, links)).row(&key));
        }
        for (key, links) in std::mem::take(&mut self.taken_down) {
            let TakenDown(revs) = TakenDown::get(&key, store, disk)?.unwrap_or_default();
            rows.push(TakenDown(with_links(revs, links)).row(&key));
        }
        Ok(rows)
    }

    /// A server's stream has nothing after event `before` up to event `last`.
    pub(super) fn skip<S: Service>(&mut self, server: &str, before: u64, last: u64, ctx: &mut Ctx<'_, S>) {
        if last > before {
            ctx.mark(mark!("intake.numbers_skipped", server = server.to_owned(), first = before + 1, last = last));
            self.skipped.entry(server.to_owned()).or_default().0.add(before + 1..=last);
            self.changed.insert(server.to_owned());
        }
    }

    /// A reply covers the events after `before` up to `last`. A server that has gone back uses those numbers again.
    ///
    /// Later numbers stay skipped until they are read too: after a crash, the relay may resume beyond them.
    pub(super) fn read(&mut self, server: &str, before: u64, last: u64) {
        if last > before && self.skipped.get_mut(server).is_some_and(|skipped| skipped.0.remove(before + 1..=last)) {
            self.changed.insert(server.to_owned());
        }
    }
}

/// Omissions, which only the relay records.
impl Intake {
    /// Begins to record omissions, after [`Self::attach`]. `has_past` says whether the relay has ever passed on an event.
    pub(crate) fn record_omissions<S: Service>(&mut self, has_past: bool, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let Some(store) = &self.accounts.store else { return Ok(()) };
        let microseconds = if has_past { u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0) } else { 0 };
        let stored = Upgrade::get("", store, &mut ctx.disk())?;
        let upgrade = stored.unwrap_or(Upgrade { microseconds });
        let is_upgrade_new = stored.is_none();
        let mut skipped = BTreeMap::new();
        for (server, row) in store.with_prefix(&Skipped::key(""), &mut ctx.disk())? {
            skipped.insert(String::from_utf8_lossy(&server).into_owned(), Skipped::decode(&row)?);
        }
        let refusals = Refusals::read(store, &mut ctx.disk())?;
        self.accounts.omissions =
            Some(Omissions { refusals, upgrade, is_upgrade_new, skipped, ..Omissions::default() });
        Ok(())
    }

    /// Remembers that a commit was barred, because of a takedown or for lack of room. `since` is the revision before it.
    pub(crate) fn note_barred(&mut self, server: u32, did: &str, why: &str, since: Option<Tid>, rev: Tid) {
        let key = Throttled::key(did, self.address(server));
        if let Some(omissions) = &mut self.accounts.omissions {
            let links = if why == THROTTLED { &mut omissions.throttled } else { &mut omissions.taken_down };
            links.entry(key).or_default().push(Link { since, rev });
        }
    }

    /// Remembers that an account has found no room, even if none of its commits was barred.
    pub(crate) fn note_left_out(&mut self, server: u32, did: &str) {
        let key = Throttled::key(did, self.address(server));
        if let Some(omissions) = &mut self.accounts.omissions {
            omissions.throttled.entry(key).or_default();
        }
        self.resync.readmissions.request(server as usize);
    }

    /// Whether the account has ever found no room on this server. After a failed read, the owner halts before it writes.
    pub(super) fn was_left_out(&mut self, server: u32, did: &str, disk: &mut Disk<'_>) -> bool {
        let (Some(store), Some(omissions)) = (&self.accounts.store, &self.accounts.omissions) else { return false };
        let key = Throttled::key(did, self.address(server));
        match Throttled::get(&key, store, disk) {
            Ok(stored) => stored.is_some() || omissions.throttled.contains_key(&key),
            Err(failure) => {
                self.accounts.failure = Some(failure);
                false
            }
        }
    }

    /// Why a commit was omitted, as of the last write. `barred` says why its account is barred now.
    pub(crate) fn omission(
        &self,
        commit: CommitRequest<'_>,
        barred: Option<&str>,
        disk: &mut Disk<'_>,
    ) -> Result<Option<&'static str>, Halt> {
        let (Some(store), Some(omissions)) = (&self.accounts.store, &self.accounts.omissions) else { return Ok(None) };
        let key = Throttled::key(commit.did, commit.server);
        let was_throttled = Throttled::get(&key, store, disk)?.unwrap_or_default().0.contains(number(commit.rev));
        let was_read = omissions.skipped.get(commit.server).is_none_or(|it| it.0.contains(commit.seq) == Some(false));
        let is_unrecorded = commit.rev.microseconds() < omissions.upgrade.microseconds;
        let was_taken_down = TakenDown::get(&key, store, disk)?.unwrap_or_default().0.contains(number(commit.rev));
        // Takedowns are recorded only for commits, and earlier releases recorded none.
        let may_lack_record = !commit.has_commit() || self.may_have_refused(commit.server, commit.seq);
        let is_inherited =
            self.find(commit.server).is_some_and(|it| (1..=self.sources[it as usize].inherited).contains(&commit.seq));
        Ok(match (was_throttled, was_taken_down) {
            (Some(true), _) => Some(THROTTLED),
            (_, Some(true)) => Some(TAKEN_DOWN),
            // No policy explains a commit that the relay may never have read.
            _ if !was_read => Some(UNKNOWN),
            _ if omissions.refusals.may_be_local(commit.server, commit.seq) => Some(UNKNOWN),
            _ if barred == Some(TAKEN_DOWN) && may_lack_record => Some(TAKEN_DOWN),
            (Some(false), Some(false)) => {
                let is_full = barred == Some(THROTTLED);
                if is_unrecorded && (is_full || OnceThrottled::get(&key, store, disk)?.is_some()) {
                    Some(THROTTLED)
                } else {
                    // An earlier release did not record a takedown, or a cause such as its clock.
                    (is_inherited && may_lack_record).then_some(UNKNOWN)
                }
            }
            _ => Some(UNKNOWN),
        })
    }
}

/// Keeps the order of revisions.
pub(super) fn number(rev: Tid) -> u64 {
    rev.microseconds() << 10 | u64::from(rev.clock())
}
