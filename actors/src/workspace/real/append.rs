//! Appending from many threads: concurrent calls form one batch ([`super::group`]).
//!
//! A leader keeps the lock `events` for the next leader while calls are waiting. After [`Pace::keep`] of more or less
//! constant use, the program leaves the lock alone for [`Pace::rest`], so that other processes get their turn.

use super::group::{Group, locked};
use super::session::{Session, Sessions};
use ::workspace::Error;
use ::workspace::ledger::line::{BATCH_BYTES_MAX, BATCH_EVENTS_MAX};
use ::workspace::ledger::{self, NewEvent, Tail, Unfit, batch};
use ::workspace::lock::{self, Held};
use ::workspace::snapshot::restore;
use contract::Duration;
use std::ops::Range;
use std::sync::Mutex;
use std::time::Instant;

/// How processes take turns with the ledger's lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pace {
    /// How long batches may follow each other under one lock.
    pub keep: Duration,
    /// How long the lock is then left alone, so that others find it free.
    pub rest: Duration,
}

impl Default for Pace {
    fn default() -> Self {
        Pace { keep: Duration::from_millis(50), rest: Duration::from_millis(2) }
    }
}

/// Appends for all threads of one program.
pub struct Appender {
    calls: Group<Call, Result<u64, Error>>,
    writer: Mutex<Writer>,
}

/// The events of one call. Its outcome is the number of the first.
struct Call {
    events: Vec<NewEvent>,
    bytes: usize,
}

/// State that only the leader uses.
#[derive(Default)]
struct Writer {
    session: Option<Session>,
    tail: Option<Tail>,
    held: Option<Held>,
    pace: Pace,
    /// Since when this program has used the lock without leaving it alone for long enough.
    busy_since: Option<Instant>,
    /// When it last released the lock.
    left: Option<Instant>,
}

impl Appender {
    /// Creates an appender with no waiting calls.
    pub fn new(pace: Pace) -> Appender {
        Appender { calls: Group::default(), writer: Mutex::new(Writer { pace, ..Writer::default() }) }
    }

    /// Appends `events` as one batch, all or none; returns their numbers once they are durable.
    ///
    /// # Errors
    /// When they are not acknowledged. The error says whether they may be in the ledger all the same.
    pub fn append(&self, sessions: &Sessions, events: &[NewEvent]) -> Result<Range<u64>, Error> {
        let call = Call { events: events.to_vec(), bytes: measure(events)? };
        let first = self.calls.join(call, || self.lead(sessions)).unwrap_or(Err(Error::Abandoned))?;
        Ok(first..first + events.len() as u64)
    }

    /// Appends as many of the waiting calls as fit into one batch.
    fn lead(&self, sessions: &Sessions) {
        let mut events = 0;
        let mut bytes = 0;
        let batch = self.calls.take(|call| {
            events += call.events.len();
            bytes += call.bytes;
            events <= BATCH_EVENTS_MAX && bytes <= BATCH_BYTES_MAX
        });
        let events: Vec<&NewEvent> = batch.iter().flat_map(|call| &call.job.events).collect();
        let mut next = locked(&self.writer).commit(sessions, &events);
        for call in batch {
            let first = next.clone();
            let count = call.job.events.len() as u64;
            next = next.map(|next| next + count);
            call.end(first);
        }
        let more = !self.calls.is_empty();
        locked(&self.writer).pause(more);
    }

    /// Releases the lock and closes the files.
    pub fn close(&self, sessions: &Sessions) {
        let mut writer = locked(&self.writer);
        writer.release_lock();
        let tail = writer.tail.take();
        if let Some(mut session) = writer.session.take() {
            if let Some(tail) = tail {
                // Closing a file cannot fail.
                let _ = session.run(|turn, _| Ok(ledger::forget(turn, &tail)?));
            }
            sessions.give_back(session);
        }
    }
}

impl Writer {
    /// Appends a batch under the lock; returns the number of its first event.
    fn commit(&mut self, sessions: &Sessions, events: &[&NewEvent]) -> Result<u64, Error> {
        self.take_lock(sessions)?;
        let (Some(session), Some(held)) = (&mut self.session, &self.held) else {
            unreachable!("the lock has just been taken with a session");
        };
        let known = self.tail.take();
        let appended = session.run(|turn, locker| ledger::append(turn, &locker.paths, held, known, events));
        match appended {
            Ok(appended) => {
                self.tail = Some(appended.tail);
                Ok(appended.first)
            }
            Err(error) => {
                self.release_lock();
                Err(error)
            }
        }
    }

    fn take_lock(&mut self, sessions: &Sessions) -> Result<(), Error> {
        if self.held.is_some() {
            return Ok(());
        }
        self.rest();
        let session = match &mut self.session {
            Some(session) => session,
            empty => empty.insert(sessions.take()?),
        };
        let held = session.run(|turn, locker| lock::acquire(turn, locker, ledger::DOMAIN))?;
        let usable = session.run(|turn, locker| restore::check_finished(turn, &locker.paths, held.recovered));
        self.held = Some(held);
        self.busy_since.get_or_insert_with(Instant::now);
        if usable.is_err() {
            self.release_lock();
        }
        usable
    }

    /// Releases the lock. If that fails, it becomes free when this process ends.
    fn release_lock(&mut self) {
        if let (Some(session), Some(held)) = (&mut self.session, self.held.take()) {
            let _ = session.run(|turn, locker| lock::release(turn, locker, &held));
            self.left = Some(Instant::now());
        }
        if self.session.take_if(|session| session.is_blank).is_some() {
            self.tail = None;
        }
    }

    /// After a batch: keeps the lock if calls are waiting, unless other processes have been locked out for too long.
    fn pause(&mut self, more: bool) {
        let enough = self.busy_since.is_some_and(|since| since.elapsed() >= self.pace.keep);
        if !more || enough {
            self.release_lock();
        }
    }

    /// Before taking the lock: waits for a moment if this program has used it for too long.
    fn rest(&mut self) {
        let (Some(since), Some(left)) = (self.busy_since, self.left) else { return };
        let idle = left.elapsed();
        if idle < self.pace.rest && since.elapsed() < self.pace.keep {
            return;
        }
        if idle < self.pace.rest {
            std::thread::sleep(self.pace.rest - idle);
        }
        self.busy_since = None;
    }
}

/// The maximum number of bytes that the events take in the ledger.
///
/// # Errors
/// When an event, or all of them together, cannot be written. Other calls in the batch are not affected.
fn measure(events: &[NewEvent]) -> Result<usize, Unfit> {
    /// How much longer the batch position may get, for example `[4096,4096]` instead of `[1,1]`.
    const PLACE_GROWS: usize = 6;
    let (lines, _) = batch::write(events, u64::MAX - BATCH_EVENTS_MAX as u64, i64::MAX)?;
    Ok(lines.len() + PLACE_GROWS * events.len())
}
