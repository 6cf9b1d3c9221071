//! Finds the host of a subgraph by asking one after the other. Those that do not have it say so at once.

use crate::detour::{Detours, Relayable};
use component::{Backoff, Ctx, Question, Reply, Service, To, once};
use contract::calls::Retry;
use contract::{Duration, Time};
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
        match self.take_turn(subgraph, hosts.len()) {
            Some(host) => ctx.request(hosts[host], question, self.attempt(retry, ctx.now())),
            None => self.pause(hosts[0], question, retry, ctx),
        }
    }

    /// Like [`Locator::ask`], but also reaches a silent host through a manager.
    pub(crate) fn ask_with<Q: Relayable, S: Service<Heard: From<Reply<Q>>>>(
        &mut self,
        detours: &mut Detours,
        subgraph: u32,
        hosts: &[To<Q>],
        question: Q,
        retry: &Retry,
        ctx: &mut Ctx<'_, S>,
    ) -> u64 {
        match self.take_turn(subgraph, hosts.len()) {
            Some(host) => detours.request(hosts, host, question, self.attempt(retry, ctx.now()), ctx),
            None => self.pause(hosts[0], question, retry, ctx),
        }
    }

    /// The host to ask; `None` after the last one.
    fn take_turn(&mut self, subgraph: u32, hosts: usize) -> Option<usize> {
        assert!(hosts > 0, "there is a host to ask");
        let next = self.next.entry(subgraph).or_default();
        Some(std::mem::replace(next, (*next + 1) % (hosts + 1))).filter(|host| *host < hosts)
    }

    fn attempt(&self, retry: &Retry, now: Time) -> Retry {
        once(self.backoff.timeout(retry.longest, now))
    }

    /// Opens a request that is not sent, and so ends with the pause.
    fn pause<Q: Question, S: Service<Heard: From<Reply<Q>>>>(
        &mut self,
        host: To<Q>,
        question: Q,
        retry: &Retry,
        ctx: &mut Ctx<'_, S>,
    ) -> u64 {
        // The right host may have replied too late.
        self.backoff.timed_out(ctx.now());
        let id = ctx.random();
        ctx.wait_on(id, host, question, retry.first);
        id
    }

    /// This host has the subgraph.
    pub fn found<Q: Question>(&mut self, subgraph: u32, hosts: &[To<Q>], host: To<Q>) {
        let place = hosts.iter().position(|other| other.process() == host.process());
        self.next.insert(subgraph, place.unwrap_or(0));
    }
}
