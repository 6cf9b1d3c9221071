//! Switches the oracle `repositories` on. A scenario that names no oracles runs all, and may have a relay that bars accounts.
//!
//! It also writes one record early, because the oracle demands one and authors may delete all accounts first.

use crate::message::{Change, Write};
use crate::testing::oracles::repositories::Fact;
use component::{Ctx, Reply, Service, To, once};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

const TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(20);

component::config! {
    /// Configuration of a comparison.
    pub(crate) struct Config {
        servers: Vec<To<Write>> = at("pds", "server"),
        attempts: u32 = count(500, 0..=100_000, "most attempts to write one record"),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Comparison {
    config: Arc<Config>,
    left: u32,
}

impl Service for Comparison {
    type Config = Config;
    type Heard = Reply<Write>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.emit(Fact::Requested {});
        ctx.emit(Fact::Date { microseconds: u64::try_from(ctx.wall().0 / 1_000).unwrap_or(0) });
        let mut comparison = Comparison { config: Arc::clone(config), left: config.attempts };
        comparison.wake((), ctx)?;
        Ok(comparison)
    }

    fn hear(&mut self, reply: Reply<Write>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.left = if reply.answer == Some(true) { 0 } else { self.left - 1 };
        ctx.set_timer((), PAUSE);
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.left == 0 {
            ctx.mark(mark!("workload.done"));
            return Ok(());
        }
        let server = self.config.servers[self.left as usize % self.config.servers.len()];
        let change = Change::Records(vec![("app.bsky.feed.post/0".to_owned(), Some(self.left.to_string()))]);
        let account = ctx.random() as u32;
        ctx.request(server, Write { account, change }, once(TIMEOUT));
        Ok(())
    }
}
