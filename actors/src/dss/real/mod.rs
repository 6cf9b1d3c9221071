//! The Durable Snapshot Store for ordinary programs.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use stormproof_systems::dss::real::{Client, Cluster};
//!
//! let snapshots = Client::new(&Cluster::read("cluster.toml")?)?;
//! let mut state = Vec::new();
//! let read = snapshots.read("territory-042", None, |bytes, _| {
//!     state.extend_from_slice(bytes);
//!     Ok(())
//! });
//! println!("the state at log entry {}", read.await?.lsn);
//! # Ok(()) }
//! ```
//!
//! | to | read |
//! |---|---|
//! | list, read and store snapshots of a running cluster | [`Client`] |
//! | know what an error means | [`Error`] |
//! | keep objects in a local folder or in an S3 | `bucket`, with the feature `objects` |

#[cfg(feature = "objects")]
pub mod bucket;
#[cfg(feature = "cli")]
pub mod cli;
pub mod error;
#[cfg(feature = "objects")]
pub mod gateway;
mod put;

pub use client::{Cluster, ClusterError};
pub use consensus::rcs::schema::Snapshot;
pub use consensus::rcs::schema::snapshot::State;
pub use error::Error;

use crate::consensus::real as routing;
use consensus::rcs::schema::snapshot::register;
use consensus::rcs::schema::{Found, keys};
use contract::calls::Retry;
use contract::{Duration, Wall};
use dss::objects::{Answer, Ask};
use dss::stream::Stream;
use std::io;
use std::time::SystemTime;

/// The role of the object store in a cluster file.
pub const ROLE: &str = "dss_store";
/// How long a request is tried, unless [`Client::with_deadline`] says otherwise.
const DEADLINE: Duration = Duration::from_secs(10);
/// Bytes that are read or stored at a time.
const PART_BYTES: usize = 256 << 10;
/// How long a program that is gone delays the collection of snapshots.
const READER_TTL: Duration = Duration::from_secs(10);

/// A client of a cluster's snapshot store.
#[derive(Clone, Debug)]
pub struct Client {
    rcs: routing::Client,
    objects: client::Client,
    deadline: Duration,
}

/// How far a transfer has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Bytes so far.
    pub done: u64,
    /// Bytes in all; `None` if that is not known yet.
    pub of: Option<u64>,
}

impl Client {
    /// A client of the routing service and the object store of `cluster`. Must be called in a tokio runtime.
    ///
    /// # Errors
    /// If the cluster lacks one of them.
    pub fn new(cluster: &Cluster) -> Result<Client, ClusterError> {
        let objects = client::Client::new(&cluster.role(ROLE)?);
        Ok(Client { rcs: routing::Client::unguarded(cluster)?, objects, deadline: DEADLINE })
    }

    /// The same client, whose requests are given up after `deadline`. A transfer consists of many requests.
    #[must_use]
    pub fn with_deadline(self, deadline: Duration) -> Client {
        Client { rcs: self.rcs.with_deadline(deadline), deadline, ..self }
    }

    /// The snapshots of a territory, or of all, by territory and log entry. Leaves out records that cannot be read.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn list(&self, territory: Option<&str>) -> Result<Vec<Snapshot>, Error> {
        let keys = territory.map_or_else(|| Ok(keys::snapshots()), keys::snapshots_of)?;
        let rows = self.rcs.list(keys).await?.rows;
        let mut all: Vec<Snapshot> = rows.iter().filter_map(|row| Some(Found::read(row).ok()?.record)).collect();
        all.sort_by(|a, b| (&a.territory_id, a.lsn).cmp(&(&b.territory_id, b.lsn)));
        Ok(all)
    }

    /// Reads a snapshot of a territory, by default the committed one, and checks its size and checksum. Passes its bytes to
    /// `take` in order. They are only known to be correct once this returns.
    ///
    /// # Errors
    /// [`Error::Absent`], [`Error::Unusable`], those of `take`, and those of both services. [`Error::Raced`] if this program was
    /// paused for so long that the snapshot could be collected.
    pub async fn read(
        &self,
        territory: &str,
        snapshot: Option<&str>,
        mut take: impl FnMut(&[u8], Progress) -> io::Result<()>,
    ) -> Result<Snapshot, Error> {
        // Only what is found after the registration is kept for this reader.
        let lease = self.rcs.lease(READER_TTL).await?;
        self.rcs.transact(register(territory, &lease.number().to_string(), lease.number())?).await?;
        let all = self.list(Some(territory)).await?;
        let wanted = |found: &Snapshot| match snapshot {
            Some(id) => found.snapshot_uuid == id,
            None => found.state == State::Committed,
        };
        let found = all.into_iter().find(wanted);
        let Some((found, object)) = found.and_then(|found| Some((found.clone(), found.object?))) else {
            return Err(Error::Absent { territory: territory.to_owned(), snapshot: snapshot.map(str::to_owned) });
        };
        let mut done = 0;
        let of = Some(object.bytes);
        let mut stream = Stream::new(object);
        while let Some(ask) = stream.next(PART_BYTES as u64) {
            let part = stream.take(self.ask(ask).await?);
            let part = part.map_err(|fault| {
                let snapshot = found.snapshot_uuid.clone();
                // Without its lease, this reader is no longer protected from the controller.
                if lease.is_held() { Error::Unusable { snapshot, fault } } else { Error::Raced }
            })?;
            if let Some((_, bytes)) = part {
                done += bytes.len() as u64;
                take(&bytes, Progress { done, of })?;
            }
        }
        // If this fails, the lease ends by itself.
        let _ = lease.end().await;
        Ok(found)
    }

    /// Asks the object store.
    async fn ask(&self, ask: Ask) -> Result<Answer, Error> {
        // Storing a part includes a sync.
        let first = Duration::from_secs(1);
        let longest = Duration::from_secs(2);
        Ok(self.objects.ask(ask, Retry { first, longest, deadline: Some(self.deadline) }).await?)
    }
}

/// The date.
fn date() -> Wall {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Wall(i64::try_from(since.as_nanos()).unwrap_or(i64::MAX))
}
