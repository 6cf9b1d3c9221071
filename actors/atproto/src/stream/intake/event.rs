//! An event between its arrival and the decision about it.

use super::signed::Signed;
use crate::identity::syntax::{Datetime, Did};
use crate::message::Verified;
use crate::stream::store::progress::Stamp;
use crate::wire::Frame;
use contract::Blob;

/// Longer reasons are cut, because they are stored with the account. The protocol's have at most 14 characters.
pub(super) const STATUS_CHARS: usize = 64;

#[derive(Clone, Debug)]
pub(super) struct Event {
    pub(super) seq: u64,
    /// Where the server's stream has it. Differs from `seq` after the server has gone back.
    pub(super) position: u64,
    /// The server's date, in microseconds since 1970; 0 if it is invalid.
    pub(super) time: i64,
    pub(super) did: String,
    pub(super) kind: Kind,
    pub(super) message: Blob,
    /// The length of the message as it came.
    len: usize,
    /// Whether its number and date are from before the server went back. A wrong clock makes new events look so too.
    pub(super) is_replayed: bool,
    /// Whether it is dated well before an earlier event of its server.
    pub(super) is_backdated: bool,
    /// Whether an activation was inserted before it. The owner may have barred that one.
    pub(super) has_activated: bool,
    /// How many lookups had begun when it arrived. Only later ones can know what it announces.
    pub(super) lookups: u64,
    /// The reply to such a lookup.
    pub(super) resolved: Option<Resolved>,
    pub(super) status: Option<Status>,
    pub(super) check: Option<Check>,
}

#[derive(Clone, Debug)]
pub(super) enum Kind {
    Signed(Signed),
    Identity,
    /// With the reason why the account is inactive.
    Account(Option<String>),
    /// Invalid or unknown. It still counts against the server's limits.
    Other,
}

/// The result of a lookup in the directory.
#[derive(Clone, Debug)]
pub(super) enum Resolved {
    /// The key is empty if there is no such account.
    Home {
        key: String,
        server: String,
    },
    GivenUp,
}

/// A server's reply about an account that was inactive.
#[derive(Clone, Debug)]
pub(super) enum Status {
    /// With the `#account` event that says so.
    Active(Blob),
    Inactive,
}

/// A request to a worker.
#[derive(Clone, Debug)]
pub(super) struct Check {
    pub(super) id: u64,
    pub(super) key: String,
    /// Whether the worker had to find the key in the cache, which may have lost it.
    pub(super) is_cached: bool,
    pub(super) verdict: Option<Verified>,
}

impl Event {
    pub(super) fn new(frame: &Frame<'_>, message: &Blob, lookups: u64) -> Event {
        let signed = || Signed::of(frame).map_or(Kind::Other, Kind::Signed);
        let (did, time, kind) = match frame {
            Frame::Commit(event) => (event.repo, event.time, signed()),
            Frame::Sync(event) => (event.did, event.time, signed()),
            Frame::Identity(event) => (event.did, event.time, Kind::Identity),
            Frame::Account(event) => {
                let why = || event.status.unwrap_or("deactivated").chars().take(STATUS_CHARS).collect();
                (event.did, event.time, Kind::Account((!event.active).then(why)))
            }
            _ => ("", "", Kind::Other),
        };
        let is_valid = !matches!(kind, Kind::Other) && Did::check(did).is_ok();
        let (did, kind) = if is_valid { (did.to_owned(), kind) } else { (String::new(), Kind::Other) };
        let seq = frame.seq().unwrap_or(0);
        Event {
            seq,
            position: seq,
            time: Datetime::parse(time).map_or(0, Datetime::microseconds),
            did,
            kind,
            message: message.clone(),
            len: message.len(),
            is_replayed: false,
            is_backdated: false,
            has_activated: false,
            lookups,
            resolved: None,
            status: None,
            check: None,
        }
    }

    pub(super) fn stamp(&self) -> Stamp {
        Stamp { time: self.time, seq: self.seq }
    }

    /// Tells it from another event of the same number, however the server encodes it.
    pub(super) fn digest(&self) -> u64 {
        digest(&self.did, self.time, &self.kind)
    }

    /// The memory that it takes.
    pub(super) fn bytes(&self) -> usize {
        self.len + 512
    }
}

/// Identifies an event without its number. The value is stored, so it must never change.
pub(super) fn digest(did: &str, time: i64, kind: &Kind) -> u64 {
    let (tag, content): (u8, &[u8]) = match kind {
        Kind::Signed(signed) => (0, signed.commit.as_bytes()),
        Kind::Identity => (1, &[]),
        Kind::Account(None) => (2, &[]),
        Kind::Account(Some(why)) => (3, why.as_bytes()),
        Kind::Other => (4, &[]),
    };
    let hash = blake3::hash(&[&time.to_le_bytes()[..], did.as_bytes(), &[0, tag], content].concat());
    u64::from_le_bytes(hash.as_bytes().as_chunks().0[0])
}
