//! Remembers why links fail, where only an operator can help.

use contract::{Duration, ProcessId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::time::Instant;

/// A peer that stops or starts can break off handshakes too, so those count only after this time.
const GRACE: Duration = Duration::from_secs(2);

/// Why a link cannot connect, other than that nothing listens at its address. Greetings and status files contain
/// this type, so new variants go last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Problem {
    /// The peer's cluster file has another `name`.
    OtherCluster,
    /// The peer's cluster file does not list the sender.
    UnknownSender,
    /// The receiver does not run at that address.
    UnknownReceiver,
    /// One side does not accept the other's certificate, or does not use TLS.
    Tls,
    /// The cookies of the two nodes do not fit each other.
    Identity,
    /// The peer accepts the connection, but does not answer the greeting as a node would.
    Unexplained,
    /// The peer's host name does not resolve.
    Unresolved,
    /// Connections are accepted and closed without a sign of a node, as by a proxy whose backend is down.
    Dropped,
    /// The peer admits only its owner, and this program cannot read its folder.
    NotOwner,
    /// A program of another user listens at the peer's address.
    Impostor,
}

type ByLink = BTreeMap<(ProcessId, ProcessId), Streak>;

/// The current problems of a node's links.
#[derive(Debug, Default)]
pub(crate) struct Problems(Mutex<ByLink>);

/// Consecutive attempts that all had a problem.
#[derive(Debug)]
struct Streak {
    since: Instant,
    confirmed: Option<Problem>,
}

impl Problems {
    /// Records the outcome of a link's latest attempt, and returns whether that has confirmed a new problem.
    pub(crate) fn note(&self, link: (ProcessId, ProcessId), problem: Option<Problem>) -> bool {
        let mut links = self.lock();
        let Some(problem) = problem else {
            links.remove(&link);
            return false;
        };
        let streak = links.entry(link).or_insert_with(|| Streak { since: Instant::now(), confirmed: None });
        let may_pass = matches!(problem, Problem::Tls | Problem::Identity | Problem::Unexplained | Problem::Dropped);
        (!may_pass || streak.since.elapsed() >= GRACE) && streak.confirmed.replace(problem) != Some(problem)
    }

    /// Returns the confirmed problems by receiver.
    pub(crate) fn confirmed(&self) -> BTreeMap<ProcessId, Problem> {
        self.lock().iter().filter_map(|((_, to), streak)| Some((*to, streak.confirmed?))).collect()
    }

    fn lock(&self) -> MutexGuard<'_, ByLink> {
        // No change of the map can stop half-way.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broken_handshake_counts_only_while_it_keeps_happening() {
        let (problems, link) = (Problems::default(), (ProcessId(0), ProcessId(1)));
        assert!(!problems.note(link, Some(Problem::Unexplained)));
        problems.lock().get_mut(&link).unwrap().since -= GRACE;
        assert!(problems.confirmed().is_empty());
        assert!(problems.note(link, Some(Problem::Unexplained)));
        problems.note(link, None);
        problems.note(link, Some(Problem::Unexplained));
        assert!(problems.confirmed().is_empty());
    }
}
