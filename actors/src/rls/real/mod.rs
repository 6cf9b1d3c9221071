//! Territories' logs for ordinary programs.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use stormproof_systems::rls::real::{Cluster, Log};
//!
//! let log = Log::new(&Cluster::read("cluster.toml")?, 0)?;
//! let owner = log.open().await?; // from here on, nobody else can append
//! let lsn = owner.append("deposit 100").await?; // durable, and in the log once
//! for entry in log.read(lsn, 10).await? {
//!     println!("{} {}", entry.lsn, entry.payload.escape_ascii());
//! }
//! # Ok(()) }
//! ```
//!
//! | to | read |
//! |---|---|
//! | append | [`Log::open`] and [`Owner`] |
//! | read a log, and wait for more | [`Log::read`], [`Tail`] |
//! | free its oldest records | [`Log::release`] |
//! | know what an error means for an append | [`Error`] |
//! | do the same without `async` | [`blocking`] |
//! | keep logs in S2 | `streams`, with the feature `s2` |

mod appender;
pub mod blocking;
#[cfg(feature = "cli")]
pub mod cli;
mod diagnosis;
pub mod error;
#[cfg(feature = "s2")]
pub mod gateway;
pub mod owner;
#[cfg(feature = "s2")]
pub mod streams;
#[cfg(feature = "cli")]
mod survey;
pub mod tail;

pub use client::{Cluster, ClusterError, Node};
pub use error::Error;
pub use owner::{Owner, Submitted};
pub use rls::admin::Shortfall;
pub use rls::message::{Holder, Status};
#[cfg(feature = "cli")]
pub use survey::copies;
pub use tail::Tail;

use client::AskError;
use contract::calls::Retry;
use contract::{Blob, Duration};
use rls::history::is_restored;
use rls::message::{Action, Claim, Reply, Request};
use rls::owners::Kind;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::watch;

/// The role of the nodes that serve logs in a cluster file.
pub const ROLE: &str = "rls";
/// How long a request is tried, unless [`Log::with_deadline`] says otherwise.
const DEADLINE: Duration = Duration::from_secs(10);
/// A process that is silent for longer may be cut off from its bookies, and another one should take the log over. If it
/// is dead, that is noticed earlier.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);
/// A read at the end of the log is answered after `look_every` at the latest, which is at most 10 s.
const READ_TIMEOUT: Duration = Duration::from_secs(11);

/// Whether a reader at `from` skips records whose LSNs may have been used before a restore.
fn is_ambiguous(from: u64, status: &Status) -> bool {
    from > status.start.max(1) && is_restored(0, status.epoch)
}

/// One territory's log. Clones share connections.
#[derive(Clone, Debug)]
pub struct Log {
    asks: client::Client,
    territory: u32,
    deadline: Duration,
    /// `None` if an engine keeps the log.
    bookies: Option<Cluster>,
    /// The epoch at the last [`Log::read`]; 0 before the first.
    read_in: Arc<AtomicU64>,
    /// The epoch and the first LSN of the latest owner that this `Log` has opened.
    opened: watch::Sender<Option<(u64, u64)>>,
}

/// A record and its log sequence number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its LSN. They begin with 1 and have no gaps.
    pub lsn: u64,
    /// The record.
    pub payload: Blob,
}

impl Log {
    /// The log of `territory`, counted from 0. Must be called in a tokio runtime, like everything async here.
    ///
    /// # Errors
    /// If the cluster has no node of role [`ROLE`].
    pub fn new(cluster: &Cluster, territory: u32) -> Result<Log, ClusterError> {
        Ok(Log {
            asks: client::Client::new(&cluster.role(ROLE)?),
            territory,
            deadline: DEADLINE,
            bookies: cluster.role("bookie").ok(),
            read_in: Arc::default(),
            opened: watch::Sender::new(None),
        })
    }

