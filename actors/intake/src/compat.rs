//! The paths of earlier releases, and the intake for programs that put it into a role of their own.
#![expect(deprecated, reason = "this module implements the deprecated type")]

use crate::Config;
use crate::feeder::{Feeder, Input, Protocol};
use component::{Ctx, Reply, Service};
use contract::Halt;
use edge::message::Scan;
use std::sync::Arc;
use territory::message::Request;

pub use crate::testing::oracles::oracles as judges;

/// See [`crate::facts`] and [`crate::testing::oracles`].
pub mod judge {
    pub use crate::facts::Fact;
    pub use crate::testing::oracles::Intakes;
}

component::hears! {
    /// Messages that an intake receives.
    pub enum Heard {
        /// From the ledger.
        Rows(Reply<Scan>),
        /// From hosts.
        Reply(Reply<Request>),
    }
}

/// An intake that has only the messages of 0.1.0. It halts at a record whose outcome the hosts have forgotten, and pauses
/// at another ledger. On a new disk, it adds the whole ledger to the graph.
#[deprecated(since = "0.1.1", note = "use `intake::roles`, whose intake learns the outcome of every record")]
#[derive(Clone, Debug)]
pub struct Intake(Feeder);

impl Service for Intake {
    type Config = Config;
    type Heard = Heard;
    /// Time to look for new records, or to note one once more.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        Feeder::start(config, Protocol::Released, &mut ctx.lend()).map(Intake)
    }

    fn hear(&mut self, heard: Heard, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let input = match heard {
            Heard::Rows(answer) => Input::Rows(answer),
            Heard::Reply(answer) => Input::Reply(answer),
        };
        self.0.hear(input, &mut ctx.lend())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.0.wake((), &mut ctx.lend())
    }
}
