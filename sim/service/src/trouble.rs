//! Marks that report data loss or back-pressure. They are recognised by the last words of their kind, in any component.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The least time between two log lines about the same back-pressure, which may affect every request.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

/// What a mark means to an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    Damage,
    TornTail,
    BackPressure,
}

impl Trouble {
    pub(crate) fn of(kind: &str) -> Option<Trouble> {
        let ends = |words: &&str| kind.strip_suffix(words).is_some_and(|rest| rest.ends_with(['.', '_']));
        if ["rot", "damaged"].iter().any(ends) {
            Some(Trouble::Damage)
        } else if ends(&"tail_repaired") {
            Some(Trouble::TornTail)
        } else {
            ["full", "drain_refused", "list_refused"].iter().any(ends).then_some(Trouble::BackPressure)
        }
    }
}

/// Limits how often each kind of mark is logged.
#[derive(Default)]
pub(crate) struct Throttle {
    logged: BTreeMap<String, Instant>,
}

impl Throttle {
    pub(crate) fn admits(&mut self, kind: &str, now: Instant) -> bool {
        let due = self.logged.get(kind).is_none_or(|last| now.duration_since(*last) >= REPEAT_AFTER);
        if due {
            self.logged.insert(kind.to_owned(), now);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_count() {
        assert_eq!(Trouble::of("bank.ledger_rot"), Some(Trouble::Damage));
        assert_eq!(Trouble::of("bank.full"), Some(Trouble::BackPressure));
        assert_eq!(Trouble::of("zoo.parrot"), None);
    }

    #[test]
    fn each_kind_is_logged_at_once_and_then_at_intervals() {
        let (mut throttle, start) = (Throttle::default(), Instant::now());
        let admitted = [("a", 0), ("a", 9), ("b", 9), ("a", 10), ("a", 11)]
            .map(|(kind, seconds)| throttle.admits(kind, start + Duration::from_secs(seconds)));
        assert_eq!(admitted, [true, false, true, true, false]);
    }
}
