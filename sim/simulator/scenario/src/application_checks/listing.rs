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
    /// The key `expires`.
    pub expires: Option<Duration>,
    /// The ids that have left the list after that time, and those that may have come and gone between two lists.
    expired: BTreeSet<Value>,
    pub unseen: BTreeSet<Value>,
    /// The ids that have left the list since the faults, and have come back.
    returned: BTreeSet<Value>,
    /// The least age at which an id was last listed before it left, and the least at which one was gone.
    pub ages_of_leavers: Option<(Duration, Duration)>,
    /// The nodes have slept from the latest list to this time.
    pub woke_at: Time,
}

impl Listing {
    /// Takes a list, and returns whether it has a new id. `sent` has the time of each step.
    pub fn add(&mut self, ids: BTreeSet<Value>, now: Time, is_healed: bool, sent: &BTreeMap<Value, Time>) -> bool {
        let known = self.arrivals.len();
        for id in &ids {
            self.arrivals.entry(id.clone()).or_insert((self.listed_at, now));
        }
        self.returned.extend(ids.difference(&self.latest).filter(|id| self.since_healing.contains(*id)).cloned());
        if is_healed {
            self.since_healing.extend(ids.iter().cloned());
        }
        for id in self.latest.difference(&ids) {
            let (stay, sent) = (now.since(self.arrivals[id].1), sent.get(id).copied().unwrap_or(now));
            self.shortest_stay = Some(self.shortest_stay.map_or(stay, |shortest| shortest.min(stay)));
            let ages = (self.listed_at.since(sent), now.since(sent));
            if self.expires.is_some_and(|time| ages.1 >= time) {
                self.expired.insert(id.clone());
            } else if self.since_healing.contains(id) {
                self.ages_of_leavers =
                    Some(self.ages_of_leavers.map_or(ages, |least| (least.0.min(ages.0), least.1.min(ages.1))));
            }
        }
        if let Some(time) = self.expires {
            let had_time = |sent: Time| now.since(sent.max(self.listed_at).max(self.woke_at)) >= time;
            let unseen = sent.iter().filter(|(id, sent)| had_time(**sent) && !self.arrivals.contains_key(*id));
            self.unseen.extend(unseen.map(|(id, _)| id.clone()));
        }
        self.unseen.retain(|id| !ids.contains(id));
        (self.latest, self.listed_at) = (ids, now);
        self.arrivals.len() > known
    }

    /// Drops what it knows of these ids, which later lists leave out.
    pub fn forget<'a>(&mut self, ids: impl Iterator<Item = &'a Value>) {
        for id in ids {
            _ = (self.latest.remove(id), self.since_healing.remove(id), self.unseen.remove(id));
        }
    }

    /// The ids that have taken effect again after their expiry.
    pub fn repeated(&self) -> impl Iterator<Item = &Value> {
        self.returned.intersection(&self.expired)
    }

    /// Whether no list need have this id any more, as the key `expires` says.
    pub fn has_outlived(&self, id: &Value) -> bool {
        self.expired.contains(id) || self.unseen.contains(id)
    }

    /// The ids that were listed after the faults, and are gone before their time.
    pub fn vanished(&self) -> impl Iterator<Item = &Value> {
        self.since_healing.difference(&self.latest).filter(|id| !self.expired.contains(*id))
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
