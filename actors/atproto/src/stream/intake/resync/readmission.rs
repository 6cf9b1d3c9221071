//! Repairs the accounts that were throttled, once a higher limit, a move or a deletion has made room on their server.
//!
//! The stored omissions name those accounts. Each start searches them again, so the search itself needs nothing on disk.

use super::{Task, next_start};
use crate::stream::intake::omissions::number;
use crate::stream::intake::{Arrival, Intake, Owner, What};
use crate::stream::store::records::{IsPublic, OnceThrottled, Record, Throttled};
use component::Ctx;
use contract::{Halt, limit, mark};
use std::collections::{BTreeMap, BTreeSet};

/// Omissions that one step reads.
const OMISSIONS_PAGE: usize = 1_000;

/// The searches for throttled accounts. Omissions are stored by account, so all servers share each page.
#[derive(Clone, Debug, Default)]
pub(in crate::stream::intake) struct Readmissions {
    /// The servers that need a search from the first omission on.
    requested: BTreeSet<usize>,
    /// The key at which each running search continues, by server. A search rests while its server is full.
    cursors: BTreeMap<usize, String>,
    /// The key at which the last step ended.
    scanned: String,
}

impl Readmissions {
    pub(in crate::stream::intake) fn request(&mut self, server: usize) {
        self.requested.insert(server);
    }
}

impl Intake {
    /// Requests a search for each server, because the limit may have been lower before this start.
    pub(crate) fn reconsider_left_out(&mut self) {
        self.resync.readmissions.requested.extend(0..self.sources.len());
    }

    /// Whether a server is followed only at its own request.
    pub(crate) fn is_public(&self, server: u32) -> bool {
        self.sources[server as usize].is_public
    }

    /// Records who wants a server followed. The next [`Self::before_write`] makes that durable.
    pub(crate) fn set_public(&mut self, address: &str, is_public: bool) {
        let server = self.find(address).unwrap_or_else(|| self.number(address)) as usize;
        let source = &mut self.sources[server];
        source.is_public = is_public;
        self.resync.rows.push(IsPublic(is_public).row(&source.address));
        self.resync.readmissions.request(server);
    }

    /// Returns whether this event gives a place to a throttled account, which the search would then take for repaired.
    pub(crate) fn readmit<S: Owner>(&mut self, arrival: &Arrival, ctx: &mut Ctx<'_, S>) -> bool {
        let Arrival { server: (server, _), did, what, .. } = arrival;
        let has_place = self.has_account(*server, did) && self.head(did).is_some();
        let is_active = matches!(what, What::Commit(_) | What::Account(None));
        if has_place || !is_active || !self.was_left_out(*server, did, &mut ctx.disk()) {
            return false;
        }
        // An activation does not name the latest commit, so the server is asked for it.
        let backlog = self.resync.backlogs.get(&(*server as usize));
        if matches!(what, What::Account(_)) && !backlog.is_some_and(|it| it.findings.contains_key(did)) {
            self.resync.mark_account(*server as usize, did, ctx.now());
        }
        true
    }

    /// Marks the next throttled accounts for which there is room. All omissions must be written.
    ///
    /// `accounts_max` gives a server's limit by whether it [is public](Self::is_public).
    pub(crate) fn mark_left_out<S: Owner>(
        &mut self,
        accounts_max: impl Fn(bool) -> u64,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<(), Halt> {
        let Readmissions { requested, cursors, .. } = &mut self.resync.readmissions;
        let new: Vec<usize> = requested.extract_if(.., |server| !cursors.contains_key(server)).collect();
        cursors.extend(new.into_iter().map(|server| (server, String::new())));

        let Readmissions { cursors, scanned, .. } = &self.resync.readmissions;
        let rooms =
            cursors.keys().map(|server| (*server, self.room(*server, accounts_max(self.sources[*server].is_public))));
        let mut rooms: BTreeMap<usize, usize> = rooms.filter(|(_, room)| *room > 0).collect();
        let Some(from) = next_start(rooms.keys().map(|server| &cursors[server]), scanned) else { return Ok(()) };
        let Some(store) = &self.accounts.store else { return Ok(()) };
        let count = limit!(ctx, OMISSIONS_PAGE, 1);
        let mut page = Throttled::page(&from, count + 1, store, &mut ctx.disk())?;
        for key in OnceThrottled::page(&from, count + 1, store, &mut ctx.disk())?.into_keys() {
            page.entry(key).or_default();
        }
        let next = page.keys().nth(count).cloned();
        rooms.retain(|server, _| cursors[server] >= from && next.as_ref().is_none_or(|next| cursors[server] < *next));

        for (key, throttled) in page.iter().take(count) {
            let Some((did, address)) = Throttled::split_key(key) else { continue };
            let Some(server) = self.find(address).map(|server| server as usize) else { continue };
            let cursors = &mut self.resync.readmissions.cursors;
            let Some(room) = rooms.get_mut(&server).filter(|_| cursors[&server] <= *key) else { continue };
            if *room == 0 {
                cursors.insert(server, key.clone());
                rooms.remove(&server);
                continue;
            }
            self.fetch(did, ctx)?;
            if self.is_left_out(server as u32, did, throttled) {
                ctx.mark(mark!("relay.readmitted", did = did.to_owned()));
                self.resync.mark_account(server, did, ctx.now());
                *room -= 1;
            }
        }
        let Readmissions { cursors, scanned, .. } = &mut self.resync.readmissions;
        for server in rooms.into_keys() {
            match &next {
                Some(next) => cursors.insert(server, next.clone()),
                None => cursors.remove(&server),
            };
        }
        *scanned = next.unwrap_or_default();
        Ok(())
    }

    /// How many throttled accounts of a server may be marked now. Half of its backlog stays free for urgent repairs.
    fn room(&self, server: usize, accounts_max: u64) -> usize {
        let places = accounts_max.saturating_sub(self.accounts(server as u32)) as usize;
        let tasks_max = self.resync.tasks_max / 2;
        let Some(backlog) = self.resync.backlogs.get(&server).filter(|_| places > 0) else {
            return places.min(tasks_max);
        };
        let tasks = backlog.schedule.tasks();
        let free = tasks_max.saturating_sub(tasks.len());
        if places >= tasks_max {
            return free;
        }
        // An account whose check has failed may never take its place.
        free.min(places.saturating_sub(tasks.filter(|task| backlog.schedule.failures(task) == 0).count()))
    }

    /// Whether consumers still lack what was throttled, and no check is under way.
    fn is_left_out(&self, server: u32, did: &str, Throttled(revs): &Throttled) -> bool {
        let backlog = self.resync.backlogs.get(&(server as usize));
        let is_marked = backlog.is_some_and(|it| it.schedule.contains(&Task::Account(did.to_owned())));
        let is_behind = self.head(did).map(|head| number(head.rev)) < revs.last();
        !is_marked && !self.is_inactive(server, did) && (is_behind || !self.has_account(server, did))
    }
}
