//! The service of the role `territory`: a [`Host`], and the messages that its released types have no room for.

use super::{Config, Heard, Host};
use crate::decay::Rounding;
use crate::entry::Entry;
use crate::event::{Event, Outage};
use crate::message::{Feed, Reply};
use crate::planted::storage;
use crate::upgrade::{FullOrder, Plus};
use component::{Ctx, Request, Service};
use contract::Halt;
use std::num::NonZeroU64;
use std::sync::Arc;

component::config! {
    /// Configuration of the role.
    pub(crate) struct Settings {
        host: Arc<Config> = part(),
        planted: storage::Planted = planted(),
    }
}

/// The formats that a host may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// The formats of 6e590f6, for programs that put [`Host`] into a role of their own.
    Released,
    /// Only what every release reads.
    Upgrading,
    /// The current formats.
    Current { decay_ms: NonZeroU64 },
}

impl Mode {
    pub fn is_current(self) -> bool {
        matches!(self, Mode::Current { .. })
    }

    pub fn entry(self, outage: Outage) -> Entry {
        match self {
            Mode::Released => Entry::recovered(outage),
            // Older nodes would halve the weights in a minute, so outages during an upgrade cost nothing.
            Mode::Upgrading => Event::Recovered(Outage { lost_ms: outage.back_ms, ..outage }).into(),
            Mode::Current { decay_ms } => Entry { rounding: Rounding::Timed { decay_ms }, ..Entry::recovered(outage) },
        }
    }
}

/// The process that the role runs. [`Heard`] is released and cannot grow, so new messages are added here.
#[derive(Clone, Debug)]
pub(crate) struct HostRole(Host);

impl Service for HostRole {
    type Config = Settings;
    type Heard = Plus<Request<FullOrder>, Plus<Request<Feed>, Heard>>;
    type Timer = ();

    fn boot(config: &Arc<Settings>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let host = Host::boot(&config.host, &mut ctx.lend())?;
        Ok(HostRole(Host { planted: config.planted, ..host }))
    }

    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let host = &mut self.0;
        let ctx = &mut ctx.lend();
        match heard {
            Plus::Added(Request { call, question: FullOrder { order, decay_ms } }) => {
                call.reply(host.on_order(order, Mode::Current { decay_ms }, ctx), ctx);
            }
            Plus::Rest(Plus::Added(ask)) => match &mut host.seat {
                Some(seat) => seat.on_feed(ask, ctx),
                None => ask.call.reply(Reply::Elsewhere, ctx),
            },
            Plus::Rest(Plus::Rest(Heard::Order(Request { call, question }))) => {
                call.reply(host.on_order(question, Mode::Upgrading, ctx), ctx);
            }
            Plus::Rest(Plus::Rest(heard)) => host.hear(heard, ctx)?,
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake((), &mut ctx.lend())
    }
}
