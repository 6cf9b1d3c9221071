//! An intake that speaks the protocol of 0.1.0 until one of its restarts upgrades it.
#![expect(deprecated, reason = "the deprecated type is under test")]

use crate::feeder::{Feeder, Input, NodeConfig};
use crate::{Heard, Intake};
use component::{Ctx, Service};
use contract::{Halt, mark};
use journal::Log;
use std::sync::Arc;

/// One start in this many is the upgrade.
const STARTS: u64 = 4;

#[derive(Clone, Debug)]
pub(crate) enum Upgrading {
    Old(Intake),
    New(Feeder),
}

impl Service for Upgrading {
    type Config = NodeConfig;
    type Heard = Input;
    type Timer = ();

    fn boot(config: &Arc<NodeConfig>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut is_upgraded = false;
        let mut log = Log::open("upgrade.log", ctx, |entry| is_upgraded = entry)?;
        if !is_upgraded {
            if ctx.random_below(STARTS) > 0 {
                return Intake::boot(&config.intake, &mut ctx.lend()).map(Upgrading::Old);
            }
            log.append(&true, ctx)?;
            ctx.mark(mark!("intake.upgraded"));
        }
        Feeder::boot(config, &mut ctx.lend()).map(Upgrading::New)
    }

    fn hear(&mut self, input: Input, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match (self, input) {
            (Upgrading::New(intake), input) => intake.hear(input, &mut ctx.lend()),
            (Upgrading::Old(intake), Input::Rows(reply)) => intake.hear(Heard::Rows(reply), &mut ctx.lend()),
            (Upgrading::Old(intake), Input::Reply(reply)) => intake.hear(Heard::Reply(reply), &mut ctx.lend()),
            (Upgrading::Old(_), _) => unreachable!("a service gets replies only to its own requests"),
        }
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        match self {
            Upgrading::Old(intake) => intake.wake((), &mut ctx.lend()),
            Upgrading::New(intake) => intake.wake((), &mut ctx.lend()),
        }
    }
}
