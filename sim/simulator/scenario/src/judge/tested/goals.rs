//! Follows the assertions that must hold, or be reached, at least once in a sweep.

use super::{Caveat, Tested};
use contract::{Fact, Observed};
use oracles::{Assertion, Facts, REPORTED_ONCE};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A finding names this many assertions.
const NAMED_MAX: usize = 5;

/// The assertions of one run or of several, by their messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Goals {
    all: BTreeMap<String, Goal>,
    /// Whether an `always` comes from an SDK, which stays silent for as long as it goes on holding.
    pub(super) has_silent_checks: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Goal {
    state: State,
    place: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Unreached,
    Unmet,
    Met,
}

impl Tested {
    /// The message of each assertion that must hold or be reached once, and whether it was.
    pub fn goals(&self) -> impl Iterator<Item = (&str, bool)> {
        self.goals.all.iter().map(|(message, goal)| (&**message, goal.state == State::Met))
    }

    /// Adds the goals of a history in a file.
    pub fn follow_goals(&mut self, history: &[Observed]) {
        for seen in history {
            self.goals.see(&seen.mark);
        }
    }
}

impl Goals {
    pub fn see(&mut self, fact: &Fact) {
        let (message, state) = match Assertion::read(fact) {
            Some(Ok(Assertion::Declared { message })) => (message, State::Unreached),
            Some(Ok(Assertion::Sometimes { message, condition })) => {
                (message, if condition { State::Met } else { State::Unmet })
            }
            Some(Ok(Assertion::Always { message, .. })) if fact.get(REPORTED_ONCE).is_some() => {
                self.has_silent_checks = true;
                (message, State::Met)
            }
            _ => return,
        };
        self.raise(message, Goal { state, place: fact.text("place").map(str::to_owned) });
    }

    pub(super) fn add(&mut self, other: &Goals) {
        self.has_silent_checks |= other.has_silent_checks;
        for (message, goal) in &other.all {
            self.raise(message.clone(), goal.clone());
        }
    }

    fn raise(&mut self, message: String, goal: Goal) {
        if self.all.get(&message) < Some(&goal) {
            self.all.insert(message, goal);
        }
    }

    /// A program declares the assertions of all its libraries, so one that is never reached is only a warning.
    pub(super) fn findings(&self) -> Vec<Caveat> {
        let unmet = self.list(State::Unmet).map(|list| {
            format!("a `sometimes` never held: {list}; run more seeds, or add the work or the faults that it needs")
        });
        let unreached = self.list(State::Unreached).map(|list| format!("an assertion was never reached: {list}"));
        unmet.map(Caveat::Gap).into_iter().chain(unreached.map(Caveat::Warning)).collect()
    }

    fn list(&self, state: State) -> Option<String> {
        let mut goals = self.all.iter().filter(|(_, goal)| goal.state == state);
        let mut names = Vec::from_iter(goals.by_ref().take(NAMED_MAX).map(|(message, goal)| match &goal.place {
            Some(place) => format!("{message:?} at {place}"),
            None => format!("{message:?}"),
        }));
        names.extend(Some(goals.count()).filter(|more| *more > 0).map(|more| format!("and {more} more")));
        (!names.is_empty()).then(|| names.join(", "))
    }
}
