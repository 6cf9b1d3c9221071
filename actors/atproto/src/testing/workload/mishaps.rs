//! Makes simulated servers and the directory behave as real ones do at their worst.

use component::{Ctx, Reply, Service, To, once};
use contract::{Duration, Halt, mark};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The directory never replies about accounts whose names end like this.
pub(crate) const UNRESOLVABLE: &str = ".invalid";

component::config! {
    /// How often each mishap is chosen. If all weights are 0, those before `purge` are equally likely.
    #[non_exhaustive]
    pub struct Config {
        servers: Vec<To<Mishap>> = at("pds", "server"),
        directory: To<Mishap> = at("directory", "directory"),
        requests: u32 = share(),
        rate: Duration = rate(10, 1..=100_000, "injected faults a second"),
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
        purge: u64 = count(0, 0..=100, "weight of accounts that write and are deleted, and whose commits then leave their server's stream"),
        error_page: u64 = count(0, 0..=100, "weight of times in which the directory answers lookups with an error page"),
        rollback: u64 = count(0, 0..=100, "weight of servers that lose their last events, and may pass those numbers before consumers return"),
        carry: u64 = count(0, 0..=100, "weight of servers whose commits begin to carry the records that they replace or delete"),
        gap: u64 = count(0, 0..=100, "weight of servers whose next events expire before anybody reads them"),
        broken_chain: u64 = count(0, 0..=100, "weight of commits that the stream leaves out, or that the repository loses again"),
        bad_responses: u64 = count(0, 0..=100, "weight of servers whose next HTTP responses are errors, cut off or forged"),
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
    Purge,
    ErrorPage(Duration),
    Rollback,
    Carry,
    Gap,
    BrokenChain,
    BadResponses,
}
// A server replies with one of its accounts.
component::request!(Mishap => Option<String> = "atproto.mishap/1");

/// The workload.
#[derive(Clone, Debug)]
pub struct Mishaps {
    config: Arc<Config>,
    left: u32,
    /// The last account that a server has named.
    did: Option<String>,
}

impl Service for Mishaps {
    type Config = Config;
    type Heard = Reply<Mishap>;
    /// Time for the next mishap.
    type Timer = ();

    fn boot(config: &Arc<Config>, ctx: &mut Ctx<'_, Self>) -> Result<Self, Halt> {
        ctx.set_timer_about((), config.rate);
        Ok(Mishaps { config: Arc::clone(config), left: config.requests, did: None })
    }

    fn hear(&mut self, answer: Reply<Mishap>, _: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        self.did = answer.answer.flatten().or(self.did.take());
        Ok(())
    }

    fn wake(&mut self, (): (), ctx: &mut Ctx<'_, Self>) -> Result<(), Halt> {
        if self.left > 0 {
            self.left -= 1;
            let (to, mishap) = self.draw(ctx);
            ctx.request(to, mishap, once(Duration::from_secs(1)));
        } else if ctx.open::<Mishap>() == 0 {
            ctx.mark(mark!("workload.done"));
            return Ok(());
        }
        ctx.set_timer_about((), self.config.rate);
        Ok(())
    }
}

impl Mishaps {
    fn draw(&self, ctx: &mut Ctx<'_, Self>) -> (To<Mishap>, Mishap) {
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
        let optional = [
            (config.purge, Mishap::Purge),
            (config.error_page, Mishap::ErrorPage(lasts)),
            (config.rollback, Mishap::Rollback),
            (config.carry, Mishap::Carry),
            (config.gap, Mishap::Gap),
            (config.broken_chain, Mishap::BrokenChain),
            (config.bad_responses, Mishap::BadResponses),
        ];
        let mut lots = Vec::new();
        for (weight, mishap) in all.iter().chain(&optional) {
            lots.extend(std::iter::repeat_n(mishap, *weight as usize));
        }
        if lots.is_empty() {
            lots.extend(all.iter().map(|(_, mishap)| mishap));
        }
        match lots[ctx.random_below(lots.len() as u64) as usize].clone() {
            mishap @ (Mishap::Slow(_) | Mishap::Refusing(_) | Mishap::ErrorPage(_)) => (config.directory, mishap),
            mishap => (config.servers[ctx.random_below(config.servers.len() as u64) as usize], mishap),
        }
    }
}
