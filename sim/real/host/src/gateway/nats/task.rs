//! A task that was taken from the queue, and its result.

use super::link::{Link, Session};
use super::{ACK_WAIT, Queue, lock, number};
use async_nats::jetstream::message::{AckKind, Acker, Message, PublishMessage};
use async_nats::{Error, Subject};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// A task that was taken. Heartbeats are sent for it until the time that [`Task::extend`] gave is over, or it is dropped.
pub struct Task {
    queue: Arc<Queue>,
    receipt: Receipt,
    /// The payload.
    pub body: Vec<u8>,
    /// How often it was handed out, this time included.
    pub delivery: u64,
    until: Arc<Mutex<Instant>>,
    heart: JoinHandle<()>,
}

/// Names one delivery of a task. It is valid on any connection.
#[derive(Clone)]
struct Receipt {
    batch: String,
    number: u64,
    reply: Option<Subject>,
}

/// The result of a task.
pub(super) struct Finished {
    receipt: Receipt,
    body: Vec<u8>,
}

impl Task {
    pub(super) fn new(queue: &Arc<Queue>, batch: &str, message: &Message) -> Result<Task, Error> {
        let delivery = u64::try_from(message.info()?.delivered).unwrap_or(1);
        let receipt =
            Receipt { batch: batch.to_owned(), number: number(&message.subject), reply: message.reply.clone() };
        let until = Arc::new(Mutex::new(Instant::now() + ACK_WAIT));
        let heart = queue.runtime.spawn(beat(Arc::clone(&queue.link), receipt.clone(), Arc::clone(&until)));
        Ok(Task { queue: Arc::clone(queue), receipt, body: message.payload.to_vec(), delivery, until, heart })
    }

    /// The holder need not call again for so long.
    pub fn extend(&self, time: Duration) {
        *lock(&self.until) = Instant::now() + time;
    }

    /// Posts the result and waits until the server has it; then takes the task out and waits until that is so.
    /// After an error, [`Queue::take`] posts the result before it takes another task.
    pub fn complete(&self, result: &[u8]) -> Result<(), String> {
        let finished = Finished { receipt: self.receipt.clone(), body: result.to_vec() };
        finished.post(&self.queue).inspect_err(|_| lock(&self.queue.unposted).push(finished))
    }

    /// Releases the task, so that another worker can take it at once.
    pub fn give_back(&self) {
        // If this fails, the server redelivers the task after `ACK_WAIT`.
        let _ = self.queue.call(async |session| {
            self.receipt.acker(session).ack_with(AckKind::Nak(None)).await?;
            Ok(session.context.client().flush().await?)
        });
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.heart.abort();
    }
}

impl Receipt {
    fn acker(&self, session: &Session) -> Acker {
        Acker::new(session.context.clone(), self.reply.clone())
    }
}

impl Finished {
    pub(super) fn batch(&self) -> &str {
        &self.receipt.batch
    }

    pub(super) fn post(&self, queue: &Queue) -> Result<(), String> {
        let Receipt { batch, number, .. } = &self.receipt;
        queue.call(async |session| {
            let acker = self.receipt.acker(session);
            // While the server refuses the result, nobody else should run the task: that would count as an attempt.
            acker.ack_with(AckKind::Progress).await?;
            let message = PublishMessage::build().payload(self.body.clone().into());
            queue.publish(session, batch, queue.result_subject(batch, number), message).await?;
            // The result is stored. The acknowledgement fails if the batch was closed meanwhile.
            let _ = acker.double_ack().await;
            Ok(())
        })
    }
}

/// Sends heartbeats for a task until the time in `until`.
async fn beat(link: Arc<Link>, receipt: Receipt, until: Arc<Mutex<Instant>>) {
    loop {
        tokio::time::sleep(ACK_WAIT / 3).await;
        if *lock(&until) < Instant::now() {
            return;
        }
        // A lost heartbeat is harmless, because the next one comes before `ACK_WAIT` ends.
        if let Ok(session) = link.session().await {
            let _ = receipt.acker(&session).ack_with(AckKind::Progress).await;
        }
    }
}
