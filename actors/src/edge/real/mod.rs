//! Edge custody for ordinary programs: hand records in at an edge, which delivers them to the primary exactly once.
//!
//! ```no_run
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! use stormproof_systems::edge::real::{Client, Cluster};
//!
//! let edge = Client::new(&Cluster::read("cluster.toml")?)?;
//! let id = edge.put("temperature 21.5").await?; // durable at an edge from here on
//! println!("{:?}", edge.status(&[id]).await.records);
//! # Ok(()) }
//! ```
//!
//! The same without `async` is in [`blocking`].

pub mod blocking;
#[cfg(feature = "cli")]
pub mod cli;
mod cordon;
mod probe;
pub mod status;

pub use client::{Cluster, ClusterError};
pub use cordon::CordonError;
pub use edge::message::{CordonControl, Cordoned, Place};
pub use status::Status;

use contract::calls::Retry;
use contract::{Blob, Duration, Wall};
use edge::message::{Ingest, Ingested, Record};
use probe::Finding;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// The role of edge nodes in a cluster file.
pub const ROLE: &str = "edge";
/// How long a record is offered to edges, unless [`Client::with_deadline`] says otherwise.
const DEADLINE: Duration = Duration::from_secs(10);
/// How long before the deadline the edges are asked why they are silent; at most half of the deadline.
const PROBE: Duration = Duration::from_secs(2);

/// Hands records in. Clones share connections; any number of records can be on their way at a time.
#[derive(Clone, Debug)]
pub struct Client {
    cluster: Cluster,
    edges: client::Client,
    /// A client for each edge alone, shared by all probes.
    each_edge: Arc<OnceLock<Vec<(client::Node, client::Client)>>>,
    next_id: Arc<AtomicU64>,
    deadline: Duration,
}

/// Why a record was not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No edge has confirmed it in time. It may have been taken all the same: hand it in again with [`Client::put_as`]
    /// and this id, so that it is delivered once.
    #[error("no edge has confirmed record {id:016x}: {why}")]
    Unconfirmed {
        /// The record's id.
        id: u64,
        /// Which edges are full, are cordoned or cannot write, or else what was tried.
        why: String,
    },
    /// It is longer than the edges accept (the knob `record_bytes_max`). Split it.
    #[error("a record of {bytes} bytes is longer than the edges accept")]
    TooLong {
        /// Its length.
        bytes: usize,
    },
}

impl Client {
    /// A client of the edges in `cluster`. Must be called in a tokio runtime, like everything async here.
    ///
    /// # Errors
    /// If the cluster has no node of role [`ROLE`].
    pub fn new(cluster: &Cluster) -> Result<Client, ClusterError> {
        let edges = client::Client::new(&cluster.role(ROLE)?);
        // Ids count up from a random number, so the ids of two clients practically never meet.
        let next_id = Arc::new(AtomicU64::new(edges.random()));
        Ok(Client { cluster: cluster.clone(), edges, each_edge: Arc::default(), next_id, deadline: DEADLINE })
    }

    /// The same client, which gives up a record after `deadline`.
    #[must_use]
    pub fn with_deadline(mut self, deadline: Duration) -> Client {
        self.deadline = deadline;
        self
    }

    /// Hands a record in and returns its id. From then on the record is durable at an edge, and this program may forget
    /// it.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put(&self, payload: impl AsRef<[u8]>) -> Result<u64, Error> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        self.put_as(id, payload).await?;
        Ok(id)
    }

    /// Hands a record in under an id of the caller's choice. Records with the same id are delivered once, even if they
    /// were handed in at different edges.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn put_as(&self, id: u64, payload: impl AsRef<[u8]>) -> Result<(), Error> {
        self.offer(id, payload.as_ref().into(), &mut false).await
    }

    /// Like [`Client::put_as`]. Sets `is_unsent` if no edge was reached, so that none can have the record.
    async fn offer(&self, id: u64, payload: Blob, is_unsent: &mut bool) -> Result<(), Error> {
        let bytes = payload.len();
        let first = Duration::from_millis(500);
        let longest = Duration::from_secs(2);
        let retry = Retry { first, longest, deadline: Some(self.deadline) };
        // An edge whose files are full or refuse to be written does not answer, so the next one is asked.
        let ingest = Ingest(Record { id, taken_at: Wall(0), payload });
        let began = tokio::time::Instant::now();
        let mut asking = pin!(self.edges.ask(ingest.clone(), retry));
        let probe = async {
            let within = PROBE.min(self.deadline / 2);
            tokio::time::sleep(self.deadline.saturating_sub(within)).await;
            self.probe(&ingest, within).await
        };
        let mut causes = Vec::new();
        let reply = tokio::select! {
            reply = &mut asking => reply,
            findings = probe => {
                for finding in findings {
                    match finding {
                        Finding::Stored => return Ok(()),
                        Finding::Refused(cause) => causes.push(cause),
                    }
                }
                asking.await
            }
        };
        causes.sort();
        *is_unsent = causes.is_empty() && matches!(reply, Err(client::AskError::Unreached(_)));
        match reply {
            Ok(Ingested::Accepted) => Ok(()),
            // An earlier attempt may have been accepted before `record_bytes_max` was lowered.
            Ok(Ingested::TooLong) if began.elapsed() >= first / 2 && self.is_stored(id).await => Ok(()),
            Ok(Ingested::TooLong) | Err(client::AskError::Unsendable(_)) => Err(Error::TooLong { bytes }),
            Err(error) if causes.is_empty() => Err(Error::Unconfirmed { id, why: error.to_string() }),
            Err(_) => Err(Error::Unconfirmed { id, why: causes.join("; ") }),
        }
    }

    async fn is_stored(&self, id: u64) -> bool {
        self.status(&[id]).await.records.iter().flatten().any(|(_, place)| *place != Place::Memory)
    }
}
