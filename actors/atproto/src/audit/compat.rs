//! The released type and inbox of the audit.

use super::{Auditor, Config, Input};
use crate::message::{self, Findings, Follow, Operations, Subscribe};
use component::{Ctx, Reply, Request, Service};
use contract::Halt;
use std::sync::Arc;

component::hears! {
    /// Messages that the audit receives.
    pub enum Heard {
        /// From the mesh.
        Sightings(Reply<Follow>),
        /// From the relay.
        Batch(Reply<Subscribe>),
        /// From the relay, about a missing commit.
        Standing(Reply<message::Ask>),
        /// From the directory.
        Operations(Reply<Operations>),
        /// From the commands `audit` and `monitor`.
        Findings(Request<Findings>),
    }
}

/// An audit that receives only the messages of 0.1.0, and therefore compares only commits. The role `audit` compares all events.
#[derive(Clone, Debug)]
pub struct Audit(Auditor);

impl Service for Audit {
    type Config = Config;
    type Heard = Heard;
    /// Time for the next look.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Auditor::start(config, false, &mut ctx.lend()).map(Audit)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let input = match heard {
            Heard::Sightings(reply) => Input::Commits(reply),
            Heard::Batch(reply) => Input::Batch(reply),
            Heard::Standing(reply) => Input::Standing(reply),
            Heard::Operations(reply) => Input::Operations(reply),
            Heard::Findings(request) => Input::Findings(request),
        };
        self.0.hear(input, &mut ctx.lend())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake((), &mut ctx.lend())
    }
}
