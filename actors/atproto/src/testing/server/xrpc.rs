//! The HTTP methods by which consumers repair an account.

use super::account::Status;
use super::{ServerV2, date};
use crate::repair::{Chunk, ChunkRequest};
use crate::stream::status::DESYNCHRONIZED;
use crate::wire::Frame;
use crate::wire::frame::AccountEvent;
use component::Ctx;
use serde_json::{Value, json};

/// Accounts on a page of `listRepos`. It is small, so that short runs need several.
const PAGE: usize = 3;

struct Response {
    status: u16,
    body: Vec<u8>,
}

impl Response {
    fn json(status: u16, body: &Value) -> Response {
        Response { status, body: body.to_string().into_bytes() }
    }

    fn error(name: &str) -> Response {
        Response::json(400, &json!({ "error": name }))
    }
}

impl ServerV2 {
    /// Each chunk is cut from a new response, so a write during a download damages it.
    pub(super) fn chunk(&mut self, request: ChunkRequest<'_>, ctx: &mut Ctx<'_, Self>) -> Chunk {
        let call = request.url.split_once("/xrpc/com.atproto.sync.").and_then(|(_, call)| call.split_once('='));
        let mut response = match call.unwrap_or_default() {
            ("getRepo?did", did) => self.get_repo(did),
            ("getRepoStatus?did", did) => self.get_repo_status(did, ctx),
            ("listRepos?limit", _) => self.list_repos(""),
            ("listRepos?cursor", cursor) => self.list_repos(cursor),
            _ => Response::error("InvalidRequest"),
        };
        if self.faults.bad_responses > 0 && ctx.now() < self.faults.bad_until {
            self.faults.bad_responses -= 1;
            match ctx.random_below(6) {
                0 => response = Response { status: 404, body: b"<html>Not Found</html>".to_vec() },
                1 => response = Response::json(429, &json!({ "error": "RateLimitExceeded" })),
                2 => response.body.truncate(ctx.random_below(response.body.len() as u64) as usize),
                3 => response = Response::json(403, &json!({ "message": "Forbidden" })),
                4 => {
                    let did = call.unwrap_or_default().1;
                    self.report_reply(did, Some(DESYNCHRONIZED), ctx);
                    response = Response::error("RepoNotFound");
                }
                _ => {
                    if let Some(("getRepo?did", did)) = call
                        && let Some(account) = self.accounts.get(did)
                    {
                        response.body = account.forged_export(self.rev(Some(account.repository.rev()), ctx));
                    }
                }
            }
        }
        let rest = response.body.get(request.offset..).unwrap_or_default();
        let bytes = rest[..rest.len().min(request.bytes_max)].into();
        Chunk::Body { status: response.status, date: date(ctx), bytes, is_last: rest.len() <= request.bytes_max }
    }

    fn get_repo(&self, did: &str) -> Response {
        match self.accounts.get(did).filter(|account| account.status != Status::Deleted) {
            Some(account) if account.status == Status::Active => {
                Response { status: 200, body: account.repository.export() }
            }
            Some(_) => Response::error("RepoDeactivated"),
            None => Response::error("RepoNotFound"),
        }
    }

    fn get_repo_status(&self, did: &str, ctx: &mut Ctx<'_, Self>) -> Response {
        let (status, response) = match self.accounts.get(did).filter(|account| account.status != Status::Deleted) {
            Some(account) if account.status == Status::Active => {
                let rev = account.repository.rev().to_string();
                (None, Response::json(200, &json!({ "did": did, "active": true, "rev": rev })))
            }
            Some(_) => {
                let status = "deactivated";
                (Some(status), Response::json(200, &json!({ "did": did, "active": false, "status": status })))
            }
            None => (Some(DESYNCHRONIZED), Response::error("RepoNotFound")),
        };
        self.report_reply(did, status, ctx);
        response
    }

    /// States the `#account` that a relay may make of a reply.
    fn report_reply(&self, did: &str, status: Option<&str>, ctx: &mut Ctx<'_, Self>) {
        let event = AccountEvent { seq: 1, did, time: &date(ctx), active: status.is_none(), status };
        self.report(&Frame::Account(event), 0, ctx);
    }

    fn list_repos(&self, cursor: &str) -> Response {
        let later = self.accounts.values().filter(|it| *it.did > *cursor && it.status != Status::Deleted);
        let repos: Vec<Value> = later.take(PAGE).map(|account| json!({ "did": account.did })).collect();
        Response::json(200, &json!({ "cursor": repos.last().map(|last| &last["did"]), "repos": repos }))
    }
}
