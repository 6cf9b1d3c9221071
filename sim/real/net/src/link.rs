//! The outgoing side: one link for each pair of a local process and a process elsewhere.
//!
//! A link connects when the first message is queued, greets, and then sends its queue. When the connection ends it
//! connects again, after an exponential backoff with jitter, as soon as a message is queued. Frames already written to a
//! connection that fails are lost, as the contract allows. A *standing* link also connects without a message, so that a
//! refusal shows while the node is idle.

use crate::address::Address;
use crate::context::Context;
use crate::dial::{Dial, Dialled, Failure};
use crate::faults::random_fraction;
use crate::gate::read_cookie;
use crate::names::Renumbering;
use crate::planted::{self, Defect};
use crate::problems::Problem;
use crate::queue::OutQueue;
use crate::stats::{Count, End, Stats};
use crate::wire::{self, FrameReader, Greeting, ReadHalf, WriteHalf};
use contract::{Duration, ProcessId};
use std::sync::Arc;
use tokio::time::{sleep, timeout};

/// Frames are written in batches of about this many bytes.
const BATCH_BYTES: usize = 64 * 1024;

/// The connection from a local process to a process elsewhere.
pub(crate) struct Link {
    pub(crate) from: ProcessId,
    pub(crate) incarnation: u32,
    pub(crate) to: ProcessId,
    pub(crate) address: Address,
    pub(crate) queue: Arc<OutQueue>,
    pub(crate) context: Arc<Context>,
}

impl Link {
    /// Sends the queue until the task is dropped.
    pub(crate) async fn run(self) {
        let from = self.from.0;
        let to = self.to.0;
        let address = &self.address;
        let names = self.context.names.get();
        let is_standing = names.is_some_and(|names| names.standing_links.contains(&(self.from, self.to)));
        let mut idle_backoff = Backoff::new(&self.context);
        let mut idle_wait = Duration::ZERO;
        let mut backoff = Backoff::new(&self.context);
        let mut failed = false;
        loop {
            if is_standing {
                let _ = timeout(idle_wait, self.queue.ready()).await;
                idle_wait = idle_backoff.next();
            } else {
                self.queue.ready().await;
            }
            self.queue.faults.dead().await;
            match self.dial().await {
                Ok(dialled) => {
                    self.context.stats.add(Count::Dialled, 1);
                    tracing::debug!(from, to, %address, "connected");
                    backoff.reset();
                    failed = false;
                    let end = self.pump(dialled).await;
                    tracing::warn!(from, to, %address, why = ?end, "connection lost");
                    self.context.stats.end(end);
                }
                // An outage that no message has waited for must not delay the next one.
                Err(_) if is_standing && self.queue.len() == 0 => continue,
                Err(end) => {
                    // Retries may go on for long, so only the first failure is worth a line.
                    if !std::mem::replace(&mut failed, true) {
                        tracing::warn!(from, to, %address, why = ?end, "cannot connect, retrying");
                    }
                    self.context.stats.add(Count::DialFailed, 1);
                    self.context.stats.end(end);
                }
            }
            sleep(backoff.next()).await;
        }
    }

    /// Connects, and records the outcome for the node's status.
    async fn dial(&self) -> Result<Dialled, End> {
        let outcome = self.handshake().await;
        let problem = outcome.as_ref().err().and_then(|failure| failure.problem);
        if self.context.problems.note((self.from, self.to), problem) {
            let peer = self.context.names.get().map(|names| names.name(self.to));
            let why = problem.map(tracing::field::debug);
            tracing::warn!(peer, address = %self.address, why, "connections keep failing: see `cluster status`");
        }
        outcome.map_err(|failure| failure.end)
    }

    async fn handshake(&self) -> Result<Dialled, Failure> {
        let Context { cluster, limits, gate, names, .. } = &*self.context;
        let greeting = Greeting { cluster: *cluster, incarnation: self.incarnation };
        let expected = self.context.security().towards(self.to);
        let names = names.get().map(Arc::as_ref);
        let dial = Dial { address: &self.address, expected, names, from: self.from, to: self.to, greeting, limits };
        let mut dialled = dial.run().await?;
        let Dialled { from, to, .. } = dialled;
        if let Some(gate) = gate.get() {
            wire::write(&mut dialled.writer, &wire::cookie(from, to, gate.cookie()), limits.write_timeout).await?;
            if !gate.admit(self.to, &read_cookie(&mut dialled.reader, to, limits).await?) {
                return Err(Problem::Identity.into());
            }
        }
        Ok(dialled)
    }

