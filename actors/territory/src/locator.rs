//! Finds the host of a subgraph by asking one after the other. Those that do not have it say so at once.

use component::{Backoff, Ctx, Question, Reply, Service, To, once};
use contract::Duration;
use contract::calls::Retry;
use std::collections::BTreeMap;

/// How far the wait for one host grows: the default of the knob `longest`.
pub(crate) const HOST_TIMEOUT_MAX: Duration = Duration::from_secs(1);

/// Finds the hosts of subgraphs.
#[derive(Clone, Debug)]
pub struct Locator {
    /// The host that had each subgraph, or the one that is asked next. After the last one comes a pause.
    next: BTreeMap<u32, usize>,
    backoff: Backoff,
}

impl Default for Locator {
    fn default() -> Self {
        Locator { next: BTreeMap::new(), backoff: Backoff::up_to(HOST_TIMEOUT_MAX) }
    }
}

impl Locator {
    /// Asks about a subgraph, once. Unless [`Locator::found`] is told that this was the right host, the next request goes to
    /// another one.
    pub fn ask<Q: Question, S: Service<Heard: From<Reply<Q>>>>(
        &mut self,
        subgraph: u32,
        hosts: &[To<Q>],
        question: Q,
        retry: &Retry,
        ctx: &mut Ctx<'_, S>,
    ) -> u64 {
        assert!(!hosts.is_empty(), "there is a host to ask");
        let next = self.next.entry(subgraph).or_default();
        let place = std::mem::replace(next, (*next + 1) % (hosts.len() + 1));
        if let Some(host) = hosts.get(place) {
            return ctx.request(*host, question, once(self.backoff.timeout(retry.longest, ctx.now())));
        }
        // The right host may have replied too late.
        self.backoff.timed_out(ctx.now());
        // A request that is not sent, and so ends with the pause.
        let (pause, wait): (u64, Duration) = (ctx.random(), retry.first);
        ctx.wait_on(pause, hosts[0], question, wait);
        pause
    }

    /// This host has the subgraph.
    pub fn found<Q: Question>(&mut self, subgraph: u32, hosts: &[To<Q>], host: To<Q>) {
        let place = hosts.iter().position(|other| other.process() == host.process());
        self.next.insert(subgraph, place.unwrap_or(0));
    }
}
