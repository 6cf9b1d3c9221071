//! When to ask the relay about each missing commit. Servers take turns, so one that the relay ignores delays no other.

use crate::wire::Cid;
use contract::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

#[derive(Clone, Debug, Default)]
pub(super) struct Agenda {
    /// Each server's commits, by the time at which they are due.
    servers: BTreeMap<String, BTreeSet<(Duration, Cid)>>,
    /// The server that had the last turn.
    last: String,
}

impl Agenda {
    pub(super) fn add(&mut self, server: &str, due: Duration, commit: Cid) {
        self.servers.entry(server.to_owned()).or_default().insert((due, commit));
    }

    pub(super) fn remove(&mut self, server: &str, due: Duration, commit: Cid) {
        if self.servers.get_mut(server).is_some_and(|commits| commits.remove(&(due, commit)) && commits.is_empty()) {
            self.servers.remove(server);
        }
    }

    /// Takes a commit that was due before `now`.
    pub(super) fn take(&mut self, now: Duration) -> Option<Cid> {
        let later = self.servers.range::<str, _>((Excluded(&*self.last), Unbounded));
        let mut all = later.chain(self.servers.range::<str, _>((Unbounded, Included(&*self.last))));
        let (server, (due, commit)) = all.find_map(|(server, commits)| {
            commits.first().filter(|(due, _)| *due < now).map(|first| (server.clone(), *first))
        })?;
        self.remove(&server, due, commit);
        self.last = server;
        Some(commit)
    }

    /// Up to `count` commits of the server that has the most.
    pub(super) fn surplus(&self, count: usize) -> Vec<Cid> {
        let most = self.servers.values().max_by_key(|commits| commits.len());
        most.into_iter().flatten().take(count).map(|(_, commit)| *commit).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_with_many_missing_commits_delays_no_other() {
        let (mut agenda, commit, at) = (Agenda::default(), |n: u8| Cid::of_raw(&[n]), Duration::from_secs);
        for n in 0..100 {
            agenda.add("ignored", at(n.into()), commit(n));
        }
        agenda.add("other", at(200), commit(200));
        agenda.add("other", at(400), commit(201));
        assert_eq!([(); 4].map(|()| agenda.take(at(300)).unwrap()), [0, 200, 1, 2].map(commit));
        assert_eq!(agenda.surplus(1), [commit(3)]);
    }
}
