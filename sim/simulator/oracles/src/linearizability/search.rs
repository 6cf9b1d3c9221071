//! The search for an order of one key's operations, return by return.
//!
//! This is Wing and Gong's search ("Testing and verifying concurrent objects", 1993) with Lowe's
//! memoisation of configurations and just-in-time linearization ("Testing for linearizability", 2017). A
//! configuration is the register's value and the set of open operations that have taken effect. The
//! search keeps all configurations that explain the history so far, and applies an operation only when a
//! return needs it. The result of an operation is known when it begins here (see [`super::timeline`]).
//! So one that changes nothing takes effect as soon as the value fits, which never rules out an order.
//!
//! Operations that never return are optional for good, and two rules keep them cheap. If two
//! configurations differ only in optional operations and in what was observed, the one with
//! fewer optional operations and more observations can do all that the other can. And an
//! optional operation whose effect is overwritten before it is observed need not have happened.

use super::register::nothing;
use contract::Value;
use std::collections::{BTreeMap, BTreeSet};

/// A message lists at most this many values.
const NAMED_MAX: usize = 4;

/// The state of the search for one key.
#[derive(Clone, Debug)]
pub(super) struct Search {
    values: BTreeMap<Value, u32>,
    open: BTreeMap<u64, Open>,
    /// Empty once the search has given up on the key.
    configurations: BTreeSet<Configuration>,
}

/// The effect of an operation with a known result. Values are given by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Step {
    Write(u32),
    /// A `cas` that swapped.
    Swap {
        expected: u32,
        new: u32,
    },
    /// A read of this value.
    Sees(u32),
    /// A `cas` that expected this value and did not swap.
    Differs(u32),
}

/// Whether some order explains a return and all before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Explained,
    Impossible,
    /// The limit was reached, now or before.
    Undecided,
}

#[derive(Clone, Copy, Debug)]
struct Open {
    step: Step,
    /// Whether it never returns, and so may never take effect.
    optional: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Configuration {
    state: u32,
    /// The open operations that have taken effect, in ascending order.
    happened: Vec<u64>,
    /// Whether the last to take effect was an optional one whose effect was not observed yet.
    unseen: bool,
}

/// The operations of a configuration, grouped to compare it with others.
struct Rank {
    /// Optional operations that have taken effect: the fewer the better.
    optional: Vec<u64>,
    /// Operations that changed nothing and are done: the more the better.
    observations: Vec<u64>,
}

impl Default for Search {
    fn default() -> Self {
        let first = Configuration { state: 0, happened: Vec::new(), unseen: false };
        Search {
            values: BTreeMap::from([(nothing(), 0)]),
            open: BTreeMap::new(),
            configurations: BTreeSet::from([first]),
        }
    }
}

impl Search {
    /// The number of a value, for use in steps.
    pub(super) fn number(&mut self, value: &Value) -> u32 {
        if let Some(&number) = self.values.get(value) {
            return number;
        }
        // A run has far fewer than four billion values.
        let number = u32::try_from(self.values.len()).unwrap_or(u32::MAX);
        self.values.insert(value.clone(), number);
        number
    }

    /// Begins an operation with a new `serial`. An `optional` one never returns.
    pub(super) fn begin(&mut self, serial: u64, step: Step, optional: bool) {
        let known = self.open.insert(serial, Open { step, optional });
        assert!(known.is_none(), "operation {serial} began twice");
        if !step.changes() {
            self.configurations = std::mem::take(&mut self.configurations)
                .into_iter()
                .map(|configuration| configuration.seen(&[(serial, step)]).0)
                .collect();
        }
    }

    /// Ends an operation. If no order explains its return, the configurations stay as they were.
    pub(super) fn end(&mut self, serial: u64, steps_max: u64) -> Verdict {
        assert!(self.open.contains_key(&serial), "operation {serial} returns and did not begin");
        let explained = if self.configurations.is_empty() { None } else { self.explain(serial, steps_max) };
        self.open.remove(&serial);
        let Some(explained) = explained else {
            self.configurations.clear();
            return Verdict::Undecided;
        };
        if explained.is_empty() {
            return Verdict::Impossible;
        }
        self.configurations = explained;
        self.prune();
        Verdict::Explained
    }

    /// The values that the key may have now, as text.
    pub(super) fn states(&self) -> String {
        let states: BTreeSet<u32> = self.configurations.iter().map(|configuration| configuration.state).collect();
        let name = |number: &u32| self.values.iter().find(|(_, known)| *known == number);
        let named = states.iter().take(NAMED_MAX).filter_map(name).map(|(value, _)| value.to_string());
        let more = if states.len() > NAMED_MAX { " or another" } else { "" };
        format!("{}{more}", named.collect::<Vec<_>>().join(" or "))
    }

