//! The process that runs a guest, and the client that gives it work.

use crate::guest::{Fact, Guest, Input, Output, Rebuilt, Start};
use component::config::{Place, Settings};
use component::{Call, Client, Ctx, Driver, Request, Service, To, config, hears, request};
use contract::knobs::Knob;
use contract::plan::PlanError;
use contract::{Addr, Duration, Halt, Message, Time};
use log::Log;
use oracles::agreement::Fact::Committed;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// Asks a node to have the request's id decided. The reply comes when that node has decided it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Propose;
request!(Propose => () = "guest.propose/1");

/// A guest's message with the number of its sender.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sent<M>(usize, M);

impl<M: Message> Message for Sent<M> {
    const NAME: &'static str = M::NAME;
}

hears! {
    /// What a replica handles.
    pub enum Heard<M: Message> {
        /// A client's proposal.
        Propose(Request<Propose>),
        /// A message of another replica.
        Sent(Sent<M>),
    }
}

config! {
    /// What does not depend on the guest's type.
    struct Own {
        tick: Duration = millis(20, 10..=100, "time between two ticks of the guest"),
        me: usize = index(),
    }
}

/// Configuration of a replica.
pub struct Config<M> {
    own: Own,
    nodes: Vec<Addr<Sent<M>>>,
}

impl<M: Message> Settings for Config<M> {
    fn knobs() -> Vec<Knob> {
        Own::knobs()
    }

    fn read(place: &Place<'_>) -> Result<Self, PlanError> {
        let nodes = component::config::Given::given("nodes", component::config::at("replica", "main"), place)?;
        Ok(Config { own: Own::read(place)?, nodes })
    }
}

/// Runs a guest. Its role must be named `replica`, and its process `main`.
pub struct Replica<G: Guest> {
    config: Arc<Config<G::Message>>,
    guest: Rebuilt<G>,
    log: Log<G::Record>,
    started: Time,
    /// How many values it has decided since the start, and which.
    decided: (u64, BTreeSet<u64>),
    waiting: BTreeMap<u64, Call<Propose>>,
}

impl<G: Guest> Replica<G> {
    fn step(&mut self, input: Input<G::Message>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        for output in self.guest.step(ctx.now().since(self.started), input) {
            match output {
                Output::Store(record) => drop(self.log.append(&record, ctx)?),
                Output::Send(to, message) => ctx.send(self.config.nodes[to], Sent(self.config.own.me, message)),
                Output::Decided(value) => {
                    self.decided.0 += 1;
                    let (log, entry) = ("guest".to_owned(), Some(format!("value {value}")));
                    ctx.emit(Committed { log, index: self.decided.0, digest: value.into(), entry });
                    ctx.emit(Fact::Decided { value });
                    self.decided.1.insert(value);
                    if let Some(call) = self.waiting.remove(&value) {
                        call.reply((), ctx);
                    }
                }
            }
        }
        Ok(())
    }
}

impl<G: Guest> Service for Replica<G> {
    type Config = Config<G::Message>;
    type Heard = Heard<G::Message>;
    type Timer = ();

    fn boot(config: &Arc<Self::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut records = Vec::new();
        let log = Log::open("guest.log", ctx, |record| records.push(record))?;
        let start = Start { me: config.own.me, nodes: config.nodes.len(), seed: ctx.random(), records };
        // Nodes that start together must not tick together.
        ctx.set_timer_about((), config.own.tick);
        ctx.emit(Fact::Started {});
        let (config, guest, started) = (Arc::clone(config), Rebuilt::new(start), ctx.now());
        Ok(Replica { config, guest, log, started, decided: Default::default(), waiting: BTreeMap::new() })
    }

    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Sent(Sent(from, message)) => self.step(Input::Message(from, message), ctx),
            Heard::Propose(Request { call, .. }) if self.decided.1.contains(&call.id) => {
                call.reply((), ctx);
                Ok(())
            }
            Heard::Propose(Request { call, .. }) => {
                ctx.emit(Fact::Proposed { value: call.id });
                self.waiting.insert(call.id, call);
                self.step(Input::Propose(call.id), ctx)
            }
        }
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.step(Input::Tick, ctx)?;
        ctx.set_timer((), self.config.own.tick);
        Ok(())
    }
}

// Derived, these two would ask the same of the guest.
impl<G: Guest> Clone for Replica<G> {
    fn clone(&self) -> Self {
        let Replica { config, guest, log, started, decided, waiting } = self;
        let (config, guest, log) = (Arc::clone(config), guest.clone(), log.clone());
        Replica { config, guest, log, started: *started, decided: decided.clone(), waiting: waiting.clone() }
    }
}

impl<G: Guest> fmt::Debug for Replica<G> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica").field("guest", &self.guest).field("decided", &self.decided.0).finish()
    }
}

config! {
    /// Proposes values to random replicas.
    pub struct Proposer {
        replicas: Vec<To<Propose>> = at("replica", "main"),
    }
}

impl Client for Proposer {
    type Config = Proposer;
    type Question = Propose;

    fn new(config: &Proposer) -> Self {
        config.clone()
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Propose>, Propose) {
        (self.replicas[ctx.random_below(self.replicas.len() as u64) as usize], Propose)
    }

    fn fallbacks(&self) -> &[To<Propose>] {
        &self.replicas
    }
}
