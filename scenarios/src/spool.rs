//! A small durable queue that uses all of the crate `journal`, and the general oracles `durability`, `prefix` and
//! `bounded_growth`. No shipped system replaces entries in the middle of its log, so only this one tests that in a sweep.
//!
//! An entry is first written as a draft, and replaced by the real one before it is acknowledged.

use component::{Client, Ctx, Driver, Request, Service, To};
use contract::{Halt, Value, mark};
use log::{Failure, Log};
use oracles::{bounded_growth, durability, prefix};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const NAME: &str = "spool";

/// Adds an entry unless the spool is full, drops those before `from`, and asks for the next ones.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Exchange {
    entry: u64,
    from: u64,
}
component::request!(Exchange => Vec<(u64, u64)> = "spool.exchange/1");

component::config! {
    /// Configuration of a spool.
    struct Config {
        capacity: u64 = count(8, 1..=1_000, "entries that are kept for the consumer"),
        file_bytes: u64 = bytes(256, 16..=1 << 20, "size at which the log begins another file"),
    }
}

#[derive(Clone, Debug)]
struct Spool {
    config: Arc<Config>,
    log: Log<u64>,
}

impl Service for Spool {
    type Config = Config;
    type Heard = Request<Exchange>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let (mut digests, random) = (Vec::new(), ctx.random());
        let each = |_, entry: u64| digests.push(Value::from(entry));
        let log = Log::recover(("spool.log", config.file_bytes), random, &mut ctx.disk(), each)?;
        assert!(log.start() + digests.len() as u64 == log.next(), "recovery hands over each entry once");
        ctx.emit(durability::Fact::Read { log: NAME.to_owned(), from: log.start(), until: None, since: None, digests });
        ctx.emit(bounded_growth::Fact::Limited { name: NAME.to_owned(), limit: config.capacity, rest: None });
        Ok(Spool { config: Arc::clone(config), log })
    }

    fn hear(&mut self, Request { call, question }: Request<Exchange>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match self.exchange(&question, ctx) {
            Ok(entries) => call.reply(entries, ctx),
            // The client asks again.
            Err(Failure::Refused(_)) => ctx.mark(mark!("spool.refused")),
            Err(failure) => return Err(failure.into()),
        }
        Ok(())
    }
}

impl Spool {
    fn exchange(
        &mut self,
        &Exchange { entry, from }: &Exchange,
        ctx: &mut Ctx<'_, Self>,
    ) -> Result<Vec<(u64, u64)>, Failure> {
        if from > self.log.start() {
            ctx.emit(durability::Fact::Trimmed { log: NAME.to_owned(), until: from });
            self.log.cut_before(from, &mut ctx.disk())?;
        }
        if self.log.next() - self.log.start() < self.config.capacity {
            let index = self.log.append(&0, ctx)?;
            self.log.replace_from(index, &[entry], &mut ctx.disk())?;
            ctx.emit(durability::Fact::Acked { log: NAME.to_owned(), index, digest: entry.into() });
        }
        ctx.emit(bounded_growth::Fact::Measured { name: NAME.to_owned(), value: self.log.next() - self.log.start() });
        let entries = self.log.read(self.log.start(), &mut ctx.disk())?;
        for &(lsn, entry) in &entries {
            ctx.emit(prefix::Fact::Published { stream: NAME.to_owned(), lsn, digest: Some(entry.into()) });
        }
        Ok(entries)
    }
}

component::config! {
    /// Configuration of the producer and consumer.
    struct Peer {
        spool: To<Exchange> = at("spool", "spool"),
    }
}

#[derive(Clone, Debug)]
struct Consumer {
    spool: To<Exchange>,
    /// The next entry to handle; `None` before the first request.
    next: Option<u64>,
}

impl Client for Consumer {
    type Config = Peer;
    type Question = Exchange;

    fn new(config: &Peer) -> Self {
        Consumer { spool: config.spool, next: None }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Exchange>, Exchange) {
        let next = *self.next.get_or_insert_with(|| {
            ctx.emit(prefix::Fact::Subscribed { stream: NAME.to_owned(), consumer: NAME.to_owned(), from: 1 });
            1
        });
        // It confirms late, so that the spool holds several entries.
        let from = if ctx.random_below(3) == 0 { next } else { 0 };
        (self.spool, Exchange { entry: ctx.random(), from })
    }

    fn answered(&mut self, _: u64, _: Exchange, entries: Vec<(u64, u64)>, ctx: &mut Ctx<'_, Driver<Self>>) {
        for (lsn, entry) in entries {
            if Some(lsn) >= self.next {
                let (stream, consumer) = (NAME.to_owned(), NAME.to_owned());
                ctx.emit(prefix::Fact::Delivered { stream, consumer, lsn, digest: Some(entry.into()) });
                self.next = Some(lsn + 1);
            }
        }
    }
}

component::roles! {
    system "spool": "a small durable queue, which tests the log under every store" only 1 node, { "spool" => Spool }
    client "spool_client": "fills and drains the spool" only 1 node, { "client" => Driver<Consumer> }
}
