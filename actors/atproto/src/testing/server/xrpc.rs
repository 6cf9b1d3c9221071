//! The HTTP methods by which consumers repair an account.

use super::account::{Account, Status};
use super::{Server, date};
use crate::repair::{Chunk, ChunkRequest};
use crate::stream::status::DESYNCHRONIZED;
use crate::wire::car::write_rootless_car;
use crate::wire::frame::AccountEvent;
use crate::wire::{Blocks, Cid, Frame};
use component::Ctx;
use contract::Duration;
use serde_json::{Value, json};

/// Accounts on a page of `listRepos`. It is small, so that short runs need several.
const PAGE: usize = 3;
/// The pause that a server asks for when it limits the rate of requests.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(2);

struct Response {
    status: u16,
    body: Vec<u8>,
}

impl Response {
    fn json(status: u16, body: &Value) -> Response {
        Response { status, body: body.to_string().into_bytes() }
    }

    fn car(body: Vec<u8>) -> Response {
        Response { status: 200, body }
    }

    fn error(name: &str) -> Response {
        Response::json(400, &json!({ "error": name }))
    }
}

impl Server {
    /// Each chunk is cut from a new response, so a write during a download damages it.
    pub(super) fn chunk(&mut self, request: ChunkRequest<'_>, ctx: &mut Ctx<'_, Self>) -> Chunk {
        let call = request.url.split_once("/xrpc/com.atproto.sync.").and_then(|(_, call)| call.split_once('='));
        let mut response = match call.unwrap_or_default() {
            ("getRepo?did", did) => self.read(did, |account| Response::car(account.repository.export())),
            ("getLatestCommit?did", did) => self.read(did, |account| latest_commit(account.repository.commit())),
            ("getBlocks?did", query) => self.get_block(query),
            ("getRepoStatus?did", did) => self.get_repo_status(did, ctx),
            ("listRepos?limit", _) => self.list_repos(""),
            ("listRepos?cursor", cursor) => self.list_repos(cursor),
            _ => Response::error("InvalidRequest"),
        };
        if self.faults.bad_responses > 0 && ctx.now() < self.faults.bad_until {
            self.faults.bad_responses -= 1;
            match ctx.random_below(6) {
                0 => response = Response { status: 404, body: b"<html>Not Found</html>".to_vec() },
                1 => return Chunk::RateLimited(RATE_LIMIT_PAUSE),
                2 => response.body.truncate(ctx.random_below(response.body.len() as u64) as usize),
                3 => response = Response::json(403, &json!({ "message": "Forbidden" })),
                4 => {
                    let did = call.unwrap_or_default().1;
                    self.report_reply(did, Some(DESYNCHRONIZED), ctx);
                    response = Response::error("RepoNotFound");
                }
                _ => response = call.and_then(|(method, did)| self.forge(method, did, ctx)).unwrap_or(response),
            }
        }
        let rest = response.body.get(request.offset..).unwrap_or_default();
        let bytes = rest[..rest.len().min(request.bytes_max)].into();
        Chunk::Body { status: response.status, date: date(ctx), bytes, is_last: rest.len() <= request.bytes_max }
    }

    /// Replies with a commit that the account has not signed, or with its identifier.
    fn forge(&mut self, method: &str, did: &str, ctx: &Ctx<'_, Self>) -> Option<Response> {
        let account = self.accounts.get(did).filter(|_| matches!(method, "getRepo?did" | "getLatestCommit?did"))?;
        let export = account.forged_export(self.rev(Some(account.repository.rev()), ctx));
        if method == "getRepo?did" {
            return Some(Response::car(export));
        }
        let blocks = Blocks::read(&export).ok()?;
        self.faults.forged_commit = Some((blocks.root(), blocks.get(&blocks.root())?.into()));
        Some(latest_commit(blocks.root()))
    }

    /// Like the reference server, this one keeps only an account's latest commit, and names no root.
    fn get_block(&self, query: &str) -> Response {
        let (did, cid) = query.split_once("&cids=").unwrap_or_default();
        self.read(did, |Account { repository, .. }| {
            let latest = (repository.commit(), repository.blocks()[&repository.commit()].clone());
            match [&latest].into_iter().chain(&self.faults.forged_commit).find(|(it, _)| it.to_string() == cid) {
                Some((cid, block)) => Response::car(write_rootless_car([(cid, &block[..])])),
                None => Response::error("InvalidRequest"),
            }
        })
    }

    /// Answers a request for the repository of an account, if that is active.
    fn read(&self, did: &str, respond: impl FnOnce(&Account) -> Response) -> Response {
        match self.accounts.get(did).filter(|account| account.status != Status::Deleted) {
            Some(account) if account.status == Status::Active => respond(account),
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
        let repos: Vec<Value> = later.take(PAGE).map(listed).collect();
        Response::json(200, &json!({ "cursor": repos.last().map(|last| &last["did"]), "repos": repos }))
    }
}

fn latest_commit(commit: Cid) -> Response {
    Response::json(200, &json!({ "cid": commit.to_string() }))
}

fn listed(Account { did, repository, status, .. }: &Account) -> Value {
    json!({ "did": did, "rev": repository.rev().to_string(), "active": *status == Status::Active })
}
