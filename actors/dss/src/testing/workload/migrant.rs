//! A host that takes over a territory reads its snapshot and then the log, while the old host goes on.
//!
//! Each attempt to read a snapshot is an operation of the history.

use super::territory::Territory;
use crate::access::{self, Access, Transfer};
use crate::objects;
use crate::recovery::{Ended, Recovery};
use component::{Ctx, Service};
use consensus::rcs::message::Ask;
use contract::history::{Done, Op, Outcome};
use contract::{Duration, Halt, Time, Value, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of a migrating host.
    pub struct Config {
        index: u64 = nth(),
        access: Arc<access::Config> = part(),
        transfer: Arc<Transfer> = part(),
        reads: u64 = count(8, 0..=100_000, "times that each migrating host reads the newest snapshot"),
        replay: Duration = millis(500, 1..=60_000, "how long a migrating host replays the log, on average"),
    }
}

component::hears! {
    /// Messages that a migrating host receives.
    pub enum Heard {
        /// From the routing service.
        Service(component::Reply<Ask>),
        /// From the object store.
        Objects(component::Reply<objects::Ask>),
    }
}

/// A migrating host.
#[derive(Clone, Debug)]
pub struct Migrant {
    config: Arc<Config>,
    access: Access,
    territory: Territory,
    recovery: Recovery,
    /// When the log will have been replayed.
    replayed: Time,
    reads: u64,
    /// The id of the latest operation.
    operation: u64,
    /// Reads that have ended, including those that failed.
    attempts: u64,
}

impl Service for Migrant {
    type Config = Config;
    type Heard = Heard;
    /// Time to renew the registration, or the end of the replay.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut access = Access::new(&config.access, ctx);
        let territory = Territory::new(&format!("territory-{}", config.index), 1);
        let operation = invoke(&territory, ctx);
        let recovery = Recovery::begin(&config.transfer, territory.name(), &mut access, ctx);
        Ok(Migrant {
            config: Arc::clone(config),
            access,
            territory,
            recovery,
            replayed: Time::ZERO,
            reads: 0,
            operation,
            attempts: 0,
        })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let reply = match heard {
            Heard::Service(heard) => self.access.hear_service(heard, ctx),
            Heard::Objects(heard) => self.access.hear_objects(heard),
        };
        let Some(reply) = reply else { return Ok(()) };
        let territory = &mut self.territory;
        let ended = self.recovery.hear(reply, &mut self.access, ctx, |number, part| territory.load(number, part));
        let Some(ended) = ended else { return Ok(()) };
        let outcome = if matches!(ended, Ended::Failed) { Outcome::Failed } else { Outcome::Ok };
        match ended {
            Ended::Loaded(snapshot) => {
                assert!(territory.lsn == snapshot.lsn, "a snapshot has the log entry that its record states");
                territory.tell(true, ctx);
                self.reads += 1;
            }
            Ended::Nothing => self.reads += 1,
            Ended::Failed => {}
        }
        ctx.complete(Done { id: self.operation, outcome, output: Value::from(territory.lsn) });
        self.attempts += 1;
        self.replayed = ctx.now() + ctx.random_between(Duration::ZERO, 2 * self.config.replay);
        self.replay(ctx);
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if ctx.now() < self.replayed {
            self.replay(ctx);
            return Ok(());
        }
        self.recovery.release(&mut self.access, ctx);
        // Failed reads count here: if every snapshot is damaged, no read succeeds, and the run must still end.
        if self.attempts == self.config.reads.max(1) {
            ctx.mark(mark!("workload.done"));
        }
        if self.reads < self.config.reads {
            self.operation = invoke(&self.territory, ctx);
            self.recovery = Recovery::begin(&self.config.transfer, self.territory.name(), &mut self.access, ctx);
        }
        Ok(())
    }
}

impl Migrant {
    /// Replays the next stretch of the log.
    fn replay(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.recovery.keep(&mut self.access, ctx);
        let left = self.replayed.since(ctx.now()).max(Duration::from_millis(1));
        ctx.set_timer((), left.min(self.config.transfer.renew_every));
    }
}

/// Records the start of a read, and returns its id.
fn invoke(territory: &Territory, ctx: &mut Ctx<'_, Migrant>) -> u64 {
    // A counter would start again after a crash. The highest bit is clear in the ids of the clients.
    let id = ctx.random() | (1 << 63);
    // The oracles for registers would judge an action that is called "read".
    ctx.invoke(Op { id, action: "dss.recover", input: Value::from(territory.name()) });
    id
}
