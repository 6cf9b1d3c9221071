//! Streams of events (`com.atproto.sync.subscribeRepos`) from both ends.
//!
//! - [`outlet`]: what a server or relay keeps for its consumers, and which cursors it accepts
//! - [`parts`]: bounds replies in bytes, and splits large events
//! - [`guard`]: a small filter that tells new commits from those that may be known
//! - [`intake`]: follows many servers, verifies what they send, and drops what is known or wrong
//! - [`limits`]: how many events a relay accepts from a server
//! - [`status`]: asks a server whether an account is active
//! - [`store`]: the accounts and keys of an intake, on disk
//! - [`worker`]: verifies commits for an intake, beside it

pub mod guard;
pub mod intake;
pub mod limits;
pub mod outlet;
pub mod parts;
pub(crate) mod standing;
pub mod status;
pub mod store;
pub(crate) mod watchdog;
pub mod worker;

use crate::fact::id;
use crate::identity::syntax::Tid;
use crate::wire::Cid;
use contract::Wall;

/// Revisions are dates. Later ones than this would keep an account from writing until then.
pub(crate) const FUTURE_MICROSECONDS: u64 = 300_000_000;

/// Whether a revision is too far ahead of the clock to be accepted.
pub fn is_in_future(rev: Tid, now: Wall) -> bool {
    rev.microseconds() > u64::try_from(now.0 / 1_000).unwrap_or(0) + FUTURE_MICROSECONDS
}

/// Which of `count` gateways serves the server at `address`. A simulated server is its own gateway.
pub fn gateway_index(address: &str, count: usize) -> usize {
    let number = address.strip_prefix("https://pds-").and_then(|rest| rest.strip_suffix(".test")?.parse().ok());
    number.unwrap_or_else(|| id(&Cid::of_raw(address.as_bytes())) as usize) % count
}
