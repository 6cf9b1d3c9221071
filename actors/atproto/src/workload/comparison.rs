//! Switches the oracle `repositories` on. A scenario that names no oracles runs all, and may have a relay that bars accounts.

use crate::judges::repositories::Fact;
use crate::message::Replay;
use component::{Answer, Ctx, Service, To};
use contract::{Halt, mark};
use std::sync::Arc;

component::config! {
    /// Configuration of a comparison.
    pub struct Config {
        /// Makes a scenario without an archive an error.
        _archive: To<Replay> = at("archive", "archive"),
    }
}

#[derive(Clone, Debug)]
pub struct Comparison;

impl Service for Comparison {
    type Config = Config;
    type Heard = Answer<Replay>;
    type Timer = ();

    fn boot(_: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.state(Fact::Requested {});
        ctx.mark(mark!("workload.done"));
        Ok(Comparison)
    }

    fn hear(&mut self, _: Answer<Replay>, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        Ok(())
    }
}