    /// The same log, whose requests are given up after `deadline`.
    #[must_use]
    pub fn with_deadline(mut self, deadline: Duration) -> Log {
        self.deadline = deadline;
        self
    }

    /// Takes the log over, in order to append. Whoever owned it before gets [`Error::Replaced`].
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn open(&self) -> Result<Owner, Error> {
        let owner = Owner::open(self, Some(Kind::Service)).await?;
        // A new owner replays the log as it is now.
        self.read_in.store(0, Ordering::Relaxed);
        self.opened.send_replace(Some((owner.epoch, owner.next())));
        Ok(owner)
    }

    /// Reads up to `limit` records from LSN `from` on. If there are none yet, waits for the next ones for about a second,
    /// and returns an empty list if none come.
    ///
    /// # Errors
    /// [`Error::Replaced`] if a backup was restored since an earlier read of this `Log` or a clone. LSNs then stand for
    /// other records, so start over with [`Log::new`] or [`Log::open`]. [`Error::Invalid`] if the first read would skip
    /// records of a restored log, as for [`Log::tail`]. For the others, see [`Error`].
    pub async fn read(&self, from: u64, limit: u64) -> Result<Vec<Entry>, Error> {
        let deadline = Some(self.deadline);
        let before = match self.read_in.load(Ordering::Relaxed) {
            0 => self.first_epoch(from, deadline).await?,
            known => known,
        };
        let reply = self.request(Action::Read { from, limit }, READ_TIMEOUT, deadline).await?;
        self.read_in.store(self.epoch_since(Some(before), deadline).await?, Ordering::Relaxed);
        match reply {
            Reply::Rows { from, records } => {
                let entry = |(lsn, record): (u64, rls::message::Record)| Entry { lsn, payload: record.payload };
                Ok((from..).zip(records).map(entry).collect())
            }
            reply => Err(Error::of(reply)),
        }
    }

    /// The current epoch, for a reader that begins at `from` and does not say which history it has seen.
    async fn first_epoch(&self, from: u64, deadline: Option<Duration>) -> Result<u64, Error> {
        let epoch = self.epoch_since(None, deadline).await?;
        if !is_restored(0, epoch) || !is_restored(self.read_in.load(Ordering::Relaxed), epoch) {
            return Ok(epoch);
        }
        let status = self.status().await?;
        let has_lsn = |(opened_in, first)| !is_restored(opened_in, epoch) && (first..=status.next).contains(&from);
        if self.opened.borrow().is_some_and(has_lsn) || !is_ambiguous(from, &status) {
            return Ok(epoch);
        }
        Err(Error::Invalid(format!(
            "the log was restored from a backup, so LSN {from} may have stood for another record before: read from the \
             start, or give `Tail::since` the epoch in which you got that LSN, which is {epoch} after the restore"
        )))
    }

    /// The current epoch, unless a backup was restored since the epoch `seen`.
    async fn epoch_since(&self, seen: Option<u64>, deadline: Option<Duration>) -> Result<u64, Error> {
        // A takeover on full bookies serves reads before the log is open.
        match self
            .request_until(Action::Status, |status| status.open || status.epoch > 0, NODE_TIMEOUT, deadline)
            .await?
        {
            Reply::Status(status) if seen.is_some_and(|seen| is_restored(seen, status.epoch)) => Err(Error::Replaced),
            Reply::Status(status) => Ok(status.epoch),
            reply => Err(Error::of(reply)),
        }
    }

    /// Follows the log from LSN `from` on.
    ///
    /// After a restore, a stored LSN may stand for another record. So on a restored log, a tail that skips records needs
    /// [`Tail::since`], unless this `Log` has read the log since, or `from` is an LSN of its own [`Owner`].
    pub fn tail(&self, from: u64) -> Tail {
        Tail::new(self.clone(), from)
    }

