//! Finds out what the relay has missed, and tells consumers with `#account` and `#sync`.
//!
//! A broken chain shows only at an account's next commit, which may never come. So a refused commit marks its account, and a gap
//! in a server's stream marks all accounts of that server. Each is then [compared](check) with what its server has now.

mod check;

use super::{Arrival, Intake, Owner, What};
use crate::planted::trust;
use crate::repair::Schedule;
use crate::stream::FUTURE_MICROSECONDS;
use crate::stream::status::DESYNCHRONIZED;
use crate::stream::store::Row;
use crate::stream::store::records::{Marked, Record};
use check::Check;
use component::{Ctx, Service};
use contract::{Halt, Time, limit, mark};
use std::collections::{BTreeMap, BTreeSet};

/// Checks at a time. Each server gets at most one.
const CHECKS_MAX: usize = 4;
/// Tasks of a server at which no more of its accounts are listed.
const TASKS_MAX: usize = 1_000;
/// Known accounts that one step of a scan reads.
const SCAN_PAGE: usize = 5_000;
/// Marked accounts are stored by name up to this length. Beyond it, a restart checks the whole server.
const STORED_BYTES: usize = 3_000;
/// The first empty reply after a finding may have left the server before it.
const IDLE_REPLIES: u64 = 2;

#[derive(Clone, Debug, Default)]
pub(super) struct Resync {
    is_enabled: bool,
    /// The values of [`TASKS_MAX`] and [`STORED_BYTES`] in this run. They are set together with `is_enabled`.
    tasks_max: usize,
    stored_bytes_max: usize,
    /// By server.
    backlogs: BTreeMap<usize, Backlog>,
    checks: Vec<Check>,
    /// The ids of their lookups, including those of cancelled checks.
    lookups: BTreeSet<u64>,
    /// Servers whose marks may differ from the stored ones.
    changed: BTreeSet<usize>,
    /// The server that starts the next check.
    turn: usize,
    /// Where the last step of a scan ended.
    scanned: String,
}

#[derive(Clone, Debug, Default)]
struct Backlog {
    schedule: Schedule<Task>,
    /// Whether a scan has to begin.
    has_gap: bool,
    /// Where the scan for the server's known accounts continues.
    scan_from: Option<String>,
    /// By account.
    findings: BTreeMap<String, Finding>,
    paused_until: Time,
    /// Pages of `listRepos` since the scan began.
    pages: u32,
    stored: Marked,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Task {
    /// Reads the page of `listRepos` at this cursor, for accounts that arrived during the gap.
    List(String),
    Account(String),
}

/// Events that wait until the server's stream has had the chance to bring them itself.
#[derive(Clone, Debug)]
struct Finding {
    events: Vec<Arrival>,
    idle_replies: u64,
    microseconds: i64,
}

impl Backlog {
    fn has_room(&self, tasks_max: usize) -> bool {
        self.schedule.tasks().len() < tasks_max
    }

    fn marked(&self, bytes_max: usize) -> Marked {
        if self.has_gap || self.scan_from.is_some() {
            return Marked::All;
        }
        let mut dids = Vec::new();
        let mut bytes = 0;
        for task in self.schedule.tasks() {
            let Task::Account(did) = task else { return Marked::All };
            bytes += did.len() + 2;
            if bytes > bytes_max {
                return Marked::All;
            }
            dids.push(did.clone());
        }
        if dids.is_empty() { Marked::None } else { Marked::Some(dids) }
    }
}

impl Resync {
    fn backlog(&mut self, server: usize) -> &mut Backlog {
        self.changed.insert(server);
        self.backlogs.entry(server).or_default()
    }

    fn has_room(&mut self, server: usize) -> bool {
        let tasks_max = self.tasks_max;
        self.backlog(server).has_room(tasks_max)
    }

    pub(super) fn mark_server(&mut self, server: usize) {
        if self.is_enabled {
            self.backlog(server).has_gap = true;
        }
    }

