//! The service of the role `territory`: a [`Host`], and the messages that its released types have no room for.

use super::{Config, Heard, Host, Seat};
use crate::decay::Rounding;
use crate::entry::Entry;
use crate::event::{Change, EDITS_MAX, Event, Outage};
use crate::growth::Position;
use crate::growth::SEQUENCE_MAX;
use crate::limits::Limits;
use crate::message::{Feed, Reply, Request};
use crate::planted::storage;
use crate::upgrade::{FullOrder, Plus};
use component::{Ask, Call, Ctx, Service};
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

/// What a host may write.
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

/// A client that waits for a change.
#[derive(Clone, Copy, Debug)]
pub(super) enum Waiter {
    Request(Call<Request>),
    Feed(Call<Feed>),
}

impl Waiter {
    pub fn answer(self, reply: Reply, ctx: &mut Ctx<'_, Host>) {
        match self {
            Waiter::Request(call) => call.answer(reply, ctx),
            Waiter::Feed(call) => call.answer(reply, ctx),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct HostRole(Host);

impl Service for HostRole {
    type Config = Settings;
    type Heard = Plus<Ask<FullOrder>, Plus<Ask<Feed>, Heard>>;
    type Timer = ();

    fn boot(config: &Arc<Settings>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let host = Host::boot(&config.host, &mut ctx.lend())?;
        Ok(HostRole(Host { planted: config.planted, ..host }))
    }

    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let (host, ctx) = (&mut self.0, &mut ctx.lend());
        match heard {
            Plus::Added(Ask { call, question: FullOrder { order, decay_ms } }) => {
                call.answer(host.on_order(order, Mode::Current { decay_ms }, ctx), ctx);
            }
            Plus::Rest(Plus::Added(ask)) => match &mut host.seat {
                Some(seat) => seat.on_feed(ask, ctx),
                None => ask.call.answer(Reply::Elsewhere, ctx),
            },
            Plus::Rest(Plus::Rest(Heard::Order(Ask { call, question }))) => {
                call.answer(host.on_order(question, Mode::Upgrading, ctx), ctx);
            }
            Plus::Rest(Plus::Rest(heard)) => host.hear(heard, ctx)?,
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake((), &mut ctx.lend())
    }
}

impl Seat {
    fn on_feed(&mut self, Ask { call, question }: Ask<Feed>, ctx: &mut Ctx<'_, Host>) {
        let Feed { subgraph, source, sequence, change } = question;
        // The client asks again.
        if !self.is_up || !self.mode.is_current() || self.awaits(subgraph) {
            return;
        }
        if !self.state.subgraphs.contains_key(&subgraph) {
            return call.answer(Reply::Elsewhere, ctx);
        }
        if change.step.is_some() || sequence > SEQUENCE_MAX {
            return call.answer(Reply::Refused, ctx);
        }
        if change.edits.len() > EDITS_MAX.min(Limits::of(ctx).entry_edges()) {
            return call.answer(Reply::TooLong, ctx);
        }
        let change = Change { since: u64::MAX, ..change };
        self.mirror.write(subgraph, &change, ctx);
        if self.calls.insert(change.id, Waiter::Feed(call)).is_none() {
            self.log.append(Entry::fed(subgraph, change, Position { source, sequence }).encode(), ctx);
        }
    }
}
