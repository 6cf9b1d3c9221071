//! The oracle for stores.

use component::Judge;
use component::oracle::Violation;
use contract::{Observed, ProcessId};
use std::collections::BTreeMap;

component::facts! {
    /// What the role `store` reports. It has one batch in progress at a time.
    pub enum Fact {
        /// It is about to open the store.
        Opening {} = "commits.opening",
        /// It is about to commit a batch.
        Began { batch: u64, puts: Vec<u64>, deletes: Vec<u64> } = "commits.began",
        /// The store has acknowledged that batch.
        Committed { batch: u64, durable: bool } = "commits.committed",
        /// All keys that have a value, and the batch that each value is from.
        Found { keys: Vec<u64>, batches: Vec<u64> } = "commits.found",
        /// No batch had such a value.
        Garbled { key: u64 } = "commits.garbled",
        /// It exits because of this error.
        Failed { why: Option<String> } = "commits.failed",
        /// It has closed the store for the last time.
        Done {} = "workload.done",
    }
}

/// The oracle `commits`: a store keeps what it acknowledged (C1), returns only what was committed (C2), and shows all of a
/// batch or none (C3). Once healed, it opens.
///
/// A batch that failed or was interrupted may appear and disappear at any time, as a whole.
#[derive(Clone, Debug, Default)]
pub struct Commits {
    stores: BTreeMap<ProcessId, History>,
}

#[derive(Clone, Debug, Default)]
struct History {
    batches: Vec<Begun>,
    last_error: Option<String>,
    is_done: bool,
}

#[derive(Clone, Debug)]
struct Begun {
    number: u64,
    puts: Vec<u64>,
    deletes: Vec<u64>,
    promise: Promise,
    /// Its acknowledgement, or its beginning until then.
    event: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Promise {
    Nothing,
    WhileOpen,
    Durable,
}

impl History {
    /// `found` has the number of a batch for each key with a value.
    fn check(&self, found: &BTreeMap<u64, u64>) -> Result<(), Violation> {
        // For each key, the position of the latest batch that explains what was found.
        let mut source = BTreeMap::new();
        for (at, batch) in self.batches.iter().enumerate() {
            let puts = batch.puts.iter().filter(|key| found.get(key) == Some(&batch.number));
            let deletes = batch.deletes.iter().filter(|key| !found.contains_key(key));
            source.extend(puts.chain(deletes).map(|key| (*key, at)));
        }
        if let Some(key) = found.keys().find(|key| !source.contains_key(key)) {
            return Err(never_committed(*key));
        }
        for (at, batch) in self.batches.iter().enumerate().rev() {
            let is_missing = |key: &&u64| source.get(key).is_none_or(|source| *source < at);
            let Some(key) = batch.puts.iter().chain(&batch.deletes).find(is_missing) else { continue };
            let has = if found.contains_key(key) { "an older value" } else { "no value" };
            let facts = format!("batch {} changed key {key}, which has {has}", batch.number);
            let violation = if batch.promise != Promise::Nothing {
                Commits::broken("C1", "an acknowledged batch is lost", facts)
            } else if batch.puts.iter().any(|key| found.get(key) == Some(&batch.number)) {
                Commits::broken("C3", "only a part of a batch is there", facts)
            } else {
                continue;
            };
            return Err(violation.seen_in(&[batch.event]));
        }
        Ok(())
    }
}

fn never_committed(key: u64) -> Violation {
    Commits::broken("C2", "a key has a value that was never committed", format!("key {key}"))
}

impl Judge for Commits {
    type Fact = Fact;
    const NAME: &'static str = "commits";
    const ABOUT: &'static str = "a store keeps each acknowledged batch, whole, and nothing else";
    const INVARIANTS: &'static [&'static str] = &["C1", "C2", "C3", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        if fact == (Fact::Done {}) && !self.stores.contains_key(&seen.process) {
            return Ok(());
        }
        let history = self.stores.entry(seen.process).or_default();
        match fact {
            Fact::Opening {} => {
                for batch in history.batches.iter_mut().filter(|it| it.promise == Promise::WhileOpen) {
                    batch.promise = Promise::Nothing;
                }
            }
            Fact::Began { batch: number, puts, deletes } => {
                history.batches.push(Begun { number, puts, deletes, promise: Promise::Nothing, event: seen.event });
            }
            Fact::Committed { batch, durable } => {
                let last = history.batches.last_mut().filter(|last| last.number == batch);
                let last = last.ok_or_else(|| Self::invalid_mark(seen, "this batch is not in progress"))?;
                last.promise = if durable { Promise::Durable } else { Promise::WhileOpen };
                (last.event, history.last_error) = (seen.event, None);
            }
            Fact::Found { keys, batches } => history.check(&keys.into_iter().zip(batches).collect())?,
            Fact::Garbled { key } => return Err(never_committed(key)),
            Fact::Failed { why } => history.last_error = why,
            Fact::Done {} => history.is_done = true,
        }
        Ok(())
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Found { keys, .. } if !keys.is_empty())
    }

    fn ended(&mut self, process: ProcessId) {
        self.stores.entry(process).and_modify(|history| history.is_done = false);
    }

    fn waits_for(&self) -> Option<String> {
        if self.stores.is_empty() {
            return Some("no store has been opened".to_owned());
        }
        Some(match &self.stores.values().find(|history| !history.is_done)?.last_error {
            Some(error) => format!("the store keeps failing: {error}"),
            None => "the store has not finished its work".to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Commits;

    /// Batch 1 is durable, 2 is buffered, and 3 was never acknowledged.
    fn check(rest: &str) {
        let start = "store commits.opening
            store commits.began batch=1 puts=[1 2] deletes=[]
            store commits.committed batch=1 durable=true
            store commits.began batch=2 puts=[3] deletes=[1]
            store commits.committed batch=2
            store commits.began batch=3 puts=[2 4] deletes=[]";
        component::trial::check(component::judge::<Commits>(), &format!("{start}\n{rest}"));
    }

    #[test]
    fn what_was_not_promised_may_come_and_go() {
        check(
            "store commits.found keys=[2 3] batches=[1 2]
             store#2 commits.opening
             store#2 commits.found keys=[2 3 4] batches=[3 2 3]
             store#2 commits.found keys=[1 2] batches=[1 1]
             store#2 commits.failed why=corrupt
             pending keeps failing: corrupt
             store#2 workload.done
             pending nothing",
        );
    }

    #[test]
    fn bad_histories_are_rejected() {
        check("store commits.found keys=[1 2] batches=[1 1] <- C1");
        check("store commits.opening\nstore commits.found keys=[3] batches=[2] <- C1");
        check("store commits.found keys=[2 3] batches=[1 9] <- C2");
        check("store commits.found keys=[2 3 5] batches=[1 2 1] <- C2");
        check("store commits.garbled key=2 <- C2");
        check("store commits.found keys=[2 3 4] batches=[1 2 3] <- C3");
        check("store commits.opening\nstore commits.found keys=[1 2 3] batches=[1 1 2] <- C3");
    }
}
