//! Repeats `edge status` until each edge has been seen empty, then reads the whole ledger.

use super::RETRY;
use crate::message::{Locate, Rows, Scan};
use crate::testing::oracles::confirmed::Fact;
use crate::testing::workload::payload;
use component::{Ctx, Reply, Service, To};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

const POLL: Duration = Duration::from_millis(250);

component::config! {
    /// Configuration of the command.
    pub struct Config {
        buffers: Vec<To<Locate>> = at("edge", "buffer"),
        primary: To<Scan> = at("primary", "ledger"),
    }
}

component::hears! {
    /// Replies to the command.
    pub enum Heard {
        /// From an edge.
        Located(Reply<Locate>),
        /// From the primary.
        Rows(Reply<Scan>),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Empty {
    config: Arc<Config>,
    empty_edges: usize,
    /// The records read so far whose payload belongs to their id.
    intact: Vec<u64>,
}

impl Service for Empty {
    type Config = Config;
    type Heard = Heard;
    /// Time to ask again.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut command = Empty { config: Arc::clone(config), empty_edges: 0, intact: Vec::new() };
        ctx.emit(Fact::Reading {});
        command.wake((), ctx)?;
        Ok(command)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Located(Reply { answer: Some(located), .. }) if located.total() == 0 => {
                self.empty_edges += 1;
                self.wake((), ctx)?;
            }
            Heard::Located(_) => ctx.set_timer((), POLL),
            Heard::Rows(Reply { answer: Some(page), .. }) => self.on_rows(page, ctx),
            Heard::Rows(Reply { answer: None, .. }) => {}
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match self.config.buffers.get(self.empty_edges) {
            Some(&edge) => _ = ctx.request(edge, Locate(Vec::new()), RETRY),
            None => self.scan(1, ctx),
        }
        Ok(())
    }
}

impl Empty {
    fn scan(&self, from: u64, ctx: &mut Ctx<'_, Self>) {
        ctx.request(self.config.primary, Scan { from, limit: u64::MAX }, RETRY);
    }

    fn on_rows(&mut self, Rows { rows, next }: Rows, ctx: &mut Ctx<'_, Self>) {
        let intact = rows.iter().filter(|(_, record)| record.payload == payload(record.id, record.payload.len()));
        self.intact.extend(intact.map(|(_, record)| record.id));
        if let Some(from) = next {
            return self.scan(from, ctx);
        }
        ctx.emit(Fact::ReadBack { ids: std::mem::take(&mut self.intact) });
        ctx.mark(mark!("workload.done"));
    }
}
