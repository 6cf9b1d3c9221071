//! Durability (G1): an acknowledged entry stays readable and unchanged.
//!
//! An entry that was never acknowledged may or may not be there, because its client was told nothing.
//!
//! After "Torturing Databases for Fun and Profit" (OSDI 2014) and the loss of acknowledged writes
//! in `jepsen.io/analyses/nats-2.12.1`: only a read proves that an entry is there. Checking a
//! read takes time linear in its length and in the number of acknowledged entries in its range.

use component::Oracle;
use component::oracle::{Promise, Promises, Violation};
use contract::{Observed, Time, Value};
use std::collections::BTreeMap;
use std::ops::Range;

component::facts! {
    /// Facts about a log.
    pub enum Fact {
        /// The entry is about to be acknowledged by whoever promises to keep it. It may be stated again, for example for
        /// a repeated request, but only with the same digest and not below a `Trimmed`. After a restart, state a `Read` of
        /// what was recovered instead.
        Acked { log: String, index: u64, digest: Value } = "log.acked",
        /// A reader asked for all entries from `from` on, or up to but not including `until`, and got these
        /// without gaps. `since` is when the read began: only entries acknowledged before that must be there.
        Read { log: String, from: u64, until: Option<u64>, since: Option<Time>, digests: Vec<Value> } = "log.read",
        /// The owner is about to delete the entries below `until` on purpose.
        Trimmed { log: String, until: u64 } = "log.trimmed",
    }
}

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Durability {
    logs: BTreeMap<String, Log>,
    /// The promises of the entries that were trimmed.
    withdrawn: Vec<Promise>,
}

#[derive(Clone, Debug, Default)]
struct Log {
    acked: BTreeMap<u64, Acked>,
    trimmed: u64,
}

#[derive(Clone, Debug)]
struct Acked {
    digest: Value,
    at: Time,
    event: u64,
    promise: Promise,
}

impl Log {
    fn acked(&mut self, name: &str, index: u64, digest: &Value, seen: &Observed) -> Result<(), Violation> {
        if index < self.trimmed {
            let facts =
                format!("index {index} of {name} was acknowledged, and the log was trimmed to {}", self.trimmed);
            return Err(broken("entry acknowledged after it was trimmed", facts).about("index", index));
        }
        let new = Acked { digest: digest.clone(), at: seen.at, event: seen.event, promise: Promise::new(seen.at) };
        let first = self.acked.entry(index).or_insert(new);
        if first.digest == *digest {
            return Ok(());
        }
        let facts = format!("index {index} of {name} was acknowledged as {} and as {digest}", first.digest);
        Err(broken("index acknowledged for two entries", facts).about("index", index).seen_in(&[first.event]))
    }

    /// Compares the entries that a read returned with the acknowledged ones in the range that it `asked` for.
    fn read(
        &mut self,
        name: &str,
        asked: Range<u64>,
        since: Option<Time>,
        digests: &[Value],
        seen: &Observed,
    ) -> Result<(), Violation> {
        let Range { start: from, end: until } = asked;
        for (&index, acked) in self.acked.range_mut(from.max(self.trimmed)..until.max(self.trimmed)) {
            let got = usize::try_from(index - from).ok().and_then(|at| digests.get(at));
            let is_due = since.is_none_or(|since| acked.at < since);
            if is_due || got.is_some() {
                acked.promise.test(seen.at);
            }
            let violation = match got {
                Some(digest) if *digest == acked.digest => continue,
                Some(digest) => broken(
                    "acknowledged entry changed",
                    format!(
                        "index {index} of {name} was acknowledged as {} and was read as {digest} at {}",
                        acked.digest, seen.at
                    ),
                ),
                None if !is_due => continue,
                None => broken(
                    "acknowledged entry not readable",
                    format!(
                        "index {index} of {name} was acknowledged at {}, and a read from {from} at {} ended with {} entries",
                        acked.at,
                        seen.at,
                        digests.len()
                    ),
                )
                .of_loss(),
            };
            return Err(violation.about("index", index).seen_in(&[acked.event]));
        }
        Ok(())
    }
}

fn broken(shape: &str, facts: String) -> Violation {
    Durability::broken("G1", shape, facts)
}

impl Oracle for Durability {
    type Fact = Fact;
    const NAME: &'static str = "durability";
    const ABOUT: &'static str = "an acknowledged entry stays readable and unchanged";
    const INVARIANTS: &'static [&'static str] = &["G1", Violation::MARKS];

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        match fact {
            Fact::Acked { log, index, digest } => {
                self.logs.entry(log.clone()).or_default().acked(&log, index, &digest, seen)
            }
            Fact::Read { from, until: Some(until), .. } if until < from => {
                Err(Self::invalid_fact(seen, "`until` is below `from`"))
            }
            Fact::Read { log, from, until, since, digests } => {
                let asked = from..until.unwrap_or(u64::MAX);
                self.logs.get_mut(&log).map_or(Ok(()), |known| known.read(&log, asked, since, &digests, seen))
            }
            Fact::Trimmed { log, until } => {
                let log = self.logs.entry(log).or_default();
                log.trimmed = log.trimmed.max(until);
                let kept = log.acked.split_off(&log.trimmed);
                for Acked { mut promise, .. } in std::mem::replace(&mut log.acked, kept).into_values() {
                    promise.withdraw(seen.at);
                    self.withdrawn.push(promise);
                }
                Ok(())
            }
        }
    }

    fn counts(&self, fact: &Fact) -> bool {
        matches!(fact, Fact::Read { .. })
    }

    fn promises(&self) -> Option<Promises> {
        let kept = self.logs.values().flat_map(|log| log.acked.values()).map(|acked| acked.promise);
        let each = Vec::from_iter(kept.chain(self.withdrawn.iter().copied()));
        let advice = if each.is_empty() {
            "report `log.acked` for each write, and flush it at once, because a crash loses buffered facts"
        } else {
            "after the faults, report a `log.read` of each whole log, under the name that `log.acked` uses"
        };
        Some(Promises::of(each, "acknowledged", "read back").expecting_all().with_advice(advice))
    }
}
