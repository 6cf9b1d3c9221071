//! A user's system that only reports what is done to it.

use component::metrics::{self, switch};
use contract::disk::Open;
use contract::mark;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use stormproof::actor::{Ctx, Duration, Halt, Request, Service, To, config, hears, request, roles};
use stormproof::storage::Log;
use stormproof::workload::{Client, Driver};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Put(Vec<u8>);
request!(Put => () = "store.put/1");

hears! {
    pub enum Heard {
        Put(Request<Put>),
    }
}

config! {
    pub struct Config {
        warm_up: Duration = millis(700, 1..=1_000_000, "time until it is ready"),
        shards: u64 = count(1, 1..=9, "refused above 4"),
        cache: u64 = count(1, 1..=9, "panics above 4, on stored data"),
        entry: usize = bytes(0, 0..=2 << 20, "of an entry that it logs at the start"),
        rewords: u64 = count(0, 0..=1, "1 to halt in its own words if that entry is refused"),
        files: usize = count(0, 0..=1_000, "files that it keeps open"),
        scratch: usize = bytes(0, 0..=1_000, "of a file that it deletes and writes again at each start"),
    }
}

/// Counts its starts in a file.
#[derive(Clone, Debug)]
pub struct Store;

impl Service for Store {
    type Config = Config;
    type Heard = Heard;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        if config.shards > 4 {
            return Err(Halt::new("set `shards` back to 1"));
        }
        if config.entry > 0 {
            let appended = Log::open("store.log", ctx, |_: String| {})?.append(&"x".repeat(config.entry), ctx);
            appended.map_err(|failure| if config.rewords == 1 { Halt::new("cannot log") } else { failure.into() })?;
        }
        let mut disk = ctx.disk();
        let file = disk.open("starts", Open::Create)?;
        let starts = disk.read_all(file)?.len();
        assert!(starts == 0 || config.cache <= 4, "the cache is too large");
        if disk.exists("scratch")? {
            disk.unlink("scratch")?;
        }
        disk.append_all(file, b".")?;
        if config.scratch > 0 {
            let scratch = disk.open("scratch", Open::Create)?;
            let written = disk.append(scratch, &vec![0; config.scratch])?;
            ctx.mark(mark!("store.scratch", written = written));
        }
        let mut disk = ctx.disk();
        let restored = component::operator::restored_at(&mut disk)?.is_some();
        let files = (0..config.files).filter(|_| disk.open("starts", Open::Read).is_ok()).count();
        let limit = ctx.message_bytes_max();
        ctx.mark(mark!("store.opened", starts = starts, restored = u64::from(restored), shards = config.shards));
        ctx.mark(mark!("store.limits", files = files, message_bytes = limit));
        ctx.set_timer((), config.warm_up);
        Ok(Store)
    }

    fn hear(&mut self, Heard::Put(ask): Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ask.call.reply((), ctx);
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.mark(mark!("store.warm"));
        Ok(())
    }
}

config! {
    pub struct Writer {
        store: To<Put> = at("store", "main"),
        size: usize = bytes(1, 1..=2 << 20, "of each request"),
    }
}

impl Client for Writer {
    type Config = Writer;
    type Question = Put;

    fn new(config: &Writer) -> Self {
        config.clone()
    }

    fn next(&mut self, _: &mut Ctx<'_, Driver<Self>>) -> (To<Put>, Put) {
        (self.store, Put(vec![0; self.size]))
    }
}

/// A command that takes a second.
#[derive(Clone, Debug)]
pub struct Audit;

impl Service for Audit {
    type Config = ();
    type Heard = Heard;
    type Timer = ();

    fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer((), Duration::from_secs(1));
        Ok(Audit)
    }

    fn hear(&mut self, _: Heard, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.mark(mark!("audit.passed"));
        ctx.mark(mark!("workload.done"));
        Ok(())
    }
}

/// Has only a cache for its first three seconds.
#[derive(Clone, Debug)]
pub struct Late;

impl Service for Late {
    type Config = ();
    type Heard = Heard;
    type Timer = ();

    fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.disk().open("cache.index", Open::Create)?;
        let has_data = ctx.disk().exists("data")?;
        ctx.mark(mark!("late.opened", has_data = u64::from(has_data)));
        ctx.set_timer((), Duration::from_secs(3));
        Ok(Late)
    }

    fn hear(&mut self, _: Heard, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.disk().open("data", Open::Create)?;
        Ok(())
    }
}

const METRICS: &[metrics::Role] =
    &[metrics::Role { role: "store", metrics: &[switch("store_warm", "", &["store.warm"], &[]).needed()] }];

roles! {
    system "store": "" ready METRICS, { "main" => Store }
    system "late": "" { "main" => Late }
    client "writer": "" { "main" => Driver<Writer> }
    client "audit": "" { "main" => Audit }
}
