//! Lets releases run side by side.
//!
//! The manager asks every node that reads a territory's log for its [`Format`]. Releases up to 6e590f6 do not reply. Once all
//! have replied, the manager records that and sends [`FullOrder`]s. Only those let a host write the current format.

use crate::message::{Order, Report};
use component::ask::{Asking, Hear, Heard, Overdue};
use component::{Ctx, Request, Service};
use contract::message::Refused;
use contract::{Halt, Payload, ProcessId, Protocol};
use serde::{Deserialize, Serialize};
use std::num::NonZeroU64;
use std::sync::Arc;

/// The newest [entry version](crate::entry). Snapshots with split heads came with it.
pub(crate) const FORMAT: u8 = 3;

/// Asks a node for the newest format that it reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Format;
component::request!(Format => u8 = "territory.format/1");

/// An order in a cluster whose nodes all read [`FORMAT`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FullOrder {
    pub order: Order,
    /// The manager's `decay_time`.
    pub decay_ms: NonZeroU64,
}
component::request!(FullOrder => Report = "territory.order/2");

/// Adds a message to a released enum of messages, which must not get new variants.
#[derive(Clone, Debug)]
pub(crate) enum Plus<A, R> {
    Added(A),
    Rest(R),
}

impl<A: Hear + Heard, R: Heard> Heard for Plus<A, R> {
    fn accepts(protocol: Protocol) -> bool {
        A::accepts(protocol) || R::accepts(protocol)
    }

    fn decode(protocol: Protocol, bytes: &[u8]) -> Result<Box<dyn Payload>, Refused> {
        if A::accepts(protocol) { A::decode(protocol, bytes) } else { R::decode(protocol, bytes) }
    }

    fn hear(payload: Box<dyn Payload>, from: ProcessId, asking: &mut Asking) -> Option<Self> {
        if A::accepts(payload.protocol()) {
            <A as Heard>::hear(payload, from, asking).map(Plus::Added)
        } else {
            R::hear(payload, from, asking).map(Plus::Rest)
        }
    }

    fn overdue(overdue: Overdue) -> Self {
        match <A as Hear>::overdue(overdue) {
            Ok(added) => Plus::Added(added),
            Err(overdue) => Plus::Rest(R::overdue(overdue)),
        }
    }
}

/// A service that reads territories' logs, and answers [`Format`].
#[derive(Clone, Debug)]
pub(crate) struct Versioned<S>(S);

impl<S: Service> Service for Versioned<S> {
    type Config = S::Config;
    type Heard = Plus<Request<Format>, S::Heard>;
    type Timer = S::Timer;

    fn boot(config: &Arc<S::Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        S::boot(config, &mut ctx.lend()).map(Versioned)
    }

    fn hear(&mut self, heard: Self::Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match heard {
            Plus::Added(ask) => ask.call.reply(FORMAT, ctx),
            Plus::Rest(heard) => self.0.hear(heard, &mut ctx.lend())?,
        }
        Ok(())
    }

    fn wake(&mut self, timer: S::Timer, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake(timer, &mut ctx.lend())
    }
}
