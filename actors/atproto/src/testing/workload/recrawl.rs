//! Names all servers to the relay again from time to time, as real servers do, and an operator after a restore.
//!
//! A relay that is restored has forgotten the servers that were named since its backup. Only scenarios with such restores
//! use this workload, because it would also hide that a relay forgets a server in a crash.

use crate::message::{Crawl, Write};
use crate::testing::server::address;
use component::{Ctx, Reply, Service, To, once};
use contract::{Duration, Halt, mark};
use std::sync::Arc;

const TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_secs(20);

component::config! {
    /// Configuration of the workload.
    pub(crate) struct Config {
        relay: To<Crawl> = at("relay", "relay"),
        servers: Vec<To<Write>> = at("pds", "server"),
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Recrawl {
    config: Arc<Config>,
}

impl Service for Recrawl {
    type Config = Config;
    type Heard = Reply<Crawl>;
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        // It never ends, so the run must not wait for it.
        ctx.mark(mark!("workload.done"));
        ctx.set_timer((), PAUSE);
        Ok(Recrawl { config: Arc::clone(config) })
    }

    fn hear(&mut self, _: Reply<Crawl>, ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        ctx.set_timer((), PAUSE);
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        let servers = (0..self.config.servers.len() as u32).map(address).collect();
        ctx.request(self.config.relay, Crawl { servers }, once(TIMEOUT));
        Ok(())
    }
}
