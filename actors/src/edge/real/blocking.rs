//! The same without `async`: each call waits on the calling thread. Do not use it in async code: it panics there.

use super::{Cluster, ClusterError, Error, Status};
use client::blocking::Runtime;
use contract::Duration;

/// A [`Client`](super::Client) whose calls wait. Threads can share it.
#[derive(Clone, Debug)]
pub struct Client {
    runtime: Runtime,
    client: super::Client,
}

impl Client {
    /// A client of the edges in `cluster`, which gives up a record after `deadline`.
    ///
    /// # Errors
    /// If the cluster has no edge, or the system allows no further thread.
    pub fn new(cluster: &Cluster, deadline: Duration) -> Result<Client, ClusterError> {
        let runtime = Runtime::new().map_err(|error| ClusterError(format!("no thread for connections: {error}")))?;
        Ok(Client { runtime, client: super::Client::new(cluster)?.with_deadline(deadline) })
    }

    /// See [`Client::put`](super::Client::put).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn put(&self, payload: impl AsRef<[u8]>) -> Result<u64, Error> {
        self.runtime.wait(self.client.put(payload))
    }

    /// See [`Client::put_as`](super::Client::put_as).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn put_as(&self, id: u64, payload: impl AsRef<[u8]>) -> Result<(), Error> {
        self.runtime.wait(self.client.put_as(id, payload))
    }

    /// See [`Client::status`](super::Client::status).
    pub fn status(&self, ids: &[u64]) -> Status {
        self.runtime.wait(self.client.status(ids))
    }
}
