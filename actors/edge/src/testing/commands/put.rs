//! `edge put`: hands in some records under new ids, and ends when the edges have confirmed them.

use super::RETRY;
use crate::message::{Ingest, Ingested, Record};
use crate::testing::oracles::confirmed::Fact;
use crate::testing::workload::payload;
use component::{Ctx, Reply, Service, To};
use contract::{Halt, Wall, mark};
use std::sync::Arc;

/// The longest payload: every setting of `record_bytes_max` admits it.
const RECORD_BYTES: u64 = 1_024;

component::config! {
    /// Configuration of the command.
    pub struct Config {
        buffers: Vec<To<Ingest>> = at("edge", "buffer"),
        records: u64 = count(16, 1..=256, "records of one run, at most"),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Put;

impl Service for Put {
    type Config = Config;
    type Heard = Reply<Ingest>;
    type Timer = !;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        // As in the client library, ids count up from a random number.
        let first = ctx.random();
        for id in (0..=ctx.random_below(config.records)).map(|nth| first.wrapping_add(nth)) {
            hand_in(id, &config.buffers, ctx);
        }
        Ok(Put)
    }

    fn hear(&mut self, reply: Reply<Ingest>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if reply.answer == Some(Ingested::Accepted) {
            ctx.emit(Fact::Confirmed { id: reply.question.0.id });
        }
        if ctx.open::<Ingest>() == 0 {
            ctx.mark(mark!("workload.done"));
        }
        Ok(())
    }
}

/// Sends a record of random length to a random edge.
pub(super) fn hand_in<S>(id: u64, buffers: &[To<Ingest>], ctx: &mut Ctx<'_, S>)
where
    S: Service<Heard = Reply<Ingest>>,
{
    let payload = payload(id, 1 + ctx.random_below(RECORD_BYTES) as usize);
    let edge = buffers[ctx.random_below(buffers.len() as u64) as usize];
    ctx.request(edge, Ingest(Record { id, taken_at: Wall::default(), payload }), RETRY);
}
