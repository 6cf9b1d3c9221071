//! The accounts whose commits another relay has had cause to leave out, whatever it says about them now.
//!
//! Such a relay can only be asked about an account's present status. By then it may have lifted a takedown, even without a word.

use super::events::{Event, Kind, Name};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The mesh may report a commit so much later than the relay announces the end of its cause.
const LAG_MICROSECONDS: u64 = 5_000_000;

/// Something that bears on the missing commits of an account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Cause {
    /// The relay calls the account inactive for a reason of its own, such as a takedown.
    Barred,
    /// Its owner or its server has switched it off or deleted it.
    Inactive,
    /// A cause has ended: the relay calls the account active, or a `did:web` may have a new document.
    Ended {
        /// The audit's clock then, in microseconds since 1970.
        at_us: u64,
        /// The date of the event that says so.
        date_us: u64,
    },
}

impl Cause {
    /// The cause that a status of an inactive account gives.
    pub(super) fn of(status: &str) -> Cause {
        if matches!(status, "deleted" | "deactivated") { Cause::Inactive } else { Cause::Barred }
    }
}

/// Of all causes, only [`Cause::Barred`] also lets a relay withhold the account's changes of status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Takedown {
    Lasting,
    Lifted { at_us: u64 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Doubt {
    cause: Cause,
    /// It outlasts later causes.
    takedown: Option<Takedown>,
    /// The order of the first commit that the relay has passed on since. Later ones have no excuse.
    until: Option<u64>,
    position: u64,
}

impl Doubt {
    /// The lowest is forgotten first. A takedown may last for years, and other causes are far more frequent.
    fn rank(&self, account: u64) -> (bool, u64, u64) {
        (self.takedown == Some(Takedown::Lasting) && self.until.is_none(), self.position, account)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Doubts {
    /// By the subject of the account's commits.
    pub by_account: BTreeMap<u64, Doubt>,
    ranks: BTreeSet<(bool, u64, u64)>,
}

impl Doubts {
    pub(super) fn add(&mut self, account: u64, cause: Cause, position: u64, max: usize) {
        let before = self.by_account.get(&account).filter(|it| it.until.is_none()).and_then(|it| it.takedown);
        let takedown = match (cause, before) {
            (Cause::Barred, _) => Some(Takedown::Lasting),
            (Cause::Ended { at_us, .. }, Some(Takedown::Lasting)) => Some(Takedown::Lifted { at_us }),
            _ => before,
        };
        self.set(account, Doubt { cause, takedown, until: None, position }, max);
    }

    pub(super) fn set(&mut self, account: u64, doubt: Doubt, max: usize) {
        if let Some(before) = self.by_account.insert(account, doubt) {
            self.ranks.remove(&before.rank(account));
        }
        self.ranks.insert(doubt.rank(account));
        if self.by_account.len() > max
            && let Some((_, _, lowest)) = self.ranks.pop_first()
        {
            self.by_account.remove(&lowest);
        }
    }

    /// The relay has passed on a commit.
    pub(super) fn close(&mut self, account: u64, order: u64, max: usize) {
        if let Some(doubt) = self.by_account.get(&account).filter(|doubt| doubt.until.is_none()) {
            self.set(account, Doubt { until: Some(order), ..*doubt }, max);
        }
    }

    /// Whether the account has a cause that has not ended.
    pub(super) fn is_open(&self, account: u64) -> bool {
        self.by_account.get(&account).is_some_and(|it| it.until.is_none() && !matches!(it.cause, Cause::Ended { .. }))
    }

    /// Whether the relay may have had cause to leave this event out. The mesh reported it at `seen_us`.
    pub(super) fn covers(&self, event: &Event, seen_us: u64) -> bool {
        let Some(doubt) = self.by_account.get(&Name::of_commits(&event.did)) else { return false };
        let is_after = |at_us: u64| seen_us > at_us.saturating_add(LAG_MICROSECONDS);
        let (has_ended, order) = match (&event.kind, doubt.takedown) {
            (Kind::Commit { rev, .. }, _) => {
                let has_ended = matches!(doubt.cause, Cause::Ended { at_us, date_us }
                    if is_after(at_us) && rev.microseconds() > date_us);
                (has_ended, event.name().order)
            }
            (Kind::Account { time, .. }, Some(takedown)) => {
                // The order of a commit is its date, followed by ten bits.
                let order = u64::try_from(*time).unwrap_or(0).saturating_mul(1 << 10);
                (matches!(takedown, Takedown::Lifted { at_us } if is_after(at_us)), order)
            }
            _ => return false,
        };
        !has_ended && doubt.until.is_none_or(|until| order < until)
    }
}
