//! Pauses a process just before an access to shared memory, until others have completed an operation.
//!
//! A race between processes often lies between two such accesses, and needs a whole transaction of the other side in
//! between. A preemption after a random number of instructions rarely hits that place, and is over too soon.
//!
//! An *operation* is one that a client reports, or a write to a TCP connection, such as a server's reply. Each earns the
//! node a few pauses. So a program that is starting or idle gets none, and an operation is delayed only by a bounded time.

use super::Os;
use super::threads::ThreadId;
use crate::outside::Random;
use contract::report::ProcessEvent;
use contract::{Duration, Time};

/// An incarnation watches one slice in this many. The first entry stands for none.
const WATCH_ODDS: [Option<usize>; 4] = [None, Some(2), Some(4), Some(16)];
/// A pause comes before one of this many first accesses of a slice. Each access that passes costs a single step.
const DEPTHS: [usize; 4] = [8, 16, 16, 64];
const AWAITED_MAX: usize = 2;
/// The others may be waiting for a lock that the paused process holds.
const LONGEST_PAUSE: Duration = Duration::from_millis(20);
const PAUSES_PER_OPERATION: u32 = 2;
const CREDIT_MAX: u32 = 4;

pub struct Pauses {
    /// A stream of its own, so that a pause that is switched off shifts nothing else.
    pub(super) random: Random,
    /// `swarm.preempt`.
    allowed: u32,
    watch_odds: Option<usize>,
    credit: u32,
    /// A node has one pause at a time, or there might be nobody left to do the work.
    current: Option<Pause>,
}

/// A pause that begins if the running thread gets that far before its next system call.
#[derive(Clone, Copy)]
pub struct PlannedPause {
    /// The accesses that pass before it.
    pub accesses: u32,
    operations: u32,
}

struct Pause {
    thread: ThreadId,
    operations_left: u32,
    until: Time,
}

impl Pauses {
    pub(super) fn new(mut random: Random, allowed: u32) -> Pauses {
        let watch_odds = WATCH_ODDS[random.below(WATCH_ODDS.len())].filter(|_| allowed >> 1 != 0);
        Pauses { random, allowed, watch_odds, credit: 0, current: None }
    }

    /// Whether this incarnation has pauses at all.
    pub fn are_drawn(&self) -> bool {
        self.watch_odds.is_some()
    }

    pub fn are_possible(&self) -> bool {
        self.are_drawn() && self.credit > 0
    }

    /// Draws whether the next slice of a process with shared memory has a pause.
    pub fn plan(&mut self, now: Time) -> Option<PlannedPause> {
        self.current.take_if(|pause| pause.until <= now);
        if !self.random.one_in(self.watch_odds?) {
            return None;
        }
        let depth = DEPTHS[self.random.below(DEPTHS.len())];
        let accesses = self.random.below(depth) as u32;
        let operations = 1 + self.random.below(AWAITED_MAX) as u32;
        let is_allowed = self.allowed & 2 << self.random.below(31) != 0;
        (is_allowed && self.current.is_none()).then_some(PlannedPause { accesses, operations })
    }
}

impl Os {
    /// Suspends the running thread.
    #[cold]
    pub fn pause(&mut self, PlannedPause { operations, .. }: PlannedPause) {
        let thread = self.threads.current;
        let (id, program) = (self.process().id, self.process().program().to_owned());
        let awaited = if operations == 1 { "an operation".to_owned() } else { format!("{operations} operations") };
        self.outside.narrate_event(&|| {
            ProcessEvent::Preempted(format!(
                "process {id} ({program}) pauses before an access to shared memory, while others complete {awaited}"
            ))
        });
        self.pauses.credit -= 1;
        self.pauses.current =
            Some(Pause { thread, operations_left: operations, until: self.outside.now + LONGEST_PAUSE });
        self.stall(LONGEST_PAUSE);
    }

    /// Counts an operation that the running thread has completed.
    #[inline]
    pub(super) fn note_operation(&mut self) {
        let pauses = &mut self.pauses;
        pauses.credit = CREDIT_MAX.min(pauses.credit + PAUSES_PER_OPERATION);
        let Some(pause) = &mut pauses.current else { return };
        pause.operations_left -= 1;
        if let Some(Pause { thread, until, .. }) = pauses.current.take_if(|pause| pause.operations_left == 0) {
            self.threads.end_stall(thread, until);
        }
    }
}
