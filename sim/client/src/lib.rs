//! Ask the actors of a running cluster from a program outside it.
//!
//! ```no_run
//! # use client::{Client, Cluster};
//! # use contract::{Duration, calls::Retry};
//! # use serde::{Deserialize, Serialize};
//! # #[derive(Clone, Debug, Serialize, Deserialize)] struct Lookup(String);
//! # component::request!(Lookup => Option<u64> = "phonebook.lookup/1");
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let cluster = Cluster::read("cluster.toml")?;
//! let client = Client::new(&cluster.role("phonebook")?);
//! let retry = Retry { first: Duration::from_millis(200), longest: Duration::from_secs(1), deadline: Some(Duration::from_secs(5)) };
//! let number = client.ask(Lookup("ada".to_owned()), retry).await?;
//! # Ok(()) }
//! ```
//!
//! | to | read |
//! |---|---|
//! | say which cluster to ask, and where its nodes listen | [`Cluster`] |
//! | send a request and wait for its reply | [`Client::ask`] |
//! | repeat a request safely after an error or a restart | [`Client::ask_with_id`] |
//! | look at each reply and decide whether another node should be asked | [`Asking`] |
//! | know why there is no reply, and what to do about it | [`AskError`] |
//! | do the same without `async` | [`blocking`] |
//!
//! A request is repeated under the same id, at the next node if one fails or stays silent. An actor may therefore hear
//! it more than once, as it does from other actors.

// This crate works with real sockets and clocks.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod asking;
pub mod blocking;
#[cfg(feature = "cli")]
pub mod cli;
pub mod cluster;
pub mod error;
#[cfg(all(feature = "cli", target_os = "linux"))]
pub mod job;
mod link;
mod open;
#[cfg(feature = "rig")]
pub mod rig;

pub use asking::Asking;
pub use cluster::{Cluster, ClusterError, Node};
pub use error::{AskError, Tried};
pub use net::tls::Credentials;
pub use net::{Address, InvalidAddress};

use component::Question;
use contract::admission::Roster;
use contract::calls::Retry;
use contract::{Duration, ProcessId};
use link::Link;
use net::Limits;
use open::Open;
use std::future::Future;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use tokio::sync::Semaphore;

/// Requests that one client may have open at a time; further ones wait within their deadlines.
pub const QUESTIONS_MAX: usize = 1024;
/// A node that sends nothing for this long is taken for dead. Nodes send a heartbeat every 500 ms.
const SILENCE: Duration = Duration::from_millis(1_100);

/// Asks the nodes of one cluster. Clones share their connections.
///
/// It connects when the first request is sent, and stays connected to the node that answered last. All methods must
/// be called in a tokio runtime; [`blocking::Client`] brings its own.
///
/// It stays with the cluster that it met first, and sends nothing to a later one with the same name and addresses.
#[derive(Clone, Debug)]
pub struct Client(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    cluster: Cluster,
    limits: Limits,
    /// The node to ask first.
    first: AtomicUsize,
    links: Mutex<Links>,
    open: Arc<Open>,
    /// Identifies the cluster that it has met.
    known: Arc<Mutex<Roster>>,
    places: Arc<Semaphore>,
    /// Random numbers are hashes of `draws`.
    hasher: RandomState,
    draws: AtomicU64,
}

#[derive(Debug, Default)]
struct Links {
    /// By node; the requests that use a connection own it.
    all: Vec<Weak<Link>>,
    /// The connection that stays open between requests.
    kept: Option<Arc<Link>>,
}

impl Client {
    /// A client of all nodes of `cluster`. To ask one role, pass [`Cluster::role`].
    pub fn new(cluster: &Cluster) -> Client {
        let hasher = RandomState::new();
        let first = hasher.hash_one("first") as usize % cluster.nodes().len().max(1);
        Client(Arc::new(Shared {
            cluster: cluster.clone(),
            limits: Limits { idle_timeout: SILENCE, ..Limits::default() },
            first: AtomicUsize::new(first),
            links: Mutex::default(),
            open: Arc::default(),
            known: Arc::default(),
            places: Arc::new(Semaphore::new(QUESTIONS_MAX)),
            hasher,
            draws: AtomicU64::new(0),
        }))
    }

