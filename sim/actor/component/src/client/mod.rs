//! Clients: workloads that send requests, as many and as fast as a scenario says.
//!
//! A [`Client`] only decides which request comes next. The driver does the rest: the rate, the limit on open requests,
//! retries, the history for oracles, and the end. A client that gives up on a request comes back with the same id, so an
//! operation that never completes means that the system has not converged.
//!
//! Each request is a step with the draws of [`Client::next`], so the shrinker can remove any one.

mod final_read;

pub use final_read::{FinalRead, WithFinalRead};

use crate::config::{Place, Settings};
use crate::delivery::Fact;
use crate::requests::{Question, Reply, To};
use crate::service::{Ctx, Service};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::knobs::Knob;
use contract::plan::PlanError;
use contract::step::NextStep;
use contract::{Duration, Halt, Time, Value, mark};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;

/// A client that has given up stays away for a second, doubled up to this many times.
const ABSENCE_DOUBLINGS: u64 = 6;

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

    /// The message that a request hands in, for the oracle `delivery`: usually its `id`. The driver reports it as sent,
    /// and as acknowledged once the outcome is [`Outcome::Ok`].
    fn message_of(id: u64, question: &Self::Question) -> Option<Value> {
        let _ = (id, question);
        None
    }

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
        number: u32 = client(),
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
    /// What the ids of its requests are counted from.
    first_id: u64,
    /// The open requests that it gives up on if they time out.
    impatient: BTreeSet<u64>,
    given_up: BTreeMap<u64, GivenUp<C::Question>>,
    is_done: bool,
}

/// A request that the client will come back with.
#[derive(Clone, Debug)]
struct GivenUp<Q: Question> {
    to: To<Q>,
    question: Q,
    until: Time,
}

/// The timers of a driver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tick {
    /// The next request is due.
    Next,
    /// It may be time to come back with a request.
    Return,
    /// The final read is repeated.
    Read,
}

impl Pace {
    fn retry(&self) -> Retry {
        Retry { first: self.retry_first, longest: self.retry_longest.max(self.retry_first), deadline: None }
    }
}

impl<C: Client> Driver<C> {
    fn ask(&self, id: u64, to: To<C::Question>, question: C::Question, ctx: &mut Ctx<'_, Self>) {
        let retry = self.pace.retry();
        let deadline = match self.impatient.contains(&id) {
            true => Some(retry.first),
            false => (!self.client.fallbacks().is_empty()).then_some(retry.longest),
        };
        ctx.forget::<C::Question>(id);
        ctx.request_with_id(id, to, question, Retry { deadline, ..retry });
    }

    /// Behaves like a caller whose timeout has passed: it ignores a late reply, and is silent for a while.
    fn give_up(&mut self, id: u64, to: To<C::Question>, question: C::Question, ctx: &mut Ctx<'_, Self>) {
        let until = ctx.now() + Duration::from_secs(1 << ctx.random_below(ABSENCE_DOUBLINGS + 1));
        self.given_up.insert(id, GivenUp { to, question, until });
        if !ctx.timer_is_set(Tick::Return) {
            ctx.set_timer(Tick::Return, self.pace.retry_first);
        }
    }

    /// The end of the faults also ends each absence, which must not use up the time for converging.
    fn come_back(&mut self, ctx: &mut Ctx<'_, Self>) {
        let (now, is_healed) = (ctx.now(), ctx.parts().0.machine().is_none_or(|machine| machine.is_healed()));
        let due = Vec::from_iter(self.given_up.extract_if(.., |_, request| is_healed || request.until <= now));
        for (id, GivenUp { to, question, .. }) in due {
            self.ask(id, to, question, ctx);
        }
        if !self.given_up.is_empty() {
            ctx.set_timer(Tick::Return, self.pace.retry_first);
        }
    }

    fn in_flight(&self, ctx: &Ctx<'_, Self>) -> usize {
        ctx.open::<C::Question>() + self.given_up.len()
    }

