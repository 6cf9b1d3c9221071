//! The Routing Coordination Service for ordinary programs.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use stormproof_systems::consensus::real::{Client, Cluster, Keys};
//!
//! let rcs = Client::new(&Cluster::read("cluster.toml")?)?;
//! let revision = rcs.put("config/colour", "blue").await?;
//! let mut changes = rcs.watch(Keys::Prefix("config/".as_bytes().into()), revision + 1);
//! println!("{:?}", changes.next().await?);
//! # Ok(()) }
//! ```
//!
//! | to | read |
//! |---|---|
//! | read, write and compare keys | [`Client`] |
//! | follow changes without a gap | [`Watch`] |
//! | delete keys when this program dies | [`Lease`] |
//! | let one program at a time do something | [`Lock`] |
//! | know what an error means for a write | [`Error`] |
//! | do the same without `async` | [`blocking`] |
//!
//! Each write is done at most once, however often it is repeated: the members recognise it by its session and number.

pub mod blocking;
mod bulk;
#[cfg(feature = "cli")]
pub mod cli;
pub mod engine;
pub mod error;
#[cfg(feature = "grpc")]
pub mod etcd;
mod guard;
pub mod lease;
pub mod lock;
mod owners;
mod sessions;
pub mod status;
pub mod watch;

pub use client::{Cluster, ClusterError};
pub use consensus::rcs::InvalidKind;
pub use consensus::rcs::message::{Change, Compare, Keys, Range, Relation, Row, Step, StepDone, Target, Transaction};
pub use error::Error;
pub use lease::Lease;
pub use lock::Lock;
pub use watch::Watch;

use client::AskError;
use consensus::rcs::bulk::{Reply, Request};
use consensus::rcs::message::{Answer, Ask, Done, Operation, Read, Refusal};
use contract::calls::Retry;
use contract::{Blob, Duration, Time, Wall};
use guard::Guard;
use sessions::Sessions;
use std::sync::Arc;

/// The role of the service's members in a cluster file.
pub const ROLE: &str = "rcs";
/// How long a request is tried, unless [`Client::with_deadline`] says otherwise.
const DEADLINE: Duration = Duration::from_secs(10);

/// A client of the service. Clones share connections and sessions; any number of requests can be open at a time.
#[derive(Clone, Debug)]
pub struct Client {
    asks: client::Client,
    sessions: Arc<Sessions>,
    deadline: Duration,
    /// Refuses changes to the keys of components.
    guard: Option<Arc<Guard>>,
}

/// The result of [`Client::transact`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transacted {
    /// The store's revision afterwards.
    pub revision: u64,
    /// Whether all comparisons held, so that `then` was done.
    pub held: bool,
    /// The result of each step that was taken, in order.
    pub steps: Vec<StepDone>,
}

impl Client {
    /// A client of the service's members in `cluster`. Must be called in a tokio runtime, like everything async here.
    ///
    /// A write to the keys of a shipped component that runs in that cluster fails with [`Error::Invalid`], unless the
    /// nodes have `etcd_guard = false`.
    ///
    /// # Errors
    /// If the cluster has no node of role [`ROLE`].
    pub fn new(cluster: &Cluster) -> Result<Client, ClusterError> {
        Ok(Client { guard: Some(Arc::new(Guard::of(cluster))), ..Client::unguarded(cluster)? })
    }

    /// Like [`Client::new`], but it may change any key. For the components themselves, and for repairs.
    ///
    /// # Errors
    /// If the cluster has no node of role [`ROLE`].
    pub fn unguarded(cluster: &Cluster) -> Result<Client, ClusterError> {
        let asks = client::Client::new(&cluster.role(ROLE)?);
        Ok(Client { asks, sessions: Arc::default(), deadline: DEADLINE, guard: None })
    }

    /// The same client, whose requests are given up after `deadline`.
    #[must_use]
    pub fn with_deadline(mut self, deadline: Duration) -> Client {
        self.deadline = deadline;
        self
    }

