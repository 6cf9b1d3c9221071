//! The sweep's side of the queue: posts ranges ahead, and passes the results on in order.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "what the queue lost is posted again in time")]

use super::message::{Outcome, Range};
use super::{Keep, OUTAGE_TIMEOUT, Posted, Posting, RECOVERED};
use crate::sweep::error::Error;
use crate::sweep::{Chunk, ChunkResult, Position, Sweep, inputs};
use contract::time::Duration;
use scenario::Verdict;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Instant;

/// The most ranges posted ahead of the one that is processed next. This limits how many threads can work at once, and
/// how many results wait in memory.
const AHEAD_MAX: usize = 1_024;
/// How often the queue is asked for results.
const POLL_EVERY: Duration = Duration::from_millis(20);
/// After this long without a result, all awaited ranges are posted again; the queue ignores those it still has.
const QUIET_MAX: Duration = Duration::from_secs(15);
/// The pause between two attempts.
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// Posts chunks until there are no more, or `take` returns `false`, and then closes the sweep. Fails if the queue
/// cannot be reached, or a range cannot be run. `note` shows outages while they last.
pub fn dispatch(
    sweep: &Sweep<'_>,
    start: Position,
    posting: &Posting,
    take: impl FnMut(ChunkResult) -> bool,
    note: &dyn Fn(&str),
) -> Result<(), Error> {
    let mut dispatcher = Dispatcher {
        sweep,
        posting,
        id: posting.sweep(),
        chunks: sweep.chunks(start),
        awaited: BTreeMap::new(),
        done: BTreeMap::new(),
        next: start.chunk,
        unchanged: inputs::Known::default(),
        take,
        last: 0,
        last_activity: Instant::now(),
        outage: Outage { note, why: RefCell::default() },
    };
    let Err(stop) = dispatcher.run();
    let keep = if matches!(stop, Stop::Done) { Keep::Nothing } else { Keep::Results };
    // An error does not matter: ranges that stay in the queue only cost workers time.
    let _ = posting.queue.close(&dispatcher.id, keep);
    if let Stop::Failed(why) = stop { Err(Error::Queue(why)) } else { Ok(()) }
}

/// Why a dispatcher stops.
enum Stop {
    /// The sweep has all its results.
    Done,
    /// The sweep was interrupted and may be resumed.
    Interrupted,
    /// The queue cannot be reached, or a range cannot be run.
    Failed(String),
}

struct Dispatcher<'a, Chunks, Take> {
    sweep: &'a Sweep<'a>,
    posting: &'a Posting,
    id: String,
    chunks: Chunks,
    /// Posted ranges by number.
    awaited: BTreeMap<u64, Chunk>,
    /// Results that wait for an earlier one.
    done: BTreeMap<u64, ChunkResult>,
    /// The number of the chunk that is taken next.
    next: u64,
    /// The inputs of earlier results that have been checked.
    unchanged: inputs::Known,
    take: Take,
    /// The position in the queue of the last result that was seen.
    last: u64,
    /// When a result was last seen, or all ranges were posted.
    last_activity: Instant,
    outage: Outage<'a>,
}

/// Shows each cause of an outage once, and its end.
struct Outage<'a> {
    note: &'a dyn Fn(&str),
    why: RefCell<Option<String>>,
}

impl Outage<'_> {
    /// Takes the error of the latest call to the queue, if it had one.
    fn observe(&self, now: Option<&String>) {
        if self.why.replace(now.cloned()).as_ref() != now {
            (self.note)(&now.map_or(RECOVERED.to_owned(), |why| format!("{why}; trying again")));
        }
    }
}

