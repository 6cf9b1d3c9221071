//! A bounded cache of accounts in front of [the store](crate::stream::store).
//!
//! The owner's log is the write-ahead log for whatever follows from events: a checkpoint names the last event that it covers, and
//! later ones are replayed. A relay also logs the [statuses](StatusChange) that it does not pass on.
//! Which key is trusted does not follow from events, so the store logs it itself, before the owner writes a cursor
//! that has passed the `#identity`.
//!
//! An intake that is not attached to a store keeps everything in memory.

#[cfg(test)]
mod tests;

use super::gaps::Gaps;
use super::omissions::Omissions;
use super::{Head, Intake, Progress, Recalled, What};
use crate::message::Repo;
use crate::stream::store::keys::{self, Keys};
use crate::stream::store::records::{Account, GapsAtLookup, OldServer, Record, Server, Trust};
use crate::stream::store::{Limits, Store};
use component::{Ctx, Service};
use contract::{Disk, Halt, limit, mark};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// With more accounts in memory, the less recently used half is evicted.
const CACHED_MAX: usize = 40_000;

/// A change of an account's status on one server that was not passed on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct StatusChange {
    did: String,
    /// Why the account is inactive, if it is.
    status: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Accounts {
    cached: BTreeMap<String, Box<Known>>,
    pub(super) store: Option<Store>,
    keys: Keys,
    pub(super) gaps: Gaps,
    /// Accounts whose identity is not durable yet.
    resolved: BTreeSet<String>,
    /// By server, the accounts whose status there is in neither the log nor a checkpoint.
    pub(super) unlogged: BTreeMap<u32, BTreeSet<String>>,
    /// Only a relay has them.
    pub(super) omissions: Option<Omissions>,
    /// The servers as the store has them, by number.
    servers: Vec<Server>,
    uses: u64,
    /// The value of [`CACHED_MAX`] in this run. It is set together with `store`.
    cached_max: usize,
    /// A failed read, for which the owner halts before it writes again.
    pub(super) failure: Option<Halt>,
}

#[derive(Clone, Debug, Default)]
struct Known {
    account: Account,
    is_dirty: bool,
    /// Key and server, as the directory said; `None` if they may have changed.
    identity: Option<(String, String)>,
    /// How many gaps that server's stream had at the lookup; `None` if the stream was not read throughout the lookup.
    gaps_at_lookup: Option<u64>,
    /// Set once the identity is durable.
    expires: Option<i64>,
    last_use: u64,
}

impl Known {
    fn read(did: &str, store: &Store, keys: &Keys, gaps: &Gaps, disk: &mut Disk<'_>) -> Result<Known, Halt> {
        let mut known = Known { account: Account::get(did, store, disk)?.unwrap_or_default(), ..Known::default() };
        if let Some(Trust { home: Some(home), expires, .. }) = Trust::get(did, store, disk)? {
            known.gaps_at_lookup = Some(gaps.at_lookup(did, &home.server, store, disk)?);
            known.identity = keys.get(did, home.fingerprint, disk).map(|key| (key, home.server));
            known.expires = Some(expires);
        }
        Ok(known)
    }
}

impl Accounts {
    fn known(&self, did: &str) -> Option<&Known> {
        let known = self.cached.get(did);
        assert!(known.is_some() || self.store.is_none(), "an account is fetched before it is read");
        known.map(Box::as_ref)
    }

    fn known_mut(&mut self, did: &str) -> &mut Known {
        self.cached.entry(did.to_owned()).or_insert_with(|| {
            assert!(self.store.is_none(), "an account is fetched before it is changed");
            Box::default()
        })
    }

    pub(super) fn get(&self, did: &str) -> Option<&Account> {
        self.known(did).map(|known| &known.account)
    }

    pub(super) fn change(&mut self, did: &str) -> &mut Account {
        let known = self.known_mut(did);
        known.is_dirty = true;
        &mut known.account
    }

    /// The accounts in memory, from this one on.
    pub(super) fn in_memory(&self, from: &str) -> impl Iterator<Item = (&String, &Account)> + use<'_> {
        let range = self.cached.range::<str, _>((Bound::Included(from), Bound::Unbounded));
        range.map(|(did, known)| (did, &known.account))
    }

    /// Whether the account has an identity, and no gap in its server's stream can have hidden a change of it.
    pub(super) fn has_current_identity(&self, did: &str) -> bool {
        let Some(Known { identity: Some((_, server)), gaps_at_lookup, .. }) = self.known(did) else { return false };
        *gaps_at_lookup == Some(self.gaps.count(server))
    }

    fn identify(&mut self, did: &str, identity: Option<(String, String)>) {
        let gaps = identity.as_ref().map(|(_, server)| self.gaps.count(server));
        let known = self.known_mut(did);
        known.gaps_at_lookup = gaps;
        known.identity = identity;
        known.expires = None;
        if self.store.is_some() {
            self.resolved.insert(did.to_owned());
        }
    }

    fn is_full(&self) -> bool {
        self.store.as_ref().is_some_and(|store| self.cached.len().max(store.buffered()) > self.cached_max)
    }

    /// Whether the owner must write even without an event.
    pub(super) fn needs_write(&self) -> bool {
        let has_omitted = self.omissions.as_ref().is_some_and(Omissions::needs_write);
        self.failure.is_some() || !self.resolved.is_empty() || has_omitted || self.is_full()
    }

    /// The last event that the store covers.
    pub(super) fn covered(&self) -> u64 {
        self.store.as_ref().map_or(0, Store::position)
    }
}

