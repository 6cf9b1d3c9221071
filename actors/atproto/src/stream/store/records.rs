//! The rows of the store. A key is a tag, followed by a DID or a server's address.

use super::progress::{Head, OldProgress, Progress, Stamp};
use super::spans::Spans;
use super::{Row, Store, keys};
use crate::identity::document::{ADDRESS_BYTES_MAX, without_default_port};
use crate::identity::syntax::Tid;
use crate::message::Repo;
use contract::{Disk, Halt, Wall, codec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// A key is trusted for one to two of these, in case its `#identity` event never arrives.
pub const DAY_NANOS: i64 = 86_400_000_000_000;
/// Servers whose status is kept for one account.
const INACTIVE_MAX: usize = 16;
/// Characters of a status that are kept.
const STATUS_MAX: usize = 64;
/// Stands for the relay's consumers in [`Account::inactive`], while they have heard another status than the account's server
/// last stated. An empty status means active there.
const CONSUMERS: &str = "#consumers";

pub trait Record: Serialize + DeserializeOwned {
    const TAG: u8;

    fn key(name: &str) -> Vec<u8> {
        [&[Self::TAG], name.as_bytes()].concat()
    }

    fn row(&self, name: &str) -> Row {
        let value = codec::encode(self).unwrap_or_else(|error| unreachable!("records are bounded: {error}"));
        Row { key: Self::key(name), value }
    }

    fn decode(value: &[u8]) -> Result<Self, Halt> {
        codec::decode(value).map_err(|error| Halt::new(format!("another version wrote accounts.run-*: {error}")))
    }

    fn get(name: &str, store: &Store, disk: &mut Disk<'_>) -> Result<Option<Self>, Halt> {
        store.get(&Self::key(name), disk)?.map(|value| Self::decode(&value)).transpose()
    }

    /// The first `count` records from a name on, including those since the last checkpoint.
    fn page(from: &str, count: usize, store: &Store, disk: &mut Disk<'_>) -> Result<BTreeMap<String, Self>, Halt> {
        let rows = store.page(&[Self::TAG], from.as_bytes(), count, disk)?;
        rows.iter()
            .map(|(name, value)| Ok((String::from_utf8_lossy(name).into_owned(), Self::decode(value)?)))
            .collect()
    }

    /// Visits the last checkpoint's records from a name on, while `each` returns true.
    fn scan(
        from: &str,
        store: &Store,
        disk: &mut Disk<'_>,
        mut each: impl FnMut(String, Self) -> bool,
    ) -> Result<(), Halt> {
        store.scan(&Self::key(from), disk, |row| match row.key.strip_prefix(&[Self::TAG]) {
            Some(name) => Ok(each(String::from_utf8_lossy(name).into_owned(), Self::decode(&row.value)?)),
            None => Ok(false),
        })
    }
}

/// The state that follows from an account's events.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Account {
    pub head: Option<Head>,
    /// The server from which its last event was passed on.
    pub server: Option<String>,
    /// Whether it counts towards that server's accounts.
    pub is_counted: bool,
    pub inactive: Vec<Inactive>,
}

/// A server says that the account is inactive there.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Inactive {
    pub server: String,
    pub status: String,
}

impl Account {
    /// Why it is inactive on a server.
    pub fn status(&self, server: &str) -> Option<&str> {
        self.inactive.iter().find(|it| it.server == server).map(|it| &*it.status)
    }

    pub fn set_status(&mut self, server: &str, status: Option<&str>) {
        self.inactive.retain(|it| it.server != server);
        let Some(status) = status else { return };
        if self.inactive.len() >= INACTIVE_MAX {
            // Other servers must not displace what its own has said.
            let is_foreign = |it: &Inactive| it.server != CONSUMERS && self.server.as_ref() != Some(&it.server);
            self.inactive.remove(self.inactive.iter().position(is_foreign).unwrap_or(0));
        }
        self.inactive.push(Inactive { server: server.to_owned(), status: status.chars().take(STATUS_MAX).collect() });
    }

    /// Why it is inactive, according to the last `#account` that was passed on.
    pub fn announced(&self) -> Option<&str> {
        match self.status(CONSUMERS) {
            Some(status) => Some(status).filter(|status| !status.is_empty()),
            None => self.status(self.server.as_ref()?),
        }
    }

