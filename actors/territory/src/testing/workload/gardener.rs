//! A gardener: wants edges to grow between random vertices, and new policies now and then. Some of those are invalid.

use crate::detour::{Detours, Managers};
use crate::graph::{Edge, hub, subgraph_of};
use crate::locator::Locator;
use crate::message::{Mandate, Mandated, Ordain};
use component::{Ctx, Reply, Service, To};
use contract::calls::Retry;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Halt, Value, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of a gardener.
    pub struct Config {
        index: u32 = nth(),
        hosts: Vec<To<Mandate>> = at("territory", "host"),
        detours: Managers = part(),
        managers: Vec<To<Ordain>> = at("manager", "manager"),
        retry: Retry = part(),
        growths: u64 = count(50, 0..=1_000_000, "edges that each gardener wants to grow"),
        grow_every: Duration = millis(300, 10..=600_000, "time between two sagas, on average"),
        ordains: u64 = count(20, 0..=100, "percentage of edges after which there is a new policy"),
        vertices: u64 = count(50, 2..=1_000_000, "vertices between which there may be edges"),
        subgraphs: u32 = count(4, 1..=10_000, "subgraphs, as the role `manager` has"),
    }
}

component::hears! {
    /// Messages that a gardener receives.
    pub enum Heard {
        /// From hosts.
        Grown(Reply<Mandate>),
        /// From managers.
        Ordained(Reply<Ordain>),
    }
}

/// A gardener.
#[derive(Clone, Debug)]
pub struct Gardener {
    config: Arc<Config>,
    done: u64,
    wants: Option<Mandate>,
    locator: Locator,
    detours: Detours,
    /// The elected manager, under 0.
    managers: Locator,
}

impl Service for Gardener {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next edge.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer_about((), config.grow_every);
        Ok(Gardener {
            config: Arc::clone(config),
            done: 0,
            wants: None,
            locator: Locator::default(),
            detours: Detours::new(&config.detours),
            managers: Locator::default(),
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if let Heard::Grown(reply) = &heard {
            self.detours.observe(reply, ctx);
        }
        match heard {
            Heard::Ordained(Reply { question, answer, .. }) => {
                if answer.flatten().is_none() {
                    self.ordain(question, ctx);
                }
            }
            Heard::Grown(Reply { question, answer, to, .. }) => match answer {
                _ if self.wants != Some(question) => {}
                Some(Mandated::TooLate(version)) if question.since.is_none() => {
                    self.locator.found(question.subgraph, &self.config.hosts, to);
                    self.wants = Some(Mandate { since: Some(version), ..question });
                    self.ask(ctx);
                }
                Some(ended @ (Mandated::Fulfilled | Mandated::Failed(_) | Mandated::TooLate(_))) => {
                    self.locator.found(question.subgraph, &self.config.hosts, to);
                    let outcome = match ended {
                        Mandated::Fulfilled => Outcome::Ok,
                        Mandated::TooLate(_) => Outcome::Unknown,
                        _ => Outcome::Failed,
                    };
                    ctx.complete(Done { id: question.id, outcome, output: Value::from("grown") });
                    self.wants = None;
                    self.done += 1;
                    if ctx.random_below(100) < self.config.ordains {
                        let synapses = ctx.random_below(6);
                        let weight = 1 + ctx.random_below(1_000);
                        self.ordain(
                            Ordain {
                                id: question.id,
                                rules: format!("{{\"synapses\": {synapses}, \"weight\": {weight}}}"),
                            },
                            ctx,
                        );
                    }
                    ctx.set_timer_about((), self.config.grow_every);
                }
                Some(Mandated::Elsewhere) | None => self.ask(ctx),
            },
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Config { index, growths, vertices, subgraphs, .. } = *self.config;
        if self.done == growths {
            ctx.mark(mark!("workload.done", client = 3_000 + index));
            return Ok(());
        }
        let [from, to] = [ctx.random(), ctx.random()].map(|random| hub(random, vertices as u32));
        let edge = Edge { from, to, weight: 1 + ctx.random_below(1_000) as u32 };
        let [subgraph, peer] = [from, to].map(|vertex| subgraph_of(vertex, subgraphs));
        let id = (u64::from(index + 1) << 44) | (self.done + 1);
        ctx.invoke(Op { id, action: "grow", input: Value::from(u64::from(from)) });
        self.wants = Some(Mandate { id, subgraph, peer, edge, since: None });
        self.ask(ctx);
        Ok(())
    }
}

impl Gardener {
    fn ask(&mut self, ctx: &mut Ctx<'_, Self>) {
        let Some(wants) = self.wants else { return };
        // A growth may take longer than a request.
        self.locator.ask_with(&mut self.detours, wants.subgraph, &self.config.hosts, wants, &self.config.retry, ctx);
    }

    fn ordain(&mut self, question: Ordain, ctx: &mut Ctx<'_, Self>) {
        self.managers.ask(0, &self.config.managers, question, &self.config.retry, ctx);
    }
}