impl Intake {
    /// Like [`Self::fetch`], for handlers that cannot fail. After `false`, leave the account alone.
    pub(super) fn load<S: Service>(&mut self, did: &str, ctx: &mut Ctx<'_, S>) -> bool {
        if self.accounts.failure.is_none() {
            self.accounts.failure = self.fetch(did, ctx).err();
        }
        self.accounts.failure.is_none()
    }

    pub(crate) fn head(&self, did: &str) -> Option<Head> {
        self.accounts.get(did)?.head
    }

    pub(super) fn identity(&self, did: &str) -> Option<&(String, String)> {
        self.accounts.known(did)?.identity.as_ref()
    }

    pub(super) fn set_identity(&mut self, did: &str, identity: (String, String)) {
        self.accounts.identify(did, Some(identity));
    }

    /// Limits the identity that was just set to the events that waited for its lookup. It is not stored.
    pub(super) fn doubt_identity(&mut self, did: &str) {
        self.accounts.known_mut(did).gaps_at_lookup = None;
    }

    pub(super) fn forget_identity(&mut self, did: &str) {
        self.accounts.identify(did, None);
    }

    /// The key for a worker's request: a reference into the key cache, unless the key is too new for that.
    pub(super) fn worker_key(&self, did: &str, key: &str) -> String {
        let is_stored = self.accounts.known(did).is_some_and(|known| known.expires.is_some());
        if is_stored { keys::reference(did, key) } else { key.to_owned() }
    }
}

