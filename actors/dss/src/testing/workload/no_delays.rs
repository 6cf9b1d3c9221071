//! Promises the oracle `renewals` that the scenario gives no reader a reason to lose its lease.

use super::host::Take;
use crate::testing::oracles::renewals::Fact;
use component::{Ctx, Reply, Service};
use contract::Halt;
use std::sync::Arc;

/// A process that states the promise, and does nothing else.
#[derive(Clone, Debug)]
pub(crate) struct NoDelays;

impl Service for NoDelays {
    type Config = ();
    type Heard = Reply<Take>;
    type Timer = ();

    fn boot(_: &Arc<()>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.emit(Fact::NoDelays {});
        Ok(NoDelays)
    }

    fn hear(&mut self, _: Reply<Take>, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        unreachable!("it asks nothing")
    }
}