    /// All configurations in which the operation has just returned; `None` at the limit.
    fn explain(&self, serial: u64, steps_max: u64) -> Option<BTreeSet<Configuration>> {
        let observations: Vec<(u64, Step)> = self
            .open
            .iter()
            .filter(|(_, open)| !open.step.changes())
            .map(|(&serial, open)| (serial, open.step))
            .collect();
        let mut explained = BTreeSet::new();
        let mut known = self.configurations.clone();
        let mut queue: Vec<Configuration> = known.iter().cloned().collect();
        let mut steps = 0;
        while let Some(mut configuration) = queue.pop() {
            steps += 1;
            if steps > steps_max {
                return None;
            }
            if let Ok(at) = configuration.happened.binary_search(&serial) {
                configuration.happened.remove(at);
                explained.insert(Configuration { unseen: false, ..configuration });
                continue;
            }
            for next in self.open.iter().filter_map(|(&other, open)| configuration.with(other, *open, &observations)) {
                if known.insert(next.clone()) {
                    queue.push(next);
                }
            }
        }
        Some(explained)
    }

    /// Drops configurations that can do no more than another one.
    fn prune(&mut self) {
        if self.configurations.len() < 2 || !self.open.values().any(|open| open.optional || !open.step.changes()) {
            return;
        }
        let mut groups: BTreeMap<(u32, Vec<u64>), Vec<Rank>> = BTreeMap::new();
        for Configuration { state, happened, .. } in std::mem::take(&mut self.configurations) {
            let observes = |serial: &u64| self.open.get(serial).is_some_and(|open| !open.step.changes());
            let optional = |serial: &u64| self.open.get(serial).is_some_and(|open| open.optional);
            let (observations, effects): (Vec<u64>, Vec<u64>) = happened.into_iter().partition(observes);
            let (optional, owed): (Vec<u64>, Vec<u64>) = effects.into_iter().partition(optional);
            groups.entry((state, owed)).or_default().push(Rank { optional, observations });
        }
        for ((state, owed), mut group) in groups {
            // After this sort, only an earlier entry can make a later one redundant.
            group.sort_by_key(|rank| (rank.optional.len(), usize::MAX - rank.observations.len()));
            let mut best: Vec<Rank> = Vec::new();
            for rank in group {
                if !best.iter().any(|better| better.dominates(&rank)) {
                    best.push(rank);
                }
            }
            for Rank { optional, observations } in best {
                let mut happened: Vec<u64> = [&owed[..], &optional, &observations].concat();
                happened.sort_unstable();
                self.configurations.insert(Configuration { state, happened, unseen: false });
            }
        }
        assert!(!self.configurations.is_empty(), "of a group at least its best remains");
    }
}

impl Step {
    /// The value that the register has after the step, if the step sets one.
    pub(super) fn written(self) -> Option<u32> {
        match self {
            Step::Write(new) | Step::Swap { new, .. } => Some(new),
            Step::Sees(_) | Step::Differs(_) => None,
        }
    }

    /// The value that the register must have before the step, if only one fits.
    pub(super) fn needed(self) -> Option<u32> {
        match self {
            Step::Sees(expected) | Step::Swap { expected, .. } => Some(expected),
            Step::Write(_) | Step::Differs(_) => None,
        }
    }

    pub(super) fn changes(self) -> bool {
        matches!(self, Step::Write(_) | Step::Swap { .. })
    }

    pub(super) fn fits(self, state: u32) -> bool {
        match self {
            Step::Write(_) => true,
            Step::Swap { expected, .. } | Step::Sees(expected) => state == expected,
            Step::Differs(expected) => state != expected,
        }
    }
}

impl Configuration {
    /// The configuration after an open operation takes effect; `None` if it cannot, or if that is not worth a try.
    fn with(&self, serial: u64, open: Open, observations: &[(u64, Step)]) -> Option<Self> {
        let state = match open.step {
            Step::Write(new) if !self.unseen => new,
            Step::Swap { expected, new } if self.state == expected => new,
            _ => return None,
        };
        let at = self.happened.binary_search(&serial).err()?;
        let mut next = Configuration { state, ..self.clone() };
        next.happened.insert(at, serial);
        let (next, seen) = next.seen(observations);
        Some(Configuration { unseen: open.optional && !seen, ..next })
    }

    /// Completes all open operations that only observe and fit the current value. Returns whether there were any.
    fn seen(mut self, observations: &[(u64, Step)]) -> (Self, bool) {
        let before = self.happened.len();
        for (serial, _) in observations.iter().filter(|(_, step)| step.fits(self.state)) {
            if let Err(at) = self.happened.binary_search(serial) {
                self.happened.insert(at, *serial);
            }
        }
        let seen = self.happened.len() > before;
        (self, seen)
    }
}

impl Rank {
    /// Whether this can do all that `other` can.
    fn dominates(&self, other: &Self) -> bool {
        self.optional.iter().all(|serial| other.optional.binary_search(serial).is_ok())
            && other.observations.iter().all(|serial| self.observations.binary_search(serial).is_ok())
    }
}