    /// Says that `holder` no longer needs the records before LSN `below`. What no [`Holder`] needs is removed, usually
    /// a ledger at a time. This is forgotten when another process takes the log over, so repeat it now and then.
    ///
    /// # Errors
    /// See [`Error`]. After [`Error::Unavailable`] the release may have arrived; repeating it is harmless.
    pub async fn release(&self, holder: Holder, below: u64) -> Result<(), Error> {
        match self.request_release(holder, below).await? {
            Reply::Released => Ok(()),
            reply => Err(Error::of(reply)),
        }
    }

    async fn request_release(&self, holder: Holder, below: u64) -> Result<Reply, AskError> {
        // A log whose bookies or list of ledgers are full may not open until it is trimmed.
        let epoch = self.newest().await.map(|status| status.epoch);
        self.request(Action::Release { holder, below, epoch }, NODE_TIMEOUT, Some(self.deadline)).await
    }

    /// The state of the log, from the process that has it.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn status(&self) -> Result<Status, Error> {
        if let Some(newest) = self.newest().await {
            return Ok(newest);
        }
        match self.request(Action::Status, NODE_TIMEOUT, Some(self.deadline)).await? {
            Reply::Status(status) => Ok(status),
            reply => Err(Error::of(reply)),
        }
    }

    /// The status from the process that has the log, if there is one. One that was replaced takes up to a second to notice.
    async fn newest(&self) -> Option<Status> {
        let known = self.nodes().await.into_iter().filter_map(|(_, status)| status.ok());
        known.filter(|status| status.open).max_by_key(|status| status.epoch)
    }

    /// Each node's status of the log, all asked at once; a text says why one did not answer. Changes nothing, so perhaps
    /// no node has the log.
    pub async fn nodes(&self) -> Vec<(Node, Result<Status, String>)> {
        let log = self.territory;
        let second = Duration::from_secs(1);
        let retry = Retry { first: second / 2, longest: second / 2, deadline: Some(second) };
        let ask = |node: client::Client| async move {
            match node.ask(Request { log, action: Action::Status }, retry).await {
                Ok(Reply::Status(status)) => Ok(status),
                Ok(reply) => Err(Error::of(reply).to_string()),
                Err(error) => Err(error.of_one_node()),
            }
        };
        self.asks.each(ask).await
    }

    /// Asks the process that has the log. If nobody has it, a process opens it for reading.
    async fn request(&self, action: Action, timeout: Duration, deadline: Option<Duration>) -> Result<Reply, AskError> {
        self.request_until(action, |status| status.open, timeout, deadline).await
    }

    /// Like [`Log::request`], with another test of whether a status is from the right process.
    async fn request_until(
        &self,
        action: Action,
        suffices: fn(&Status) -> bool,
        timeout: Duration,
        deadline: Option<Duration>,
    ) -> Result<Reply, AskError> {
        let nodes = self.asks.cluster().nodes();
        let mut asking = self.ask(action, timeout, deadline).await?;
        let mut refusals = 0;
        loop {
            match asking.next().await? {
                Reply::Status(status) if suffices(&status) => return Ok(Reply::Status(status)),
                Reply::NotOpen | Reply::Status(_) => {
                    refusals += 1;
                    if refusals % (2 * nodes.len()) == 0 {
                        // It prefers the node that has the log now, for this request too.
                        self.ask(Action::Open(Claim::Reader), NODE_TIMEOUT, Some(NODE_TIMEOUT))
                            .await?
                            .next()
                            .await
                            .ok();
                    }
                    asking.elsewhere(Some(&nodes[refusals % nodes.len()].name));
                }
                reply => return Ok(reply),
            }
        }
    }

    async fn ask(
        &self,
        action: Action,
        timeout: Duration,
        deadline: Option<Duration>,
    ) -> Result<client::Asking<Request>, AskError> {
        let retry = Retry { first: Duration::from_millis(50), longest: Duration::from_millis(400), deadline };
        Ok(self.asks.open(Request { log: self.territory, action }, retry).await?.patient(timeout))
    }
}