    /// Reads a key; `None` if it does not exist. Sees every write that ended before.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Row>, Error> {
        let range = self.read(Keys::One(key.as_ref().into()), 0, 0).await?;
        Ok(range.rows.into_iter().next())
    }

    /// Reads one page of keys: at most `limit` rows (0 for as many as fit), at `revision` (0 for the newest). For the next
    /// page, read [`Keys::after`] the last key at the revision of this one.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn read(&self, keys: Keys, revision: u64, limit: u64) -> Result<Range, Error> {
        let read = Read { keys, revision, limit, linearizable: true, traced: 0 };
        match self.request(Ask::Read(read), Duration::ZERO, Some(self.deadline)).await? {
            (Answer::Range(range), _) => Ok(range),
            (answer, _) => Err(Error::of(answer)),
        }
    }

    /// Reads all of these keys as of one revision, page by page.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn list(&self, keys: Keys) -> Result<Range, Error> {
        let mut all = self.read(keys.clone(), 0, 0).await?;
        while let Some(last) = all.rows.last().filter(|_| all.more) {
            let page = self.read(keys.after(&last.key), all.revision, 0).await?;
            all.rows.extend(page.rows);
            all.more = page.more;
        }
        Ok(all)
    }

    /// Writes a key; returns the revision that this created.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Result<u64, Error> {
        let put = put(key.as_ref(), value.as_ref(), 0);
        Ok(self.transact(Transaction { then: vec![put], ..Transaction::default() }).await?.revision)
    }

    /// Writes a key if it was last changed by revision `seen`, as in [`Row::modified`]; 0 if it must not exist. Returns
    /// the new revision, or `None` if somebody else has changed the key.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn swap(&self, key: impl AsRef<[u8]>, seen: u64, value: impl AsRef<[u8]>) -> Result<Option<u64>, Error> {
        let key: Blob = key.as_ref().into();
        let compare = Compare { key: key.clone(), target: Target::Modified(seen), relation: Relation::Equal };
        let then = vec![put(&key, value.as_ref(), 0)];
        let done = self.transact(Transaction { compare: vec![compare], then, otherwise: Vec::new() }).await?;
        Ok(done.held.then_some(done.revision))
    }

    /// Deletes keys, all in one revision; returns how many there were.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn delete(&self, keys: Keys) -> Result<u64, Error> {
        let transaction = Transaction { then: vec![Step::Delete(keys)], ..Transaction::default() };
        let done = match self.transact(transaction.clone()).await {
            Err(error) if error.invalid_kind() == Some(InvalidKind::TooManyChanges) => {
                self.transact_wide(&transaction).await?
            }
            done => done?,
        };
        Ok(done.steps.iter().map(|step| if let StepDone::Deleted(count) = step { *count } else { 0 }).sum())
    }

    /// Compares and changes several keys, all or nothing.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn transact(&self, transaction: Transaction) -> Result<Transacted, Error> {
        self.write(Operation::Transact(transaction), self.deadline).await?.transacted()
    }

    async fn transact_wide(&self, transaction: &Transaction) -> Result<Transacted, Error> {
        let wide = |id| Request::Wide { id, transaction: transaction.clone() };
        Box::pin(self.write_as(wide, self.deadline)).await?.transacted()
    }

    /// Follows the changes of `keys` from revision `from` on.
    pub fn watch(&self, keys: Keys, from: u64) -> Watch {
        Watch::new(self.clone(), keys, from)
    }

    /// Asks until a member answers; follows members that name the leader. Also returns how often it was sent.
    async fn request(
        &self,
        ask: Ask,
        poll_time: Duration,
        deadline: Option<Duration>,
    ) -> Result<(Answer, u32), AskError> {
        let mut asking = self.asks.open(ask.clone(), retry(deadline)).await?.patient(poll_time);
        loop {
            match asking.next().await? {
                Answer::Retry { leader } => asking.elsewhere(leader.map(member).as_deref()),
                Answer::Refused(Refusal::Invalid(why)) if InvalidKind::of(&why) == InvalidKind::ReplyTooLarge => break,
                answer => return Ok((answer, asking.attempts())),
            }
        }
        drop(asking);
        self.request_in_parts(Request::Plain(ask), poll_time, deadline).await
    }

    async fn request_in_parts(
        &self,
        request: Request,
        poll_time: Duration,
        deadline: Option<Duration>,
    ) -> Result<(Answer, u32), AskError> {
        match Box::pin(self.bulk(&request, poll_time, deadline)).await? {
            (Reply::Plain(answer), attempts) => Ok((answer, attempts)),
            _ => Err(AskError::Unsendable("a member's reply does not match the request".to_owned())),
        }
    }

    /// Compacts the store: forgets the state of keys before `revision`.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn compact(&self, revision: u64) -> Result<(), Error> {
        self.write(Operation::Compact { revision }, self.deadline).await.map(drop)
    }
}

/// An operation that was done, and the store's revision then.
#[derive(Debug)]
struct Written {
    revision: u64,
    done: Done,
}

impl Written {
    fn transacted(self) -> Result<Transacted, Error> {
        match self {
            Written { revision, done: Done::Transacted { held, steps } } => Ok(Transacted { revision, held, steps }),
            Written { revision, done } => Err(Error::of(Answer::Done { revision, done })),
        }
    }
}

fn retry(deadline: Option<Duration>) -> Retry {
    // An election takes 300 to 600 ms, and the next leader should be found soon after it.
    Retry { first: Duration::from_millis(200), longest: Duration::from_millis(400), deadline }
}

/// The name of the node in this slot.
fn member(slot: u32) -> String {
    format!("{ROLE}-{slot}")
}

fn put(key: &[u8], value: &[u8], lease: u64) -> Step {
    Step::Put { key: key.into(), value: value.into(), lease }
}

/// The clock by which leases are counted. It goes on while the machine is suspended.
fn now() -> Time {
    let reading = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    Time::ZERO + Duration::try_from(reading).unwrap_or_default()
}

/// Leases do not depend on the date.
const NO_DATE: Wall = Wall(0);
