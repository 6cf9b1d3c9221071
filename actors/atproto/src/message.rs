//! The requests between the processes, and their replies.
//!
//! Where the protocol has a form for it, messages carry exactly those bytes: only the WebSocket or HTTP request around them
//! is missing.

use crate::identity::directory::Operation;
use crate::identity::document::{self, Document};
use crate::identity::syntax::{Did, Tid};
use crate::wire::Cid;
use contract::Blob;
use serde::{Deserialize, Serialize};

/// Follows a server's stream of events (`com.atproto.sync.subscribeRepos`). The server answers as soon as something has
/// happened, and after its keep-alive time at the latest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscribe {
    /// The address of the server that is meant, for those who reach many. Others do not look at it.
    pub server: String,
    /// The same number for all requests of one connection.
    pub connection: u64,
    /// The last event that the consumer has. 0 asks for all that the server still has, `None` only for new ones.
    pub cursor: Option<u64>,
}
component::request!(Subscribe => Batch = "atproto.subscribe/1");

/// The events after a cursor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// Messages as [`Frame`](crate::wire::Frame) reads them. None means that nothing has happened.
    pub messages: Vec<Blob>,
    /// The cursor with which the consumer goes on.
    pub cursor: u64,
}

/// Looks up the last operation of an account in the directory (`GET /:did/log/last`), or its document (`GET /:did`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolve {
    /// The account.
    pub did: String,
}

impl Resolve {
    /// Whether a reply is an operation or this account's document. Anything else, such as a proxy's error page, proves nothing.
    pub fn is_answered_by(&self, reply: &[u8]) -> bool {
        Document::parse(reply).is_ok_and(|document| document.did.as_str() == self.did)
            || Operation::parse(reply).is_ok()
    }

    /// The account's key and server, as [`Document::home`](crate::identity::document::Document::home), from the reply.
    pub fn home(&self, answer: &[u8]) -> Option<(String, String)> {
        let did = Did::parse(&self.did).ok()?;
        match Operation::parse(answer) {
            Ok(operation) => operation.profile()?.document(did).home(),
            Err(_) => Document::parse(answer).ok().filter(|document| document.did == did)?.home(),
        }
    }
}

// An operation or a document in JSON; `None` if there is no such account.
component::request!(Resolve => Option<Blob> = "atproto.resolve/1");

/// Asks for all operations of an account that count (`GET /:did/log`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operations {
    /// The account.
    pub did: String,
}

impl Operations {
    /// Fits an account's operations into a message of `bytes_max`. If they are too many, those that change neither key nor
    /// server are left out; if that is not enough, all are, so that nothing follows from the reply.
    pub fn reply(&self, mut operations: Vec<Blob>, bytes_max: usize) -> Vec<Blob> {
        let fit = |operations: &[Blob]| operations.iter().map(|it| it.len() + 9).sum::<usize>() + 512 <= bytes_max;
        if !fit(&operations) {
            let question = Resolve { did: self.did.clone() };
            operations.dedup_by_key(|operation| question.home(operation));
        }
        if fit(&operations) { operations } else { Vec::new() }
    }

    /// Whether the account has had this key and this server, and no others since. It may not have gone away and come back.
    pub fn stay(&self, operations: &[Blob], home: &(String, String)) -> bool {
        let home = &(home.0.clone(), document::address(&home.1));
        let mut since = self.homes(operations).skip_while(|it| it.as_ref() != Some(home)).peekable();
        since.peek().is_some() && since.all(|it| it.as_ref() == Some(home))
    }

    /// Whether the account began with this key and this server.
    pub fn began(&self, operations: &[Blob], home: &(String, String)) -> bool {
        let home = &(home.0.clone(), document::address(&home.1));
        self.homes(operations).next().is_some_and(|it| it.as_ref() == Some(home))
    }

    fn homes(&self, operations: &[Blob]) -> impl Iterator<Item = Option<(String, String)>> {
        let question = Resolve { did: self.did.clone() };
        operations.iter().map(move |operation| question.home(operation))
    }
}

