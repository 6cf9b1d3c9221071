//! A queue of fetches for each server, so that a slow one delays only its own accounts.

use contract::{Duration, Time};
use std::collections::{BTreeMap, BTreeSet};

/// The result of an account's lookup.
#[derive(Clone, Debug)]
pub(super) struct Home {
    pub server: String,
    pub key: String,
    pub found_at: Time,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Queues {
    homes: BTreeMap<String, Home>,
    /// The servers for which accounts wait.
    servers: BTreeMap<String, Queue>,
}

#[derive(Clone, Debug)]
struct Queue {
    /// The waiting accounts, by the time of their lookup.
    accounts: BTreeSet<(Time, String)>,
    /// For how long the server's fetches have held places. A new queue starts level with the least served one.
    served: Duration,
}

impl Queues {
    pub fn contains(&self, did: &str) -> bool {
        self.homes.contains_key(did)
    }

    pub fn push(&mut self, did: String, home: Home) {
        let queue = self.servers.remove(&home.server).unwrap_or_else(|| {
            let served = self.servers.values().map(|queue| queue.served).min().unwrap_or_default();
            Queue { accounts: BTreeSet::new(), served }
        });
        self.servers.entry(home.server.clone()).or_insert(queue).accounts.insert((home.found_at, did.clone()));
        self.homes.insert(did, home);
    }

    pub fn remove(&mut self, did: &str) -> Option<Home> {
        let (did, home) = self.homes.remove_entry(did)?;
        let queue = self.servers.get_mut(&home.server)?;
        queue.accounts.remove(&(home.found_at, did));
        if queue.accounts.is_empty() {
            self.servers.remove(&home.server);
        }
        Some(home)
    }

    /// Takes an account of the server that holds the fewest places, and then of the one that has held them for the least time.
    /// `places` returns `None` for a server that may not get another.
    pub fn pop(&mut self, places: impl Fn(&str) -> Option<usize>) -> Option<(String, Home)> {
        let ready = self
            .servers
            .iter()
            .filter_map(|(server, queue)| Some((places(server)?, queue.served, queue.accounts.first()?)));
        let (_, _, (_, did)) = ready.min()?;
        let did = did.clone();
        self.remove(&did).map(|home| (did, home))
    }

    /// Accounts for the time for which a fetch has held its place.
    pub fn charge(&mut self, server: &str, time: Duration) {
        if let Some(queue) = self.servers.get_mut(server) {
            queue.served += time;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_share_a_place_by_time_and_a_paused_one_gets_none() {
        let mut queues = Queues::default();
        for (nth, server) in ["slow", "quick", "paused"].repeat(30).into_iter().enumerate() {
            queues.push(nth.to_string(), Home { server: server.to_owned(), key: String::new(), found_at: Time::ZERO });
        }
        let mut fetches = BTreeMap::new();
        for _ in 0..22 {
            let (_, Home { server, .. }) = queues.pop(|server| (server != "paused").then_some(0)).unwrap();
            queues.charge(&server, Duration::from_secs(if server == "slow" { 10 } else { 1 }));
            *fetches.entry(server).or_insert(0) += 1;
        }
        assert_eq!(fetches, BTreeMap::from([("quick".to_owned(), 20), ("slow".to_owned(), 2)]));
    }
}
