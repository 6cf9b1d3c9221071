//! What the audit has to ask the relay, and when. None of it is durable: it follows from the open events.
//!
//! An overdue event *waits* until the relay's progress with its server has passed it, and is then *ready* for an inquiry.

use contract::{Duration, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

#[derive(Clone, Debug, Default)]
pub(super) struct Agenda {
    /// The open events that are not overdue yet, each with the time for which the stream had been alive at its sighting.
    pub fresh: BTreeMap<u64, Duration>,
    pub overdue: BTreeMap<u64, Overdue>,
    pub servers: BTreeMap<String, Watch>,
    /// The servers about which the relay is to be asked, by the time at which that is due.
    polls: BTreeSet<(Time, String)>,
    /// The ready events of each server that has any.
    ready: BTreeMap<String, BTreeSet<u64>>,
    /// The server that had the last inquiry.
    last_turn: String,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Overdue {
    /// How long the stream had been alive at the sighting.
    pub since: Duration,
    /// Whether the relay has said that it has not got this far.
    pub is_late: bool,
    pub is_unread: bool,
    pub overtaking: Overtaking,
    /// Whether our own relay has shown that its progress is not from before the server went back.
    pub is_progress_current: bool,
    /// How often the event's last step went unanswered: the lookup of a `did:web`, or the question about its refusal.
    pub unanswered: u32,
}

/// Whether another relay has processed an event beyond the progress that it reports.
///
/// The reference relay reports the event that it has finished last, which need not be the highest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Overtaking {
    #[default]
    Unexamined,
    /// An inquiry looks for a cause to leave the event out. It cannot end in an accusation.
    Examining,
    /// There is no such cause, so the event stays late.
    Examined,
}

/// The questions about one server.
#[derive(Clone, Debug, Default)]
pub(super) struct Watch {
    pub waiting: BTreeSet<u64>,
    /// No poll of the server is sent before this time.
    pub quiet_until: Time,
    pub wants_base: bool,
    /// The pause before the next attempt at a base. It grows while the relay does not read the server.
    pub base_pause: Duration,
    pub is_asked: bool,
    due: Option<Time>,
}

impl Agenda {
    pub(super) fn watch(&mut self, server: &str) -> &mut Watch {
        self.servers.entry(server.to_owned()).or_default()
    }

    /// Schedules a poll, unless one is under way or due sooner.
    pub(super) fn poll_at(&mut self, server: &str, at: Time) {
        let watch = self.watch(server);
        let at = at.max(watch.quiet_until);
        if watch.is_asked || watch.due.is_some_and(|due| due <= at) {
            return;
        }
        if let Some(later) = watch.due.replace(at) {
            self.polls.remove(&(later, server.to_owned()));
        }
        self.polls.insert((at, server.to_owned()));
    }

    pub(super) fn take_poll(&mut self, now: Time) -> Option<String> {
        self.polls.first().filter(|(due, _)| *due <= now)?;
        let (_, server) = self.polls.pop_first()?;
        self.watch(&server).due = None;
        Some(server)
    }

    pub(super) fn make_ready(&mut self, server: &str, id: u64) {
        self.ready.entry(server.to_owned()).or_default().insert(id);
    }

    /// Takes the ready events of one server that `select` picks. Servers take turns, so none delays another.
    pub(super) fn take_ready(&mut self, select: impl FnOnce(&BTreeSet<u64>) -> Vec<u64>) -> Option<Vec<u64>> {
        let later = self.ready.range::<str, _>((Excluded(&*self.last_turn), Unbounded));
        let (server, ids) = later.chain(self.ready.range::<str, _>((Unbounded, Included(&*self.last_turn)))).next()?;
        let (server, ids) = (server.clone(), select(ids));
        for id in &ids {
            self.remove_ready(&server, *id);
        }
        self.last_turn = server;
        Some(ids)
    }

    fn remove_ready(&mut self, server: &str, id: u64) {
        if self.ready.get_mut(server).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            self.ready.remove(server);
        }
    }

    /// Forgets an event that has its verdict.
    pub(super) fn remove(&mut self, server: &str, id: u64) {
        self.fresh.remove(&id);
        if self.overdue.remove(&id).is_some() {
            self.watch(server).waiting.remove(&id);
            self.remove_ready(server, id);
        }
    }

    /// Forgets all that the relay has said, and keeps the ages of the events.
    pub(super) fn start_over(&mut self) {
        let Agenda { mut fresh, overdue, .. } = std::mem::take(self);
        fresh.extend(overdue.into_iter().map(|(id, event)| (id, event.since)));
        self.fresh = fresh;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_with_many_missing_commits_delays_no_other() {
        let mut agenda = Agenda::default();
        for id in 0..100 {
            agenda.make_ready("ignored", id);
        }
        agenda.make_ready("other", 200);
        let first = |ids: &BTreeSet<u64>| Vec::from_iter(ids.first().copied());
        assert_eq!([(); 4].map(|()| agenda.take_ready(first).unwrap()[0]), [0, 200, 1, 2]);
    }
}
