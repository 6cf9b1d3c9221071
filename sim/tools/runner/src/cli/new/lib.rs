//! A counter that adds each amount exactly once, whatever happens to machines, disks and links.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use stormproof::actor::{Ctx, Halt, Request, Service, To, config, defects, facts, hears, request, roles};
use stormproof::general::delivery::Fact::{Received, Recovered};
use stormproof::oracle::Value;
use stormproof::storage::Log;
use stormproof::testing::Registry;
use stormproof::workload::{Client, Driver};

/// Asks the counter to add an amount. The reply is the new sum.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Add {
    /// The amount to add.
    pub amount: u64,
}
request!(Add => u64 = "counter.add/1");

hears! {
    /// Messages that the counter handles.
    pub enum Heard {
        /// A request from a client.
        Add(Request<Add>),
    }
}

facts! {
    /// Facts of the counter's own, for stories and for oracles that you add.
    pub enum Fact {
        /// The counter has added the amount of a request.
        Added { id: u64, sum: u64 } = "counter.added",
    }
}

defects! {
    D01 ForgetsRequests = "a restart forgets which requests were added"
}

config! {
    /// Configuration of the counter. Scenario files can set it.
    pub struct Config {
        planted: Planted = planted(),
    }
}

/// An entry in the counter's log. To store something else, add a variant at the end: old logs then still open.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Entry {
    /// The request with this id was added.
    Added { id: u64, amount: u64 },
}

/// A counter with a log.
#[derive(Clone, Debug)]
pub struct Counter {
    log: Log<Entry>,
    sum: u64,
    /// The sum after each request, by its id, so that a retry gets the same reply.
    added: BTreeMap<u64, u64>,
}

impl Service for Counter {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut entries = Vec::new();
        let log = Log::open("counter.log", ctx, |entry| entries.push(entry))?;
        let mut counter = Counter { log, sum: 0, added: BTreeMap::new() };
        let messages = entries.into_iter().map(|entry| counter.apply(entry).into()).collect();
        ctx.emit(Recovered { consumer: "counter".into(), messages });
        if config.planted.has(Defect::ForgetsRequests) {
            counter.added.clear();
        }
        Ok(counter)
    }

    fn hear(&mut self, message: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Heard::Add(request) = message;
        let call = request.call;
        // A client retries until it gets a reply, always with the same id.
        if !self.added.contains_key(&call.id) {
            let entry = Entry::Added { id: call.id, amount: request.body().amount };
            // The entry is durable before the reply leaves, so no crash can undo a confirmed request.
            self.log.append(&entry, ctx)?;
            self.apply(entry);
            ctx.emit(Received { consumer: "counter".into(), message: call.id.into() });
            ctx.emit(Fact::Added { id: call.id, sum: self.sum });
        }
        call.reply(self.added[&call.id], ctx);
        Ok(())
    }
}

impl Counter {
    /// Updates the state, and returns the request's id. Recovery calls this too, so it must not send or emit anything.
    fn apply(&mut self, entry: Entry) -> u64 {
        match entry {
            Entry::Added { id, amount } => {
                self.sum += amount;
                self.added.insert(id, self.sum);
                id
            }
        }
    }
}

config! {
    /// Configuration of a client.
    pub struct AdderConfig {
        counter: To<Add> = at("counter", "main"),
        most: u64 = count(100, 1..=1_000, "the largest amount"),
    }
}

/// A client that asks for random amounts.
#[derive(Clone, Debug)]
pub struct Adder {
    config: AdderConfig,
}

impl Client for Adder {
    type Config = AdderConfig;
    type Question = Add;

    fn new(config: &AdderConfig) -> Self {
        Adder { config: config.clone() }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Add>, Add) {
        (self.config.counter, Add { amount: 1 + ctx.random_below(self.config.most) })
    }

    fn message_of(id: u64, _: &Add) -> Option<Value> {
        Some(id.into())
    }
}

roles! {
    system "counter": "adds each requested amount once" { "main" => Counter }
    client "adder": "asks for random amounts" { "main" => Driver<Adder> }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    let registry = Registry::of(roles(), []);
    registry.with_defect(Defect::ForgetsRequests, "delivery", "scenarios/forgetful.toml")
}
