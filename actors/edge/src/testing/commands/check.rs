//! `cluster check --wait` for all edges: cordons them, and ends when any of their disks may go.

use super::RETRY;
use crate::message::{Cordon, Cordoned};
use component::{Ctx, Reply, Service, To};
use contract::{Duration, Halt, Time, mark};
use std::sync::Arc;

const POLL: Duration = Duration::from_millis(500);

component::config! {
    /// Configuration of the command.
    pub(crate) struct Config {
        buffers: Vec<To<Cordon>> = at("edge", "buffer"),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Check {
    config: Arc<Config>,
    asked_at: Time,
    /// For how long all replies of this round hold.
    safe_for: Duration,
}

impl Service for Check {
    type Config = Config;
    type Heard = Reply<Cordon>;
    /// Time to ask again.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        let mut command = Check { config: Arc::clone(config), asked_at: Time::ZERO, safe_for: Duration::ZERO };
        command.wake((), ctx)?;
        Ok(command)
    }

    fn hear(&mut self, reply: Reply<Cordon>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.safe_for = match reply.answer {
            Some(Cordoned::Empty(lasts)) => self.safe_for.min(lasts),
            _ => Duration::ZERO,
        };
        if ctx.open::<Cordon>() > 0 {
            return Ok(());
        }
        // The other half of the time is for the operator's next step.
        if ctx.now().since(self.asked_at) < self.safe_for / 2 {
            ctx.mark(mark!("workload.done"));
        } else {
            ctx.set_timer((), POLL);
        }
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.asked_at = ctx.now();
        self.safe_for = Duration::MAX;
        for &edge in &self.config.buffers {
            ctx.request(edge, Cordon::default(), RETRY);
        }
        Ok(())
    }
}
