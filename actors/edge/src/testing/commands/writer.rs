//! An `edge put` that follows a stream: it writes during the operator's steps, and never reads the ledger.

use super::put::hand_in;
use crate::message::Ingest;
use component::{Ctx, Reply, Service, To};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

/// Records in a burst, and the time between them, on average.
const BURST_RECORDS: u64 = 8;
const BURST_GAP: Duration = Duration::from_millis(100);

component::config! {
    /// Configuration of a writer.
    pub(crate) struct Config {
        buffers: Vec<To<Ingest>> = at("edge", "buffer"),
        records: u32 = share(),
        pause: Duration = millis(3_000, 500..=8_000, "time between two bursts, on average"),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Writer {
    config: Arc<Config>,
    sent: u32,
}

impl Service for Writer {
    type Config = Config;
    type Heard = Reply<Ingest>;
    /// Time for the next record.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer_about((), BURST_GAP);
        Ok(Writer { config: Arc::clone(config), sent: 0 })
    }

    fn hear(&mut self, _: Reply<Ingest>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.sent >= self.config.records && ctx.open::<Ingest>() == 0 {
            ctx.mark(mark!("workload.done"));
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        hand_in(ctx.random(), &self.config.buffers, ctx);
        self.sent += 1;
        if self.sent < self.config.records {
            let gap = if ctx.random_below(BURST_RECORDS) == 0 { self.config.pause } else { BURST_GAP };
            ctx.set_timer_about((), gap);
        }
        Ok(())
    }
}
