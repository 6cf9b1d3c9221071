//! Goes over a server's accounts after a gap, and marks those that may be out of step.
//!
//! `listRepos` comes first, because one page settles hundreds of accounts. It leaves out deleted ones, so a scan of the relay's own
//! accounts then marks those that were not listed.

use super::check::{Outcome, Status, StatusReply, parse};
use super::{Task, next_start};
use crate::identity::syntax::{Did, Tid};
use crate::repair::{FetchError, url};
use crate::stream::intake::{Intake, Owner};
use crate::stream::is_in_future;
use crate::stream::store::records::{ListedIn, Record};
use component::Ctx;
use contract::{Duration, Halt, mark};
use serde::Deserialize;
use std::collections::BTreeMap;

/// Known accounts that one step of a scan reads.
const SCAN_PAGE: usize = 5_000;
/// The longest cursor of `listRepos`.
const CURSOR_BYTES: usize = 500;
/// The pause between two pages of `listRepos`.
pub(super) const PAGE_PAUSE: Duration = Duration::from_secs(1);
/// Pages of `listRepos` that are read after a gap: about ten million accounts.
const PAGES_MAX: u32 = 20_000;
/// The longest page that the protocol allows. Further accounts are checked one by one, so that the stream does not wait for them.
pub(super) const COMPARED_MAX: usize = 1_000;

#[derive(Deserialize)]
pub(super) struct ListReply {
    pub(super) repos: Vec<Listed>,
    cursor: Option<String>,
}

impl ListReply {
    /// Where the list continues after this page, which was requested at `cursor` and is the last of `pages`.
    pub(super) fn next_cursor(&self, cursor: &str, pages: u32) -> Option<String> {
        let has_more = !self.repos.is_empty() && pages < PAGES_MAX;
        self.cursor.clone().filter(|next| has_more && (1..=CURSOR_BYTES).contains(&next.len()) && next != cursor)
    }
}

/// The URL of a page of `listRepos`. The first one has an empty cursor.
pub(super) fn list_url(server: &str, cursor: &str) -> String {
    if cursor.is_empty() {
        url(server, "listRepos", "limit", "500")
    } else {
        url(server, "listRepos", "cursor", cursor)
    }
}

#[derive(Deserialize)]
pub(super) struct Listed {
    pub(super) did: String,
    active: Option<bool>,
    status: Option<String>,
    pub(super) rev: Option<String>,
}

impl Intake {
    /// Begins a pass for each server that has had a gap since its last pass began.
    pub(super) fn begin_passes<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        for (server, backlog) in &mut self.resync.backlogs {
            backlog.has_gap |= backlog.postdated.take_if(|rev| !is_in_future(*rev, ctx.wall())).is_some();
            if backlog.has_room(self.resync.tasks_max)
                && backlog.scan_from.is_none()
                && std::mem::take(&mut backlog.has_gap)
            {
                backlog.pass = ctx.random();
                backlog.is_listing = true;
                backlog.scan_from = Some(String::new());
                backlog.pages = 0;
                backlog.schedule.add(Task::List { pass: backlog.pass, cursor: String::new() }, ctx.now());
                // Their events from before the gap may bring them to this server after the scan has passed them.
                let source = &self.sources[*server];
                let waiting = source.queue.iter().map(|event| &event.did).chain(source.held.accounts());
                for did in waiting.filter(|did| !did.is_empty()) {
                    backlog.schedule.add(Task::Account(did.clone()), ctx.now());
                }
                // The pass compares with what consumers know now. A status from before the gap may still overwrite that.
                let found = backlog.findings.keys().cloned().map(Task::Account);
                let running = self.resync.checks.iter().filter(|check| check.server == *server);
                for task in found.chain(running.map(|check| check.task.clone())) {
                    if matches!(task, Task::Account(_)) {
                        ctx.mark(mark!("relay.check_outdated"));
                        backlog.schedule.add(task, ctx.now());
                    }
                }
            }
        }
    }

    pub(super) fn on_list<S: Owner>(
        &mut self,
        server: usize,
        cursor: &str,
        body: &[u8],
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Outcome, FetchError> {
        let page: ListReply = parse(body)?;
        let backlog = self.resync.backlog(server);
        let pass = backlog.pass;
        backlog.pages += 1;
        match page.next_cursor(cursor, backlog.pages) {
            Some(cursor) => backlog.schedule.add(Task::List { pass, cursor }, ctx.now() + PAGE_PAUSE),
            None => backlog.is_listing = false,
        }
        for (index, listed) in page.repos.into_iter().filter(|it| Did::check(&it.did).is_ok()).enumerate() {
            let is_compared = index < COMPARED_MAX && self.load(&listed.did, ctx);
            if is_compared
                && self.last_server(&listed.did) == Some(&self.sources[server].address)
                && let Some(store) = &mut self.accounts.store
            {
                // The names of a large server would not fit into memory. The row need not be durable: a restart begins a new pass.
                store.put(ListedIn(pass).row(&listed.did));
            }
            if !is_compared || self.needs_check(server, &listed, ctx) {
                self.resync.backlog(server).schedule.add(Task::Account(listed.did), ctx.now());
            }
        }
        Ok(Outcome::Done)
    }

    fn needs_check<S: Owner>(&mut self, server: usize, listed: &Listed, ctx: &mut Ctx<'_, S>) -> bool {
        let Listed { did, active, status, rev } = listed;
        let parsed = rev.as_ref().and_then(|rev| Tid::parse(rev).ok());
        let is_dormant = parsed.is_some_and(|rev| self.is_dormant(server, did, rev, ctx));
        let reply = active.map(|active| StatusReply { active, status: status.clone(), rev: rev.clone() });
        let is_in_step = reply.is_some_and(|reply| self.is_in_step(server, did, &Status::new(reply, String::new())));
        !(is_dormant || is_in_step) || self.sources[server].has_waiting(did)
    }

    /// Marks the next known accounts that their servers have not listed. Accounts are stored by name, so all servers share a page.
    pub(super) fn scan<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let ready = self.resync.backlogs.iter().filter(|(_, it)| !it.is_listing && it.has_room(self.resync.tasks_max));
        let mut starts: BTreeMap<usize, String> =
            ready.filter_map(|(server, it)| Some((*server, it.scan_from.clone()?))).collect();
        let Some(from) = next_start(starts.values(), &self.resync.scanned) else { return Ok(()) };
        let Some(store) = &self.accounts.store else { return Ok(()) };
        let page = if ctx.choose("relay.short_scan") { 2 } else { SCAN_PAGE };
        // Only known accounts have such a row, so this page reaches at least as far as that of the accounts.
        let listed = ListedIn::page(&from, page, store, &mut ctx.disk())?;
        let mut repos = self.list(&from, page + 1, &mut ctx.disk())?;
        let next = if repos.len() > page { repos.pop().map(|repo| repo.did) } else { None };
        starts.retain(|_, start| *start >= from && next.as_ref().is_none_or(|next| *start < *next));
        for repo in repos {
            if let Some(server) = self.find(&repo.server).filter(|server| starts.contains_key(&(*server as usize))) {
                let backlog = self.resync.backlog(server as usize);
                if listed.get(&repo.did).is_none_or(|ListedIn(pass)| *pass != backlog.pass) {
                    backlog.schedule.add(Task::Account(repo.did), ctx.now());
                }
            }
        }
        for server in starts.into_keys() {
            self.resync.backlog(server).scan_from.clone_from(&next);
        }
        self.resync.scanned = next.unwrap_or_default();
        Ok(())
    }
}
