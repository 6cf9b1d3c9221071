//! The watch contract (C3): a watcher gets every change once, in revision order, and never goes back.
//!
//! A restarted watcher resumes. It may go back, but it may not skip a change that it has not handled, unless it was
//! told that the change was compacted. It may be told so only if that is true and it does lack something. The run waits
//! until every open watcher has all changes, except those of excused processes. Revisions only increase; replicas may
//! repeat what others reported. A watcher reports an event before it makes its position durable.
//!
//! See etcd's guarantees for watch ("ordered, unique, reliable, atomic, resumable, bookmarkable") and the bugs that
//! broke them (#15271 time travel, #17529, #18089 and #19179 lost events). Each change takes logarithmic time once for
//! each watcher.

mod store;

use component::Oracle;
use component::oracle::{Promises, Violation};
use contract::{Observed, ProcessId};
use std::collections::{BTreeMap, BTreeSet};
use store::Store;

component::facts! {
    /// Facts about a store and its watchers.
    pub enum Fact {
        /// Replica: it applied the change; one revision may change several keys.
        Changed { revision: u64, key: String } = "store.changed",
        /// Replica: changes below `revision` may be gone.
        Forgotten { revision: u64 } = "store.compacted",
        /// Watcher: it asks for all changes from revision `from` on, or only for those under a prefix.
        Started { watcher: String, from: u64, prefix: Option<String> } = "watch.started",
        /// Watcher: it handles the change.
        Event { watcher: String, revision: u64, key: String } = "watch.event",
        /// Watcher: it was told that it has every change up to `revision`.
        Progress { watcher: String, revision: u64 } = "watch.progress",
        /// Watcher: it was told that changes below `revision`, which it lacks, are gone.
        Compacted { watcher: String, revision: u64 } = "watch.compacted",
        /// Watcher: it has stopped watching.
        Stopped { watcher: String } = "watch.stopped",
    }
}

/// Checks C3; see the module.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    store: Store,
    watchers: BTreeMap<String, Watcher>,
    /// Processes whose watchers the run does not wait for.
    excused: BTreeSet<ProcessId>,
    /// Whether a watcher has got each revision that changed something.
    revisions: BTreeMap<u64, bool>,
}

#[derive(Clone, Debug)]
struct Watcher {
    process: ProcessId,
    prefix: String,
    phase: Phase,
    /// It has all changes below this revision.
    at: u64,
    /// The keys of revision `at` that it has.
    keys: BTreeSet<String>,
    /// The event that set `at`.
    event: u64,
}

/// Whether a watcher gets events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Open,
    /// It may resume later.
    Stopped,
    /// It was told to start over.
    Compacted,
}

impl Watch {
    fn started(&mut self, name: &str, from: u64, prefix: &str, seen: &Observed) -> Result<(), Violation> {
        let new = Watcher {
            process: seen.process,
            prefix: prefix.to_owned(),
            phase: Phase::Open,
            at: from,
            keys: BTreeSet::new(),
            event: seen.event,
        };
        let Some(known) = self.watchers.insert(name.to_owned(), new) else { return Ok(()) };
        if known.phase == Phase::Compacted || known.prefix != prefix {
            return Ok(());
        }
        let Some(missing) = self.store.first_missing(&known, from) else { return Ok(()) };
        let facts = format!("watcher {name} resumed from revision {from} and never got {missing}");
        Err(broken("resumed past a change that it lacks", facts).seen_in(&[known.event, missing.event]))
    }
}

/// A reply to a watcher, as the start of a sentence that is only written out for a violation.
type Told<'a> = std::fmt::Arguments<'a>;

impl Watcher {
    /// Fails unless the watch is open.
    fn opened(&mut self, name: &str, seen: &Observed) -> Result<&mut Self, Violation> {
        if self.phase == Phase::Open {
            return Ok(self);
        }
        let facts = format!("watcher {name} got `{}` at {} after its watch had ended", seen.mark, seen.at);
        Err(broken("event after the end of the watch", facts).seen_in(&[self.event]))
    }

    fn event(
        &mut self,
        told: Told<'_>,
        revision: u64,
        key: String,
        store: &Store,
        event: u64,
    ) -> Result<(), Violation> {
        let told = format_args!("{told} of {key} at revision {revision}");
        let Some(made) = store.event_of(revision, &key) else {
            return Err(broken(
                "event of a change that was not made",
                format!("{told}, and the store made no such change"),
            ));
        };
        if !key.starts_with(&self.prefix) {
            let facts = format!("{told}, and it watches {}", self.prefix);
            return Err(broken("event that was not asked for", facts).seen_in(&[made]));
        }
        if revision < self.at || (revision == self.at && self.keys.contains(&key)) {
            let shape = if revision < self.at { "watch went back" } else { "event delivered again" };
            let facts = format!("{told} after it had come to revision {}", self.at);
            return Err(broken(shape, facts).seen_in(&[made, self.event]));
        }
        if let Some(missing) = store.first_missing(self, revision) {
            let facts = format!("{told} and not {missing} before it");
            return Err(broken("change left out", facts).seen_in(&[self.event, missing.event]));
        }
        self.reach(revision, event);
        self.keys.insert(key);
        Ok(())
    }

