//! What the command `finally.received` has printed in one run, compared with what was acknowledged.

use super::lateness::Lateness;
use contract::{Duration, Time, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The ids that one node has printed.
pub(super) struct List<'a, T> {
    pub node: T,
    pub ids: Vec<&'a Value>,
    /// Whether the command has asked another node.
    pub is_remote: bool,
}

/// Joins the lists of a role's nodes. Nodes that ask another one for the same ids share a database, which counts once.
///
/// A job may take effect between their two commands, so one of those lists may be longer.
pub(super) fn joined<T: Copy>(mut lists: Vec<List<'_, T>>) -> Vec<(T, &Value)> {
    lists.sort_by_key(|list| std::cmp::Reverse(list.ids.len()));
    let is_repeated = |at: usize| {
        let list = &lists[at];
        list.is_remote && lists[..at].iter().any(|longer| longer.is_remote && is_part_of(&list.ids, &longer.ids))
    };
    let distinct = (0..lists.len()).filter(|at| !is_repeated(*at)).map(|at| &lists[at]);
    distinct.flat_map(|list| list.ids.iter().map(|id| (list.node, *id))).collect()
}

pub(super) fn is_part_of(part: &[&Value], whole: &[&Value]) -> bool {
    let whole = counts(whole);
    counts(part).iter().all(|(id, count)| whole.get(id) >= Some(count))
}

fn counts<'a>(ids: &[&'a Value]) -> BTreeMap<&'a Value, usize> {
    let mut counts = BTreeMap::new();
    for id in ids {
        *counts.entry(*id).or_default() += 1;
    }
    counts
}

/// The history of one role's lists.
#[derive(Clone, Default)]
pub(super) struct Listing {
    /// For each id, when a list last lacked it before any had it, and when it first showed.
    arrivals: BTreeMap<Value, (Time, Time)>,
    /// The ids of all lists since the faults have ended.
    pub since_healing: BTreeSet<Value>,
    /// The ids of the latest list, and its time.
    pub latest: BTreeSet<Value>,
    listed_at: Time,
    /// The least time from the first showing of an id to a list without it.
    pub shortest_stay: Option<Duration>,
}

impl Listing {
    /// Takes a list, and returns whether it has a new id.
    pub fn add(&mut self, ids: BTreeSet<Value>, now: Time, is_healed: bool) -> bool {
        let known = self.arrivals.len();
        for id in &ids {
            self.arrivals.entry(id.clone()).or_insert((self.listed_at, now));
        }
        if is_healed {
            self.since_healing.extend(ids.iter().cloned());
        }
        let stays = self.latest.difference(&ids).map(|id| now.since(self.arrivals[id].1));
        self.shortest_stay = stays.chain(self.shortest_stay).min();
        (self.latest, self.listed_at) = (ids, now);
        self.arrivals.len() > known
    }

    /// The ids that were listed after the faults, and are gone now.
    pub fn vanished(&self) -> impl Iterator<Item = &Value> {
        self.since_healing.difference(&self.latest)
    }

    /// Whether no list has had an id.
    pub fn is_empty(&self) -> bool {
        self.arrivals.is_empty()
    }

    /// The shortest time from an acknowledgement to a list with its id.
    pub fn quickest(&self, acknowledged: &BTreeMap<Value, Time>) -> Option<Duration> {
        self.arrivals.iter().filter_map(|(id, (_, listed_at))| Some(listed_at.since(*acknowledged.get(id)?))).min()
    }

    /// Counts the ids that were still missing this long after their acknowledgement, and came later.
    pub fn add_lateness(&self, acknowledged: &BTreeMap<Value, Time>, usual: Duration, lateness: &mut Lateness) {
        for (id, (missing_at, listed_at)) in &self.arrivals {
            if let Some(&at) = acknowledged.get(id).filter(|at| *missing_at >= **at + usual) {
                lateness.note(missing_at.since(at), listed_at.since(at));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_remote_lists_that_agree_count_once() {
        let [a, b] = ["a", "b"].map(Value::from);
        let count = |is_remote, lists: [Vec<&Value>; 2]| {
            joined(lists.into_iter().map(|ids| List { node: (), ids, is_remote }).collect()).len()
        };
        assert_eq!(count(true, [vec![&a], vec![&b, &a]]), 2);
        assert_eq!(count(true, [vec![&a, &a], vec![&a, &a]]), 2);
        assert_eq!(count(true, [vec![&a, &a], vec![&a, &b]]), 4);
        assert_eq!(count(false, [vec![&a], vec![&a]]), 2);
    }
}
