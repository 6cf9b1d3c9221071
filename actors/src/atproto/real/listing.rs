//! Answers [`Repos`] from somebody else's relay (`listRepos`, `getRepoStatus`, `getLatestCommit`).
//!
//! A reader continues after the last account that it got. But such a relay lists accounts in an order of its own, with opaque
//! cursors. So the gateway remembers where accounts were. If it has forgotten that, the list starts over, which skips nothing.

use super::admission::lock;
use super::directory::Directory;
use super::http::HttpError;
use anyhow::{Context, bail};
use atproto::identity::syntax::{Did, Tid};
use atproto::message::{Repo, Repos};
use atproto::repair::url;
use atproto::stream::parts::fitting;
use hyper::StatusCode;
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Mutex;

/// The protocol's largest page.
const PAGE_MAX: u32 = 1_000;
/// Replies whose ends are remembered: several passes over the public network.
const ENDS_MAX: usize = 500_000;
/// Replies of which every account is remembered, for readers that use only a part of one.
const RECENT_MAX: usize = 8;
/// Pages without a usable account that one request passes.
const EMPTY_MAX: usize = 100;
const CURSOR_BYTES_MAX: usize = 512;
const STATUS_BYTES_MAX: usize = 64;

/// Where the list continues after an account.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Position {
    /// After that account on the page with this cursor. The first page has none.
    Within(Option<String>),
    /// On the page with this cursor.
    Before(String),
    End,
}

#[derive(Default)]
pub(super) struct Listing(Mutex<Positions>);

#[derive(Default)]
struct Positions {
    /// By the last account of each reply.
    ends: BTreeMap<String, Position>,
    /// The cursor and the accounts of the last replies, latest first.
    recent: VecDeque<(Option<String>, Vec<String>)>,
}

impl Positions {
    fn after(&self, did: &str) -> Position {
        let page = self.recent.iter().find(|(_, dids)| dids.iter().any(|it| it == did));
        // Pages may overlap. Going back to an earlier one would never end.
        let page = page.filter(|(_, dids)| dids.last().is_some_and(|last| last != did));
        let within = page.map(|(cursor, _)| Position::Within(cursor.clone()));
        within.or_else(|| self.ends.get(did).cloned()).unwrap_or(Position::Within(None))
    }

    fn note(&mut self, cursor: Option<String>, repos: &[Repo], end: Position) {
        let Some(last) = repos.last() else { return };
        if self.ends.len() >= ENDS_MAX {
            self.ends.clear();
        }
        self.ends.insert(last.did.clone(), end);
        self.recent.push_front((cursor, repos.iter().map(|repo| repo.did.clone()).collect()));
        self.recent.truncate(RECENT_MAX);
    }
}

impl Listing {
    /// A request from a DID is for that account alone. A relay that has no list counts as one with an empty list.
    pub(super) async fn repos(
        &self,
        relay: &Directory,
        question: &Repos,
        bytes_max: usize,
    ) -> anyhow::Result<Vec<Repo>> {
        let (after, position) = match question.from.strip_suffix('\0') {
            Some(did) => (did, lock(&self.0).after(did)),
            None if question.from.is_empty() => ("", Position::Within(None)),
            None => return Ok(Vec::from_iter(account(relay, &question.from).await?)),
        };
        let mut cursor = match position {
            Position::Within(cursor) => cursor,
            Position::Before(cursor) => Some(cursor),
            Position::End => return Ok(Vec::new()),
        };
        for _ in 0..EMPTY_MAX {
            let (mut repos, next) = page(relay, cursor.as_deref(), question.count.clamp(1, PAGE_MAX)).await?;
            let seen = repos.iter().rposition(|repo| repo.did == after).map_or(0, |at| at + 1);
            let count = repos.len() - seen;
            let repos = fitting(repos.drain(seen..), bytes_max);
            if repos.is_empty() && next.is_some() {
                cursor = next;
                continue;
            }
            let is_cut = repos.len() < count;
            let end =
                if is_cut { Position::Within(cursor.clone()) } else { next.map_or(Position::End, Position::Before) };
            lock(&self.0).note(cursor, &repos, end);
            return Ok(repos);
        }
        bail!("listRepos has returned {EMPTY_MAX} pages in a row without an account")
    }
}

/// The accounts of a page, and the cursor of the next one.
async fn page(relay: &Directory, cursor: Option<&str>, limit: u32) -> anyhow::Result<(Vec<Repo>, Option<String>)> {
    let path = match cursor {
        Some(cursor) => format!("{}&limit={limit}", url("", "listRepos", "cursor", cursor)),
        None => url("", "listRepos", "limit", &limit.to_string()),
    };
    let Some(page) = optional(relay, &path).await? else { return Ok((Vec::new(), None)) };
    let repos = page["repos"].as_array().context("the reply to listRepos has no `repos`")?;
    let next =
        page["cursor"].as_str().filter(|next| (1..=CURSOR_BYTES_MAX).contains(&next.len()) && Some(*next) != cursor);
    Ok((repos.iter().filter_map(repo).collect(), next.map(str::to_owned)))
}

/// `None` if the relay does not know the account.
async fn account(relay: &Directory, did: &str) -> anyhow::Result<Option<Repo>> {
    let status = optional(relay, &url("", "getRepoStatus", "did", did)).await?;
    let Some(mut repo) = status.as_ref().and_then(repo).filter(|repo| repo.did == did) else { return Ok(None) };
    if repo.status.is_none() && repo.head.is_none() {
        // Without a revision, the archive fetches the account, so a failure loses nothing.
        let latest = optional(relay, &url("", "getLatestCommit", "did", did)).await.unwrap_or_default();
        repo.head = latest.and_then(|latest| head(&latest["rev"], &latest["cid"]));
    }
    Ok(Some(repo))
}

/// `None` if there is nothing at the path, or the relay does not offer the method.
async fn optional(relay: &Directory, path: &str) -> anyhow::Result<Option<Value>> {
    let not_offered = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN, StatusCode::NOT_IMPLEMENTED];
    match relay.get(path).await {
        Ok(body) => Ok(body.map(|body| serde_json::from_slice(&body)).transpose()?),
        Err(HttpError::Status { status, .. }) if not_offered.contains(&status) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn repo(entry: &Value) -> Option<Repo> {
    let did = entry["did"].as_str().filter(|did| Did::parse(did).is_ok())?;
    let status = entry["status"].as_str().filter(|status| status.len() <= STATUS_BYTES_MAX).unwrap_or("unknown");
    Some(Repo {
        did: did.to_owned(),
        server: String::new(),
        head: head(&entry["rev"], &entry["head"]),
        status: (entry["active"] == false).then(|| status.to_owned()),
    })
}

fn head(rev: &Value, commit: &Value) -> Option<(Tid, atproto::wire::Cid)> {
    Some((Tid::parse(rev.as_str()?).ok()?, commit.as_str()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn repos(dids: &[&str]) -> Vec<Repo> {
        dids.iter()
            .map(|did| Repo { did: (*did).to_owned(), server: String::new(), head: None, status: None })
            .collect()
    }

    #[test]
    fn the_list_continues_where_an_account_was_seen_last() {
        let mut positions = Positions::default();
        positions.note(None, &repos(&["a", "b", "c"]), Position::Before("2".to_owned()));
        positions.note(Some("2".to_owned()), &repos(&["d", "b"]), Position::End);
        let expected = [
            Position::End,
            Position::Before("2".to_owned()),
            Position::Within(Some("2".to_owned())),
            Position::Within(None),
        ];
        assert_eq!(["b", "c", "d", "forgotten"].map(|did| positions.after(did)), expected);
    }
}
