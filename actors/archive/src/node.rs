//! The process of the role `archive`: a [`Keeper`] that also serves long answers, and erases deleted records on a schedule.

use crate::erasure::inspect;
use crate::keeper::{self, Keeper, Keeping};
use crate::message::Read;
use crate::paging::{self, Fetch};
use crate::planted::leaks;
use crate::replay;
use atproto::message::{Replay, Subscribe};
use component::{Answer, Ask, Ctx, Service};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

/// The pause between two steps of an erasure, which leaves most of the time to the stream.
const PAUSE: Duration = Duration::from_secs(1);

component::config! {
    /// Configuration of an archive node.
    pub struct Config {
        keeper: Arc<keeper::Config> = part(),
        erase_every: Duration = millis(86_400_000, 1_000..=2_592_000_000, "time between two erasures of all deleted records from the disk"),
        inspect_files: bool = flag(false, "for the oracle `erasure`: report the records in all files after each erasure"),
        leaks: leaks::Planted = planted(),
    }
}

component::hears! {
    /// Messages that an archive node receives.
    #[non_exhaustive]
    pub enum Heard {
        /// From the relay.
        Batch(Answer<Subscribe>),
        /// From readers.
        Read(Ask<Read>),
        /// From readers of long answers.
        Fetch(Ask<Fetch>),
        /// From the relay's fronts.
        Replay(Ask<Replay>),
    }
}

/// The timers of an archive node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Timer {
    /// Connect again after the relay has refused.
    Reconnect,
    /// Start or continue an erasure.
    Erase,
}

/// An archive node.
#[derive(Clone, Debug)]
pub struct Node {
    config: Arc<Config>,
    keeper: Keeper,
    /// The last erasure that this process has reported.
    reported: u64,
}

impl Keeping for Node {
    const RECONNECT: Timer = Timer::Reconnect;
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
        keeper.store.leaks = config.leaks;
        Ok(Node { config: Arc::clone(config), keeper, reported: 0 })
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let limit = ctx.message_bytes_max();
        match heard {
            Heard::Batch(answer) => self.keeper.handle(answer.into(), ctx)?,
            Heard::Read(ask) => self.keeper.handle(ask.into(), ctx)?,
            // Readers ask again.
            _ if self.keeper.store.is_behind() => ctx.mark(mark!("archive.behind")),
            Heard::Replay(Ask { call, question }) => {
                call.answer(replay::page(&mut self.keeper.store, &question, limit, &mut ctx.disk())?, ctx);
            }
            Heard::Fetch(Ask { call, question }) => {
                call.answer(paging::fetch(&mut self.keeper.store, &question, limit, &mut ctx.disk())?, ctx);
            }
        }
        Ok(())
    }

    fn wake(&mut self, timer: Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match timer {
            Timer::Reconnect => self.keeper.reconnect(ctx),
            Timer::Erase => {
                if !self.keeper.store.is_behind() {
                    self.erase(ctx)?;
                }
                ctx.set_timer(Timer::Erase, PAUSE.min(self.config.erase_every / 10));
            }
        }
        Ok(())
    }
}

impl Node {
    fn erase(&mut self, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let time_us = u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0);
        keeper::tell(&self.keeper.store.erase(time_us, self.config.erase_every, &mut ctx.disk())?, ctx);
        let as_of = self.keeper.store.erased();
        if as_of > std::mem::replace(&mut self.reported, as_of) {
            ctx.mark(mark!("archive.erased", as_of = as_of));
            if self.config.inspect_files {
                inspect::files(as_of, &mut ctx.disk()).into_iter().for_each(|fact| ctx.state(fact));
            }
        }
        Ok(())
    }
}
