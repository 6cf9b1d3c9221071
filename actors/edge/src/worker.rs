//! A recovery worker: drains its node's buffer through the uplink, pass by pass.
//!
//! ```text
//!          timer, nudge                                         last page
//!   rest --------------> ask for a page ---> submit its records ----------> commit ---> rest
//!    ^                     |         ^               |
//!    +------ none ---------+         +--- next page -+
//! ```
//! A worker keeps nothing on disk. If it loses its pass, another worker takes over, and the primary drops records that
//! are delivered twice.

use crate::message::{Commit, Drain, Ended, Nudge, Page, Submit, Submitted};
use component::{Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::{Duration, Halt, mark};
use std::mem;
use std::sync::Arc;

component::config! {
    /// Configuration of a worker.
    pub struct Config {
        buffer: To<Drain> = here("buffer"),
        commit: To<Commit> = here("buffer"),
        uplink: To<Submit> = here("uplink"),
        drain_every: Duration = millis(500, 50..=5_000, "time between two passes of a worker, on average"),
        window: usize = count(32, 1..=64, "submissions of a worker in flight"),
        submit_first: Duration = millis(200, 20..=1_000, "wait before a submission is repeated"),
        submit_longest: Duration = millis(1_000, 100..=5_000, "longest wait between two repetitions of a submission"),
        submit_deadline: Duration = millis(3_000, 500..=30_000, "timeout after which a submission has failed"),
        ask_first: Duration = millis(500, 50..=2_000, "wait before a worker retries a request to the buffer"),
        ask_deadline: Duration = millis(5_000, 1_000..=30_000, "timeout after which a worker abandons its pass"),
    }
}

impl Config {
    fn submit(&self) -> Retry {
        let Config { submit_first: first, submit_longest: longest, submit_deadline, .. } = *self;
        Retry { first, longest: longest.max(first), deadline: Some(submit_deadline) }
    }

    fn ask(&self) -> Retry {
        let Config { ask_first: first, ask_deadline, .. } = *self;
        Retry { first, longest: ask_deadline.max(first), deadline: Some(ask_deadline) }
    }
}

component::hears! {
    /// Messages that the worker handles.
    pub enum Heard {
        /// The buffer needs draining now.
        Nudge(Nudge),
        /// The buffer returns a page, if there is one.
        Drained(Reply<Drain>),
        /// The uplink answers a submission.
        Submitted(Reply<Submit>),
        /// The buffer has ended the pass.
        Ended(Reply<Commit>),
    }
}

/// One recovery worker.
#[derive(Clone, Debug)]
pub struct Worker {
    config: Arc<Config>,
    /// The current page, without the records already submitted.
    page: Option<Page>,
    /// Record ids of this pass, by outcome.
    delivered: Vec<u64>,
    failed: Vec<u64>,
}

impl Service for Worker {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next pass. Set only while no pass is running.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        assert!(config.window > 0, "knobs have their least values");
        let mut worker = Worker { config: Arc::clone(config), page: None, delivered: Vec::new(), failed: Vec::new() };
        worker.rest(ctx);
        Ok(worker)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            // The worker is already draining.
            Heard::Nudge(Nudge) if !ctx.timer_is_set(()) => {}
            Heard::Nudge(Nudge) => self.wake((), ctx)?,
            Heard::Drained(Reply { answer: Some(Some(page)), .. }) => {
                self.page = Some(page);
                self.deliver(ctx);
            }
            Heard::Drained(Reply { answer: Some(None), .. }) => self.rest(ctx),
            Heard::Submitted(Reply { question: Submit(record), answer, .. }) => {
                match answer {
                    Some(Submitted::Applied(_) | Submitted::Duplicate(_)) => self.delivered.push(record.id),
                    Some(Submitted::TooLong) | None => self.failed.push(record.id),
                }
                self.deliver(ctx);
            }
            Heard::Drained(Reply { answer: None, .. }) | Heard::Ended(Reply { answer: None, .. }) => {
                // The buffer may have opened the pass; its gate will time out.
                ctx.mark(mark!("worker.gave_up"));
                self.rest(ctx);
            }
            Heard::Ended(Reply { answer, .. }) => {
                if answer == Some(Ended::Committed) {
                    ctx.mark(mark!("worker.committed"));
                }
                self.rest(ctx);
            }
        }
        assert!(ctx.open::<Submit>() <= self.config.window, "submissions stay inside the window");
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.cancel_timer(());
        ctx.request(self.config.buffer, Drain::Open, self.config.ask());
        Ok(())
    }
}

impl Worker {
    /// Forgets the last pass and sets the timer for the next one.
    fn rest(&mut self, ctx: &mut Ctx<'_, Self>) {
        assert!(ctx.open::<Submit>() == 0, "a worker rests when all of its submissions are answered");
        self.page = None;
        self.delivered = Vec::new();
        self.failed = Vec::new();
        ctx.set_timer_about((), self.config.drain_every);
    }

    /// Submits what the window allows. Once the whole page is answered, asks for the next one or commits the pass.
    fn deliver(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(page) = &mut self.page else { unreachable!("what is submitted stands on a page") };
        let in_flight = ctx.open::<Submit>();
        let more = page.records.len().min(self.config.window - in_flight);
        for record in page.records.drain(..more) {
            ctx.request(self.config.uplink, Submit(record), self.config.submit());
        }
        if in_flight + more > 0 {
            return;
        }
        let pass = page.pass;
        if let Some(from) = page.next {
            ctx.request(self.config.buffer, Drain::Turn { pass, from }, self.config.ask());
        } else {
            let delivered = mem::take(&mut self.delivered);
            let failed = mem::take(&mut self.failed);
            ctx.request(self.config.commit, Commit { pass, delivered, failed }, self.config.ask());
        }
    }
}
