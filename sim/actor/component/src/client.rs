//! Clients: workloads that send requests, as many and as fast as a scenario says.
//!
//! A [`Client`] only decides which request comes next. The driver does the rest: the rate, the limit on open requests,
//! retries, the history for oracles, and the end. Clients never give up, so an operation that never completes means
//! that the system has not converged.
//!
//! Each request is a step with the draws of [`Client::next`], so the shrinker can remove any one.

use crate::config::{Place, Settings};
use crate::requests::{Question, Reply, To};
use crate::service::{Ctx, Service};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::knobs::Knob;
use contract::plan::PlanError;
use contract::step::NextStep;
use contract::{Duration, Halt, Value, mark};
use std::fmt::Debug;
use std::sync::Arc;

/// A workload that sends one kind of request.
#[doc(alias = "Workload")]
pub trait Client: Clone + Debug + Send + Sized + 'static {
    /// Its configuration; see [`config!`](crate::config!).
    type Config: Settings + Clone + Debug;
    /// The type of its requests.
    type Question: Question;

    /// Creates a client.
    fn new(config: &Self::Config) -> Self;

    /// The next request, and its receiver.
    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Self::Question>, Self::Question);

    /// The receivers to try in turn if a request gets no reply. By default it is repeated to the same process.
    fn fallbacks(&self) -> &[To<Self::Question>] {
        &[]
    }

    /// The kind of operation in the history. A sweep checks that each kind succeeds at least once, so name requests
    /// apart that take different paths. By default all have the name of the request.
    fn action_of(question: &Self::Question) -> &'static str {
        let _ = question;
        Self::Question::ASKED
    }

    /// How the operation ended, for the history. By default every reply is [`Outcome::Ok`].
    fn outcome_of(answer: &<Self::Question as Question>::Answer) -> Outcome {
        let _ = answer;
        Outcome::Ok
    }

    /// Looks at a reply, for example to emit a fact for an oracle.
    fn answered(
        &mut self,
        id: u64,
        question: Self::Question,
        answer: <Self::Question as Question>::Answer,
        ctx: &mut Ctx<'_, Driver<Self>>,
    ) {
        let _ = (id, question, answer, ctx);
    }
}

crate::config! {
    /// The pace of a client.
    pub struct Pace {
        rate: Duration = rate(10, 1..=100_000, "requests a second from each client"),
        window: usize = count(16, 1..=1_024, "the most requests that a client has in flight"),
        retry_first: Duration = millis(250, 20..=5_000, "wait before the first retry"),
        retry_longest: Duration = millis(2_000, 100..=30_000, "longest wait between two retries"),
        requests: u32 = share(),
        client: u32 = index(),
    }
}

/// The configuration of a driven client: its own, and its pace.
#[derive(Clone, Debug)]
pub struct Driven<C> {
    own: C,
    pace: Pace,
}

impl<C: Settings> Settings for Driven<C> {
    fn knobs() -> Vec<Knob> {
        [C::knobs(), Pace::knobs()].concat()
    }
    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        Ok(Driven { own: C::read(place)?, pace: Pace::read(place)? })
    }
}

/// The service that runs a client.
#[derive(Clone, Debug)]
pub struct Driver<C: Client> {
    client: C,
    pace: Pace,
    issued: u32,
}

impl<C: Client> Driver<C> {
    fn ask(&self, id: u64, to: To<C::Question>, question: C::Question, ctx: &mut Ctx<'_, Self>) {
        let longest = self.pace.retry_longest.max(self.pace.retry_first);
        let deadline = (!self.client.fallbacks().is_empty()).then_some(longest);
        ctx.request_with_id(id, to, question, Retry { first: self.pace.retry_first, longest, deadline });
    }

    /// Sets the timer for the next request, or reports that the client is done.
    fn pause(&self, ctx: &mut Ctx<'_, Self>) {
        let next = next_step(ctx);
        let has_more = if next == NextStep::Any { self.issued < self.pace.requests } else { next != NextStep::Done };
        if !has_more {
            if ctx.open::<C::Question>() == 0 {
                ctx.mark(mark!("workload.done", client = self.pace.client));
            }
        } else if !ctx.timer_is_set(()) {
            let usual = ctx.random_between(self.pace.rate / 2, self.pace.rate + self.pace.rate / 2);
            let after = match next {
                _ if self.skips(next) => Duration::ZERO,
                // A step that is overdue waits for room in the window.
                NextStep::Listed { wait: Some(wait), .. } if !wait.is_zero() || self.has_room(ctx) => wait,
                _ => usual,
            };
            ctx.set_timer((), after);
        }
    }

    fn has_room(&self, ctx: &Ctx<'_, Self>) -> bool {
        ctx.open::<C::Question>() < self.pace.window
    }

    /// Whether the next request was removed from the list. Its timer still fires, because the fate of every later message
    /// is drawn from the chain of events that led to it.
    fn skips(&self, next: NextStep) -> bool {
        matches!(next, NextStep::Listed { id, .. } if id > u64::from(self.issued))
    }

    fn issue(&mut self, ctx: &mut Ctx<'_, Self>) {
        let id = (u64::from(self.pace.client) << 32) | u64::from(self.issued);
        self.issued += 1;
        if let Some(steps) = ctx.parts().0.steps() {
            steps.begin();
        }
        let (to, question) = self.client.next(ctx);
        let words = format!("{question:?}");
        if let Some(steps) = ctx.parts().0.steps() {
            steps.describe(&words);
            steps.end();
        }
        ctx.invoke(Op { id, action: C::action_of(&question), input: Value::from(words) });
        self.ask(id, to, question, ctx);
    }
}

fn next_step<S: Service>(ctx: &mut Ctx<'_, S>) -> NextStep {
    ctx.parts().0.steps().map_or(NextStep::Any, |steps| steps.next_step())
}

impl<C: Client> Service for Driver<C> {
    type Config = Driven<C::Config>;
    type Heard = Reply<C::Question>;
    type Timer = ();
    const IS_CLIENT_DRIVER: bool = true;

    fn boot(config: &Arc<Self::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let driver = Driver { client: C::new(&config.own), pace: config.pace.clone(), issued: 0 };
        driver.pause(ctx);
        Ok(driver)
    }

    fn hear(&mut self, answer: Reply<C::Question>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Reply { id, question, to, answer, .. } = answer;
        let Some(answer) = answer else {
            let all = self.client.fallbacks();
            let next = all.iter().skip_while(|other| **other != to).nth(1).or(all.first());
            self.ask(id, next.copied().unwrap_or(to), question, ctx);
            return Ok(());
        };
        ctx.complete(Done { id, outcome: C::outcome_of(&answer), output: Value::from(format!("{:?}", Some(&answer))) });
        self.client.answered(id, question, answer, ctx);
        self.pause(ctx);
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.skips(next_step(ctx)) {
            self.issued += 1;
        } else if self.has_room(ctx) {
            self.issue(ctx);
        }
        self.pause(ctx);
        Ok(())
    }
}