// Operations in JSON, the first one first; none if there is no such account.
component::request!(Operations => Vec<Blob> = "atproto.operations/1");

/// Hands an operation to the directory (`POST /:did`). The same operation may be handed in again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Submit {
    /// The account.
    pub did: String,
    /// The operation in JSON.
    pub operation: Blob,
}
// `Err`: why the directory refuses it.
component::request!(Submit => Result<(), String> = "atproto.submit/1");

/// Asks for the operations of all accounts (`GET /export`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Export {
    /// The last operation that the reader has.
    pub after: u64,
    /// How many it wants, at most.
    pub count: u32,
}
component::request!(Export => Exported = "atproto.export/1");

/// The reply to [`Export`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exported {
    /// Lines as [`Entry`](crate::identity::directory::Entry) reads them.
    Lines(Vec<Blob>),
    /// The reader asks too often (429).
    TooMany,
}

/// Names servers to those who follow servers (`com.atproto.sync.requestCrawl`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crawl {
    /// Their addresses, as accounts state them.
    pub servers: Vec<String>,
}
component::request!(Crawl => () = "atproto.crawl/1");

impl Crawl {
    /// The addresses in the form in which accounts state them: `wss:` becomes `https:`. Overlong ones are left out.
    pub fn addresses(&self) -> impl Iterator<Item = String> {
        let servers = self.servers.iter().filter(|server| server.len() <= document::ADDRESS_BYTES_MAX);
        servers.map(|server| document::address(server)).map(|address| match address.split_once("://") {
            Some(("ws", host)) => format!("http://{host}"),
            Some(("wss", host)) => format!("https://{host}"),
            _ => address,
        })
    }
}

/// A server asks a relay to follow it. Anybody can do that, so `public_accounts` limits the server until a [`Crawl`] names it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicCrawl {
    /// Its address.
    pub server: String,
}
component::request!(PublicCrawl => () = "atproto.public-crawl/1");

/// Has a message of a stream verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verify {
    /// The account's key, as `did:key`, or a reference into the node's key cache.
    pub key: String,
    /// A `#commit` or a `#sync`.
    pub message: Blob,
}
component::request!(Verify => Verified = "atproto.verify/1");

/// The reply to [`Verify`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verified {
    /// Everything is right. The tree of records has this root now.
    Valid(Cid),
    /// Another key has signed it. Perhaps the account has a new one.
    OtherKey,
    /// It is wrong whatever the key is.
    Invalid(String),
}

/// Asks a relay for the status of a server and an account (`getHostStatus`, `getRepoStatus`).
///
/// Without an account, only the reply's fields about the server count. Without a server too, only its `seq` counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ask {
    /// The account.
    pub did: String,
    /// The address of its server.
    pub server: String,
}
component::request!(Ask => Standing = "atproto.standing/1");

/// The reply to [`Ask`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The server's last event that the relay has processed.
    pub server_seq: u64,
    /// Whether the server has to wait, because it sends more than the relay accepts.
    pub is_slowed: bool,
    /// The relay's own last event.
    pub seq: u64,
    /// Why the relay does not pass on the account's events; `None` if it does.
    pub status: Option<String>,
}

/// Asks a relay or the mesh for servers, in the order of their addresses (`listHosts`, `getHostStatus`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hosts {
    /// The first one.
    pub from: String,
    /// How many, at most.
    pub count: u32,
}
component::request!(Hosts => Vec<Host> = "atproto.hosts/1");

/// A server that is followed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// Its address.
    pub address: String,
    /// The last event that was processed.
    pub seq: u64,
    /// The accounts whose events were passed on.
    pub accounts: u64,
    /// Events that were refused since the last restart, because they were not right.
    pub refused: u64,
    /// Whether it answers.
    pub is_connected: bool,
    /// Whether it has to wait, because it sends more than is accepted.
    pub is_slowed: bool,
}

/// Asks a relay for accounts, in the order of their names (`listRepos`, `getRepoStatus`, `getLatestCommit`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repos {
    /// The first one.
    pub from: String,
    /// How many, at most.
    pub count: u32,
}
component::request!(Repos => Vec<Repo> = "atproto.repos/1");

