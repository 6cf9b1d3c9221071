//! The same without `async`: each call waits on the calling thread.
//!
//! Connections, renewals of leases and watches are served by a thread of their own. Do not use this module in async code:
//! it panics there.

use super::{Change, Cluster, Error, Keys, Range, Row, Transacted, Transaction, lock, watch};
use client::blocking::Runtime;
use contract::Duration;

/// A [`Client`](super::Client) whose calls wait. Threads can share it.
#[derive(Clone, Debug)]
pub struct Client {
    runtime: Runtime,
    client: super::Client,
}

impl Client {
    /// A client of the service's members in `cluster`, whose requests are given up after `deadline`.
    ///
    /// # Errors
    /// If the cluster has no member of the service, or the system allows no further thread.
    pub fn new(cluster: &Cluster, deadline: Duration) -> Result<Client, Error> {
        let runtime = Runtime::new().map_err(|error| Error::Unavailable(error.to_string()))?;
        let client = super::Client::new(cluster).map_err(|error| Error::Invalid(error.to_string()))?;
        Ok(Client { runtime, client: client.with_deadline(deadline) })
    }

    /// Like [`Client::new`], but [it may change any key](super::Client::unguarded).
    ///
    /// # Errors
    /// Same as [`Client::new`].
    pub fn unguarded(cluster: &Cluster, deadline: Duration) -> Result<Client, Error> {
        let mut blocking = Client::new(cluster, deadline)?;
        blocking.client.guard = None;
        Ok(blocking)
    }

    /// See [`Client::get`](super::Client::get).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Row>, Error> {
        self.runtime.wait(self.client.get(key))
    }

    /// See [`Client::list`](super::Client::list).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn list(&self, keys: Keys) -> Result<Range, Error> {
        self.runtime.wait(self.client.list(keys))
    }

    /// See [`Client::put`](super::Client::put).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn put(&self, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) -> Result<u64, Error> {
        self.runtime.wait(self.client.put(key, value))
    }

    /// See [`Client::swap`](super::Client::swap).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn swap(&self, key: impl AsRef<[u8]>, seen: u64, value: impl AsRef<[u8]>) -> Result<Option<u64>, Error> {
        self.runtime.wait(self.client.swap(key, seen, value))
    }

    /// See [`Client::delete`](super::Client::delete).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn delete(&self, keys: Keys) -> Result<u64, Error> {
        self.runtime.wait(self.client.delete(keys))
    }

    /// See [`Client::transact`](super::Client::transact).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn transact(&self, transaction: Transaction) -> Result<Transacted, Error> {
        self.runtime.wait(self.client.transact(transaction))
    }

    /// Follows the changes of `keys` from revision `from` on.
    pub fn watch(&self, keys: Keys, from: u64) -> Watch {
        Watch { runtime: self.runtime.clone(), watch: self.client.watch(keys, from) }
    }

    /// See [`Client::lock`](super::Client::lock).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn lock(&self, name: &str, holder: &str, ttl: Duration) -> Result<Lock, Error> {
        let lock = self.runtime.wait(self.client.lock(name, holder, ttl))?;
        Ok(Lock { lock, runtime: self.runtime.clone() })
    }
}

/// A [`watch::Watch`] as an iterator that waits for changes. It ends only with an error.
#[derive(Clone, Debug)]
pub struct Watch {
    runtime: Runtime,
    watch: watch::Watch,
}

impl Iterator for Watch {
    type Item = Result<Vec<Change>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.runtime.wait(self.watch.next()))
    }
}

/// A [`lock::Lock`] that is renewed on the client's thread.
#[derive(Debug)]
pub struct Lock {
    lock: lock::Lock,
    runtime: Runtime,
}

impl Lock {
    /// The fencing token; see [`lock::Lock`].
    pub fn token(&self) -> u64 {
        self.lock.token()
    }

    /// Whether it is certainly held. Check right before acting, not after a wait.
    pub fn is_held(&self) -> bool {
        self.lock.is_held()
    }

    /// Releases it and waits until others can take it.
    ///
    /// # Errors
    /// If it is unknown whether it is released. It is when the time to live is over.
    pub fn release(self) -> Result<(), Error> {
        self.runtime.wait(self.lock.release())
    }
}
