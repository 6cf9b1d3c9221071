//! Conformance test: a `script` of requests to the service, each with the reply that it must get.
//!
//! One script serves every engine that speaks [`crate::rcs::message`]: our own replicas, simulated or on real machines,
//! and a gateway to a real etcd. It tests nothing on which these may differ: it compares revisions with each other and
//! not with fixed numbers, since an engine may use some revisions itself. A wrong reply panics with the step, the
//! expected reply and the actual one. Requests are retried, also at other members, until they are answered, so
//! replicas may crash.

mod answer;
mod question;
mod script;
#[cfg(test)]
mod tests;

use crate::rcs::members::{self, Ended, Members};
use crate::rcs::message::Ask;
use component::{Ctx, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Halt, Value, mark};
use script::{Bindings, Mismatch, Step, script};
use std::sync::Arc;

component::config! {
    /// Configuration of an examiner.
    pub struct Config {
        members: Vec<To<Ask>> = at("rcs", "member"),
        patience: Duration =
            millis(100, 10..=5_000, "time until a request is repeated if the expected state has not been reached"),
        silence: Duration = millis(3_000, 200..=60_000, "timeout before another member is asked; must exceed `poll`"),
    }
}

/// Runs the script step by step.
#[derive(Clone, Debug)]
pub struct Examiner {
    config: Arc<Config>,
    members: Members,
    script: Arc<[Step]>,
    /// The index of the current step.
    at: usize,
    bindings: Bindings,
    /// The whole run's operation in the history.
    operation: u64,
}

impl Service for Examiner {
    type Config = Config;
    type Heard = component::Reply<Ask>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let retry = Retry { first: config.patience, longest: config.silence, deadline: None };
        let asking = members::Config { members: config.members.clone(), retry, poll_patience: config.silence };
        let members = Members::new(Arc::new(asking), ctx);
        // Each incarnation uses keys of its own.
        let bindings = Bindings::new(ctx.random());
        let config = Arc::clone(config);
        let script = script().into();
        let operation = ctx.random();
        let mut examiner = Examiner { config, members, script, at: 0, bindings, operation };
        ctx.invoke(Op { id: operation, action: "examine", input: Value::from(examiner.script.len()) });
        examiner.ask(ctx);
        Ok(examiner)
    }

    fn hear(&mut self, heard: component::Reply<Ask>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(Ended { question, answer: Some(answer), .. }) = self.members.hear(heard, ctx) else { return Ok(()) };
        let step = &self.script[self.at];
        match step.check(&mut self.bindings, &answer) {
            Ok(()) => self.pass(ctx),
            Err(Mismatch::NotYet) => {
                self.members.elsewhere();
                ctx.set_timer((), self.config.patience);
            }
            Err(Mismatch::Wrong(expected)) => panic!(
                "step {} of {}, {step:?}: expected {expected}, got {answer:?} to {question:?}",
                self.at + 1,
                self.script.len(),
            ),
        }
        Ok(())
    }

    /// Repeats the current request.
    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.ask(ctx);
        Ok(())
    }
}

impl Examiner {
    fn ask(&mut self, ctx: &mut Ctx<'_, Self>) {
        let ask = self.script[self.at].ask(&mut self.bindings);
        self.members.ask(ctx.random(), ask, None, ctx);
    }

    fn pass(&mut self, ctx: &mut Ctx<'_, Self>) {
        ctx.mark(mark!("conformance.step", step = self.at, name = self.script[self.at].name));
        self.at += 1;
        if self.at < self.script.len() {
            return self.ask(ctx);
        }
        ctx.complete(Done { id: self.operation, outcome: Outcome::Ok, output: Value::from(self.at) });
        ctx.mark(mark!("workload.done", client = 0_u64));
    }
}
