//! Compares one account with its server: `getRepoStatus`, and if that differs, a fresh lookup and [the latest commit](super::commit).

use super::commit::CommitFetch;
use super::pass::list_url;
use super::{Finding, PAUSE, Task};
use crate::identity::syntax::Tid;
use crate::message::{Resolve, Subscribe};
use crate::repair::{Download, Export, FetchError, url};
use crate::stream::intake::event::STATUS_CHARS;
use crate::stream::intake::rules::is_same_server;
use crate::stream::intake::{Arrival, Head, Intake, New, Owner, What};
use crate::stream::is_in_future;
use crate::stream::status::DESYNCHRONIZED;
use crate::wire::Frame;
use crate::wire::car::write_car;
use crate::wire::frame::{AccountEvent, SyncEvent};
use component::{Ctx, Reply, once};
use contract::{Duration, Time, mark};
use serde::Deserialize;

/// The longest reply in JSON.
pub(super) const JSON_BYTES: usize = 1 << 20;
/// A check goes on after a rate limit of up to this length. After a longer one it starts again, with a fresh key and status.
const RESUMED_WITHIN: Duration = Duration::from_secs(60);
/// Failed checks of an account after which its commit may be taken from `getRepo`.
const CHEAP_ATTEMPTS: u32 = 3;
/// Repetitions of a page of `listRepos` for which the scan waits.
const LIST_ATTEMPTS: u32 = 2;
/// How often a reply is doubted that may well be final. That takes about an hour.
const ATTEMPTS: u32 = 13;

#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) server: usize,
    pub(super) task: Task,
    step: Step,
}

impl Check {
    /// Whether the check waits for the end of a rate limit.
    pub(super) fn is_paused(&self) -> bool {
        matches!(&self.step, Step::Commit { fetch, .. } if fetch.download().is_none())
    }

    /// Repeats the request that met a rate limit, and returns whether there was one.
    pub(super) fn resume<S: Owner>(&mut self, ctx: &mut Ctx<'_, S>) -> bool {
        let is_paused = self.is_paused();
        if is_paused && let Step::Commit { fetch, .. } = &mut self.step {
            fetch.request(ctx);
        }
        is_paused
    }

