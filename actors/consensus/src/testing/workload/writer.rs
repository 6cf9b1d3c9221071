//! Writes values up to and beyond the size limits, takes leases and reads, one request at a time. It ends by reading
//! every key; a [`Reader`] does only that.

use crate::rcs::client::{self, Client, Outcome};
use crate::rcs::message::{Answer, Ask, Done, Keys, Operation, Range, Read, Refusal, Step, Transaction};
use crate::testing::oracles::revisions::Fact;
use component::{Ctx, Service};
use contract::history::{self, Op};
use contract::{Duration, Halt, Value, mark};
use std::sync::Arc;

const KEYS: u64 = 6;

component::config! {
    /// Configuration of a writer or a reader.
    pub struct Config {
        service: Arc<client::Config> = part(),
        operations: u64 = count(60, 0..=1_000, "requests of a writer before it reads all keys"),
        think: Duration = millis(400, 1..=2_000, "time between two requests, on average"),
        largest: usize = bytes(256 << 10, 1 << 10..=2 << 20, "the largest value, give or take a byte"),
    }
}

pub(crate) type Writer = Workload<true>;
pub(crate) type Reader = Workload<false>;

#[derive(Clone, Debug)]
pub(crate) struct Workload<const WRITES: bool> {
    config: Arc<Config>,
    service: Client,
    /// The operation in the history that stands for all its work.
    id: u64,
    /// Requests that have no reply yet. The last [`KEYS`] read one key each.
    left: u64,
    /// The value of the open write.
    value: u64,
    /// Whether the open read is linearizable.
    linearizable: bool,
}

impl<const WRITES: bool> Service for Workload<WRITES> {
    type Config = Config;
    type Heard = component::Reply<Ask>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let service = Client::with_backoff(Arc::clone(&config.service), ctx);
        let id = ctx.random();
        let left = KEYS + if WRITES { config.operations } else { 0 };
        ctx.invoke(Op { id, action: "verify", input: Value::from(KEYS) });
        ctx.set_timer((), Duration::ZERO);
        Ok(Workload { config: Arc::clone(config), service, id, left, value: 0, linearizable: true })
    }

    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let Some(ended) = self.service.hear(heard, ctx) else { return Ok(()) };
        if let Outcome::Answered(answer) = ended.outcome {
            ctx.emit(self.fact(answer));
            self.left -= 1;
        }
        match self.left {
            0 => {
                ctx.complete(history::Done { id: self.id, outcome: history::Outcome::Ok, output: Value::from(KEYS) });
                ctx.mark(mark!("workload.done"));
            }
            1..=KEYS => ctx.set_timer((), Duration::ZERO),
            _ => ctx.set_timer_about((), self.config.think),
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let reads_back = self.left <= KEYS;
        let key = if reads_back { self.left - 1 } else { ctx.random_below(KEYS) };
        ctx.emit(Fact::Requested { key });
        let key = format!("values/{key}").into_bytes().into();
        match if reads_back { 0 } else { ctx.random_below(8) } {
            kind @ 0..=2 => {
                self.linearizable = kind == 0;
                let read =
                    Read { keys: Keys::One(key), revision: 0, limit: 0, linearizable: self.linearizable, traced: 0 };
                self.service.read(read, ctx)
            }
            3 => self.service.write(Operation::Grant { ttl_ms: 1_000 }, 0, ctx),
            _ => {
                self.value = ctx.random() << 32 | self.draw_size(ctx);
                let then = vec![Step::Put { key, value: bytes_of(self.value).into(), lease: 0 }];
                self.service.write(Operation::Transact(Transaction { then, ..Transaction::default() }), 0, ctx)
            }
        };
        Ok(())
    }
}

impl<const WRITES: bool> Workload<WRITES> {
    /// Sizes cluster around powers of two, where the default limits are.
    fn draw_size(&self, ctx: &mut Ctx<'_, Self>) -> u64 {
        (self.config.largest as u64 >> ctx.random_below(16)).max(9) + ctx.random_below(3) - 1
    }

    fn fact(&self, answer: Answer) -> Fact {
        match answer {
            Answer::Done { done: Done::Granted { lease, .. }, .. } => Fact::Granted { lease },
            Answer::Done { revision, .. } => Fact::Written { value: self.value, revision },
            Answer::Refused(Refusal::Invalid(_)) => Fact::Refused { value: self.value },
            Answer::Range(Range { revision, .. }) if !self.linearizable => Fact::ReadLocally { revision },
            Answer::Range(range) => read_fact(&range),
            other => panic!("unexpected reply {other:?}"),
        }
    }
}

/// The fact for the result of a linearizable read of one key.
pub(super) fn read_fact(&Range { revision, ref rows, .. }: &Range) -> Fact {
    let Some(row) = rows.first() else { return Fact::Read { value: 0, modified: 0, revision } };
    let value = row.value.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    assert!(*row.value == *bytes_of(value), "a value is read as it was written");
    Fact::Read { value, modified: row.modified, revision }
}

/// Repeats `value` up to the length that its lower half gives.
pub(super) fn bytes_of(value: u64) -> Vec<u8> {
    let length = value as u32 as usize;
    let mut bytes = value.to_le_bytes().repeat(length.div_ceil(8));
    bytes.truncate(length);
    bytes
}
