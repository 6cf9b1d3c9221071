//! Recovers the URL and revision of a checkout that Cargo made, for `cargo install --git` or a git dependency.
//!
//! Cargo tells a build neither. It fetches into `git/db/NAME` and clones that into `git/checkouts/NAME/REV`. Should this
//! layout change, nothing is found, and new projects get a copy.

use std::fs::read_to_string;
use std::net::IpAddr;
use std::path::Path;

/// A commit in a repository.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Git {
    /// The repository.
    pub url: String,
    /// The commit's full hash.
    pub rev: String,
}

impl Git {
    /// `None` for any other checkout, which may have changes that were never pushed.
    pub(crate) fn of_checkout(top: &Path) -> Option<Git> {
        let repository = top.parent()?;
        let checkouts = repository.parent().filter(|folder| folder.ends_with("git/checkouts"))?;
        let database = checkouts.with_file_name("db").join(repository.file_name()?);
        let fetched = read_to_string(database.join("FETCH_HEAD")).ok()?;
        let url = fetched.lines().next()?.split_whitespace().next_back().filter(|url| is_shared(url))?;
        let head = read_to_string(top.join(".git/HEAD")).ok()?;
        let rev = match head.trim().strip_prefix("ref: ") {
            Some(branch) => read_to_string(top.join(".git").join(branch)).ok()?,
            None => head,
        };
        Some(Git { url: url.to_owned(), rev: rev.trim().to_owned() })
    }
}

/// Whether the URL means the same on another machine, and holds no credentials. Git records `ssh://` URLs without their
/// user, so they would not work.
fn is_shared(url: &str) -> bool {
    let Some(("https" | "http" | "git", rest)) = url.split_once("://") else { return false };
    let authority = rest.split('/').next().unwrap_or_default();
    let host = match authority.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next(),
        None => authority.split(':').next(),
    };
    let is_local = |host: &str| host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    !authority.contains('@') && !host.is_some_and(is_local)
}
