//! The owner of a log: the one program that appends to it.

use super::appender::{Appender, Job};
use super::{Error, Log};
use rls::owners::Kind;
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::sync::{mpsc, oneshot};

/// Records that can wait to be sent; [`Owner::submit`] waits for a place.
const QUEUE: usize = 4_096;

/// The owner of a log. Any number of records can be on their way at a time; they are sent in batches, and appended in the
/// order in which they were submitted.
///
/// If the process that serves the log fails, the owner has another one take the log over and sends what was not
/// acknowledged again. Each record is in the log once.
#[derive(Debug)]
pub struct Owner {
    queue: mpsc::Sender<Job>,
    next: u64,
    /// The epoch in which it opened the log.
    pub(super) epoch: u64,
}

/// A record on its way: a future that returns its LSN.
#[derive(Debug)]
pub struct Submitted(oneshot::Receiver<Result<u64, Error>>);

impl Owner {
    pub(crate) async fn open(log: &Log, kind: Option<Kind>) -> Result<Owner, Error> {
        let (appender, next) = Appender::open(log, kind).await?;
        Ok(Owner::start(appender, next))
    }

    pub(crate) fn start(appender: Appender, next: u64) -> Owner {
        let (queue, jobs) = mpsc::channel(QUEUE);
        let epoch = appender.epoch;
        tokio::spawn(appender.run(jobs));
        Owner { queue, next, epoch }
    }

    /// The LSN of the next record when the log was opened. If your program keeps a state that follows from the log, read
    /// the log up to here before you append.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Appends a record; returns its LSN when the record is durable.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn append(&self, payload: impl AsRef<[u8]>) -> Result<u64, Error> {
        self.submit(payload).await.await
    }

    /// Hands a record over and returns a future for its LSN. Records are appended in the order of these calls. Dropping the
    /// future does not stop the record.
    pub async fn submit(&self, payload: impl AsRef<[u8]>) -> Submitted {
        let (done, submitted) = oneshot::channel();
        // If the task is gone, so is `done`, and the future says so.
        let _ = self.queue.send(Job { payload: payload.as_ref().into(), done }).await;
        Submitted(submitted)
    }
}

impl Future for Submitted {
    type Output = Result<u64, Error>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        // The task ends early only if the owner was replaced, or with the runtime.
        Pin::new(&mut self.0).poll(context).map(|done| done.unwrap_or(Err(Error::Replaced)))
    }
}