    pub fn set_announced(&mut self, status: Option<&str>) {
        self.set_status(CONSUMERS, None);
        if self.announced() != status {
            self.set_status(CONSUMERS, Some(status.unwrap_or_default()));
        }
    }

    /// `None` if none of its events was passed on.
    pub fn repo(&self, did: &str) -> Option<Repo> {
        let server = self.server.clone()?;
        let head = self.head.map(|head| (head.rev, head.commit));
        let status = self.announced().map(str::to_owned);
        Some(Repo { did: did.to_owned(), server, head, status })
    }
}

/// The revisions of an account for which a server had no room. The key is [`Throttled::key`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Throttled(pub Spans);

impl Throttled {
    pub fn key(did: &str, server: &str) -> String {
        format!("{did} {server}")
    }

    /// The account and the server of a key. A DID has no space.
    pub(crate) fn split_key(key: &str) -> Option<(&str, &str)> {
        key.split_once(' ')
    }
}

impl Record for Throttled {
    const TAG: u8 = b't';
}

/// The revisions of an account that the relay withheld because of a takedown. The key is [`Throttled::key`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct TakenDown(pub Spans);

impl Record for TakenDown {
    const TAG: u8 = b'd';
}

/// An older form of [`Throttled`], without the revisions. It is only read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OnceThrottled;

impl Record for OnceThrottled {
    const TAG: u8 = b'x';
}

/// Commits before this time, in microseconds since 1970, may have been throttled without a [`Throttled`] record.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Upgrade {
    pub microseconds: u64,
}

impl Record for Upgrade {
    const TAG: u8 = b'u';
}

/// The sequence numbers of a server's events that the relay has refused.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Refused(pub Spans);

impl Record for Refused {
    const TAG: u8 = b'r';
}

/// Those of [`Refused`] whose cause the directory does not show, such as the relay's clock or the account's status.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RefusedLocally(pub Spans);

impl Record for RefusedLocally {
    const TAG: u8 = b'o';
}

/// The last `#identity` and `#account` events of a server that were passed on.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Changes {
    /// Each has a digest of its account and content.
    pub passed: VecDeque<(Stamp, u64)>,
    /// The highest number among those that have had to make room.
    pub forgotten: u64,
}

impl Record for Changes {
    const TAG: u8 = b'h';
}

/// An older form of [`Changes`], with only the events that were dated too far ahead. It is only read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Postdated {
    pub last: Stamp,
    /// Each has a digest of its account alone.
    pub changes: VecDeque<(Stamp, u64)>,
}

impl Record for Postdated {
    const TAG: u8 = b'p';
}

/// The sequence numbers for which a server has sent no readable event.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Skipped(pub Spans);

impl Record for Skipped {
    const TAG: u8 = b'g';
}

/// The accounts of a server that may be out of step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Marked {
    #[default]
    None,
    Some(Vec<String>),
    All,
}

impl Record for Marked {
    const TAG: u8 = b'm';
}

/// What a server's stream held at the first contact. A stream that was read from its first event on has no row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Contact {
    /// The stream had neither an event nor a notice, so every event that expires unread is lost.
    Empty,
    /// The stream was empty, and its first events have expired unread since.
    Missed,
    /// The stream's first events had expired.
    Late {
        /// When that was noticed, in microseconds since 1970.
        microseconds: u64,
        /// Whether 0.1.2 has moved that time back to the server's first commit.
        is_calibrated: bool,
    },
    /// The stream's first events had expired, and each account of the server has a [`Baseline`].
    Listed,
}

/// An account's revision when its server was listed after the first contact. The key is [`Throttled::key`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Baseline(pub Tid);

impl Record for Baseline {
    const TAG: u8 = b'e';
}

impl Record for Contact {
    const TAG: u8 = b'c';
}

/// The last pass over a server's accounts in which `listRepos` named this account.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct ListedIn(pub u64);

impl Record for ListedIn {
    const TAG: u8 = b'i';
}

impl Record for Account {
    const TAG: u8 = b'a';
}

/// Which key the cache may supply for an account.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Trust {
    /// `None` revokes whatever the cache holds.
    pub home: Option<Home>,
    pub expires: i64,
    /// Whether it came from an export, which may be older than what the node has seen.
    pub is_imported: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Home {
    pub fingerprint: u64,
    pub server: String,
}