    fn has_sent(&self, request: &Subscribe) -> bool {
        match &self.step {
            Step::Json(download) => download.has_sent(request),
            Step::Lookup { .. } => false,
            Step::Commit { fetch, .. } => fetch.download().is_some_and(|download| download.has_sent(request)),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) enum Step {
    Json(Download),
    Lookup { id: u64, status: Status },
    Commit { fetch: Box<CommitFetch>, status: Status, key: String, looked_up: Time },
}

#[derive(Clone, Debug)]
pub(super) struct Status {
    /// Why the account is inactive.
    reason: Option<String>,
    rev: Option<Tid>,
    date: String,
}

impl Status {
    pub(super) fn new(reply: StatusReply, date: String) -> Status {
        let reason = reply.status.as_deref().unwrap_or("deactivated").chars().take(STATUS_CHARS).collect();
        let rev = reply.rev.and_then(|rev| Tid::parse(&rev).ok());
        Status { reason: (!reply.active).then_some(reason), rev, date }
    }
}

#[derive(Deserialize)]
pub(super) struct StatusReply {
    pub(super) active: bool,
    pub(super) status: Option<String>,
    pub(super) rev: Option<String>,
}

pub(super) enum Outcome {
    Next(Step),
    Found(Vec<Arrival>),
    Later,
    /// The account's revision lies too far ahead of our clock.
    Postdated(Tid),
    Done,
}

impl Intake {
    pub(super) fn start_check<S: Owner>(&mut self, server: usize, task: Task, ctx: &mut Ctx<'_, S>) {
        let address = &self.sources[server].address;
        let url = match &task {
            Task::List { cursor, .. } => list_url(address, cursor),
            Task::Account(did) => url(address, "getRepoStatus", "did", did),
        };
        let step = Step::Json(Download::start(self.gateway(server), url, JSON_BYTES, ctx));
        self.resync.checks.push(Check { server, task, step });
    }

    pub(in crate::stream::intake) fn take_chunk<S: Owner>(&mut self, reply: Reply<Subscribe>, ctx: &mut Ctx<'_, S>) {
        let is_its = |check: &mut Check| check.has_sent(&reply.question);
        let Some(Check { server, task, mut step }) = self.resync.checks.extract_if(.., is_its).next() else {
            return self.take_census_chunk(reply, ctx);
        };
        let backlog = self.resync.backlog(server);
        // A page that was requested before the latest gap says nothing about that gap.
        let is_outdated = matches!(task, Task::List { pass, .. } if pass != backlog.pass);
        let body = match &mut step {
            Step::Json(download) => download.advance(reply.answer, ctx),
            Step::Commit { fetch, .. } => {
                fetch.advance(reply.answer, backlog.schedule.failures(&task) >= CHEAP_ATTEMPTS, ctx)
            }
            Step::Lookup { .. } => unreachable!("a lookup sends nothing to the server"),
        };
        let Some(body) = body.transpose() else {
            return self.resync.checks.push(Check { server, task, step });
        };
        if let Err(FetchError::RateLimited(pause)) = body {
            return self.pause_checks(Check { server, task, step }, pause, ctx);
        }
        let outcome = match (&task, step) {
            _ if is_outdated => Ok(Outcome::Done),
            (Task::List { cursor, .. }, _) => body.and_then(|body| self.on_list(server, cursor, &body, ctx)),
            (Task::Account(did), _) if !self.load(did, ctx) => return,
            (Task::Account(did), Step::Json(download)) => self.on_status(server, did, body, download.date, ctx),
            (Task::Account(did), Step::Commit { status, key, .. }) => body.and_then(|car| {
                let export = Export::read_commit(&car, did)?;
                if Some(export.rev) < status.rev {
                    return Err(FetchError::Transient("the repository is older than its status".to_owned()));
                }
                if self.head(did).is_none_or(|head| head.commit != export.blocks.root()) {
                    export.verify(&key, ctx.wall())?;
                }
                let sync = sync_event(server, &export, key, &status.date);
                Ok(Outcome::Found(self.status_event(server, did, status).into_iter().chain([sync]).collect()))
            }),
            (_, Step::Lookup { .. }) => unreachable!("a lookup sends nothing to the server"),
        };
        self.conclude(server, task, outcome, ctx);
    }

    /// Pauses a server's queue for its rate limit. That is no failure of the account, so its backoff does not grow.
    fn pause_checks<S: Owner>(&mut self, check: Check, pause: Duration, ctx: &mut Ctx<'_, S>) {
        ctx.mark(mark!("relay.rate_limited", server = self.sources[check.server].address.clone()));
        let backlog = self.resync.backlog(check.server);
        backlog.paused_until = ctx.now() + pause.max(PAUSE);
        match check.step {
            // A check that always started again would never end on a server that allows only two requests in a row.
            Step::Commit { looked_up, .. } if backlog.paused_until <= looked_up + RESUMED_WITHIN => {
                self.resync.checks.push(check);
            }
            _ => backlog.schedule.add(check.task, ctx.now()),
        }
        self.start_checks(ctx);
    }

    /// Returns whether the lookup belongs to a check.
    pub(in crate::stream::intake) fn take_home<S: Owner>(
        &mut self,
        reply: &Reply<Resolve>,
        ctx: &mut Ctx<'_, S>,
    ) -> bool {
        if !self.resync.lookups.remove(&reply.id) {
            return false;
        }
        let is_its = |check: &mut Check| matches!(check.step, Step::Lookup { id, .. } if id == reply.id);
        let check = self.resync.checks.extract_if(.., is_its).next();
        if let Some(Check { server, task, step: Step::Lookup { status, .. } }) = check
            && self.load(&reply.question.did, ctx)
        {
            let outcome = self.on_home(server, reply, status, ctx);
            self.conclude(server, task, outcome, ctx);
        }
        true
    }

    fn on_status<S: Owner>(
        &mut self,
        server: usize,
        did: &str,
        body: Result<Vec<u8>, FetchError>,
        date: String,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Outcome, FetchError> {
        // Events from before the gap may still wait, and would change what is compared here.
        if self.sources[server].has_waiting(did) {
            return Ok(Outcome::Later);
        }
        let reply = match body {
            // The server may have started without its data, so this hides the account's records and deletes none.
            Err(FetchError::Refused(error)) if error == "RepoNotFound" => {
                if self.announced(did).is_some() || self.last_server(did).is_none() {
                    let is_deleted = self.announced(did) == Some("deleted");
                    return Ok(if is_deleted { Outcome::Done } else { self.doubt(server, did) });
                }
                StatusReply { active: false, status: Some(DESYNCHRONIZED.to_owned()), rev: None }
            }
            body => parse(&body?)?,
        };
        let status = Status::new(reply, date);
        if self.is_in_step(server, did, &status) {
            return Ok(Outcome::Done);
        }
        if let Some(rev) = status.rev.filter(|rev| status.reason.is_none() && is_in_future(*rev, ctx.wall())) {
            return Ok(Outcome::Postdated(rev));
        }
        // No signature covers a status. Only a lookup after it shows that this server could state it.
        let id = ctx.request(self.config.directory, Resolve { did: did.to_owned() }, once(self.config.patience));
        self.resync.lookups.insert(id);
        Ok(Outcome::Next(Step::Lookup { id, status }))
    }

    fn on_home<S: Owner>(
        &mut self,
        server: usize,
        reply: &Reply<Resolve>,
        status: Status,
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Outcome, FetchError> {
        let did = &reply.question.did;
        let address = &self.sources[server].address;
        let home = match &reply.answer {
            Some(None) => None,
            Some(Some(document)) if reply.question.is_answered_by(document) => reply.question.home(document),
            _ => return Err(FetchError::Transient("the lookup has failed".to_owned())),
        };
        Ok(match home {
            Some((_, home)) if !is_same_server(&home, address) => {
                self.on_other_home(server, did, &home, &status, ctx.now())
            }
            Some((key, _)) if status.reason.is_none() => {
                let fetch = Box::new(CommitFetch::start(self.gateway(server), address, did, ctx));
                Outcome::Next(Step::Commit { fetch, status, key, looked_up: ctx.now() })
            }
            None if status.reason.is_none() || !self.was_home(server, did) => Outcome::Done,
            _ => Outcome::Found(Vec::from_iter(self.status_event(server, did, status))),
        })
    }

    fn on_other_home(&mut self, server: usize, did: &str, home: &str, status: &Status, now: Time) -> Outcome {
        let Some(last) = self.last_server(did) else { return Outcome::Done };
        if is_same_server(last, home) {
            // The directory may show a move late.
            return if status.reason.is_none() { self.doubt(server, did) } else { Outcome::Done };
        }
        // If the account was deleted after its move, the new server does not list it.
        if let Some(home) = self.find(home) {
            self.resync.mark_account(home as usize, did, now);
        }
        Outcome::Done
    }

    fn doubt(&mut self, server: usize, did: &str) -> Outcome {
        let attempts = self.resync.backlog(server).schedule.failures(&Task::Account(did.to_owned()));
        if attempts < ATTEMPTS { Outcome::Later } else { Outcome::Done }
    }

    /// Whether consumers know this status, and the latest commit of an active account.
    pub(super) fn is_in_step(&self, server: usize, did: &str, status: &Status) -> bool {
        let has_head = matches!((status.rev, self.head(did)), (Some(rev), Some(head)) if rev <= head.rev);
        self.is_announced(server, did, status) && (has_head || status.reason.is_some())
    }

    fn is_announced(&self, server: usize, did: &str, status: &Status) -> bool {
        self.last_server(did) == Some(&self.sources[server].address) && self.announced(did) == status.reason.as_deref()
    }

    /// `None` if consumers know that status.
    fn status_event(&self, server: usize, did: &str, status: Status) -> Option<Arrival> {
        if self.is_announced(server, did, &status) {
            return None;
        }
        let Status { reason, date, .. } = status;
        let event = AccountEvent { seq: 1, did, time: &date, active: reason.is_none(), status: reason.as_deref() };
        let message = Frame::Account(event).encode().into();
        Some(Arrival { server: (server as u32, 0), did: did.to_owned(), what: What::Account(reason), message })
    }

    fn conclude<S: Owner>(
        &mut self,
        server: usize,
        task: Task,
        outcome: Result<Outcome, FetchError>,
        ctx: &mut Ctx<'_, S>,
    ) {
        let source = &self.sources[server];
        let tasks_max = self.resync.tasks_max;
        let backlog = self.resync.backlog(server);
        let did = if let Task::Account(did) = &task { did.clone() } else { String::new() };
        match outcome {
            Ok(Outcome::Next(step)) => self.resync.checks.push(Check { server, task, step }),
            Ok(Outcome::Later) => backlog.schedule.fail(task, ctx.now()),
            Ok(Outcome::Postdated(rev)) => {
                ctx.mark(mark!("relay.postdated", server = source.address.clone(), did = did, rev = rev.to_string()));
                // Such an account may wait for years, and must not take the room that other repairs need.
                if backlog.has_room(tasks_max / 2) {
                    backlog.schedule.fail(task, ctx.now());
                } else {
                    backlog.postdated = Some(backlog.postdated.map_or(rev, |earlier| earlier.min(rev)));
                    backlog.schedule.finish(&task);
                }
            }
            Ok(Outcome::Done) => backlog.schedule.finish(&task),
            Ok(Outcome::Found(events)) => {
                let microseconds = ctx.wall().0 / 1_000;
                let finding = Finding { events, idle_replies: source.idle_replies, microseconds, at: ctx.now() };
                backlog.findings.insert(did, finding);
            }
            Err(error) => {
                ctx.mark(mark!(
                    "relay.resync_failed",
                    server = source.address.clone(),
                    did = did,
                    why = error.to_string()
                ));
                // Some servers do not list their accounts. The scan then goes ahead, and checks the known ones singly.
                if matches!(task, Task::List { .. })
                    && (backlog.schedule.failures(&task) >= LIST_ATTEMPTS || !matches!(error, FetchError::Transient(_)))
                {
                    backlog.is_listing = false;
                }
                let is_unlisted = matches!((&task, &error), (Task::List { .. }, FetchError::Refused(_)))
                    && backlog.schedule.failures(&task) >= ATTEMPTS;
                if !is_unlisted && !matches!(error, FetchError::TooLarge(_)) {
                    backlog.paused_until = ctx.now() + PAUSE;
                    backlog.schedule.fail(task, ctx.now());
                } else {
                    backlog.schedule.finish(&task);
                }
            }
        }
        self.start_checks(ctx);
    }
}

pub(super) fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, FetchError> {
    serde_json::from_slice(body).map_err(|_| FetchError::Transient("the reply is not the expected JSON".to_owned()))
}

fn sync_event(server: usize, export: &Export<'_>, key: String, time: &str) -> Arrival {
    let commit = export.blocks.root();
    let did = export.commit.did;
    let blocks = write_car(&commit, export.blocks.get(&commit).map(|block| (&commit, block)));
    let message = Frame::Sync(SyncEvent { seq: 1, did, blocks: &blocks, rev: export.commit.rev, time }).encode().into();
    let what = What::Commit(New { head: Head { rev: export.rev, commit, data: export.commit.data }, key });
    Arrival { server: (server as u32, 0), did: did.to_owned(), what, message }
}
