//! Supervision: children live and end as [`component::family`] promises (F1 to F5).

use component::Oracle;
use component::family::{Fact, parent_of};
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};

/// The decisions of a supervisor that restart nothing. Any other counts against its limit, also one that is added later.
const WITHOUT_RESTART: [&str; 2] = ["escalate", "give_up"];

/// The oracle.
#[derive(Clone, Debug, Default)]
pub struct Supervision {
    families: BTreeMap<ProcessId, Family>,
    excused: BTreeSet<ProcessId>,
    /// The number of starts in all processes. Each is checked at once against the actors that run.
    starts: usize,
}

#[derive(Clone, Debug, Default)]
struct Family {
    running: BTreeMap<String, Incarnation>,
    /// The actors that were asked to stop and still run, with the event of that request.
    stopping: BTreeMap<String, u64>,
    /// The watchers of each path, with the numbers of their incarnations.
    watchers: BTreeMap<String, BTreeMap<String, u64>>,
    /// For each watcher, the ends of which it has yet to be told, oldest first, with their events.
    untold: BTreeMap<String, Vec<(String, u64)>>,
    starts: u64,
}

#[derive(Clone, Debug)]
struct Incarnation {
    number: u64,
    event: u64,
    /// When it has restarted children lately.
    restarts: Vec<u64>,
}

impl Family {
    fn started(&mut self, path: &str, event: u64) -> Result<(), Violation> {
        if path != "/" && !self.running.contains_key(parent_of(path)) {
            return Err(Supervision::broken("F2", "a child starts without its parent", path));
        }
        self.starts += 1;
        match self.running.insert(path.to_owned(), Incarnation { number: self.starts, event, restarts: Vec::new() }) {
            Some(other) => Err(Supervision::broken("F1", "an actor runs twice", path).seen_in(&[other.event])),
            None => Ok(()),
        }
    }

    fn ended(&mut self, path: &str, restarts: bool, event: u64) -> Result<(), Violation> {
        // `0` is the character after the slash.
        if let Some((child, running)) = self.running.range(format!("{path}/")..format!("{path}0")).next() {
            let facts = format!("{path} has ended, and {child} still runs");
            return Err(Supervision::broken("F2", "a child outlives its parent", facts).seen_in(&[running.event]));
        }
        if let Some(asked) = self.stopping.remove(path).filter(|_| restarts) {
            let facts = format!("{path} was asked to stop, and is to be restarted");
            return Err(Supervision::broken("F3", "a stop was lost", facts).seen_in(&[asked]));
        }
        self.running.remove(path);
        self.untold.remove(path);
        let watchers = if restarts { self.watchers.get(path).cloned() } else { self.watchers.remove(path) };
        for (watcher, number) in watchers.into_iter().flatten() {
            if self.running.get(&watcher).is_some_and(|it| it.number == number) {
                self.untold.entry(watcher).or_default().push((path.to_owned(), event));
            }
        }
        Ok(())
    }

    /// Watchers are told in the order of the ends, so one that is passed over is lost.
    fn told(&mut self, path: &str, watcher: String) -> Result<(), Violation> {
        let mut untold = self.untold.remove(&watcher).unwrap_or_default();
        match untold.first() {
            Some((first, _)) if first == path => _ = untold.remove(0),
            Some((first, event)) => {
                let facts = format!("{watcher} is told of {path}, but not of the earlier end of {first}");
                return Err(Supervision::broken("F5", "a watcher is not told", facts).seen_in(&[*event]));
            }
            None => {
                let facts = format!("{watcher} is told of {path}");
                return Err(Supervision::broken("F5", "a watcher is told of no end", facts));
            }
        }
        if !untold.is_empty() {
            self.untold.insert(watcher, untold);
        }
        Ok(())
    }
}

impl Oracle for Supervision {
    type Fact = Fact;
    const NAME: &'static str = "supervision";
    const ABOUT: &'static str =
        "children run once and end before their parents; stops end, restarts are limited, watchers are told";
    const INVARIANTS: &'static [&'static str] = &["F1", "F2", "F3", "F4", "F5", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        self.starts += usize::from(matches!(fact, Fact::Started { .. }));
        let family = self.families.entry(seen.process).or_default();
        match fact {
            Fact::Started { path } => return family.started(&path, seen.event),
            Fact::Ended { path, restarts, .. } => return family.ended(&path, restarts, seen.event),
            Fact::Told { path, watcher } => return family.told(&path, watcher),
            Fact::Stopping { path } => _ = family.stopping.entry(path).or_insert(seen.event),
            Fact::Watched { path, watcher, is_absent: true } => {
                family.untold.entry(watcher).or_default().push((path, seen.event));
            }
            Fact::Watched { path, watcher, .. } => {
                let running =
                    family.running.get(&watcher).ok_or_else(|| Self::invalid_fact(seen, "the watcher does not run"))?;
                family.watchers.entry(path).or_default().insert(watcher, running.number);
            }
            Fact::Decided { path, decision, now, times, within } if !WITHOUT_RESTART.contains(&&*decision) => {
                let parent = parent_of(&path);
                let supervisor = family
                    .running
                    .get_mut(parent)
                    .ok_or_else(|| Self::invalid_fact(seen, "the supervisor does not run"))?;
                supervisor.restarts.retain(|at| now.saturating_sub(*at) < within);
                supervisor.restarts.push(now);
                if supervisor.restarts.len() as u64 > times {
                    let facts = format!("{parent} restarts {path}, and has used up its {times} restarts");
                    return Err(Self::broken("F4", "a supervisor restarts beyond its limit", facts));
                }
            }
            Fact::Decided { .. } => {}
        }
        Ok(())
    }

    fn ended(&mut self, process: ProcessId) {
        self.families.remove(&process);
    }

    fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    fn waits_for(&self) -> Option<String> {
        for (process, family) in &self.families {
            if self.excused.contains(process) {
                continue;
            }
            if let Some(path) = family.stopping.keys().next() {
                return Some(format!("{path} was asked to stop (F3)"));
            }
            if let Some(watcher) = family.untold.keys().next() {
                return Some(format!("{watcher} is to be told of an end (F5)"));
            }
        }
        None
    }

    fn promises(&self) -> Option<Promises> {
        Some(Promises::new(self.starts, "started", self.starts, "checked"))
    }
}