impl Trust {
    /// Trusts a key and a server, or nothing.
    pub fn new(identity: Option<&(String, String)>, now: Wall) -> Trust {
        let identity = identity.filter(|(key, server)| !key.is_empty() && server.len() <= ADDRESS_BYTES_MAX);
        let home = identity.map(|(key, server)| Home { fingerprint: keys::fingerprint(key), server: server.clone() });
        // Keys that were learned together must not expire together.
        let spread = home.as_ref().map_or(0, |home| (home.fingerprint % DAY_NANOS as u64) as i64);
        Trust { home, expires: now.0.saturating_add(DAY_NANOS + spread), is_imported: false }
    }
}

impl Record for Trust {
    const TAG: u8 = b'k';
}

/// How many gaps a server's stream has had. The key is its address without a default port.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct GapCount(pub u64);

impl Record for GapCount {
    const TAG: u8 = b'n';
}

/// The [`GapCount`] of an account's server when its [`Trust`] was looked up. A count of 0 has no row.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct GapsAtLookup(pub u64);

impl GapsAtLookup {
    pub(crate) fn name(did: &str, server: &str) -> String {
        format!("{did} {}", without_default_port(server))
    }
}

impl Record for GapsAtLookup {
    const TAG: u8 = b'l';
}

/// Whether a server is followed only at its own request. A server that the operator has named first has no row.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct IsPublic(pub bool);

impl Record for IsPublic {
    const TAG: u8 = b'b';
}

/// [`Server`] as 0.1.1 and 0.1.2 stored it. It is only read, and counts until the server has a newer row.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OldServer {
    pub progress: OldProgress,
    pub accounts: u64,
}

impl Record for OldServer {
    const TAG: u8 = b's';
}

/// How far a server has been read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Server {
    pub progress: Progress,
    pub accounts: u64,
}

impl Record for Server {
    const TAG: u8 = b'S';
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rows_of_0_1_2_keep_their_bytes() {
        let mut spans = Spans::default();
        spans.add(3..=5);
        let rows = [
            TakenDown(spans.clone()).row("a"),
            Refused(spans).row("a"),
            Contact::Empty.row("a"),
            Contact::Missed.row("a"),
            Contact::Late { microseconds: 9, is_calibrated: true }.row("a"),
            ListedIn(6).row("a"),
            GapCount(7).row("a"),
            GapsAtLookup(8).row(&GapsAtLookup::name("a", "https://b.test:443")),
        ];
        let stored = rows.map(|row| format!("{} {:?}", row.key.escape_ascii(), row.value));
        let released = [
            "da [1, 3, 5, 0]",
            "ra [1, 3, 5, 0]",
            "ca [0]",
            "ca [1]",
            "ca [2, 9, 1]",
            "ia [6]",
            "na [7]",
            "la https://b.test [8]",
        ];
        assert_eq!(stored, released);
    }

    #[test]
    fn the_rows_of_0_2_0_keep_their_bytes() {
        let changes = Changes { passed: [(Stamp { time: 1, seq: 7 }, 8)].into(), forgotten: 5 };
        let progress = Progress { seq: 7, anchor: Some(6), inherited: 4, ..Progress::default() };
        let rows = [
            changes.row("a"),
            Contact::Listed.row("a"),
            IsPublic(true).row("a"),
            Server { progress, accounts: 3 }.row("a"),
        ];
        let stored = rows.map(|row| format!("{} {:?}", row.key.escape_ascii(), row.value));
        assert_eq!(stored, ["ha [1, 2, 7, 8, 5]", "ca [3]", "ba [1]", "Sa [7, 0, 0, 0, 0, 0, 0, 0, 1, 6, 4, 3]"]);
        let revision = b"\x0d3mbd356lcbb22";
        let baseline = Baseline::decode(revision).unwrap().row("a");
        assert_eq!((&baseline.key[..], &baseline.value[..]), (&b"ea"[..], &revision[..]));
    }

    #[test]
    fn a_server_of_0_1_2_has_no_anchor_and_inherits_its_numbers() {
        // Number 7 dated 1, no rollback, no held account, and 3 accounts.
        let OldServer { progress, accounts } = OldServer::decode(&[7, 2, 7, 0, 0, 0, 0, 0, 3]).unwrap();
        let expected = Progress { seq: 7, latest: Stamp { time: 1, seq: 7 }, inherited: 7, ..Progress::default() };
        assert_eq!((Progress::from(progress), accounts), (expected, 3));
    }
}
