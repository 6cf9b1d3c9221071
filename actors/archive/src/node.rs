//! The process of the role `archive`: it follows the relay, serves readers, erases deleted records, and repairs accounts.

use crate::inspect;
use crate::keeper::{self, Keeper};
use crate::message::Read;
use crate::paging::{self, Fetch};
use crate::repair::{self, Repairs};
use crate::replay;
use atproto::message::{Replay, Repos, Resolve, Subscribe};
use atproto::repair::ChunkRequest;
use atproto::stream::status::StatusRequest;
use component::{Ctx, Reply, Request, Service};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

/// The pause between two steps of an erasure, which leaves most of the time to the stream.
const PAUSE: Duration = Duration::from_secs(1);
/// The pause between two rounds in which repairs start.
const REPAIR_PAUSE: Duration = Duration::from_millis(200);
/// The pause between two steps of a repair or of maintenance, in which messages are handled.
pub(crate) const WORK_PAUSE: Duration = Duration::from_millis(1);

component::config! {
    /// Configuration of an archive node.
    pub struct Config {
        keeper: Arc<keeper::Config> = part(),
        erase_every: Duration = millis(86_400_000, 1_000..=2_592_000_000, "time between two erasures of all deleted records from the disk"),
        inspect_files: bool = flag(false, "for the oracle `erasure`: report the records in all files after each erasure"),
        repairs: Arc<repair::Config> = part(),
    }
}

component::hears! {
    /// Messages that an archive node receives.
    pub enum Heard {
        /// From the relay.
        Batch(Reply<Subscribe>),
        /// From readers.
        Read(Request<Read>),
        /// From readers of long replies.
        Fetch(Request<Fetch>),
        /// From the relay's fronts.
        Replay(Request<Replay>),
        /// From the relay, for a survey.
        Repos(Reply<Repos>),
        /// From the directory.
        Resolved(Reply<Resolve>),
    }
}

/// The timers of an archive node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Connect again after the relay has refused.
    Reconnect,
    /// Start or continue an erasure, and try quarantined segments again.
    Erase,
    /// Start the repairs that are due.
    Repair,
    /// Do the next step of maintenance or of a running repair.
    Work,
    /// Store the next batch that is verified.
    Verify,
    /// Repeat the lookups that got an error page.
    Lookup,
}

/// An archive node.
#[derive(Clone, Debug)]
pub struct Node {
    config: Arc<Config>,
    keeper: Keeper,
    repairs: Repairs,
    /// The last erasure that this process has reported.
    reported: u64,
}

impl Service for Node {
    type Config = Config;
    type Heard = Heard;
    type Timer = Timer;

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        if config.inspect_files {
            ctx.mark(mark!("archive.inspecting"));
        }
        ctx.set_timer(Timer::Erase, PAUSE);
        let mut keeper = Keeper::start(&config.keeper, ctx)?;
        let repairs = Repairs::new(&config.repairs, &mut keeper);
        let node = Node { config: Arc::clone(config), keeper, repairs, reported: 0 };
        node.schedule_work(false, ctx);
        Ok(node)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let limit = ctx.message_bytes_max();
        let store = &mut self.keeper.store;
        match heard {
            Heard::Batch(reply) if ChunkRequest::of(&reply.question).is_some() => {
                self.repairs.on_chunk(reply, store, ctx)?;
            }
            Heard::Batch(reply) if StatusRequest::of(&reply.question).is_some() => {
                self.repairs.on_status(&reply, &mut self.keeper, ctx)?;
            }
            Heard::Batch(reply) => self.keeper.on_batch(reply, ctx)?,
            Heard::Repos(reply) => self.repairs.on_page(reply, &mut self.keeper, ctx)?,
            Heard::Resolved(reply) if self.keeper.screen.has_sent(reply.id) => self.keeper.on_key(reply, ctx)?,
            Heard::Resolved(reply) => self.repairs.on_home(reply, &mut self.keeper, ctx)?,
            // Readers ask again.
            _ if store.is_behind() => ctx.mark(mark!("archive.behind")),
            Heard::Read(Request { call, question }) => {
                call.reply(paging::read(store, &question, limit, &mut ctx.disk())?, ctx);
            }
            Heard::Replay(Request { call, question }) => {
                let count = contract::limit!(ctx, replay::PAGE, 2);
                call.reply(replay::page(store, &question, count, limit, &mut ctx.disk())?, ctx);
            }
            Heard::Fetch(Request { call, question }) => {
                call.reply(paging::fetch(store, &question, limit, &mut ctx.disk())?, ctx);
            }
        }
        self.schedule_work(false, ctx);
        self.continue_repairs(ctx);
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Reconnect => self.keeper.reconnect(ctx),
            Timer::Verify => self.keeper.store_verified(ctx)?,
            Timer::Lookup => self.keeper.screen.repeat_lookups(ctx),
            Timer::Repair => self.repairs.step(&mut self.keeper, ctx)?,
            Timer::Work if self.is_turn_of_repairs() => self.repairs.work(&mut self.keeper, ctx)?,
            Timer::Work => self.keeper.tend(ctx)?,
            Timer::Erase => {
                if !self.keeper.store.is_behind() {
                    keeper::report(&self.keeper.store.tend_quarantine(&mut ctx.disk())?, ctx);
                    self.erase(ctx)?;
                }
                ctx.set_timer(Timer::Erase, PAUSE.min(self.config.erase_every / 10));
            }
        }
        self.schedule_work(false, ctx);
        if matches!(timer, Timer::Repair | Timer::Work | Timer::Verify) {
            self.continue_repairs(ctx);
        }
        Ok(())
    }
}

impl Node {
    fn is_turn_of_repairs(&self) -> bool {
        let store = &self.keeper.store;
        store.admits_repairs() && !store.is_behind() && self.repairs.is_busy(store)
    }

    /// Fills the places for fetches, and sets the timers that the repairs need.
    fn continue_repairs(&mut self, ctx: &mut Ctx<'_, Node>) {
        let store = &self.keeper.store;
        if store.is_behind() {
            return;
        }
        self.repairs.start_fetches(store, ctx);
        if self.repairs.has_work(store) && !ctx.timer_is_set(Timer::Repair) {
            ctx.set_timer(Timer::Repair, REPAIR_PAUSE);
        }
        self.schedule_work(self.repairs.is_busy(store), ctx);
    }

    /// Repairs and maintenance share one timer, so that the stream never waits for a step of each.
    fn schedule_work(&self, is_repairing: bool, ctx: &mut Ctx<'_, Self>) {
        if (is_repairing || self.keeper.store.needs_tending()) && !ctx.timer_is_set(Timer::Work) {
            ctx.set_timer(Timer::Work, WORK_PAUSE);
        }
    }

    fn erase(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let time_us = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0);
        keeper::report(&self.keeper.store.erase_briefly(time_us, self.config.erase_every, &mut ctx.disk())?, ctx);
        let as_of = self.keeper.store.erased();
        if as_of > std::mem::replace(&mut self.reported, as_of) {
            ctx.mark(mark!("archive.erased", as_of = as_of));
            if self.config.inspect_files {
                for fact in inspect::files(as_of, &mut ctx.disk()) {
                    ctx.emit(fact);
                }
            }
        }
        Ok(())
    }
}
