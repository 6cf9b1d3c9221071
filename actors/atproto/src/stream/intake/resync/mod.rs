//! Finds out what the relay has missed, and tells consumers with `#account` and `#sync`.
//!
//! A broken chain shows only at an account's next commit, which may never come. So a refused commit marks its account, and a gap
//! in a server's stream starts a [pass] over that server's accounts. Each marked account is then [compared](check) with what its
//! server has now. Every server has a queue of its own, which pauses after a failure and for the server's rate limits.

mod census;
mod check;
mod commit;
mod pass;
mod readmission;

use super::{Arrival, Intake, Owner, What};
use crate::identity::syntax::Tid;
use crate::planted::Defect;
use crate::repair::Schedule;
use crate::stream::FUTURE_MICROSECONDS;
use crate::stream::status::DESYNCHRONIZED;
use crate::stream::store::Row;
use crate::stream::store::records::{Contact, IsPublic, Marked, Record};
use census::Census;
use check::Check;
use component::{Ctx, Service};
use contract::{Duration, Halt, Time, limit, mark};
use std::collections::{BTreeMap, BTreeSet};

/// Checks at a time. Each server gets at most one, so that slow servers leave room for the others.
const CHECKS_MAX: usize = 64;
/// Tasks of a server at which no more of its accounts are listed.
const TASKS_MAX: usize = 1_000;
/// How long a server is left alone after a failure.
const PAUSE: Duration = Duration::from_secs(1);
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
    /// Servers whose [`Contact`] is not durable yet.
    new_contacts: BTreeSet<usize>,
    /// By server.
    censuses: BTreeMap<usize, Census>,
    /// Other rows for the next write.
    pub(super) rows: Vec<Row>,
    pub(super) readmissions: readmission::Readmissions,
}

#[derive(Clone, Debug, Default)]
struct Backlog {
    schedule: Schedule<Task>,
    /// Whether a pass has to begin.
    has_gap: bool,
    /// A random number that identifies the last pass, also across restarts.
    pass: u64,
    /// Whether the scan waits for the pages of `listRepos`.
    is_listing: bool,
    /// Where the scan for the server's known accounts continues.
    scan_from: Option<String>,
    /// By account.
    findings: BTreeMap<String, Finding>,
    paused_until: Time,
    /// Pages of `listRepos` since the pass began.
    pages: u32,
    /// The earliest revision that lay in the future and has no task. Another pass begins when its time has come.
    postdated: Option<Tid>,
    stored: Marked,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Task {
    /// Reads the page of `listRepos` at this cursor.
    List {
        pass: u64,
        cursor: String,
    },
    Account(String),
}

/// Events that wait until the server's stream has had the chance to bring them itself.
#[derive(Clone, Debug)]
struct Finding {
    events: Vec<Arrival>,
    idle_replies: u64,
    microseconds: i64,
    at: Time,
}

impl Backlog {
    fn has_room(&self, tasks_max: usize) -> bool {
        self.schedule.tasks().len() < tasks_max
    }

    fn marked(&self, bytes_max: usize) -> Marked {
        if self.has_gap || self.scan_from.is_some() || self.postdated.is_some() {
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

    pub(super) fn store_contact(&mut self, server: usize, contact: Option<Contact>) {
        if self.is_enabled {
            self.new_contacts.insert(server);
            self.plan_census(server, contact);
        }
    }

    fn plan_census(&mut self, server: usize, contact: Option<Contact>) {
        if matches!(contact, Some(Contact::Late { .. })) {
            self.censuses.insert(server, Census::default());
        }
    }

    pub(super) fn mark_server(&mut self, server: usize) {
        if let Some(census) = self.censuses.get_mut(&server) {
            census.begin_again();
        }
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
        self.resync.is_enabled = !self.config.planted.has(Defect::IgnoresGaps);
        // Pages of `listRepos` are tasks too, and wait for room. They must not fill the backlog by themselves.
        self.resync.tasks_max = limit!(ctx, TASKS_MAX, 8);
        self.resync.stored_bytes_max = limit!(ctx, STORED_BYTES, 16);
        let contacts = Contact::page("", usize::MAX, store, &mut ctx.disk())?;
        let public = IsPublic::page("", usize::MAX, store, &mut ctx.disk())?;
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
        for (address, contact) in contacts {
            let server = self.number(&address) as usize;
            self.sources[server].contact = Some(contact);
            self.resync.plan_census(server, Some(contact));
        }
        for (address, IsPublic(is_public)) in public {
            let server = self.number(&address) as usize;
            self.sources[server].is_public = is_public;
        }
        Ok(())
    }

    /// The contacts and marks that have changed. They must be durable before a cursor passes their cause.
    pub(super) fn marked_rows(&mut self) -> Vec<Row> {
        // A contact follows the baselines that it vouches for.
        let mut rows = std::mem::take(&mut self.resync.rows);
        for server in std::mem::take(&mut self.resync.new_contacts) {
            let source = &self.sources[server];
            rows.extend(source.contact.map(|contact| contact.row(&source.address)));
        }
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
        self.advance_censuses(ctx);
        self.begin_passes(ctx);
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
                // A busy stream is never idle, but its dates pass the time of the finding. A wrong clock must not hasten that.
                let is_read = source.idle_replies >= finding.idle_replies + IDLE_REPLIES
                    || source.latest.time > finding.microseconds.saturating_add_unsigned(FUTURE_MICROSECONDS)
                        && ctx.now().since(finding.at) > Duration::from_micros(FUTURE_MICROSECONDS);
                if is_read && !source.has_waiting(&did) && accounts.insert(did.clone()) {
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

    fn start_checks<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) {
        let Resync { backlogs, turn, .. } = &self.resync;
        let servers: Vec<usize> = backlogs.range(turn..).chain(backlogs.range(..turn)).map(|(it, _)| *it).collect();
        for server in servers {
            if self.resync.checks.iter().filter(|check| !check.is_paused()).count() >= limit!(ctx, CHECKS_MAX, 1) {
                return;
            }
            if self.is_connected(server as u32)
                && self.resync.backlogs[&server].paused_until <= ctx.now()
                && self.start_next(server, ctx)
            {
                self.resync.turn = server + 1;
            }
        }
    }

    /// Resumes a server's check or starts its next one. Returns whether the server has had its turn.
    fn start_next<S: Owner>(&mut self, server: usize, ctx: &mut Ctx<'_, S>) -> bool {
        if let Some(check) = self.resync.checks.iter_mut().find(|check| check.server == server) {
            return check.resume(ctx);
        }
        let Some(backlog) = self.resync.backlogs.get_mut(&server) else { return false };
        let Some(task) = backlog.schedule.start(ctx.now()) else { return false };
        match &task {
            // The earlier finding goes first, or frequent marks could keep it from ever being passed on.
            Task::Account(did) if backlog.findings.contains_key(did) => backlog.schedule.add(task, ctx.now()),
            Task::List { pass, .. } if *pass != backlog.pass => self.resync.backlog(server).schedule.finish(&task),
            Task::List { .. } if !backlog.has_room(self.resync.tasks_max) => {
                backlog.schedule.add(task, ctx.now() + PAUSE);
            }
            _ => self.start_check(server, task, ctx),
        }
        true
    }
}

/// Where the next step of a shared scan begins: at the nearest cursor after the last step, or else at the lowest.
fn next_start<'a>(cursors: impl Iterator<Item = &'a String>, scanned: &String) -> Option<String> {
    cursors.min_by_key(|cursor| (*cursor < scanned, *cursor)).cloned()
}
