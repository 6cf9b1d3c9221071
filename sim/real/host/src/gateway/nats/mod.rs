//! A work queue on NATS JetStream: numbered tasks in batches, results by batch and number.
//!
//! Two streams, `NAME-work` (a task is gone once it is acknowledged) and `NAME-results`. A batch is a header among
//! the results and a consumer of its own; whoever sees the consumer may take tasks. A subject holds one message, so
//! that a task posted twice is there once, and the later of two equal results replaces the earlier. A task whose
//! holder is silent for [`ACK_WAIT`] goes to somebody else. While the server is unavailable, calls fail with the
//! cause and can be repeated. Needs a server of version 2.9 or later; key-value buckets are not used.

mod address;
mod link;
mod streams;
mod task;
mod verifier;

pub use task::Task;

use address::Address;
use async_nats::Error;
use async_nats::jetstream::consumer::{AckPolicy, pull};
use async_nats::jetstream::context::{ConsumerInfoError, ConsumerInfoErrorKind};
use async_nats::jetstream::message::{PublishMessage, StreamMessage};
use futures_util::{StreamExt, TryStreamExt};
use link::{Link, Session};
use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use streams::{Streams, first, last};
use task::Finished;
use tokio::runtime::Runtime;

/// A task whose holder was not heard of for so long is handed out again.
pub const ACK_WAIT: Duration = Duration::from_secs(15);
/// So often at most does the server hand out a task. Holders are to give up a task long before.
pub const DELIVERIES_MAX: i64 = 20;
/// The name of the streams and the first part of all subjects, where the URL names none.
pub const NAME: &str = "stormproof";

/// Tasks of a batch that may be held at once.
const HELD_MAX: i64 = 65_536;
/// A batch that nobody touches for so long goes, with its tasks and results.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(7 * 24 * 3_600);
/// The timeout of a connection attempt or a call.
const CALL_MAX: Duration = Duration::from_secs(5);

/// A connection, with its runtime.
pub struct Queue {
    runtime: Runtime,
    link: Arc<Link>,
    warnings: Vec<String>,
    /// Results that the server has not taken yet. There is at most one for each task that was held.
    unposted: Mutex<Vec<Finished>>,
}

/// A result in the queue.
pub struct Posted {
    /// Its place in the stream.
    pub sequence: u64,
    /// The number of its task.
    pub number: u64,
    /// The payload.
    pub body: Vec<u8>,
}

impl Queue {
    /// Connects to `nats://[USER:PASSWORD@]HOST:PORT[,...][/NAME][?OPTIONS]`, or `tls://`, and makes the two streams if they are
    /// not there. The options are those of [`access`](super::access), and `tls_first=true`.
    pub fn connect(url: &str) -> Result<Queue, String> {
        let link = Arc::new(Link::new(Address::parse(url)?));
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.map_err(|error| format!("cannot start the queue's thread: {error}"))?;
        let warnings = runtime.block_on(link.session())?.streams.warnings();
        Ok(Queue { runtime, link, warnings, unposted: Mutex::default() })
    }

    /// The settings of existing streams that the operator should change.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Bytes that a body may have.
    pub fn room(&self) -> usize {
        self.link.room()
    }

    /// Begins a batch, or goes on with it; returns the sequence of the last result there is, of any batch. Streams
    /// are made anew where they are gone: a server of version 2.9 that is killed may have lost them.
    pub fn open(&self, batch: &str, header: &str) -> Result<u64, String> {
        let tasks = self.work_subject(batch, "*");
        let config = pull::Config {
            durable_name: Some(batch.to_owned()),
            filter_subject: tasks.clone(),
            ack_policy: AckPolicy::Explicit,
            ack_wait: ACK_WAIT,
            max_deliver: DELIVERIES_MAX,
            max_ack_pending: HELD_MAX,
            inactive_threshold: FORGOTTEN_AFTER,
            ..pull::Config::default()
        };
        self.call(async |session| {
            let Streams { work, results, .. } = Streams::open(&session.context, &self.link.address.name).await?;
            // The header first: whoever sees the consumer looks for it.
            let message = PublishMessage::build().payload(header.to_owned().into());
            self.publish(session, batch, self.header_subject(batch), message).await?;
            let consumer = work.create_consumer(config.clone()).await?;
            let info = consumer.cached_info();
            if info.num_pending == 0 && info.num_ack_pending == 0 && first(&work, &tasks, 0).await?.is_some() {
                // A server that was killed may remember deliveries of tasks that it has lost. What is posted anew takes
                // their places in the stream, and a consumer that believes to be past them never hands it out.
                work.delete_consumer(batch).await?;
                work.create_consumer(config).await?;
            }
            Ok(results.cached_info().state.last_sequence)
        })
    }

    /// Ends a batch. Its tasks go; its results only if nobody wants them any more.
    pub fn close(&self, batch: &str, keep_results: bool) -> Result<(), String> {
        self.call(async |Session { streams, .. }| {
            // The consumer first: nobody takes a task of a batch that is going.
            let gone = streams.work.delete_consumer(batch).await;
            streams.remove(&streams.work, &self.work_subject(batch, "*")).await?;
            if !keep_results {
                streams.remove(&streams.results, &self.result_subject(batch, "*")).await?;
                streams.remove(&streams.results, &self.header_subject(batch)).await?;
            }
            Ok(gone.map(drop)?)
        })
    }

