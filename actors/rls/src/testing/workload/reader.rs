//! A reader: gets a log from its beginning, record by record, and waits for more.
//!
//! The first three readers stand for the [`Holder`]s of their log, and release what they have read. If nobody serves the
//! log for a while, a reader opens it, which leaves its owner in place. After a [restore](crate::history) it starts over.

use super::{Servers, identify};
use crate::history::is_restored;
use crate::message::{Action, Claim, Holder, Reply, Request};
use crate::testing::oracles::territory_log::Fact;
use component::{Backoff, Ctx, Service};
use contract::calls::Retry;
use contract::{Duration, Halt, Time, mark};
use std::sync::Arc;

/// A log's process does not store releases, so a holder repeats its last one after this long without new records.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

component::config! {
    /// Configuration of a reader.
    pub struct Config {
        index: u32 = nth(),
        servers: Servers = at("rls", "log"),
        retry: Retry = part(),
        page: u64 = count(16, 1..=1_024, "records that a reader asks for at a time"),
        slow: Duration = millis(100, 0..=60_000, "longest pause of a reader between two requests"),
    }
}

/// One reader.
#[derive(Clone, Debug)]
pub struct Reader {
    config: Arc<Config>,
    log: u32,
    /// The server that is asked, by index.
    server: usize,
    /// How often it was turned away since it last got a reply.
    refusals: usize,
    /// The next LSN.
    next: u64,
    backoff: Backoff,
    /// The last epoch that it has seen.
    epoch: Option<u64>,
    /// The reply to the last read, until the epoch shows that it belongs to the same history.
    unchecked: Option<Reply>,
    /// How far it had released the log before a restore.
    released: u64,
    /// When it last sent a release.
    released_at: Option<Time>,
}

impl Service for Reader {
    type Config = Config;
    type Heard = component::Reply<Request>;
    /// Time for the next request.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let log = config.servers.log_of(config.index);
        ctx.emit(Fact::Reading { log });
        let reader = Reader {
            config: Arc::clone(config),
            log,
            server: 0,
            refusals: 0,
            next: 1,
            backoff: Backoff::default(),
            epoch: None,
            unchecked: None,
            released: 0,
            released_at: None,
        };
        reader.read(ctx);
        Ok(reader)
    }

    fn hear(&mut self, answer: component::Reply<Request>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.backoff.observe(&answer, ctx.now());
        let component::Reply { question, answer, .. } = answer;
        match (question.action, answer) {
            (Action::Release { .. }, _) => return Ok(()),
            (_, Some(reply @ (Reply::Rows { .. } | Reply::Trimmed { .. }))) => {
                self.unchecked = Some(reply);
                self.read(ctx);
                return Ok(());
            }
            (_, Some(Reply::Status(status))) if status.epoch > 0 => self.on_epoch(status.epoch, ctx),
            (_, Some(Reply::Opened { epoch, next })) => {
                ctx.emit(Fact::Served { log: self.log, epoch, next });
                self.refusals = 0;
            }
            (_, None | Some(Reply::NotOpen | Reply::Status(_))) => {
                self.refusals += 1;
                self.server = (self.server + 1) % self.config.servers.nodes.len();
            }
            (action, answer) => panic!("a reader asked {action:?} and got {answer:?}"),
        }
        let pause = ctx.random_between(Duration::ZERO, self.config.slow);
        ctx.set_timer((), if self.refusals > 0 { pause + self.config.retry.first } else { pause });
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        // Like a tail, it keeps reading in between: on full bookies, the log may not open until it has released records.
        if self.refusals > 0 && self.refusals.is_multiple_of(4 * self.config.servers.nodes.len() + 1) {
            self.ask(Action::Open(Claim::Reader), ctx);
        } else {
            self.read(ctx);
        }
        Ok(())
    }
}

impl Reader {
    fn ask(&self, action: Action, ctx: &mut Ctx<'_, Self>) {
        ctx.request(
            self.config.servers.nodes[self.server],
            Request { log: self.log, action },
            self.backoff.retry(self.config.retry, ctx.now()),
        );
    }

    fn read(&self, ctx: &mut Ctx<'_, Self>) {
        if self.epoch.is_none() || self.unchecked.is_some() || self.must_repeat(ctx.now()) {
            return self.ask(Action::Status, ctx);
        }
        self.ask(Action::Read { from: self.next, limit: self.config.page }, ctx);
    }

    fn on_epoch(&mut self, epoch: u64, ctx: &mut Ctx<'_, Self>) {
        self.refusals = 0;
        match (self.epoch.replace(epoch), self.unchecked.take()) {
            (Some(seen), _) if is_restored(seen, epoch) => {
                ctx.mark(mark!("rls.restore_noticed", log = self.log));
                self.released = self.released.max(self.next);
                self.next = 1;
                self.released_at = None;
                ctx.emit(Fact::Reading { log: self.log });
            }
            (_, Some(Reply::Rows { from, records })) => {
                assert!(from == self.next, "an answer repeats the question");
                for record in &records {
                    ctx.emit(Fact::Shown { log: self.log, lsn: self.next, record: identify(record) });
                    self.next += 1;
                }
                self.release(ctx);
            }
            (_, Some(Reply::Trimmed { start })) => {
                let holds = self.holder().is_some() && start > self.released;
                ctx.emit(Fact::Skipped { log: self.log, start, holds });
                self.next = start;
            }
            (Some(_), None) if self.must_repeat(ctx.now()) => self.release(ctx),
            // The first epoch decides which history it reads.
            _ => ctx.emit(Fact::Reading { log: self.log }),
        }
    }

    /// Whom it stands for.
    fn holder(&self) -> Option<Holder> {
        Holder::ALL.get((self.config.index / self.config.servers.logs) as usize).copied()
    }

    /// Whether the last release is due again. It needs the current epoch, so the reader asks for the status first.
    fn must_repeat(&self, now: Time) -> bool {
        self.released_at.is_some_and(|at| now.since(at) >= REPEAT_AFTER)
    }

    fn release(&mut self, ctx: &mut Ctx<'_, Self>) {
        if let Some(holder) = self.holder() {
            self.released_at = Some(ctx.now());
            self.ask(Action::Release { holder, below: self.next, epoch: self.epoch }, ctx);
        }
    }
}