/// An account of which a relay has passed on events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repo {
    /// The account.
    pub did: String,
    /// The address of its server.
    pub server: String,
    /// The revision and the identifier of the last commit.
    pub head: Option<(Tid, Cid)>,
    /// Why nothing is passed on any more, as the protocol names it.
    pub status: Option<String>,
}

/// Follows what the mesh has seen. The mesh answers as soon as there is something new.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Follow {
    /// The last sighting that the reader has.
    pub after: u64,
}
component::request!(Follow => Vec<Sighting> = "atproto.follow/1");

/// A commit that the mesh has seen on its server's own stream, and has verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    /// Its number. Numbers grow, and some are left out.
    pub number: u64,
    /// The address of the server, and the event's number there.
    pub server: (String, u64),
    /// The account.
    pub did: String,
    /// The revision.
    pub rev: Tid,
    /// The commit.
    pub commit: Cid,
    /// The key that has signed it, as `did:key`.
    pub key: String,
}

/// Asks the audit what it has found out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    /// The last finding that the reader has.
    pub after: u64,
}
component::request!(Findings => Found = "atproto.findings/1");

/// The reply to [`Findings`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// The last sighting of the mesh that was compared.
    pub sighting: u64,
    /// The last event of the relay that was compared.
    pub relayed: u64,
    /// Whether the relay's stream was read from its first event on. Otherwise, some of what is missing cannot be judged.
    pub is_whole: bool,
    /// Commits that are on the mesh and not on the relay, and on which there is no verdict yet.
    pub open: u64,
    /// How many commits of each server got which verdict.
    pub counts: Vec<(String, String, u64)>,
    /// Commits that are missing on the relay.
    pub missing: Vec<Finding>,
}

/// A commit that is missing on the relay.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Its number, from 1.
    pub number: u64,
    /// The address of the server that has sent it.
    pub server: String,
    /// The account.
    pub did: String,
    /// The revision.
    pub rev: Tid,
    /// The commit.
    pub commit: Cid,
    /// The audit's verdict.
    pub verdict: String,
    /// When the mesh saw it, in milliseconds since 1970.
    pub seen_ms: u64,
    /// How long it was waited for, in milliseconds.
    pub after_ms: u64,
}

/// An author changes an account of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Write {
    /// Selects the account.
    pub account: u32,
    /// What to do with it.
    pub change: Change,
}
// Whether it was done: an account may be inactive, moving or gone.
component::request!(Write => bool = "atproto.write/1");

/// Changes of an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Writes these records, or deletes those without a text, in one commit.
    Records(Vec<(String, Option<String>)>),
    /// Gives it another name.
    Handle(String),
    /// Gives it another signing key.
    Key,
    /// Switches it off or on again.
    Active(bool),
    /// Deletes it.
    Delete,
    /// Moves it to another server.
    Move(u32),
}

/// An account moves from another server to this one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Adopt {
    /// Everything about it, encoded by the other server.
    pub account: Blob,
}
component::request!(Adopt => () = "atproto.adopt/1");

/// The directory says that the account is here now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activate {
    /// The account.
    pub did: String,
    /// How often it has moved, so that old requests are recognised.
    pub moves: u32,
}
component::request!(Activate => () = "atproto.activate/1");

/// Asks an archive for the relay's events after a cursor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replay {
    /// As in [`Subscribe`].
    pub cursor: u64,
    /// From the previous reply. It saves the search for the cursor.
    pub position: Option<u64>,
    /// The reply must honour all deletions up to this event of the relay.
    pub head: u64,
}
component::request!(Replay => Replayed = "atproto.replay/1");

/// The reply to [`Replay`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replayed {
    /// The next events, without deleted records.
    Page {
        /// The events, or a [part](crate::stream::parts) of one.
        batch: Batch,
        /// Where the next request continues.
        position: u64,
        /// Whether events before or among these are missing.
        has_gap: bool,
    },
    /// The archive has nothing after the cursor.
    End,
    /// The archive has not reached `head` yet.
    Behind,
}