    fn progress(&mut self, told: Told<'_>, revision: u64, store: &Store, event: u64) -> Result<(), Violation> {
        let told = format_args!("{told} that it has all up to revision {revision}");
        if revision > store.head() {
            let facts = format!("{told}, and the store is at revision {}", store.head());
            return Err(broken("progress beyond the store", facts).seen_in(&[self.event]));
        }
        let next = revision.saturating_add(1);
        if let Some(missing) = store.first_missing(self, next) {
            let facts = format!("{told}, and it lacks {missing}");
            return Err(broken("progress notification lies", facts).seen_in(&[self.event, missing.event]));
        }
        if next < self.at {
            let facts = format!("{told}, after it had come to revision {}", self.at);
            return Err(broken("watch went back", facts).seen_in(&[self.event]));
        }
        self.reach(next, event);
        Ok(())
    }

    fn compacted(&mut self, told: Told<'_>, revision: u64, store: &Store, event: u64) -> Result<(), Violation> {
        let compacted = store.compacted;
        let told = format_args!("{told}, at revision {}, that those below {revision} are gone", self.at);
        if revision > compacted {
            let facts = format!("{told}, and the store compacted up to {compacted}");
            return Err(broken("compaction that did not happen", facts).seen_in(&[self.event, store.compaction_event]));
        }
        if self.at >= revision {
            let shape = "watch cut off although it lacks nothing that is gone";
            return Err(broken(shape, told.to_string()).seen_in(&[self.event, store.compaction_event]));
        }
        self.phase = Phase::Compacted;
        self.event = event;
        Ok(())
    }

    fn reach(&mut self, revision: u64, event: u64) {
        assert!(revision >= self.at, "a watcher does not go back");
        if revision > self.at {
            self.at = revision;
            self.keys.clear();
        }
        self.event = event;
    }
}

fn broken(shape: &str, facts: String) -> Violation {
    Watch::broken("C3", shape, facts)
}

impl Oracle for Watch {
    type Fact = Fact;
    const NAME: &'static str = "watch";
    const ABOUT: &'static str =
        "watchers get every change once, in the order of revisions, and their progress reports are accurate";
    const INVARIANTS: &'static [&'static str] = &["C3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let name = match &fact {
            Fact::Changed { revision, key } => {
                self.revisions.entry(*revision).or_default();
                return self.store.change(*revision, key, seen);
            }
            Fact::Forgotten { revision } => {
                self.store.compact(*revision, seen.event);
                return Ok(());
            }
            Fact::Started { watcher, from, prefix } => {
                return self.started(watcher, *from, prefix.as_deref().unwrap_or_default(), seen);
            }
            Fact::Event { watcher, .. }
            | Fact::Progress { watcher, .. }
            | Fact::Compacted { watcher, .. }
            | Fact::Stopped { watcher } => watcher.clone(),
        };
        let Some(watcher) = self.watchers.get_mut(&name) else {
            return Err(Self::invalid_fact(seen, "no watcher of this name has started"));
        };
        let watcher = watcher.opened(&name, seen)?;
        let store = &self.store;
        let event = seen.event;
        let told = format_args!("watcher {name} was told at {}", seen.at);
        match fact {
            Fact::Event { revision, key, .. } => {
                self.revisions.insert(revision, true);
                watcher.event(told, revision, key, store, event)
            }
            Fact::Progress { revision, .. } => watcher.progress(told, revision, store, event),
            Fact::Compacted { revision, .. } => watcher.compacted(told, revision, store, event),
            _ => {
                watcher.phase = Phase::Stopped;
                Ok(())
            }
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Event { .. } | Fact::Progress { .. } | Fact::Compacted { .. })
    }

    fn ended(&mut self, process: ProcessId) {
        let open = |watcher: &&mut Watcher| watcher.process == process && watcher.phase == Phase::Open;
        for watcher in self.watchers.values_mut().filter(open) {
            watcher.phase = Phase::Stopped;
        }
    }

    fn waits_for(&self) -> Option<String> {
        let waits = |watcher: &Watcher| watcher.phase == Phase::Open && !self.excused.contains(&watcher.process);
        self.watchers.iter().filter(|(_, watcher)| waits(watcher)).find_map(|(name, watcher)| {
            let missing = self.store.first_missing(watcher, u64::MAX)?;
            Some(format!("watcher {name} waits for {missing}"))
        })
    }

    fn excuse(&mut self, process: ProcessId) {
        self.excused.insert(process);
    }

    fn promises(&self) -> Option<Promises> {
        let watched = self.revisions.values().filter(|is_watched| **is_watched).count();
        Some(Promises::new(self.revisions.len(), "changed", watched, "watched"))
    }
}
