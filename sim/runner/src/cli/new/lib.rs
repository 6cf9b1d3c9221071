//! A counter that adds each amount once, whatever happens to machines, disks and links.
//!
//! - **C1** No request is added twice.
//! - **C2** A restart forgets nothing.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use stormproof::prelude::*;

/// Asks the counter to add an amount. The reply is the new sum.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Add {
    /// How much.
    pub amount: u64,
}
question!(Add => u64 = "counter.add/1");

hears! {
    /// Messages that the counter handles.
    pub enum Heard {
        /// A client asks.
        Add(Ask<Add>),
    }
}

facts! {
    /// What the counter reports about itself. The oracle below reads it.
    pub enum Fact {
        /// It has started and read its log.
        Opened { sum: u64 } = "counter.opened",
        /// It has added the amount of a request.
        Added { id: u64, sum: u64 } = "counter.added",
    }
}

defects! {
    D01 = "a restart forgets which requests were added"
}

config! {
    /// Configuration of the counter. Scenario files can set it.
    pub struct Config {
        planted: Planted = planted(),
    }
}

/// A counter with a log.
#[derive(Clone, Debug)]
pub struct Counter {
    log: Log<(u64, u64)>,
    sum: u64,
    /// The sum after each request, to answer those that are repeated.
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
        entries.into_iter().for_each(|entry| counter.apply(entry));
        if config.planted.has(Defect::D01) {
            counter.added.clear();
        }
        ctx.state(Fact::Opened { sum: counter.sum });
        Ok(counter)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Heard::Add(Ask { call, question: Add { amount } }) = heard;
        // Clients repeat a request until it is answered.
        if !self.added.contains_key(&call.id) {
            let entry = (call.id, amount);
            self.log.append(&entry, ctx)?;
            self.apply(entry);
            ctx.state(Fact::Added { id: call.id, sum: self.sum });
        }
        call.answer(self.added[&call.id], ctx);
        Ok(())
    }
}

impl Counter {
    fn apply(&mut self, (id, amount): (u64, u64)) {
        self.sum += amount;
        self.added.insert(id, self.sum);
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
pub struct Adder(AdderConfig);

impl Client for Adder {
    type Config = AdderConfig;
    type Question = Add;

    fn new(config: &AdderConfig) -> Self {
        Adder(config.clone())
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Add>, Add) {
        (self.0.counter, Add { amount: 1 + ctx.random_below(self.0.most) })
    }
}

/// Checks that the counter neither forgets nor repeats.
#[derive(Clone, Debug, Default)]
pub struct Once {
    /// Each request, with the sum after it.
    added: BTreeMap<u64, u64>,
    sum: u64,
}

impl Judge for Once {
    type Fact = Fact;
    const NAME: &'static str = "once";
    const ABOUT: &'static str = "each request is added once, and no restart forgets it";
    const INVARIANTS: &'static [&'static str] = &["C1", "C2", Violation::MARKS];

    fn see(&mut self, fact: Fact, _: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Opened { sum } if sum < self.sum => {
                let facts = format!("the sum was {}, and is {sum} after a restart", self.sum);
                return Err(Self::broken("C2", "a restart forgot requests", facts));
            }
            // It may be more: a crash can come between writing an amount and reporting it.
            Fact::Opened { sum } => self.sum = sum,
            Fact::Added { id, sum } => {
                if let Some(before) = self.added.insert(id, sum) {
                    let facts = format!("request {id} made the sum {before}, and later {sum}");
                    return Err(Self::broken("C1", "a request was added twice", facts));
                }
                self.sum = sum;
            }
        }
        Ok(())
    }
}

roles! {
    system "counter": "adds what it is asked to" { "main" => Counter }
    client "adder": "asks for random amounts" { "main" => Driver<Adder> }
}

/// Everything that scenario files can name.
pub fn registry() -> Registry {
    Registry::of(roles(), [judge::<Once>()]).with_defect(Defect::D01, Once::NAME, "scenarios/forgetful.toml")
}
