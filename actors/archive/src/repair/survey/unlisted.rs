//! The second half of a survey: the stored accounts that the relay's list lacks. Many relays list only active accounts.
//!
//! | asked | reply | the account |
//! |---|---|---|
//! | the relay | a status or a revision | is compared like a listed one |
//! | | neither | is looked up in the directory |
//! | the directory | there is no such account | becomes inactive |
//! | its server | it is inactive or unknown | becomes inactive |
//! | the directory or its server | anything else, or nothing | is fetched |

use super::{Config, Keeper, Node, Optional, TIMEOUT, adopt_status, compare, is_conclusive};
use crate::store::Store;
use crate::verifier::is_resolvable;
use atproto::message::{Repos, Resolve, Subscribe};
use atproto::stream::gateway_index;
use atproto::stream::status::StatusRequest;
use component::{Ctx, Reply, To, once};
use contract::{Halt, limit, mark};
use std::collections::BTreeSet;

/// Accounts that are remembered as listed. The relay is asked about each further one.
const EXCLUDED_MAX: usize = 10_000_000;
/// Accounts that are asked about at a time. A gateway asks one server about no more.
const REQUESTS_MAX: usize = 4;
/// The status of an account whose server gives no reason. Its records are hidden but not erased, so it can return.
const UNKNOWN: &str = "unknown";

#[derive(Clone, Debug, Default)]
pub(in crate::repair) struct Unlisted {
    /// Hashes of the accounts that need no request.
    excluded: BTreeSet<u64>,
    /// The accounts are those of the messages up to this one. `None` while the list is read.
    until: Option<u64>,
    /// The accounts of the messages up to this one have been queued.
    after: u64,
    queue: Vec<String>,
    requests: BTreeSet<u64>,
}

impl Unlisted {
    pub fn exclude(&mut self, did: &str, ctx: &mut Ctx<'_, Node>) {
        if self.excluded.len() < limit!(ctx, EXCLUDED_MAX, 1) {
            self.excluded.insert(hash(did));
        }
    }

    /// The list has ended. Accounts whose first message follows the gap have missed nothing.
    pub fn begin(&mut self, last_gap: u64) {
        self.until = Some(last_gap);
    }

    pub fn has_begun(&self) -> bool {
        self.until.is_some()
    }

    fn has_accounts(&self) -> bool {
        !self.queue.is_empty() || Some(self.after) < self.until
    }

    pub fn is_busy(&self) -> bool {
        self.has_accounts() && self.requests.len() < REQUESTS_MAX
    }

    pub fn is_done(&self) -> bool {
        !self.has_accounts() && self.requests.is_empty()
    }

    pub fn has_sent(&self, request: u64) -> bool {
        self.requests.contains(&request)
    }

    /// Reads the accounts of the next segment, or asks the relay about the next account.
    pub fn advance(&mut self, relay: To<Repos>, store: &mut Store, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
        let Some(did) = self.queue.pop() else {
            let (accounts, last) = store.accounts_after(self.after, &mut ctx.disk())?;
            self.after = last;
            let is_due = |did: &String| !self.excluded.contains(&hash(did)) && is_resolvable(did);
            self.queue = accounts.into_iter().filter(is_due).collect();
            return Ok(());
        };
        self.exclude(&did, ctx);
        if store.may_have_records(&did, &mut ctx.disk())? {
            self.requests.insert(ctx.request(relay, Repos { from: did, count: 1 }, once(TIMEOUT)));
        }
        Ok(())
    }

    pub fn on_repo(
        &mut self,
        Reply { id, to, question, answer, .. }: Reply<Repos>,
        config: &Config,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        let Some(repos) = answer else {
            // Only the relay knows of its own takedowns.
            ctx.request_with_id(id, to, question, once(TIMEOUT));
            return Ok(());
        };
        self.requests.remove(&id);
        let did = question.from;
        if let Some(repo) = repos.first().filter(|repo| repo.did == did && is_conclusive(repo)) {
            let mark = compare(repo, &mut keeper.store, &mut ctx.disk())?;
            keeper.store.mark(Vec::from_iter(mark), &mut ctx.disk())?;
            return adopt(&did, repo.status.as_deref(), keeper, ctx);
        }
        ctx.mark(mark!("archive.unknown_to_relay", did = did.clone()));
        let Optional(Some(directory)) = config.directory else { return suspect(&did, keeper, ctx) };
        self.requests.insert(ctx.request(directory, Resolve { did }, once(TIMEOUT)));
        Ok(())
    }

    pub fn on_home(
        &mut self,
        Reply { id, question, answer, .. }: &Reply<Resolve>,
        config: &Config,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        self.requests.remove(id);
        let did = &*question.did;
        let home = match answer {
            Some(None) => return adopt(did, Some(UNKNOWN), keeper, ctx),
            Some(Some(document)) => question.home(document),
            None => None,
        };
        let (Some((_, server)), Optional(Some(gateways))) = (home, &config.servers) else {
            return suspect(did, keeper, ctx);
        };
        let gateway = gateways[gateway_index(&server, gateways.len())];
        self.requests.insert(ctx.request(gateway, StatusRequest { server: &server, did }.request(), once(TIMEOUT)));
        Ok(())
    }

    pub fn on_status(
        &mut self,
        reply: &Reply<Subscribe>,
        keeper: &mut Keeper,
        ctx: &mut Ctx<'_, Node>,
    ) -> Result<(), Halt> {
        let Some(request) = StatusRequest::of(&reply.question).filter(|_| self.requests.remove(&reply.id)) else {
            return Ok(());
        };
        match &reply.answer {
            Some(answer) if !request.is_active(answer) => adopt(request.did, Some(UNKNOWN), keeper, ctx),
            _ => suspect(request.did, keeper, ctx),
        }
    }
}

/// A status that the stream has brought since the list ended may be newer than the reply.
fn adopt(did: &str, status: Option<&str>, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
    let is_outdated = keeper.store.marks.switched.as_ref().is_none_or(|switched| switched.contains(did));
    if is_outdated { Ok(()) } else { adopt_status(did, status, keeper, ctx) }
}

fn suspect(did: &str, keeper: &mut Keeper, ctx: &mut Ctx<'_, Node>) -> Result<(), Halt> {
    Ok(keeper.store.suspect(did, &mut ctx.disk())?)
}

fn hash(did: &str) -> u64 {
    u64::from_le_bytes(blake3::hash(did.as_bytes()).as_bytes().as_chunks().0[0])
}