    pub(super) fn mark_account(&mut self, server: usize, did: &str, now: Time) {
        if self.is_enabled && self.has_room(server) {
            self.backlog(server).schedule.add(Task::Account(did.to_owned()), now);
        } else {
            self.mark_server(server);
        }
    }

    /// A stream has brought a status, which may be newer than what a check has found.
    pub(super) fn restart_checks(&mut self, did: &str, now: Time) {
        let task = Task::Account(did.to_owned());
        for (server, backlog) in &mut self.backlogs {
            let running = self.checks.extract_if(.., |check| check.server == *server && check.task == task).count();
            if backlog.findings.remove(did).is_some() || running > 0 {
                backlog.schedule.add(task.clone(), now);
            }
        }
    }
}

impl Intake {
    /// Begins to repair accounts, after [`Self::attach`].
    pub(crate) fn enable_resync<S: Service>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let Some(store) = &self.accounts.store else { return Ok(()) };
        self.resync.is_enabled = !self.config.planted.trust.has(trust::Defect::IgnoresGaps);
        // Pages of `listRepos` are tasks too, and wait for room. They must not fill the backlog by themselves.
        self.resync.tasks_max = limit!(ctx, TASKS_MAX, 8);
        self.resync.stored_bytes_max = limit!(ctx, STORED_BYTES, 16);
        for (address, row) in store.with_prefix(&Marked::key(""), &mut ctx.disk())? {
            let server = self.number(&String::from_utf8_lossy(&address)) as usize;
            let stored = Marked::decode(&row)?;
            match &stored {
                Marked::None => {}
                Marked::Some(dids) => {
                    for did in dids {
                        self.resync.mark_account(server, did, ctx.now());
                    }
                }
                Marked::All => self.resync.mark_server(server),
            }
            self.resync.backlog(server).stored = stored;
        }
        Ok(())
    }

    /// The marks that have changed. They must be durable before a cursor passes their cause.
    pub(super) fn marked_rows(&mut self) -> Vec<Row> {
        let mut rows = Vec::new();
        for server in std::mem::take(&mut self.resync.changed) {
            let Some(backlog) = self.resync.backlogs.get_mut(&server) else { continue };
            let marked = backlog.marked(self.resync.stored_bytes_max);
            if marked != backlog.stored {
                rows.push(marked.row(&self.sources[server].address));
                backlog.stored = marked;
            }
            if backlog.stored == Marked::None {
                self.resync.backlogs.remove(&server);
            }
        }
        rows
    }

    /// Takes the next steps, and returns events to pass on. They must be durable before the next call, which clears their marks.
    pub(crate) fn resync<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<Vec<Arrival>, Halt> {
        self.scan(ctx)?;
        self.start_checks(ctx);
        let mut arrivals = Vec::new();
        let mut accounts = BTreeSet::new();
        for (server, backlog) in &mut self.resync.backlogs {
            let source = &self.sources[*server];
            for (did, mut finding) in std::mem::take(&mut backlog.findings) {
                if finding.events.is_empty() {
                    backlog.schedule.finish(&Task::Account(did));
                    self.resync.changed.insert(*server);
                    continue;
                }
                // A busy stream is never idle, but its dates pass the time of the finding.
                let is_read = source.idle_replies >= finding.idle_replies + IDLE_REPLIES
                    || source.latest.time > finding.microseconds.saturating_add_unsigned(FUTURE_MICROSECONDS);
                let is_waiting = source.held.has(&did) || source.queue.iter().any(|event| event.did == did);
                if is_read && !is_waiting && accounts.insert(did.clone()) {
                    arrivals.append(&mut finding.events);
                }
                backlog.findings.insert(did, finding);
            }
        }
        arrivals.retain_mut(|arrival| self.accept_finding(arrival, ctx));
        Ok(arrivals)
    }

