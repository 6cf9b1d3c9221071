//! An operator: moves subgraphs to other territories, one after the other.

use crate::message::{Relocate, Relocated};
use component::{Backoff, Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Halt, Value, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of an operator.
    pub struct Config {
        index: u32 = nth(),
        managers: Vec<To<Relocate>> = at("manager", "manager"),
        retry: Retry = part(),
        moves: u64 = count(3, 0..=1_000, "migrations that an operator wants"),
        move_every: Duration = millis(3_000, 10..=600_000, "time between two migrations, on average"),
        territories: u32 = count(2, 1..=64, "territories, as the role `manager` has"),
        subgraphs: u32 = count(4, 1..=10_000, "subgraphs, as the role `manager` has"),
    }
}

/// An operator.
#[derive(Clone, Debug)]
pub struct Operator {
    config: Arc<Config>,
    done: u64,
    wants: Option<Relocate>,
    manager: usize,
    backoff: Backoff,
}

impl Service for Operator {
    type Config = Config;
    type Heard = Reply<Relocate>;
    /// Time for the next request.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let operator =
            Operator { config: Arc::clone(config), done: 0, wants: None, manager: 0, backoff: Backoff::default() };
        operator.rest(ctx);
        Ok(operator)
    }

    fn hear(&mut self, answer: Reply<Relocate>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.backoff.observe(&answer, ctx.now());
        match answer.answer {
            Some(reply @ (Relocated::Done | Relocated::Taken)) => {
                if self.wants.take().is_some() {
                    let outcome = if reply == Relocated::Done { Outcome::Ok } else { Outcome::Failed };
                    ctx.complete(Done { id: self.id(), outcome, output: Value::from("moved") });
                    self.done += 1;
                    self.rest(ctx);
                }
            }
            Some(Relocated::NotElected) | None => {
                self.manager += 1;
                ctx.set_timer((), Duration::from_millis(100));
            }
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Config { managers, retry, territories, subgraphs, .. } = &*self.config;
        if self.wants.is_none() {
            let subgraph = ctx.random_below(u64::from(*subgraphs)) as u32;
            let to = ctx.random_below(u64::from(*territories)) as u32;
            ctx.invoke(Op { id: self.id(), action: "relocate", input: Value::from(u64::from(subgraph)) });
            self.wants = Some(Relocate { subgraph, to });
        }
        if let Some(wants) = self.wants {
            ctx.request(managers[self.manager % managers.len()], wants, self.backoff.retry(*retry, ctx.now()));
        }
        Ok(())
    }
}

impl Operator {
    fn id(&self) -> u64 {
        (u64::from(self.config.index + 1) << 40) | (self.done + 1)
    }

    fn rest(&self, ctx: &mut Ctx<'_, Self>) {
        if self.done < self.config.moves {
            ctx.set_timer_about((), self.config.move_every);
        } else {
            ctx.mark(mark!("workload.done", client = 1_000 + self.config.index));
        }
    }
}
