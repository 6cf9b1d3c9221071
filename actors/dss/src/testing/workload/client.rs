//! A client: asks hosts for snapshots, as many and as fast as the scenario says.

use super::host::Take;
use component::client::Driver;
use component::{Ctx, To};

component::config! {
    /// Configuration of a client.
    pub struct Config {
        hosts: Vec<To<Take>> = at("dss_host", "host"),
    }
}

/// One client.
#[derive(Clone, Debug)]
pub struct Client {
    hosts: Vec<To<Take>>,
}

impl component::Client for Client {
    type Config = Config;
    type Question = Take;

    fn new(config: &Config) -> Self {
        assert!(!config.hosts.is_empty(), "there is a host to ask");
        Client { hosts: config.hosts.clone() }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Take>, Take) {
        let host = ctx.random_below(self.hosts.len() as u64) as usize;
        (self.hosts[host], Take)
    }
}