    /// Whether the event still tells consumers something new.
    fn accept_finding<S: Owner>(&mut self, arrival: &mut Arrival, ctx: &mut Ctx<'_, S>) -> bool {
        let Arrival { server: (server, seq), did, what, .. } = arrival;
        if !self.load(did, ctx) {
            return false;
        }
        match what {
            What::Commit(new) if self.head(did).is_some_and(|head| head.rev >= new.head.rev) => return false,
            What::Account(status) => {
                self.set_status(*server, did, status.as_deref());
                if status.as_deref() == Some(DESYNCHRONIZED) {
                    self.resync.mark_account(*server as usize, did, ctx.now());
                }
                // Another server's finding may be older or newer than this one.
                let mut others = self.resync.backlogs.iter().filter(|(other, _)| **other != *server as usize);
                if others.any(|(_, backlog)| backlog.findings.contains_key(did)) {
                    self.resync.restart_checks(did, ctx.now());
                }
            }
            _ => {}
        }
        *seq = self.sources[*server as usize].seq;
        ctx.mark(mark!("relay.resynced", did = did.clone()));
        true
    }

    /// Marks the next known accounts of servers with a gap. Accounts are stored by name, so all servers share one pass.
    fn scan<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) -> Result<(), Halt> {
        let mut starts = BTreeMap::new();
        for (server, backlog) in
            self.resync.backlogs.iter_mut().filter(|(_, backlog)| backlog.has_room(self.resync.tasks_max))
        {
            if backlog.scan_from.is_none() && std::mem::take(&mut backlog.has_gap) {
                backlog.scan_from = Some(String::new());
                backlog.pages = 0;
                backlog.schedule.add(Task::List(String::new()), ctx.now());
                // Their events from before the gap may bring them to this server after the scan has passed them.
                let source = &self.sources[*server];
                let waiting = source.queue.iter().map(|event| &event.did).chain(source.held.accounts());
                for did in waiting.filter(|did| !did.is_empty()) {
                    backlog.schedule.add(Task::Account(did.clone()), ctx.now());
                }
            }
            starts.extend(backlog.scan_from.clone().map(|from| (*server, from)));
        }
        let ahead = starts.values().filter(|from| **from >= self.resync.scanned).min();
        let Some(from) = ahead.or(starts.values().min()).cloned() else { return Ok(()) };
        let page = if ctx.choose("relay.short_scan") { 2 } else { SCAN_PAGE };
        let mut repos = self.list(&from, page + 1, &mut ctx.disk())?;
        let next = if repos.len() > page { repos.pop().map(|repo| repo.did) } else { None };
        starts.retain(|_, start| *start >= from && next.as_ref().is_none_or(|next| *start < *next));
        for repo in repos {
            if let Some(server) = self.find(&repo.server).filter(|server| starts.contains_key(&(*server as usize))) {
                self.resync.backlog(server as usize).schedule.add(Task::Account(repo.did), ctx.now());
            }
        }
        for server in starts.into_keys() {
            self.resync.backlog(server).scan_from.clone_from(&next);
        }
        self.resync.scanned = next.unwrap_or_default();
        Ok(())
    }

    fn start_checks<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        let Resync { backlogs, turn, .. } = &self.resync;
        let servers: Vec<usize> = backlogs.range(turn..).chain(backlogs.range(..turn)).map(|(it, _)| *it).collect();
        for server in servers {
            if self.resync.checks.len() >= limit!(ctx, CHECKS_MAX, 1) {
                return;
            }
            let is_busy = self.resync.checks.iter().any(|check| check.server == server);
            if self.is_connected(server as u32)
                && !is_busy
                && let Some(backlog) = self.resync.backlogs.get_mut(&server)
                && backlog.paused_until <= ctx.now()
                && let Some(task) = backlog.schedule.start(ctx.now())
            {
                match &task {
                    // The earlier finding goes first, or frequent marks could keep it from ever being passed on.
                    Task::Account(did) if backlog.findings.contains_key(did) => backlog.schedule.add(task, ctx.now()),
                    _ => self.start_check(server, task, ctx),
                }
                self.resync.turn = server + 1;
            }
        }
    }
}