/// Recovery and durability, for the relay and the mesh.
impl Intake {
    /// Opens the store. The owner then replays its log, and calls [`Self::trim`].
    pub(crate) fn attach<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        self.accounts.cached_max = limit!(ctx, CACHED_MAX, 2);
        let random = ctx.random();
        let limits = Limits::of(ctx);
        let disk = &mut ctx.disk();
        let store = Store::open(random, limits, disk)?;
        let mut servers = BTreeMap::new();
        for (address, OldServer { progress, accounts }) in OldServer::page("", usize::MAX, &store, disk)? {
            servers.insert(address, Server { progress: progress.into(), accounts });
        }
        servers.append(&mut Server::page("", usize::MAX, &store, disk)?);
        for (address, server) in servers {
            self.resume(&address, server.progress.clone());
            self.sources[self.accounts.servers.len()].limits.accounts = server.accounts;
            self.accounts.servers.push(server);
        }
        self.read_changes(&store, disk)?;
        self.accounts.gaps = Gaps::read(&store, disk)?;
        self.accounts.store = Some(store);
        self.accounts.keys = Keys::open(disk);
        Ok(())
    }

    /// Applies the owner's event of that number, unless a checkpoint covers it.
    pub(crate) fn replay<S: Service>(
        &mut self,
        number: u64,
        (server, seq): &(String, u64),
        did: &str,
        what: &What,
        progress: Option<Progress>,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<(), Halt> {
        if number > self.accounts.covered() {
            self.fetch(did, ctx)?;
            self.restore(server, *seq, did, what);
            if let Some(progress) = progress {
                self.resume(server, progress);
            }
        }
        Ok(())
    }

    /// The changes since the last call. Log them atomically with the server's progress, after which they are not read again.
    pub(crate) fn take_statuses(&mut self, server: u32) -> Vec<StatusChange> {
        let mut changes = Vec::new();
        for did in self.accounts.unlogged.remove(&server).unwrap_or_default() {
            let status = self.accounts.get(&did).and_then(|account| account.status(self.address(server)));
            changes.push(StatusChange { status: status.map(str::to_owned), did });
        }
        changes
    }

    /// Applies the changes that were logged with the owner's event of that number, unless a checkpoint covers it.
    pub(crate) fn replay_statuses<S: Service>(
        &mut self,
        number: u64,
        server: &str,
        changes: &[StatusChange],
        ctx: &mut Ctx<'_, S>,
    ) -> Result<(), Halt> {
        if number > self.accounts.covered() {
            let server = self.number(server);
            for StatusChange { did, status } in changes {
                self.fetch(did, ctx)?;
                self.set_status(server, did, status.as_deref());
            }
            self.accounts.unlogged.remove(&server);
        }
        Ok(())
    }

    /// Applies an entry of 0.1.0. The first checkpoint covers all of them.
    pub(crate) fn migrate<S: Service>(&mut self, recalled: Recalled, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        if self.accounts.covered() == 0 {
            if let Recalled::Accounts(accounts) = &recalled {
                for account in accounts {
                    self.fetch(&account.did, ctx)?;
                }
            }
            self.recall(recalled);
        }
        Ok(())
    }

    /// Brings an account into memory, where it stays until the next [`Self::trim`].
    pub(crate) fn fetch<S: Service>(&mut self, did: &str, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let Accounts { cached, store: Some(store), keys, gaps, uses, .. } = &mut self.accounts else { return Ok(()) };
        let known = match cached.get_mut(did) {
            Some(known) => known,
            None => {
                cached.entry(did.to_owned()).or_insert(Box::new(Known::read(did, store, keys, gaps, &mut ctx.disk())?))
            }
        };
        *uses += 1;
        known.last_use = *uses;
        if known.expires.take_if(|expires| *expires <= ctx.wall().0).is_some() {
            known.identity = None;
        }
        Ok(())
    }

    /// Makes changed identities, gaps and omissions durable. The owner calls it before it writes events.
    pub(crate) fn before_write<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        if let Some(failure) = &self.accounts.failure {
            return Err(failure.clone());
        }
        let mut rows = match (&mut self.accounts.omissions, &self.accounts.store) {
            (Some(omissions), Some(store)) => omissions.rows(store, &mut ctx.disk())?,
            _ => Vec::new(),
        };
        rows.extend(self.marked_rows());
        rows.extend(self.accounts.gaps.take_rows());
        for did in std::mem::take(&mut self.accounts.resolved) {
            let known = self.accounts.known_mut(&did);
            let gaps = known.gaps_at_lookup;
            let trust = Trust::new(gaps.and(known.identity.as_ref()), ctx.wall());
            known.expires = Some(trust.expires);
            if let Some((key, _)) = known.identity.clone().filter(|_| trust.home.is_some()) {
                let expires = contract::Wall(trust.expires);
                let random = ctx.random();
                if let Err(error) = self.accounts.keys.put(&did, &key, expires, random, &mut ctx.disk()) {
                    ctx.mark(mark!("intake.key_not_cached", why = error.to_string()));
                }
            }
            rows.push(trust.row(&did));
            // The count follows the key, so that a crash between the two rows cannot confirm the previous key.
            if let (Some(home), Some(gaps @ 1..)) = (&trust.home, gaps) {
                rows.push(GapsAtLookup(gaps).row(&GapsAtLookup::name(&did, &home.server)));
            }
        }
        self.accounts.store.as_mut().map_or(Ok(()), |store| store.put_durably(rows, &mut ctx.disk()))
    }

    /// Makes accounts and cursors durable. All noted events must be durable, and `last` is the number of the last one.
    pub(crate) fn checkpoint<S: Service>(&mut self, last: u64, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        self.before_write(ctx)?;
        self.accounts.unlogged.clear();
        let server = |number| Server { progress: self.progress(number), accounts: self.accounts(number) };
        let current: Vec<Server> = (0..self.sources.len() as u32).map(server).collect();
        let Accounts { cached, store: Some(store), servers, .. } = &mut self.accounts else { return Ok(()) };
        servers.resize(current.len(), Server::default());
        for ((stored, current), source) in servers.iter_mut().zip(current).zip(&mut self.sources) {
            if *stored != current {
                store.put(current.row(&source.address));
                *stored = current;
            }
            if std::mem::take(&mut source.are_changes_dirty) {
                store.put(source.changes.row(&source.address));
            }
        }
        for (did, known) in cached.iter_mut().filter(|(_, known)| known.is_dirty) {
            store.put(known.account.row(did));
            known.is_dirty = false;
        }
        store.checkpoint(last, &mut ctx.disk())
    }

    /// Evicts accounts if there are too many, after a [checkpoint](Self::checkpoint).
    pub(crate) fn trim<S: Service>(&mut self, last: u64, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let evicts_all = !self.accounts.cached.is_empty() && ctx.choose("intake.evict_all");
        // If damage has cut the owner's log, it reuses numbers, which the next replay must not skip.
        if !evicts_all && !self.accounts.is_full() && last >= self.accounts.covered() {
            return Ok(());
        }
        self.checkpoint(last, ctx)?;
        let mut uses: Vec<u64> = self.accounts.cached.values().map(|known| known.last_use).collect();
        uses.sort_unstable();
        let evicted = uses.into_iter().nth_back(if evicts_all { 0 } else { self.accounts.cached_max / 2 });
        self.accounts.cached.retain(|_, known| Some(known.last_use) > evicted);
        ctx.mark(mark!("intake.evicted"));
        Ok(())
    }

    /// Like [`Self::repos`], including those on disk.
    pub(crate) fn list(&self, from: &str, count: usize, disk: &mut Disk<'_>) -> Result<Vec<Repo>, Halt> {
        let mut repos = Vec::new();
        if let Some(store) = &self.accounts.store {
            Account::scan(from, store, disk, |did, stored| {
                repos.extend(self.accounts.cached.get(&did).map_or(&stored, |known| &known.account).repo(&did));
                repos.len() < count
            })?;
        }
        repos.extend(self.repos(from).take(count));
        repos.sort_by(|a, b| a.did.cmp(&b.did));
        repos.dedup();
        repos.truncate(count);
        Ok(repos)
    }
}
