//! A consumer of the ledger. It follows the ledger, trims what it has read, and submits old records again, as an edge
//! with a restored disk would.

use super::RETRY;
use crate::cursor::{Cursor, Follow, Followed};
use crate::message::{Record, Submit};
use crate::testing::oracles::confirmed::Fact;
use crate::testing::workload::payload;
use crate::trim::{Trim, Trimmed};
use component::{Ctx, Reply, Service, To};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

const PAGE_ROWS_MAX: u64 = 32;

component::config! {
    /// Configuration of a reader.
    pub(crate) struct Config {
        follow: To<Follow> = at("primary", "ledger"),
        trim: To<Trim> = at("primary", "ledger"),
        submit: To<Submit> = at("primary", "ledger"),
        rounds: u32 = count(20, 1..=100, "times that it reads to the end of the ledger"),
        pause: Duration = millis(1_000, 100..=3_000, "time between two rounds, on average"),
        deletes: bool = flag(true, "whether its trims delete records; otherwise they only make the ledger seal its log"),
    }
}

component::hears! {
    /// The replies of the primary.
    pub(crate) enum Heard {
        Followed(Reply<Follow>),
        Trimmed(Reply<Trim>),
        Submitted(Reply<Submit>),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Reader {
    config: Arc<Config>,
    /// The intact records so far, with their positions.
    read: Vec<(Cursor, Record)>,
    cursor: Cursor,
    rounds: u32,
}

impl Service for Reader {
    type Config = Config;
    type Heard = Heard;
    /// The timer begins the next round.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer_about((), config.pause);
        Ok(Reader { config: Arc::clone(config), read: Vec::new(), cursor: Cursor::START, rounds: 0 })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Heard::Followed(Reply { answer: Some(Followed::Rows { cursor, page, .. }), .. }) => {
                self.cursor = cursor;
                for (lsn, record) in page.rows {
                    self.cursor = self.cursor.after(lsn, &record);
                    if record.payload == payload(record.id, record.payload.len()) {
                        self.read.push((self.cursor, record));
                    }
                }
                if page.next.is_some() { self.follow(ctx) } else { self.end_round(ctx) }
            }
            // If the ledger denies the cursor without a reason, the oracle misses the later records.
            Heard::Followed(_) => self.end_round(ctx),
            Heard::Trimmed(Reply { question, answer: Some(Trimmed::Unfinished(_)), .. }) => {
                ctx.request(self.config.trim, question, RETRY);
            }
            Heard::Trimmed(_reply) => self.await_round(ctx),
            Heard::Submitted(_reply) => self.await_round(ctx),
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.emit(Fact::Following {});
        self.follow(ctx);
        Ok(())
    }
}

impl Reader {
    fn follow(&self, ctx: &mut Ctx<'_, Self>) {
        let limit = 1 + ctx.random_below(PAGE_ROWS_MAX);
        ctx.request(self.config.follow, Follow::new(self.cursor, limit), RETRY);
    }

    fn end_round(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.rounds += 1;
        ctx.emit(Fact::Followed { ids: self.read.iter().map(|(_, record)| record.id).collect() });
        if let Some((first, _)) = self.read.first() {
            let (any, record) = &self.read[ctx.random_below(self.read.len() as u64) as usize];
            let keep_from =
                if self.config.deletes { [*any, self.cursor][ctx.random_below(2) as usize] } else { *first };
            ctx.request(self.config.trim, Trim::new(keep_from), RETRY);
            ctx.request(self.config.submit, Submit(record.clone()), RETRY);
        }
        self.await_round(ctx);
    }

    fn await_round(&self, ctx: &mut Ctx<'_, Self>) {
        if ctx.open::<Trim>() + ctx.open::<Submit>() > 0 {
            return;
        }
        if self.rounds < self.config.rounds {
            ctx.set_timer_about((), self.config.pause);
        } else {
            ctx.mark(mark!("workload.done"));
        }
    }
}
