//! The events that the audit compares, and its requests about them.

use crate::fact::id;
use crate::identity::syntax::{Datetime, Tid};
use crate::message::Sighting;
use crate::wire::{Blocks, Cid, Frame};
use contract::Duration;
use serde::{Deserialize, Serialize};

/// The mesh keeps this many characters of an account's status, so only those are compared.
const STATUS_CHARS: usize = 64;

/// Follows the events that the mesh has seen. The mesh replies as soon as there is a new one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowEvents {
    /// The number of the last event that the reader has.
    pub after: u64,
    /// The name of that event, which shows whether the mesh has since used its number again.
    pub name: Option<Name>,
}
component::request!(FollowEvents => Followed = "atproto.follow/2");

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Followed {
    Events(Vec<Event>),
    /// The mesh has lost the reader's last event, as in a restore. Its numbers now end at `last`.
    Diverged {
        last: u64,
    },
}

/// An event that the mesh has seen on its server's own stream, and has accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Its number in the mesh's log.
    pub number: u64,
    pub server: String,
    /// Its number on the server's stream.
    pub seq: u64,
    pub did: String,
    pub kind: Kind,
}

/// The content of an event. Each `time` is the server's date, in microseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// A `#sync` may restate a commit that the relay has already had from an earlier server of the account.
    Commit {
        rev: Tid,
        commit: Cid,
        key: String,
        may_be_sync: bool,
    },
    /// An active account has no `status`.
    Account {
        status: Option<String>,
        time: i64,
    },
    Identity {
        time: i64,
    },
}

/// Identifies an event on both streams, although a relay gives it a new number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Name {
    /// A hash of the account, the kind of event, and the status that it announces.
    pub subject: u64,
    /// The revision of a commit, or the date of another event.
    pub order: u64,
    /// The [`id`] of a commit, or 0.
    pub commit: u64,
}

impl Name {
    fn new(subject: [&str; 3], order: u64, commit: u64) -> Name {
        let hash = blake3::hash(subject.join(" ").as_bytes());
        Name { subject: u64::from_le_bytes(hash.as_bytes().as_chunks().0[0]), order, commit }
    }

    fn commit(did: &str, rev: Tid, commit: &Cid) -> Name {
        Name::new([did, "commit", ""], rev.microseconds() << 10 | u64::from(rev.clock()), id(commit))
    }

    /// The subject of an account's commits.
    pub(super) fn of_commits(did: &str) -> u64 {
        Name::new([did, "commit", ""], 0, 0).subject
    }

    pub fn account(did: &str, status: Option<&str>, time: i64) -> Name {
        let kind = if status.is_some() { "inactive" } else { "active" };
        let status: String = status.unwrap_or_default().chars().take(STATUS_CHARS).collect();
        Name::new([did, kind, &status], time.cast_unsigned(), 0)
    }

    fn identity(did: &str, time: i64) -> Name {
        Name::new([did, "identity", ""], time.cast_unsigned(), 0)
    }

    /// Returns `None` if the frame is not a well-formed event.
    pub fn of(frame: &Frame<'_>) -> Option<Name> {
        Some(match frame {
            Frame::Commit(event) => Name::commit(event.repo, Tid::parse(event.rev).ok()?, &event.commit),
            Frame::Sync(event) => {
                Name::commit(event.did, Tid::parse(event.rev).ok()?, &Blocks::read(event.blocks).ok()?.root())
            }
            Frame::Account(event) => {
                let status = (!event.active).then(|| event.status.unwrap_or("deactivated"));
                Name::account(event.did, status, microseconds(event.time))
            }
            Frame::Identity(event) => Name::identity(event.did, microseconds(event.time)),
            Frame::Info(_) | Frame::Error(_) | Frame::Unknown(_) => return None,
        })
    }

    /// The lowest name with the same subject.
    pub fn first(self) -> Name {
        Name { order: 0, commit: 0, ..self }
    }

    /// The highest name with the same subject.
    pub fn last(self) -> Name {
        Name { order: u64::MAX, commit: u64::MAX, ..self }
    }
}

/// Reads the date of an event. An invalid date counts as 0.
pub(crate) fn microseconds(time: &str) -> i64 {
    Datetime::parse(time).map_or(0, Datetime::microseconds)
}

impl Event {
    pub fn name(&self) -> Name {
        match &self.kind {
            Kind::Commit { rev, commit, .. } => Name::commit(&self.did, *rev, commit),
            Kind::Account { status, time } => Name::account(&self.did, status.as_deref(), *time),
            Kind::Identity { time } => Name::identity(&self.did, *time),
        }
    }

    /// The [`id`] of its commit, if it has one.
    pub fn commit(&self) -> Option<u64> {
        if let Kind::Commit { commit, .. } = &self.kind { Some(id(commit)) } else { None }
    }

    /// The event as [`Follow`](crate::message::Follow) reports it, if it is a commit.
    pub fn sighting(&self) -> Option<Sighting> {
        let Event { number, server, seq, did, kind: Kind::Commit { rev, commit, key, .. } } = self.clone() else {
            return None;
        };
        Some(Sighting { number, server: (server, seq), did, rev, commit, key })
    }
}

#[cfg(test)]
impl From<Sighting> for Event {
    fn from(Sighting { number, server: (server, seq), did, rev, commit, key }: Sighting) -> Event {
        Event { number, server, seq, did, kind: Kind::Commit { rev, commit, key, may_be_sync: true } }
    }
}

/// Asks our own relay whether it may have refused an event that it has processed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WasRefused {
    pub server: String,
    pub seq: u64,
}
component::request!(WasRefused => bool = "atproto.refused/1");

/// Asks the mesh for the highest number that a server had reached before it went back. The reply is 0 if it never has.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reused {
    pub server: String,
}
component::request!(Reused => u64 = "atproto.reused/1");

/// Asks our own relay whether it has read a server's stream beyond this number, or to its end.
///
/// Only a connection that is younger than the missing event counts, because an older one may be dead and not yet closed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HasCaughtUp {
    pub server: String,
    pub seq: u64,
    /// The audit has known of the event for at least this long.
    pub age: Duration,
}
component::request!(HasCaughtUp => bool = "atproto.caught-up/1");

/// Asks the audit for the `#account` and `#identity` events that are missing on the relay.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AccountFindings {
    /// The last finding that the reader has.
    pub after: u64,
}
component::request!(AccountFindings => Vec<AccountFinding> = "atproto.account-findings/1");

impl AccountFindings {
    /// Asks for the findings after this one.
    pub fn after(after: u64) -> Self {
        AccountFindings { after }
    }
}

/// An `#account` or `#identity` event that is missing on the relay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AccountFinding {
    /// Its number among all findings.
    pub number: u64,
    /// The address of the server that has sent it.
    pub server: String,
    /// Its number on that server's stream.
    pub seq: u64,
    /// The account.
    pub did: String,
    /// The status that an `#account` announces, such as `active` or `deleted`. An `#identity` has none.
    pub status: Option<String>,
    /// The audit's verdict.
    pub verdict: String,
    /// When the mesh saw it, in milliseconds since 1970.
    pub seen_ms: u64,
    /// How long it was waited for, in milliseconds.
    pub after_ms: u64,
}
