//! A program that shares a workspace with others on its machine, as an actor: one operation at a time and one disk call
//! per turn, so that the others can run between any two calls.
//!
//! ```text
//!   Starting --directories, ticket, ledger's end, sweep--> Idle --request--> Serving --answered--> Idle
//!      | the disk refuses: retry later                       +--- time ---> Sweeping ------------> Idle
//!                                                   a lock that cannot be released: halt
//! ```
//!
//! Appends that wait together become one batch with one sync. If more are waiting than one batch takes, the
//! ledger's lock is kept for a few batches.

use crate::lock::{Limits, Locker};
use crate::message::Ask;
use crate::paths::Paths;
use crate::planted::Planted;
use crate::work::{self, Memory, Outcome, Request, Work};
use crate::{Error, Turn};
use component::shared::{Journal, Over, Pace, Stop};
use component::{Ctx, Service, To};
use contract::{Duration, Halt, mark};
use std::collections::VecDeque;
use std::sync::Arc;

component::config! {
    /// Configuration of a program.
    pub struct Config {
        paths: Paths = node(),
        limits: Limits = part(),
        queue: usize = count(64, 1..=1_024, "requests that wait at a program"),
        batch_events: usize = count(32, 1..=256, "events that are appended with one sync"),
        batches_kept: usize = count(4, 1..=64, "batches for which the ledger's lock is kept"),
        read_bytes: usize = bytes(65_536, 1_024..=1_048_576, "bytes of the ledger that are read at a time"),
        sweep_every: Duration = millis(5_000, 200..=20_000, "time between two sweeps of a program"),
        start_again: Duration = millis(200, 10..=1_000, "time before a program that could not start tries again"),
        long_turns: bool = shortcut("whether a program makes several disk calls before another one may run"),
        programs: Vec<To<Ask>> = here("program"),
        planted: Planted = planted(),
    }
}

/// The program's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The next turn of the operation.
    Turn,
    /// Time to sweep.
    Sweep,
}

/// One program.
#[derive(Clone, Debug)]
pub struct Program {
    config: Arc<Config>,
    /// Its identity as a locker, once it has started.
    locker: Option<Locker>,
    /// The current operation, and the answers that it has got so far.
    work: Option<Work>,
    /// The calls of that operation so far.
    journal: Journal,
    queue: VecDeque<Request>,
    sweep_due: bool,
    ledger: Memory,
    /// Batches written since the ledger's lock was taken.
    kept: usize,
}

impl Service for Program {
    type Config = Config;
    type Heard = Request;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!(config.queue > 0, "knobs have their least values");
        let mut program = Program {
            config: Arc::clone(config),
            locker: None,
            work: None,
            journal: Journal::default(),
            queue: VecDeque::new(),
            sweep_due: false,
            ledger: Memory::default(),
            kept: 0,
        };
        program.begin(Work::Start, ctx);
        Ok(program)
    }

    fn hear(&mut self, request: Request, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let served = self.work.iter().flat_map(Work::requests);
        let under_way = served.chain(&self.queue).any(|known| known.call.id == request.call.id);
        if self.queue.len() < self.config.queue && !under_way {
            self.queue.push_back(request);
            self.advance(ctx);
        } else if !under_way {
            ctx.mark(mark!("program.full", limit = "queue"));
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Turn => self.turn(ctx)?,
            Timer::Sweep => {
                self.sweep_due = true;
                self.advance(ctx);
            }
        }
        Ok(())
    }
}

impl Program {
    /// How many requests at the head of the queue form the next batch.
    fn batch(&self) -> usize {
        work::group(self.queue.iter().map(|request| &request.question), self.config.batch_events)
    }

    /// Starts the next operation, unless one is under way.
    fn advance(&mut self, ctx: &mut Ctx<'_, Self>) {
        if self.work.is_some() {
            return;
        }
        let batch = self.batch();
        assert!(self.ledger.held.is_none() || batch > 0, "a lock is kept for a batch that waits");
        if self.ledger.held.is_none() && std::mem::take(&mut self.sweep_due) {
            self.begin(Work::Sweep, ctx);
        } else if batch > 0 {
            self.append(batch, ctx);
        } else if let Some(request) = self.queue.pop_front() {
            self.begin(Work::Serve(request), ctx);
        }
    }

    /// Appends the events of the next `count` requests.
    fn append(&mut self, count: usize, ctx: &mut Ctx<'_, Self>) {
        let requests = self.queue.drain(..count).collect();
        self.kept = if self.ledger.held.is_some() { self.kept + 1 } else { 1 };
        // Only this program takes requests from the queue, so the next batch will still be there.
        let more = self.batch() > 0;
        self.begin(Work::Append(requests, more && self.kept < self.config.batches_kept), ctx);
    }

    fn begin(&mut self, work: Work, ctx: &mut Ctx<'_, Self>) {
        assert!(self.work.is_none(), "a program does one thing at a time");
        self.work = Some(work);
        ctx.set_timer(Timer::Turn, Duration::ZERO);
    }

    /// Runs one turn of the operation.
    fn turn(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(work) = self.work.take() else { return Ok(()) };
        let mut turn = Turn::once(ctx.parts().0, &mut self.journal, self.config.planted);
        // Until it has a ticket, a program only makes directories and files of its own.
        turn.pace = match (self.config.long_turns, self.config.programs.len() == 1 || self.locker.is_none()) {
            (false, _) => Pace::OneCall,
            (true, true) => Pace::Alone,
            (true, false) => Pace::OneChange,
        };
        let step = work::run(&mut turn, &self.config, self.locker.as_ref(), &self.ledger, &work);
        if !matches!(step, Err(Stop::Over(_))) {
            self.journal.clear();
        }
        match step {
            Ok(outcome) => self.end(work, outcome, ctx),
            Err(Stop::Over(Over(after))) => {
                self.work = Some(work);
                ctx.set_timer(Timer::Turn, after);
            }
            // The process holds a lock that becomes free for others only when it ends.
            Err(Stop::Failed(error @ (Error::Stuck(_) | Error::Unsafe(_)))) => {
                return Err(Halt::new(error.to_string()));
            }
            Err(Stop::Failed(error)) if self.locker.is_none() => {
                ctx.mark(mark!("program.not_started", why = error.to_string()));
                self.work = Some(work);
                ctx.set_timer(Timer::Turn, self.config.start_again);
            }
            Err(Stop::Failed(error)) => {
                // The client will retry.
                ctx.mark(mark!("program.refused", why = error.to_string()));
                self.advance(ctx);
            }
        }
        Ok(())
    }

    fn end(&mut self, work: Work, outcome: Outcome, ctx: &mut Ctx<'_, Self>) {
        let answers = match outcome {
            Outcome::Started(locker) => {
                self.locker = Some(*locker);
                self.sweep_due = true;
                return self.begin(Work::Open, ctx);
            }
            Outcome::Onward(memory) => {
                self.ledger = memory;
                return self.begin(work, ctx);
            }
            Outcome::Swept => {
                ctx.set_timer(Timer::Sweep, self.config.sweep_every);
                Vec::new()
            }
            Outcome::Done(memory, answers) => {
                self.ledger = memory;
                answers
            }
        };
        for (request, answer) in work.requests().iter().zip(answers) {
            request.call.reply(answer.fitted(&request.question, ctx.message_bytes_max()), ctx);
        }
        self.advance(ctx);
    }
}