    /// Sets the timer for the next request, or reports that the client is done.
    fn pause(&mut self, ctx: &mut Ctx<'_, Self>) {
        let next = next_step(ctx);
        let has_more = if next == NextStep::Any { self.issued < self.pace.requests } else { next != NextStep::Done };
        if !has_more {
            if self.in_flight(ctx) == 0 {
                self.is_done = true;
                ctx.mark(mark!("workload.done", client = self.pace.client));
            }
        } else if !ctx.timer_is_set(Tick::Next) {
            let usual = ctx.random_between(self.pace.rate / 2, self.pace.rate + self.pace.rate / 2);
            let after = match next {
                _ if self.skips(next) => Duration::ZERO,
                // A step that is overdue waits for room in the window.
                NextStep::Listed { wait: Some(wait), .. } if !wait.is_zero() || self.has_room(ctx) => wait,
                _ => usual,
            };
            ctx.set_timer(Tick::Next, after);
        }
    }

    fn has_room(&self, ctx: &Ctx<'_, Self>) -> bool {
        self.in_flight(ctx) < self.pace.window
    }

    /// Whether the next request was removed from the list. Its timer still fires, because the fate of every later message
    /// is drawn from the chain of events that led to it.
    fn skips(&self, next: NextStep) -> bool {
        matches!(next, NextStep::Listed { id, .. } if id > u64::from(self.issued))
    }

    fn issue(&mut self, ctx: &mut Ctx<'_, Self>) {
        // The simulator's count of steps outlives a crash of the client.
        if let Some(steps) = ctx.parts().0.steps() {
            self.issued = steps.begin() as u32;
        }
        let id = self.first_id + u64::from(self.issued);
        self.issued += 1;
        let (to, question) = self.client.next(ctx);
        let words = format!("{question:?}");
        if let Some(steps) = ctx.parts().0.steps() {
            steps.describe(&words);
            steps.end();
        }
        ctx.invoke(Op { id, action: C::action_of(&question), input: Value::from(words) });
        if let Some(message) = C::message_of(id, &question) {
            ctx.emit(Fact::Sent { message });
        }
        if ctx.choose("client.gives_up") {
            self.impatient.insert(id);
        }
        self.ask(id, to, question, ctx);
    }
}

fn next_step<S: Service>(ctx: &mut Ctx<'_, S>) -> NextStep {
    ctx.parts().0.steps().map_or(NextStep::Any, |steps| steps.next_step())
}

impl<C: Client> Service for Driver<C> {
    type Config = Driven<C::Config>;
    type Heard = Reply<C::Question>;
    type Timer = Tick;
    const IS_CLIENT_DRIVER: bool = true;

    fn boot(config: &Arc<Self::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        // Where nothing counts the steps, chance keeps the ids of two incarnations apart.
        let start = if ctx.parts().0.steps().is_some() { 0 } else { ctx.random_below(1 << 31) };
        let mut driver = Driver {
            client: C::new(&config.own),
            pace: config.pace.clone(),
            issued: 0,
            first_id: u64::from(config.pace.number) << 32 | start,
            impatient: BTreeSet::new(),
            given_up: BTreeMap::new(),
            is_done: false,
        };
        driver.pause(ctx);
        Ok(driver)
    }

    fn hear(&mut self, answer: Reply<C::Question>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Reply { id, question, to, answer, .. } = answer;
        let is_impatient = self.impatient.remove(&id);
        let Some(answer) = answer else {
            let all = self.client.fallbacks();
            let next = all.iter().skip_while(|other| **other != to).nth(1).or(all.first()).copied().unwrap_or(to);
            if is_impatient {
                self.give_up(id, next, question, ctx);
            } else {
                self.ask(id, next, question, ctx);
            }
            return Ok(());
        };
        let outcome = C::outcome_of(&answer);
        ctx.complete(Done { id, outcome, output: Value::from(format!("{:?}", Some(&answer))) });
        if let Some(message) = C::message_of(id, &question).filter(|_| outcome == Outcome::Ok) {
            ctx.emit(Fact::Acked { message });
        }
        self.client.answered(id, question, answer, ctx);
        self.pause(ctx);
        Ok(())
    }

    fn wake(&mut self, tick: Tick, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if tick == Tick::Return {
            self.come_back(ctx);
            return Ok(());
        }
        if self.skips(next_step(ctx)) {
            self.issued += 1;
        } else if self.has_room(ctx) {
            self.issue(ctx);
        }
        self.pause(ctx);
        Ok(())
    }
}