    /// The batches that are open.
    pub fn batches(&self) -> Result<Vec<String>, String> {
        let mut batches: Vec<String> =
            self.call(async |session| Ok(session.streams.work.consumer_names().try_collect().await?))?;
        batches.sort();
        // If another thread is posting them, the next call does this.
        if let Ok(mut unposted) = self.unposted.try_lock() {
            unposted.retain(|finished| batches.iter().any(|batch| batch == finished.batch()));
        }
        Ok(batches)
    }

    /// The header that [`Queue::open`] was given for the batch.
    pub fn header(&self, batch: &str) -> Result<Option<String>, String> {
        let found = self.call(async |session| last(&session.streams.results, &self.header_subject(batch)).await)?;
        Ok(found.map(|found| String::from_utf8_lossy(&found.payload).into_owned()))
    }

    /// Posts a task, unless it is there already.
    pub fn submit(&self, batch: &str, number: u64, body: &[u8]) -> Result<(), String> {
        let message = PublishMessage::build().payload(body.to_vec().into()).expected_last_subject_sequence(0);
        self.call(async |session| self.publish(session, batch, self.work_subject(batch, number), message).await)
    }

    /// Takes a task back. Whoever holds it may still complete it.
    pub fn withdraw(&self, batch: &str, number: u64) -> Result<(), String> {
        let subject = self.work_subject(batch, number);
        self.call(async |Session { streams, .. }| streams.remove(&streams.work, &subject).await)
    }

    /// The result of a task.
    pub fn result(&self, batch: &str, number: u64) -> Result<Option<Posted>, String> {
        let subject = self.result_subject(batch, number);
        Ok(self.call(async |session| last(&session.streams.results, &subject).await)?.as_ref().map(posted))
    }

    /// The first result of the batch that was posted after that place.
    pub fn next_result(&self, batch: &str, after: u64) -> Result<Option<Posted>, String> {
        let subject = self.result_subject(batch, "*");
        Ok(self.call(async |session| first(&session.streams.results, &subject, after).await)?.as_ref().map(posted))
    }

    /// Takes the result of a task out of the queue.
    pub fn discard(&self, batch: &str, number: u64) -> Result<(), String> {
        let subject = self.result_subject(batch, number);
        self.call(async |Session { streams, .. }| streams.remove(&streams.results, &subject).await)
    }

    /// Takes a task; waits for one at most so long. A batch that is not open has none.
    pub fn take(self: &Arc<Self>, batch: &str, wait: Duration) -> Result<Option<Task>, String> {
        self.post_unposted()?;
        self.call(async |session| {
            let consumer = match session.streams.work.get_consumer::<pull::Config>(batch).await {
                Err(error) if is_closed(&error) => return Ok(None),
                consumer => consumer?,
            };
            let mut messages = consumer.fetch().max_messages(1).expires(wait).messages().await?;
            // A batch that was closed ends the wait with an error.
            let message = messages.next().await.and_then(Result::ok);
            message.map(|message| Task::new(self, batch, &message)).transpose()
        })
    }

    fn post_unposted(&self) -> Result<(), String> {
        let mut unposted = lock(&self.unposted);
        while let Some(finished) = unposted.pop() {
            // Each has its turn, since an attempt also keeps its task from other holders.
            finished.post(self).inspect_err(|_| unposted.insert(0, finished))?;
        }
        Ok(())
    }

    fn call<T>(&self, requests: impl AsyncFnOnce(&Session) -> Result<T, Error>) -> Result<T, String> {
        self.runtime.block_on(self.link.call(requests))
    }

    async fn publish(&self, session: &Session, batch: &str, to: String, message: PublishMessage) -> Result<(), Error> {
        session.streams.publish(to, message, &self.result_subject(batch, "*")).await
    }

    fn work_subject(&self, batch: &str, number: impl Display) -> String {
        format!("{}.work.{batch}.{number}", self.link.address.name)
    }

    fn result_subject(&self, batch: &str, number: impl Display) -> String {
        format!("{}.result.{batch}.{number}", self.link.address.name)
    }

    fn header_subject(&self, batch: &str) -> String {
        format!("{}.batch.{batch}", self.link.address.name)
    }
}

fn is_closed(error: &Error) -> bool {
    error.downcast_ref::<ConsumerInfoError>().is_some_and(|error| error.kind() == ConsumerInfoErrorKind::NotFound)
}

/// No change to what these locks guard can be left half done.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn posted(message: &StreamMessage) -> Posted {
    Posted { sequence: message.sequence, number: number(&message.subject), body: message.payload.to_vec() }
}

/// The last part of a subject. What has none was not posted here, and no batch has so high a number.
fn number(subject: &str) -> u64 {
    subject.rsplit('.').next().and_then(|number| number.parse().ok()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_part_of_a_subject_is_the_number() {
        assert_eq!(number("stormproof.result.0123.42"), 42);
        assert_eq!(number("stormproof.batch.no"), u64::MAX);
    }
}
