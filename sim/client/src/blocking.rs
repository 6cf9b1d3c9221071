//! The same without `async`: each call waits on the calling thread.
//!
//! Connections are served by a thread of their own. Do not use this module in async code: it panics there.

use crate::{AskError, Cluster};
use component::Question;
use contract::calls::Retry;
use std::future::Future;
use std::io;
use std::sync::Arc;

/// The thread that serves connections. Clones share it; it ends with the last of them.
#[derive(Clone, Debug)]
pub struct Runtime(Arc<tokio::runtime::Runtime>);

impl Runtime {
    /// Starts the thread.
    ///
    /// # Errors
    /// If the system allows no further thread.
    pub fn new() -> io::Result<Runtime> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        Ok(Runtime(Arc::new(runtime)))
    }

    /// Waits for a future of any client.
    pub fn wait<F: Future>(&self, future: F) -> F::Output {
        self.0.block_on(future)
    }
}

/// A [`Client`](crate::Client) whose calls wait. Threads can share it.
#[derive(Clone, Debug)]
pub struct Client {
    runtime: Runtime,
    client: crate::Client,
}

impl Client {
    /// A client of all nodes of `cluster`.
    ///
    /// # Errors
    /// See [`Runtime::new`].
    pub fn new(cluster: &Cluster) -> io::Result<Client> {
        Ok(Client { runtime: Runtime::new()?, client: crate::Client::new(cluster) })
    }

    /// Asks until a node replies or the deadline of `retry` passes.
    ///
    /// # Errors
    /// See [`AskError`].
    pub fn ask<Q: Question>(&self, question: Q, retry: Retry) -> Result<Q::Answer, AskError> {
        self.runtime.wait(self.client.ask(question, retry))
    }

    /// Asks under an id that the caller chooses: see [`Client::ask_with_id`](crate::Client::ask_with_id).
    ///
    /// # Errors
    /// See [`AskError`].
    pub fn ask_with_id<Q: Question>(&self, id: u64, question: Q, retry: Retry) -> Result<Q::Answer, AskError> {
        self.runtime.wait(self.client.ask_with_id(id, question, retry))
    }

    /// A number that no other client is likely to draw, for ids.
    pub fn random(&self) -> u64 {
        self.client.random()
    }
}
