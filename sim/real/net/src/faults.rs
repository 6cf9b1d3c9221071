//! Faults made on purpose in the links to other processes, so that tests can break a real network.
//!
//! All but the slow reader act where a link sends. To disturb both directions between two processes, make the fault on
//! both sides. Without a fault, a link checks one flag for each message and each write.

use crate::queue::OutQueue;
use contract::Duration;
use serde::{Deserialize, Serialize};
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, mpsc};
use tokio::time::sleep;

/// Messages that wait to be taken by the task that sends them late.
const LATE_MAX: usize = 4096;

/// A fault in the link from a local process to a process elsewhere. Chances are fractions of one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum LinkFault {
    /// Nothing arrives, not even heartbeats. Messages are lost.
    Cut,
    /// Some messages are lost.
    Lose {
        /// How many.
        chance: f64,
    },
    /// Messages wait until the fault ends, and then are sent all at once.
    Hold,
    /// Some messages are sent late, and others overtake them.
    Late {
        /// How many.
        chance: f64,
        /// How late, at least and at most.
        by: (Duration, Duration),
    },
    /// Some messages are sent a second time.
    Repeat {
        /// How many.
        chance: f64,
        /// How much later, at least and at most.
        after: (Duration, Duration),
    },
    /// Nothing arrives, but nothing closes the connection. What it has taken is lost. Later messages wait for the next
    /// connection, which opens after the fault.
    HalfOpen,
    /// The connection breaks inside a frame, once.
    Reset,
    /// Messages from the peer are read slowly, so that its buffers fill up.
    SlowReader {
        /// How much longer each message takes.
        by: Duration,
    },
}

/// The faults of one link.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    any: AtomicBool,
    active: Mutex<Vec<Active>>,
    ended: Notify,
}

#[derive(Debug)]
struct Active {
    id: u64,
    fault: LinkFault,
    /// Messages lost, held, late, repeated or read slowly, and connections broken.
    effects: u64,
    late: mpsc::Sender<(Duration, Vec<u8>)>,
}

impl Faults {
    /// Begins a fault of the link that sends `queue`. Must be called in a runtime.
    pub(crate) fn begin(queue: &Arc<OutQueue>, id: u64, fault: LinkFault) {
        let (late, messages) = mpsc::channel(LATE_MAX);
        tokio::spawn(send_late(Arc::clone(queue), messages));
        let faults = &queue.faults;
        faults.lock().push(Active { id, fault, effects: 0, late });
        faults.any.store(true, Ordering::Relaxed);
    }

    /// Ends a fault and returns how often it had an effect.
    pub(crate) fn end(&self, id: u64) -> u64 {
        let mut active = self.lock();
        let effects = active.iter().filter(|active| active.id == id).map(|active| active.effects).sum();
        active.retain(|active| active.id != id);
        self.any.store(!active.is_empty(), Ordering::Relaxed);
        drop(active);
        self.ended.notify_waiters();
        effects
    }

    /// Decides about a message. Returns whether it is to be queued now.
    pub(crate) fn pass(&self, frame: &[u8]) -> bool {
        if !self.any.load(Ordering::Relaxed) {
            return true;
        }
        self.lock().iter_mut().all(|active| active.pass(frame))
    }

    /// Whether queued messages must wait.
    pub(crate) fn hold(&self) -> bool {
        self.any.load(Ordering::Relaxed) && self.lock().iter().any(|active| active.fault == LinkFault::Hold)
    }

    /// Whether the connection breaks now.
    pub(crate) fn reset(&self) -> bool {
        self.any.load(Ordering::Relaxed)
            && self.lock().iter_mut().any(|active| {
                let breaks = active.fault == LinkFault::Reset && active.effects == 0;
                active.effects += u64::from(breaks);
                breaks
            })
    }

    /// How much longer the message takes that was just read.
    pub(crate) fn slowness(&self) -> Option<Duration> {
        if !self.any.load(Ordering::Relaxed) {
            return None;
        }
        self.lock().iter_mut().find_map(|active| match active.fault {
            LinkFault::SlowReader { by } => {
                active.effects += 1;
                Some(by)
            }
            _ => None,
        })
    }

    /// Waits while nothing can arrive. Returns whether it had to wait.
    pub(crate) async fn dead(&self) -> bool {
        let mut waited = false;
        while self.any.load(Ordering::Relaxed) {
            let ended = self.ended.notified();
            let mut dead = false;
            for active in self.lock().iter_mut().filter(|active| active.fault.is_dead()) {
                active.effects += u64::from(!waited);
                dead = true;
            }
            if !dead {
                break;
            }
            ended.await;
            waited = true;
        }
        waited
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Active>> {
        // No change of the list can stop half-way.
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LinkFault {
    fn is_dead(self) -> bool {
        matches!(self, LinkFault::Cut | LinkFault::HalfOpen)
    }
}

impl Active {
    fn pass(&mut self, frame: &[u8]) -> bool {
        let (affected, passes) = match self.fault {
            LinkFault::Cut => (true, false),
            LinkFault::Lose { chance } => (random_fraction() < chance, false),
            LinkFault::Hold => (true, true),
            LinkFault::Late { chance, by } => (random_fraction() < chance && self.send_later(by, frame), false),
            LinkFault::Repeat { chance, after } => (random_fraction() < chance && self.send_later(after, frame), true),
            LinkFault::HalfOpen | LinkFault::Reset | LinkFault::SlowReader { .. } => (false, true),
        };
        self.effects += u64::from(affected);
        !affected || passes
    }

    /// Sends the message after a wait between the two given ones. `false` if too many wait already.
    fn send_later(&self, (least, most): (Duration, Duration), frame: &[u8]) -> bool {
        let wait = least + most.saturating_sub(least).mul_f64(random_fraction());
        self.late.try_send((wait, frame.to_vec())).is_ok()
    }
}

/// A random fraction of one. Its quality does not matter, as long as processes differ.
pub(crate) fn random_fraction() -> f64 {
    // The standard library keys each hasher differently. madsim makes the keys follow from its seed.
    f64::from(RandomState::new().hash_one(()) as u32) / f64::from(u32::MAX)
}

/// Queues each message after its wait.
async fn send_late(queue: Arc<OutQueue>, mut messages: mpsc::Receiver<(Duration, Vec<u8>)>) {
    while let Some((wait, frame)) = messages.recv().await {
        let queue = Arc::clone(&queue);
        tokio::spawn(async move {
            sleep(wait).await;
            queue.push(&frame);
        });
    }
}
