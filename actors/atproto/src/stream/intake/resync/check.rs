//! Compares one account with its server: `getRepoStatus`, and if that differs, a fresh lookup and `getRepo`.

use super::{Finding, Task};
use crate::identity::syntax::{Did, Tid};
use crate::message::{Resolve, Subscribe};
use crate::repair::{Download, Export, FetchError, REPOSITORY_BYTES, url};
use crate::stream::intake::event::STATUS_CHARS;
use crate::stream::intake::rules::is_same_server;
use crate::stream::intake::{Arrival, Head, Intake, New, Owner, What};
use crate::stream::status::DESYNCHRONIZED;
use crate::wire::Frame;
use crate::wire::car::write_car;
use crate::wire::frame::{AccountEvent, SyncEvent};
use component::{Ctx, Reply, once};
use contract::{Duration, Time, mark};
use serde::Deserialize;

/// The longest reply in JSON.
const JSON_BYTES: usize = 1 << 20;
/// The longest cursor of `listRepos`.
const CURSOR_BYTES: usize = 500;
/// How long a server is left alone after a failure.
const PAUSE: Duration = Duration::from_secs(1);
/// Pages of `listRepos` that are read after a gap: about ten million accounts.
const PAGES_MAX: u32 = 20_000;
/// How often a reply is doubted that may well be final. That takes about an hour.
const ATTEMPTS: u32 = 13;

#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) server: usize,
    pub(super) task: Task,
    step: Step,
}

#[derive(Clone, Debug)]
enum Step {
    Json(Download),
    Lookup { id: u64, status: Status },
    Repository { download: Download, status: Status, key: String },
}

#[derive(Clone, Debug)]
struct Status {
    /// Why the account is inactive.
    reason: Option<String>,
    rev: Option<Tid>,
    date: String,
}

#[derive(Deserialize)]
struct StatusReply {
    active: bool,
    status: Option<String>,
    rev: Option<String>,
}

#[derive(Deserialize)]
struct ListReply {
    repos: Vec<Listed>,
    cursor: Option<String>,
}

#[derive(Deserialize)]
struct Listed {
    did: String,
}

enum Outcome {
    Next(Step),
    Found(Vec<Arrival>),
    Later,
    Done,
}

impl Intake {
    pub(super) fn start_check<S: Owner>(&mut self, server: usize, task: Task, ctx: &mut Ctx<'_, S>) {
        let address = &self.sources[server].address;
        let url = match &task {
            Task::List(cursor) if cursor.is_empty() => url(address, "listRepos", "limit", "500"),
            Task::List(cursor) => url(address, "listRepos", "cursor", cursor),
            Task::Account(did) => url(address, "getRepoStatus", "did", did),
        };
        let step = Step::Json(Download::start(self.gateway(server), url, JSON_BYTES, ctx));
        self.resync.checks.push(Check { server, task, step });
    }

    pub(in crate::stream::intake) fn take_chunk<S: Owner>(&mut self, reply: Reply<Subscribe>, ctx: &mut Ctx<'_, S>) {
        let is_its = |check: &mut Check| match &check.step {
            Step::Json(download) | Step::Repository { download, .. } => download.has_sent(&reply.question),
            Step::Lookup { .. } => false,
        };
        let Some(Check { server, task, mut step }) = self.resync.checks.extract_if(.., is_its).next() else { return };
        let (Step::Json(download) | Step::Repository { download, .. }) = &mut step else { return };
        let Some(body) = download.advance(reply.answer, ctx).transpose() else {
            return self.resync.checks.push(Check { server, task, step });
        };
        let date = download.date.clone();
        let outcome = match (&task, step) {
            (Task::List(cursor), _) => body.and_then(|body| self.on_list(server, cursor, &body, ctx)),
            (Task::Account(did), _) if !self.load(did, ctx) => return,
            (Task::Account(did), Step::Repository { status, key, .. }) => body.and_then(|body| {
                let export = Export::read(&body, did)?;
                if Some(export.rev) < status.rev {
                    return Err(FetchError::Transient("the repository is older than its status".to_owned()));
                }
                if self.head(did).is_none_or(|head| head.commit != export.blocks.root()) {
                    export.verify(&key, ctx.wall())?;
                }
                let sync = sync_event(server, &export, key, &status.date);
                Ok(Outcome::Found(self.status_event(server, did, status).into_iter().chain([sync]).collect()))
            }),
            (Task::Account(did), _) => self.on_status(server, did, body, date, ctx),
        };
        self.conclude(server, task, outcome, ctx);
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

    fn on_list<S: Owner>(
        &mut self,
        server: usize,
        cursor: &str,
        body: &[u8],
        ctx: &mut Ctx<'_, S>,
    ) -> Result<Outcome, FetchError> {
        let page: ListReply = parse(body)?;
        if !self.resync.has_room(server) {
            return Ok(Outcome::Later);
        }
        self.resync.backlog(server).pages += 1;
        let has_more = !page.repos.is_empty() && self.resync.backlog(server).pages < PAGES_MAX;
        let is_next = |next: &String| (1..=CURSOR_BYTES).contains(&next.len()) && next != cursor;
        if let Some(next) = page.cursor.filter(is_next).filter(|_| has_more) {
            self.resync.backlog(server).schedule.add(Task::List(next), ctx.now() + PAUSE);
        }
        for Listed { did } in page.repos {
            if Did::check(&did).is_ok() {
                self.resync.backlog(server).schedule.add(Task::Account(did), ctx.now());
            }
        }
        Ok(Outcome::Done)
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
        let source = &self.sources[server];
        if source.held.has(did) || source.queue.iter().any(|event| event.did == did) {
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
        let reason = reply.status.as_deref().unwrap_or("deactivated").chars().take(STATUS_CHARS).collect();
        let rev = reply.rev.and_then(|rev| Tid::parse(&rev).ok());
        let status = Status { reason: (!reply.active).then_some(reason), rev, date };
        let has_head = matches!((rev, self.head(did)), (Some(rev), Some(head)) if rev <= head.rev);
        if self.is_announced(server, did, &status) && (has_head || !reply.active) {
            return Ok(Outcome::Done);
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
                let url = url(address, "getRepo", "did", did);
                let download = Download::start(self.gateway(server), url, REPOSITORY_BYTES as usize, ctx);
                Outcome::Next(Step::Repository { download, status, key })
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
        let backlog = self.resync.backlog(server);
        let did = if let Task::Account(did) = &task { did.clone() } else { String::new() };
        match outcome {
            Ok(Outcome::Next(step)) => self.resync.checks.push(Check { server, task, step }),
            Ok(Outcome::Later) => backlog.schedule.fail(task, ctx.now()),
            Ok(Outcome::Done) => backlog.schedule.finish(&task),
            Ok(Outcome::Found(events)) => {
                let finding = Finding { events, idle_replies: source.idle_replies, microseconds: ctx.wall().0 / 1_000 };
                backlog.findings.insert(did, finding);
            }
            Err(error) => {
                ctx.mark(mark!(
                    "relay.resync_failed",
                    server = source.address.clone(),
                    did = did,
                    why = error.to_string()
                ));
                // Some servers do not list their accounts.
                let is_unlisted = matches!((&task, &error), (Task::List(_), FetchError::Refused(_)))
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

fn parse<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, FetchError> {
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
