//! A counter that adds each amount once, whatever happens to machines, disks and links.
//!
//! - **C1** No request is added twice.
//! - **C2** A restart forgets nothing.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use stormproof::actor::{Ctx, Halt, Request, Service, To, config, defects, facts, hears, request, roles};
use stormproof::oracle::{Observed, Oracle, Promises, Violation, oracle};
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
    /// Facts that the counter emits for the oracle below.
    pub enum Fact {
        /// The counter has started and read its log.
        Opened { sum: u64 } = "counter.opened",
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

/// An entry in the counter's log.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Entry {
    /// The id of the request.
    id: u64,
    amount: u64,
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
        for entry in entries {
            counter.apply(entry);
        }
        if config.planted.has(Defect::ForgetsRequests) {
            counter.added.clear();
        }
        ctx.emit(Fact::Opened { sum: counter.sum });
        Ok(counter)
    }

    fn hear(&mut self, message: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Heard::Add(request) = message;
        let call = request.call;
        // A client retries until it gets a reply, always with the same id.
        if !self.added.contains_key(&call.id) {
            let entry = Entry { id: call.id, amount: request.body().amount };
            // The entry is durable before the reply leaves, so no crash can undo a confirmed request.
            self.log.append(&entry, ctx)?;
            self.apply(entry);
            ctx.emit(Fact::Added { id: call.id, sum: self.sum });
        }
        call.reply(self.added[&call.id], ctx);
        Ok(())
    }
}

impl Counter {
    /// Updates the state. Recovery calls this too, so it must not send or emit anything.
    fn apply(&mut self, entry: Entry) {
        self.sum += entry.amount;
        self.added.insert(entry.id, self.sum);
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
}

/// Checks that the counter neither forgets nor repeats.
#[derive(Clone, Debug, Default)]
pub struct Once {
    /// The sum after each request, by its id.
    added: BTreeMap<u64, u64>,
    sum: u64,
    /// The number of requests that a later addition or restart was checked against.
    checked: usize,
}

impl Oracle for Once {
    type Fact = Fact;
    const NAME: &'static str = "once";
    const ABOUT: &'static str = "each request is added once, and no restart forgets it";
    const INVARIANTS: &'static [&'static str] = &["C1", "C2", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        self.checked = self.added.len();
        match fact {
            Fact::Opened { sum } if sum < self.sum => {
                let details = format!("the sum was {}, and is {sum} after a restart", self.sum);
                return Err(Self::broken("C2", "a restart forgot requests", details));
            }
            // The sum may be higher: a crash can come between writing an entry and emitting its fact.
            Fact::Opened { sum } => self.sum = sum,
            Fact::Added { id, sum } => {
                if let Some(before) = self.added.insert(id, sum) {
                    let details = format!("request {id} made the sum {before}, and later {sum}");
                    return Err(Self::broken("C1", "a request was added twice", details));
                }
                self.sum = sum;
            }
        }
        Ok(())
    }

    fn promises(&self) -> Option<Promises> {
        let promises = Promises::new(self.added.len(), "added", self.checked, "checked later");
        Some(promises.with_advice("raise `limits.requests`"))
    }
}

roles! {
    system "counter": "adds each requested amount once" { "main" => Counter }
    client "adder": "asks for random amounts" { "main" => Driver<Adder> }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    let registry = Registry::of(roles(), [oracle::<Once>()]);
    registry.with_defect(Defect::ForgetsRequests, Once::NAME, "scenarios/forgetful.toml")
}