impl<Chunks: Iterator<Item = Chunk>, Take: FnMut(ChunkResult) -> bool> Dispatcher<'_, Chunks, Take> {
    fn run(&mut self) -> Result<!, Stop> {
        self.with_retries(Self::open)?;
        loop {
            self.post()?;
            self.collect()?;
        }
    }

    /// Posts as many chunks as there is room for.
    fn post(&mut self) -> Result<(), Stop> {
        while self.awaited.len() + self.done.len() < AHEAD_MAX
            && let Some(chunk) = self.chunks.next()
        {
            let Chunk { number, index, .. } = chunk;
            if chunk.seeds.is_empty() || self.sweep.is_closed(index) {
                self.finish(number, index, Vec::new(), Duration::ZERO)?;
                continue;
            }
            self.awaited.insert(number, chunk);
            // An earlier sweep with the same header, which was interrupted, may have left its result.
            match self.with_retries(|this| this.posting.queue.result(&this.id, number))? {
                Some(posted) if self.is_outdated(&posted) => {
                    self.with_retries(|this| this.posting.queue.discard(&this.id, number))?;
                    self.submit(number)?;
                }
                Some(posted) => self.hand_over(&posted)?,
                None => self.submit(number)?,
            }
        }
        Ok(())
    }

    /// Whether a file has changed since the runs of an earlier sweep looked at it.
    fn is_outdated(&mut self, posted: &Posted) -> bool {
        let Some(Chunk { index, seeds, .. }) = self.awaited.get(&posted.range) else { return false };
        let read = Outcome::read(&posted.body, &self.sweep.recipes[*index].scenario, seeds);
        read.is_ok_and(|(runs, _)| runs.iter().any(|run| self.unchanged.check(run).is_err()))
    }

    fn submit(&self, number: u64) -> Result<(), Stop> {
        let Some(chunk) = self.awaited.get(&number) else { return Ok(()) };
        let body = Range::new(number, &self.sweep.recipes[chunk.index].scenario, &chunk.seeds).write();
        self.with_retries(|this| this.posting.queue.submit(&this.id, number, &body))
    }

    /// Takes the next result, or waits a little for it.
    fn collect(&mut self) -> Result<(), Stop> {
        if self.sweep.is_interrupted() {
            return Err(Stop::Interrupted);
        }
        self.withdraw()?;
        if self.awaited.is_empty() {
            return Err(Stop::Done);
        }
        let next = self.posting.queue.next_result(&self.id, self.last);
        self.outage.observe(next.as_ref().err());
        match next {
            Ok(Some(posted)) => {
                self.last = posted.place;
                self.last_activity = Instant::now();
                self.hand_over(&posted)
            }
            Ok(None) if self.last_activity.elapsed() < QUIET_MAX => {
                std::thread::sleep(POLL_EVERY);
                Ok(())
            }
            Ok(None) => {
                self.last_activity = Instant::now();
                self.restore()
            }
            Err(why) if self.last_activity.elapsed() > OUTAGE_TIMEOUT => Err(Stop::Failed(why)),
            Err(_) => {
                std::thread::sleep(RETRY_EVERY);
                self.restore()
            }
        }
    }

    fn open(&self) -> Result<u64, String> {
        self.posting.queue.open(&self.id, &self.posting.header.to_string())
    }

    /// Opens the sweep again and reposts all awaited ranges. If the queue has lost its results, it numbers new ones
    /// from the start.
    fn restore(&mut self) -> Result<(), Stop> {
        if self.with_retries(Self::open)? < self.last {
            self.last = 0;
        }
        self.awaited.keys().try_for_each(|number| self.submit(*number))
    }

    /// Withdraws posted ranges of scenarios that need no more runs.
    fn withdraw(&mut self) -> Result<(), Stop> {
        let closed = self.awaited.extract_if(.., |_, chunk| self.sweep.is_closed(chunk.index));
        for (number, chunk) in closed.collect::<Vec<_>>() {
            self.with_retries(|this| this.posting.queue.withdraw(&this.id, number))?;
            self.finish(number, chunk.index, Vec::new(), Duration::ZERO)?;
        }
        Ok(())
    }

    /// Processes a result from the queue. Ignores one that is not awaited, which is a duplicate.
    fn hand_over(&mut self, posted: &Posted) -> Result<(), Stop> {
        let number = posted.range;
        let Some(Chunk { index, seeds, first, .. }) = self.awaited.remove(&number) else { return Ok(()) };
        let scenario = &self.sweep.recipes[index].scenario;
        match Outcome::read(&posted.body, scenario, &seeds) {
            Ok((mut verdicts, wall)) => {
                verdicts.retain(|verdict| verdict.seed >= first);
                self.finish(number, index, verdicts, wall)
            }
            Err(why) => {
                // Deletes the result, so that the next attempt does not find it.
                self.posting.queue.discard(&self.id, number).map_err(Stop::Failed)?;
                let ends = seeds.first().zip(seeds.last());
                let ends = ends.map_or_default(|(first, last)| format!("{first}..{}", last.saturating_add(1)));
                Err(Stop::Failed(format!("seeds {ends} of {}: {why}", scenario.path)))
            }
        }
    }

    /// Stores a finished chunk, and passes on all that are next in order.
    fn finish(&mut self, number: u64, index: usize, verdicts: Vec<Verdict>, wall: Duration) -> Result<(), Stop> {
        let runs = Ok(verdicts.into_iter().map(Into::into).collect());
        self.done.insert(number, ChunkResult { number, index, runs, wall });
        while let Some(done) = self.done.remove(&self.next) {
            self.next += 1;
            if !(self.take)(done) {
                return Err(if self.sweep.is_interrupted() { Stop::Interrupted } else { Stop::Done });
            }
        }
        Ok(())
    }

    /// Retries for a while. Opens the sweep again before each retry, because a restarted server may have forgotten it.
    fn with_retries<T>(&self, attempt: impl Fn(&Self) -> Result<T, String>) -> Result<T, Stop> {
        let start = Instant::now();
        loop {
            let outcome = attempt(self);
            self.outage.observe(outcome.as_ref().err());
            match outcome {
                Err(_) if start.elapsed() < OUTAGE_TIMEOUT && !self.sweep.is_interrupted() => {
                    std::thread::sleep(RETRY_EVERY);
                }
                outcome => return outcome.map_err(Stop::Failed),
            }
            // If this fails, the next attempt fails too, and is reported.
            let _ = self.open();
        }
    }
}
