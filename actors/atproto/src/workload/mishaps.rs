//! Makes simulated servers and the directory behave as real ones do at their worst.

use component::client::Driver;
use component::{Client, Ctx, To};
use contract::Duration;
use serde::{Deserialize, Serialize};

/// The directory never replies about accounts whose names end like this.
pub(crate) const UNRESOLVABLE: &str = ".invalid";

component::config! {
    /// How often each mishap is chosen. If all weights are 0, all are equally likely.
    #[non_exhaustive]
    pub struct Config {
        servers: Vec<To<Mishap>> = at("pds", "server"),
        directory: To<Mishap> = at("directory", "directory"),
        large: u64 = count(0, 0..=100, "weight of large commits"),
        large_bytes: u64 = bytes(1_980_000, 2..=1_980_000, "most bytes of records in a large commit"),
        burst: u64 = count(0, 0..=100, "weight of bursts of commits"),
        burst_commits: u64 = count(20, 1..=10_000, "most commits of a burst"),
        slow: u64 = count(0, 0..=100, "weight of times in which the directory replies late"),
        refusing: u64 = count(0, 0..=100, "weight of times in which the directory ignores half of the accounts"),
        lasts: Duration = millis(6_000, 1..=60_000, "longest time for which the directory is slow or refusing"),
        unresolvable: u64 = count(0, 0..=100, "weight of events of accounts that can never be resolved"),
        restore: u64 = count(0, 0..=100, "weight of servers that lose their last event, and use lower numbers again"),
        foreign: u64 = count(0, 0..=100, "weight of events about accounts of other servers"),
        reactivation: u64 = count(0, 0..=100, "weight of accounts that are reactivated without an event"),
    }
}

/// Something that happens to a server or the directory; see [`Config`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the knobs explain them")]
pub enum Mishap {
    Large { bytes: u64 },
    Burst { commits: u64 },
    Slow(Duration),
    Refusing(Duration),
    Unresolvable,
    Restore,
    Foreign { did: Option<String> },
    Reactivation,
}
// A server replies with one of its accounts.
component::question!(Mishap => Option<String> = "atproto.mishap/1");

/// The workload.
#[derive(Clone, Debug)]
pub struct Mishaps {
    config: Config,
    /// The last account that a server has named.
    did: Option<String>,
}

impl Client for Mishaps {
    type Config = Config;
    type Question = Mishap;

    fn new(config: &Config) -> Self {
        Mishaps { config: config.clone(), did: None }
    }

    fn next(&mut self, ctx: &mut Ctx<'_, Driver<Self>>) -> (To<Mishap>, Mishap) {
        let config = &self.config;
        let lasts = ctx.random_between(config.lasts / 8, config.lasts);
        let all = [
            (config.large, Mishap::Large { bytes: config.large_bytes - ctx.random_below(config.large_bytes) }),
            (config.burst, Mishap::Burst { commits: 1 + ctx.random_below(config.burst_commits) }),
            (config.slow, Mishap::Slow(lasts)),
            (config.refusing, Mishap::Refusing(lasts)),
            (config.unresolvable, Mishap::Unresolvable),
            (config.restore, Mishap::Restore),
            (config.foreign, Mishap::Foreign { did: self.did.clone() }),
            (config.reactivation, Mishap::Reactivation),
        ];
        let least = u64::from(all.iter().all(|(weight, _)| *weight == 0));
        let lots = all.iter().flat_map(|(weight, mishap)| std::iter::repeat_n(mishap, least.max(*weight) as usize));
        let lots: Vec<_> = lots.collect();
        match lots[ctx.random_below(lots.len() as u64) as usize].clone() {
            mishap @ (Mishap::Slow(_) | Mishap::Refusing(_)) => (config.directory, mishap),
            mishap => (config.servers[ctx.random_below(config.servers.len() as u64) as usize], mishap),
        }
    }

    fn answered(&mut self, _: u64, _: Mishap, did: Option<String>, _: &mut Ctx<'_, Driver<Self>>) {
        self.did = did.or(self.did.take());
    }
}
