//! Follows which acknowledged writes were read back, for the oracles of clients' histories.

use component::oracle::{Promise, Promises};
use contract::{Time, Value};
use std::collections::BTreeMap;

/// The writes to one set or counter. They accumulate, so a read tests all that preceded it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Additions(Vec<Promise>);

impl Additions {
    pub(crate) fn acknowledge(&mut self, at: Time) {
        self.0.push(Promise::new(at));
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Records a read that began after the first `due` writes. Only the last of them is marked, to take constant time.
    pub(crate) fn read(&mut self, due: usize, at: Time) {
        if let Some(last) = self.0[..due].last_mut() {
            last.test(at);
        }
    }

    pub(crate) fn promises(&self) -> impl Iterator<Item = Promise> {
        self.0.iter().copied().rev().scan(None, |latest, mut promise| {
            *latest = promise.tested_at().max(*latest);
            if let Some(at) = *latest {
                promise.test(at);
            }
            Some(promise)
        })
    }
}

/// The writes to registers. Each replaces the one before it, so a read tests only the latest.
#[derive(Clone, Debug, Default)]
pub(crate) struct Overwrites {
    latest: BTreeMap<Value, Promise>,
    replaced: Vec<Promise>,
}

impl Overwrites {
    pub(crate) fn acknowledge(&mut self, key: &Value, at: Time) {
        if let Some(mut replaced) = self.latest.insert(key.clone(), Promise::new(at)) {
            replaced.withdraw(at);
            self.replaced.push(replaced);
        }
    }

    /// Records a read. If it found a value before any acknowledgement, that reply is the key's first promise, and the
    /// oracle tests it against the writes that were attempted.
    pub(crate) fn read(&mut self, key: &Value, has_value: bool, at: Time) {
        if has_value && !self.latest.contains_key(key) {
            self.acknowledge(key, at);
        }
        if let Some(latest) = self.latest.get_mut(key) {
            latest.test(at);
        }
    }

    pub(crate) fn promises(&self) -> Promises {
        Promises::of(self.replaced.iter().chain(self.latest.values()).copied(), "written", "read back")
            .with_advice("report each acknowledged `write` as `ok`, and `read` the same keys after the faults")
    }
}
