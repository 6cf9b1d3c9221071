//! The log's client without `async`: each call waits on the calling thread.
//!
//! Connections are served by a thread of their own. Do not use this module in async code: it panics there.

use super::{Cluster, Entry, Error, Holder, owner, tail};
use client::blocking::Runtime;
use contract::Duration;

/// A [`Log`](super::Log) whose calls wait. Threads can share it.
#[derive(Clone, Debug)]
pub struct Log {
    runtime: Runtime,
    log: super::Log,
}

impl Log {
    /// The log of `territory`, whose requests are given up after `deadline`.
    ///
    /// # Errors
    /// If the cluster has no node that serves logs, or the system allows no further thread.
    pub fn new(cluster: &Cluster, territory: u32, deadline: Duration) -> Result<Log, Error> {
        let runtime = Runtime::new().map_err(|error| Error::Unavailable(error.to_string()))?;
        let log = super::Log::new(cluster, territory).map_err(|error| Error::Invalid(error.to_string()))?;
        Ok(Log { runtime, log: log.with_deadline(deadline) })
    }

    /// See [`Log::open`](super::Log::open).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn open(&self) -> Result<Owner, Error> {
        let owner = self.runtime.wait(self.log.open())?;
        Ok(Owner { runtime: self.runtime.clone(), owner })
    }

    /// See [`Log::read`](super::Log::read).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn read(&self, from: u64, limit: u64) -> Result<Vec<Entry>, Error> {
        self.runtime.wait(self.log.read(from, limit))
    }

    /// Follows the log from LSN `from` on.
    pub fn tail(&self, from: u64) -> Tail {
        Tail { runtime: self.runtime.clone(), tail: self.log.tail(from) }
    }

    /// See [`Log::release`](super::Log::release).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn release(&self, holder: Holder, below: u64) -> Result<(), Error> {
        self.runtime.wait(self.log.release(holder, below))
    }
}

/// An [`owner::Owner`] whose calls wait. Threads can share a reference to it: their records are sent together.
#[derive(Debug)]
pub struct Owner {
    runtime: Runtime,
    owner: owner::Owner,
}

impl Owner {
    /// See [`Owner::next`](owner::Owner::next).
    pub fn next(&self) -> u64 {
        self.owner.next()
    }

    /// See [`Owner::append`](owner::Owner::append).
    ///
    /// # Errors
    /// See [`Error`].
    pub fn append(&self, payload: impl AsRef<[u8]>) -> Result<u64, Error> {
        self.runtime.wait(self.owner.append(payload))
    }
}

/// A [`tail::Tail`] as an iterator that waits for records. It ends only with an error.
#[derive(Clone, Debug)]
pub struct Tail {
    runtime: Runtime,
    tail: tail::Tail,
}

impl Tail {
    /// See [`Tail::since`](tail::Tail::since).
    #[must_use]
    pub fn since(self, epoch: u64) -> Tail {
        Tail { tail: self.tail.since(epoch), ..self }
    }

    /// See [`Tail::epoch`](tail::Tail::epoch).
    pub fn epoch(&self) -> Option<u64> {
        self.tail.epoch()
    }
}

impl Iterator for Tail {
    type Item = Result<Vec<Entry>, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.runtime.wait(self.tail.next()))
    }
}
