//! Agreement (Q1): no two replicas commit different entries at one index, and no replica changes a committed entry.
//!
//! A digest is a number or a text. A replica may report an index several times, for example again after a restart,
//! and may skip indices that a snapshot covers. What one replica has committed binds all others for good. This is
//! the agreement property of consensus (Lamport, "Paxos Made Simple", 2001, section 2; Ongaro and Ousterhout,
//! "Raft", 2014, figure 3, State Machine Safety). Checking a fact takes time logarithmic in the number of entries.

use component::Oracle;
use component::oracle::{Promises, Violation, name_of};
use contract::{Observed, ProcessId, Value};
use std::collections::BTreeMap;

component::facts! {
    /// The facts that a replica reports.
    pub enum Fact {
        /// It knows that the entry at `index` is committed. `entry` describes it for people.
        Committed { log: String, index: u64, digest: Value, entry: Option<String> } = "log.committed",
    }
}

/// The oracle; see the module documentation.
#[derive(Clone, Debug, Default)]
pub struct Agreement {
    logs: BTreeMap<String, BTreeMap<u64, Committed>>,
}

/// The first report of a committed entry.
#[derive(Clone, Debug)]
struct Committed {
    digest: Value,
    /// The entry as reports name it.
    name: String,
    replica: ProcessId,
    event: u64,
    /// Whether the index was reported again.
    is_compared: bool,
}

impl Oracle for Agreement {
    type Fact = Fact;
    const NAME: &'static str = "agreement";
    const ABOUT: &'static str =
        "no two replicas commit different entries at one index, and none changes a committed entry";
    const INVARIANTS: &'static [&'static str] = &["Q1", Violation::MARKS];
    const BY_ACTOR: bool = true;

    fn see(&mut self, fact: Fact, seen: &Observed) -> Result<(), Violation> {
        let Fact::Committed { log, index, digest, entry } = fact;
        let name = entry.unwrap_or_else(|| digest.to_string());
        let new = Committed {
            digest: digest.clone(),
            name: name.clone(),
            replica: seen.process,
            event: seen.event,
            is_compared: false,
        };
        let first = self
            .logs
            .entry(log.clone())
            .or_default()
            .entry(index)
            .and_modify(|first| first.is_compared = true)
            .or_insert(new);
        if first.digest == digest {
            return Ok(());
        }
        let same = first.replica == seen.process;
        let shape = if same { "replica changed a committed entry" } else { "two entries committed at one index" };
        let facts = format!(
            "index {index} of {log} was committed as {} by {} and as {name} by {} at {}",
            first.name,
            name_of(first.replica),
            name_of(seen.process),
            seen.at
        );
        Err(Self::broken("Q1", shape, facts).about("index", index).seen_in(&[first.event]))
    }

    fn promises(&self) -> Option<Promises> {
        let entries = || self.logs.values().flat_map(BTreeMap::values);
        let compared = entries().filter(|entry| entry.is_compared).count();
        let promises = Promises::new(entries().count(), "committed", compared, "compared");
        Some(promises.with_advice("let every replica report `log.committed`, under the same `log`"))
    }
}