    /// Sends until the connection ends. Keeps reading while a write is blocked, since a peer that reads slowly still
    /// sends heartbeats.
    async fn pump(&self, dialled: Dialled) -> End {
        let Dialled { mut reader, mut writer, from, to, renumbering } = dialled;
        tokio::select! {
            biased;
            end = self.listen(&mut reader, to) => end,
            end = write_queue(&self.queue, &mut writer, (from, to), renumbering.as_ref(), &self.context) => end,
        }
    }

    /// Reads heartbeats until the peer closes the connection, sends anything else, or is silent for too long.
    async fn listen(&self, reader: &mut FrameReader<ReadHalf>, peer: ProcessId) -> End {
        loop {
            match wire::receive(reader, self.context.limits.idle_timeout).await {
                Ok(frame) if frame.from == peer && frame.protocol == wire::HEARTBEAT => {}
                Ok(_) => return End::Sender,
                Err(end) => return end,
            }
        }
    }
}

/// Sends what is queued, and a heartbeat at once and whenever nothing was sent for a while. Returns why it ended.
pub(crate) async fn write_queue(
    queue: &OutQueue,
    writer: &mut WriteHalf,
    (from, to): (ProcessId, ProcessId),
    renumbering: Option<&Renumbering>,
    context: &Context,
) -> End {
    let limits = &context.limits;
    let heartbeat = wire::heartbeat(from, to);
    let mut batch = heartbeat.clone();
    let mut announced = 0;
    loop {
        if queue.faults.dead().await {
            return End::System;
        }
        let reset = queue.faults.reset();
        let written = if reset { &batch[..batch.len() - 1] } else { &batch };
        match wire::write(writer, written, limits.write_timeout).await {
            Ok(()) if reset => return End::System,
            Ok(()) => {}
            Err(end) => return end,
        }
        batch.clear();
        match timeout(limits.heartbeat, queue.ready()).await {
            Ok(()) => fill_batch(&mut batch, queue, renumbering, &context.stats),
            Err(_) => batch.extend_from_slice(&heartbeat),
        }
        // Only after the batch is taken are the layouts of all its messages sure to be listed.
        for body in queue.layouts.after(announced) {
            batch.splice(..0, wire::announcement(from, to, body));
            announced += 1;
        }
    }
}

/// Messages are translated only now, because the peer may have restarted with another cluster file while they waited.
fn fill_batch(batch: &mut Vec<u8>, queue: &OutQueue, renumbering: Option<&Renumbering>, stats: &Stats) {
    let Some(renumbering) = renumbering else { return stats.add(Count::FramesSent, queue.take(batch, BATCH_BYTES)) };
    while batch.len() < BATCH_BYTES
        && let Some((bytes, ids)) = queue.pop()
    {
        let translated = renumbering.frames(&bytes, &ids);
        stats.add(if translated.is_some() { Count::FramesSent } else { Count::Unsendable }, 1);
        batch.extend(translated.unwrap_or_default());
    }
}

/// Exponential backoff. Each wait is uniform in its upper half, so that peers do not connect in step.
#[derive(Debug)]
struct Backoff {
    first: Duration,
    longest: Duration,
    next: Duration,
}

impl Backoff {
    fn new(context: &Context) -> Self {
        let Context { limits, .. } = context;
        Backoff {
            first: limits.backoff_first,
            longest: limits.backoff_longest,
            next: limits.backoff_first.min(limits.backoff_longest),
        }
    }

    fn reset(&mut self) {
        if !planted::has(Defect::EndlessBackoff) {
            self.next = self.first;
        }
    }

    fn next(&mut self) -> Duration {
        let wait = self.next;
        self.next = if planted::has(Defect::EndlessBackoff) { wait * 2 } else { (wait * 2).min(self.longest) };
        let half = wait / 2;
        half + half.mul_f64(random_fraction())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::Limits;

    #[test]
    fn waits_double_to_the_longest_and_stay_in_their_upper_half() {
        let limits = Limits::default();
        let context = Context { cluster: 1, limits, ..Context::default() };
        let mut backoff = Backoff::new(&context);
        let mut expected = limits.backoff_first;
        for _ in 0..20 {
            let wait = backoff.next();
            assert!(wait >= expected / 2 && wait <= expected, "{wait:?} of {expected:?}");
            expected = (expected * 2).min(limits.backoff_longest);
        }
        backoff.reset();
        assert!(backoff.next() <= limits.backoff_first);
    }
}