    /// The cluster that it asks.
    pub fn cluster(&self) -> &Cluster {
        &self.0.cluster
    }

    /// Asks until a node replies or the deadline of `retry` passes. If the returned future is dropped, the reply is no
    /// longer waited for, but the request may already be on its way.
    ///
    /// # Errors
    /// See [`AskError`].
    pub async fn ask<Q: Question>(&self, question: Q, retry: Retry) -> Result<Q::Answer, AskError> {
        self.open(question, retry).await?.next().await
    }

    /// Like [`Client::ask`], under an id that the caller chooses. The actor sees it as `call.id`. If the actor recognises
    /// retries by that, the caller can ask again after any error, or after its own restart, and the request counts once.
    ///
    /// All callers share the ids. Draw one with [`Client::random`] and store it before you ask, or hash a key that is unique
    /// to the operation.
    ///
    /// # Errors
    /// See [`AskError`]. It describes this call, and says nothing about earlier ones with the same id.
    pub async fn ask_with_id<Q: Question>(&self, id: u64, question: Q, retry: Retry) -> Result<Q::Answer, AskError> {
        Asking::begin(self.0.clone(), id, question, retry).await?.next().await
    }

    /// Starts to send a request whose replies need a look: see [`Asking`].
    ///
    /// # Errors
    /// If [`QUESTIONS_MAX`] others are open until the deadline.
    pub async fn open<Q: Question>(&self, question: Q, retry: Retry) -> Result<Asking<Q>, AskError> {
        Asking::begin(self.0.clone(), self.random(), question, retry).await
    }

    /// Calls `ask` with a client for each node alone, all at once, and returns the results by node: for overviews.
    pub async fn each<T, F>(&self, ask: impl Fn(Client) -> F) -> Vec<(Node, T)>
    where
        F: Future<Output = T> + Send + 'static,
        T: Send + 'static,
    {
        let alone = |node: &Node| Client::new(&self.0.cluster.alone(node));
        let asked: Vec<_> = self.0.cluster.nodes().iter().map(|node| (node, tokio::spawn(ask(alone(node))))).collect();
        let mut answers = Vec::new();
        for (node, answer) in asked {
            match answer.await {
                Ok(answer) => answers.push((node.clone(), answer)),
                // The tasks are never cancelled, so `ask` itself has panicked.
                Err(error) => std::panic::resume_unwind(error.into_panic()),
            }
        }
        answers
    }

    /// A number that no other client is likely to draw, for ids.
    pub fn random(&self) -> u64 {
        self.0.random()
    }
}

impl Shared {
    fn random(&self) -> u64 {
        // The hasher's key comes from the operating system.
        self.hasher.hash_one(self.draws.fetch_add(1, Ordering::Relaxed))
    }

    fn first(&self) -> usize {
        self.first.load(Ordering::Relaxed)
    }

    /// New requests go to `node`.
    fn prefer(&self, node: usize) {
        self.first.store(node, Ordering::Relaxed);
    }

    /// If new requests go to `node`, sends them to the next one.
    fn avoid(&self, node: usize) {
        let next = (node + 1) % self.cluster.nodes().len();
        // If another request has moved on meanwhile, its choice counts.
        let _ = self.first.compare_exchange(node, next, Ordering::Relaxed, Ordering::Relaxed);
    }

    /// The connection to a node; a new one if there is none that may still work.
    fn link(&self, node: usize) -> Arc<Link> {
        // No change of the links can stop half-way.
        let mut links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        links.all.resize_with(self.cluster.nodes().len(), Weak::new);
        let usable = links.all[node].upgrade().filter(|link| !link.has_ended());
        let link = usable.unwrap_or_else(|| Arc::new(Link::open(self, node)));
        links.all[node] = Arc::downgrade(&link);
        links.kept = Some(Arc::clone(&link));
        link
    }
}

/// Where a reply goes: the id of the connection over which the request was sent.
fn reply_to<M: contract::Message>(connection: ProcessId) -> contract::Addr<M> {
    contract::plan::Directory::known(connection)
}
