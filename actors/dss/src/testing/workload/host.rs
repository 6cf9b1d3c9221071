//! The host of a territory. It keeps nothing on its disk: everything is in the snapshot store and in the log.
//!
//! ```text
//!            snapshot loaded             log replayed               a snapshot was asked for
//!   Recovering -----------> Following ----------------> Idle, or Saving ---------> Following ...
//!       ^                      |                                   |
//!       +--- log trimmed ------+                                   +--- committed: answers those who asked before
//! ```

use super::log::Follow;
use super::territory::{Capture, Territory};
use crate::access::{self, Access, Reply, Transfer};
use crate::objects;
use crate::recovery::{self, Recovery};
use crate::upload::{self, Upload};
use component::{Call, Ctx, Service, To};
use consensus::rcs::message::Ask;
use contract::calls::Retry;
use contract::{Duration, Halt, mark};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Asks a host for a snapshot. The reply is the log entry up to which the territory is now covered.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Take;
component::request!(Take => u64 = "dss.take/1");

component::config! {
    /// Configuration of a host.
    pub struct Config {
        index: u64 = index(),
        territories: u64 = count(2, 1..=1_000, "territories; if there are more hosts, some share one"),
        access: Arc<access::Config> = part(),
        transfer: Arc<Transfer> = part(),
        log: To<Follow> = at("dss_client", "log"),
        entries: u64 = count(20, 1..=100_000, "log entries between two snapshots"),
        weights: usize = count(200, 1..=100_000, "size of a territory"),
        part_weights: usize = count(50, 1..=10_000, "size of a part of a snapshot"),
        pause: Duration = millis(200, 10..=60_000, "time until a failed upload or recovery is started over, on average"),
    }
}

component::hears! {
    /// Messages that a host receives.
    pub enum Heard {
        /// From clients.
        Take(component::Request<Take>),
        /// From the log.
        Log(component::Reply<Follow>),
        /// From the routing service.
        Service(component::Reply<Ask>),
        /// From the object store.
        Objects(component::Reply<objects::Ask>),
    }
}

/// A host.
#[derive(Clone, Debug)]
pub struct Host {
    config: Arc<Config>,
    access: Access,
    territory: Territory,
    /// Whether the state is complete up to some log entry.
    is_recovered: bool,
    phase: Phase,
    /// The calls that wait for the current snapshot, and those for the next one.
    served: Calls,
    waiting: Calls,
}

type Calls = BTreeMap<u64, Call<Take>>;

#[derive(Clone, Debug)]
enum Phase {
    Recovering(Recovery),
    /// The rest of the log is being read. After a recovery, its reader is still registered.
    Following(Option<Recovery>),
    Idle,
    Saving(Box<Upload<Capture>>),
    /// Something failed, and is started over after a while.
    Pausing,
}

impl Service for Host {
    type Config = Config;
    type Heard = Heard;
    /// The end of a pause.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut access = Access::new(&config.access, ctx);
        let name = format!("territory-{}", config.index % config.territories);
        let phase = Phase::Recovering(Recovery::begin(&config.transfer, &name, &mut access, ctx));
        let territory = Territory::new(&name, config.weights);
        let config = Arc::clone(config);
        let served = Calls::new();
        let waiting = Calls::new();
        Ok(Host { config, access, territory, is_recovered: false, phase, served, waiting })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let reply = match heard {
            Heard::Take(component::Request { call, .. }) => {
                if !self.served.contains_key(&call.id) {
                    self.waiting.insert(call.id, call);
                }
                if matches!(self.phase, Phase::Idle) {
                    self.follow(None, ctx);
                }
                return Ok(());
            }
            Heard::Log(heard) => {
                self.on_log(heard.answer.flatten(), ctx);
                return Ok(());
            }
            Heard::Service(heard) => self.access.hear_service(heard, ctx),
            Heard::Objects(heard) => self.access.hear_objects(heard),
        };
        if let Some(reply) = reply {
            self.on_reply(reply, ctx);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        assert!(matches!(self.phase, Phase::Pausing), "only a pause ends");
        if self.is_recovered {
            self.follow(None, ctx);
        } else {
            let recovery = Recovery::begin(&self.config.transfer, self.territory.name(), &mut self.access, ctx);
            self.phase = Phase::Recovering(recovery);
        }
        Ok(())
    }
}

impl Host {
    fn on_reply(&mut self, reply: Reply, ctx: &mut Ctx<'_, Self>) {
        match &mut self.phase {
            Phase::Recovering(recovery) => {
                let territory = &mut self.territory;
                let ended = recovery.hear(reply, &mut self.access, ctx, |number, part| territory.load(number, part));
                match ended {
                    None => return,
                    Some(recovery::Ended::Loaded(snapshot)) => {
                        assert!(territory.lsn == snapshot.lsn, "a snapshot has the log entry that its record states");
                        territory.tell(true, ctx);
                    }
                    Some(recovery::Ended::Nothing) => {
                        *territory = Territory::new(territory.name(), self.config.weights);
                    }
                    Some(recovery::Ended::Failed) => return self.pause(ctx),
                }
                let recovery = recovery.clone();
                self.follow(Some(recovery), ctx);
            }
            Phase::Saving(upload) => match upload.hear(reply, &mut self.access, ctx) {
                None => {}
                Some(upload::Ended::Committed(lsn)) => {
                    for call in std::mem::take(&mut self.served).into_values() {
                        call.reply(lsn, ctx);
                    }
                    if self.waiting.is_empty() { self.phase = Phase::Idle } else { self.follow(None, ctx) }
                }
                Some(upload::Ended::GivenUp) => {
                    self.waiting.append(&mut self.served);
                    self.pause(ctx);
                }
            },
            Phase::Following(_) | Phase::Idle | Phase::Pausing => unreachable!("no store is asked"),
        }
    }

    fn pause(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.phase = Phase::Pausing;
        ctx.set_timer_about((), self.config.pause);
    }

    /// Appends to the log, and asks how far it reaches.
    fn follow(&mut self, recovery: Option<Recovery>, ctx: &mut Ctx<'_, Self>) {
        let territory = self.territory.name().to_owned();
        let from = self.territory.lsn + 1;
        let retry = Retry { deadline: None, ..self.config.access.service.retry };
        ctx.request(self.config.log, Follow { territory, from, append: self.config.entries }, retry);
        self.phase = Phase::Following(recovery);
    }

    fn on_log(&mut self, end: Option<u64>, ctx: &mut Ctx<'_, Self>) {
        let Phase::Following(recovery) = &mut self.phase else { unreachable!("only then the log is asked") };
        if let Some(recovery) = recovery {
            recovery.release(&mut self.access, ctx);
        }
        self.is_recovered = end.is_some();
        let Some(end) = end else {
            // Another host of the territory has gone on without this one.
            ctx.mark(mark!("dss.log_was_trimmed"));
            return self.pause(ctx);
        };
        self.territory.apply(end);
        self.territory.tell(false, ctx);
        if self.waiting.is_empty() {
            self.phase = Phase::Idle;
            return;
        }
        self.served = std::mem::take(&mut self.waiting);
        let capture = Capture { state: self.territory.clone(), part_weights: self.config.part_weights };
        self.phase = Phase::Saving(Box::new(Upload::begin(&self.config.transfer, capture, &mut self.access, ctx)));
    }
}
